#include "delay.hpp"

#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

namespace libraft::bench {
namespace {

class DelayedTransport final : public Transport, private MessageSink {
 public:
  DelayedTransport(std::unique_ptr<Transport> inner, Duration delay) : inner_(std::move(inner)), delay_(delay) {}
  ~DelayedTransport() override { stop(); }

  [[nodiscard]] TransportLimits limits() const override { return inner_->limits(); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return inner_->newest_cluster_version(); }
  [[nodiscard]] std::string error_detail() const override { return inner_->error_detail(); }
  void set_peers(std::span<const Peer> peers) override { inner_->set_peers(peers); }
  void send(std::span<Message> messages) override { inner_->send(messages); }

  std::error_code start(const Identity& self, MessageSink& sink) override {
    sink_ = &sink;
    carrier_ = std::thread([this] { carry(); });
    return inner_->start(self, *this);
  }
  void stop() noexcept override {
    if (!carrier_.joinable()) return;
    inner_->stop();
    {
      const std::lock_guard lock(mutex_);
      is_stopped_ = true;
    }
    changed_.notify_one();
    carrier_.join();
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Held {
    Clock::time_point due;
    Message message;
  };

  void receive(std::span<Message> messages) override {
    const std::lock_guard lock(mutex_);
    if (held_.empty()) changed_.notify_one();
    for (Message& message : messages) held_.push_back({Clock::now() + delay_, std::move(message)});
  }
  void peer_changed(NodeId peer, PeerEvent event) override { sink_->peer_changed(peer, event); }
  void log(LogLevel level, std::string_view line) override { sink_->log(level, line); }

  void carry() {
    std::unique_lock lock(mutex_);
    while (!is_stopped_) {
      if (held_.empty()) {
        changed_.wait(lock);
      } else if (const Clock::time_point due = held_.front().due; Clock::now() < due) {
        changed_.wait_until(lock, due);
      } else {
        Message message = std::move(held_.front().message);
        held_.pop_front();
        lock.unlock();
        sink_->receive({&message, 1});
        lock.lock();
      }
    }
  }

  const std::unique_ptr<Transport> inner_;
  const Duration delay_;
  MessageSink* sink_ = nullptr;
  std::thread carrier_;

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Held> held_;  // the windows of the protocol bound it
  bool is_stopped_ = false;
};

}  // namespace

std::unique_ptr<Transport> with_delay(std::unique_ptr<Transport> transport, Duration delay) {
  return std::make_unique<DelayedTransport>(std::move(transport), delay);
}

}  // namespace libraft::bench
