// Passes calls from the threads of a transport to the sink of the node, until it is closed.
#pragma once

#include <libraft/transport.hpp>

#include <condition_variable>
#include <mutex>
#include <string_view>

namespace libraft::http {

/// Invariant: after close() has returned, no call into the sink runs or begins until the next open().
class SinkGate {
 public:
  void open(MessageSink& sink) {
    const std::lock_guard lock(mutex_);
    sink_ = &sink;
  }

  /// Waits for running calls. Do not call it from inside the sink.
  void close() noexcept {
    std::unique_lock lock(mutex_);
    sink_ = nullptr;
    idle_.wait(lock, [this] { return calls_ == 0; });
  }

  /// Returns false if the gate is closed.
  bool receive(Message message) {
    return pass([&message](MessageSink& sink) { sink.receive({&message, 1}); });
  }
  bool peer_changed(NodeId peer, PeerEvent event) {
    return pass([peer, event](MessageSink& sink) { sink.peer_changed(peer, event); });
  }
  bool log(LogLevel level, std::string_view line) {
    return pass([level, line](MessageSink& sink) { sink.log(level, line); });
  }

 private:
  template <class Call>
  bool pass(const Call& call) {
    MessageSink* sink = nullptr;
    {
      const std::lock_guard lock(mutex_);
      if (sink_ == nullptr) return false;
      sink = sink_;
      ++calls_;
    }
    call(*sink);
    const std::lock_guard lock(mutex_);
    if (--calls_ == 0) idle_.notify_all();
    return true;
  }

  std::mutex mutex_;
  std::condition_variable idle_;
  // Guarded by mutex_:
  MessageSink* sink_ = nullptr;
  int calls_ = 0;
};

}  // namespace libraft::http
