// Engine: starts and ends the parts of a transport on a strand of the library's threads.
#pragma once

#include "transport/tcp/port.hpp"

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <system_error>

namespace libraft::transport {

/// Returns what is wrong with the options. Empty if nothing is. Engine::open checks `listen` and `tls`.
[[nodiscard]] std::string problem_of(const TcpOptions& options);

/// Invariant: functions of the transport run on the threads only between open() and the end of stop().
class Engine {
 public:
  /// Throws std::system_error if a thread cannot be created.
  Engine(const Identity& self, const TcpOptions& options, MessageSink& sink);
  /// Runs on `strand`, which belongs to `pool`.
  Engine(std::shared_ptr<threads::ThreadPool> pool, const asio::any_io_executor& strand, const Identity& self,
         const TcpOptions& options, MessageSink& sink);

  [[nodiscard]] Shared& shared() { return shared_; }
  [[nodiscard]] const Streams& streams() const { return *shared_.streams; }
  [[nodiscard]] const LinkErrors& link_errors() const { return *shared_.link_errors; }

  /// Loads the certificates and opens `port`.
  [[nodiscard]] Expected<> open(Port& port);
  /// Uses the certificates of an open engine instead.
  void open_beside(const Engine& other);
  /// Lets the open `port` accept connections.
  void accept(Port& port);
  /// Runs `close` on the strand, and waits until no function of this transport is left on the threads. Does nothing
  /// unless it is open.
  void stop(const std::function<void()>& close);

  /// Runs `part` on the strand, and logs what it throws.
  template <class Part>
  void schedule(Part part) {
    pool_->schedule(shared_.executor, [this, part] { shared_.guard(part); });
  }

 private:
  void begin_use();
  void on_unused();

  const std::shared_ptr<threads::ThreadPool> pool_ = threads::ThreadPool::shared();  // first, because all else uses it
  Shared shared_;

  std::mutex mutex_;
  bool has_ended_ = false;  // by mutex_
  std::condition_variable ended_;
};

}  // namespace libraft::transport
