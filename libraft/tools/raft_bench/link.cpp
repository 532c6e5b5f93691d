#include "link.hpp"

#include "platform/condition.hpp"

#include <libraft/codec.hpp>

#include <algorithm>
#include <chrono>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

namespace libraft::bench {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kPacketBytes = 1500;

/// Returns true for the messages that tcp_transport sends over its connection for bulk data.
bool is_bulk(const Message& message) {
  if (message.follows_entries || message.note.size() > kPacketBytes) return true;
  const auto* append = std::get_if<AppendEntries>(&message.body);
  return append != nullptr ? !append->entries.empty() : std::holds_alternative<InstallSnapshot>(message.body);
}

/// One direction of a link, shared by two connections. Each connection keeps its order. A small message waits for one
/// packet of bulk data, and delays the bulk data that is queued after it.
class Wire {
 public:
  /// Returns when the last byte of a message that is queued at `now` has left the sender.
  Clock::time_point send(const Message& message, Clock::time_point now, double bytes_per_second) {
    const auto time_for = [bytes_per_second](std::size_t bytes) {
      const std::chrono::duration<double> seconds(static_cast<double>(bytes) / bytes_per_second);
      return std::chrono::duration_cast<Clock::duration>(seconds);
    };
    encoded_.clear();
    encode(message, encoded_);
    const Clock::duration takes = time_for(encoded_.size());
    if (is_bulk(message)) return bulk_until_ = std::max({now, bulk_until_, urgent_until_}) + takes;
    const Clock::time_point packet_until = std::min(bulk_until_, now + time_for(kPacketBytes));
    if (bulk_until_ > now) bulk_until_ += takes;
    return urgent_until_ = std::max({now, urgent_until_, packet_until}) + takes;
  }

 private:
  Clock::time_point bulk_until_;
  Clock::time_point urgent_until_;
  std::string encoded_;
};

class LinkedTransport final : public Transport, private MessageSink {
 public:
  LinkedTransport(std::unique_ptr<Transport> inner, Duration delay, const std::atomic<double>& bytes_per_second)
      : inner_(std::move(inner)), delay_(delay), bytes_per_second_(bytes_per_second) {}
  ~LinkedTransport() override { stop(); }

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
  void receive(std::span<Message> messages) override {
    const std::lock_guard lock(mutex_);
    const Clock::time_point now = Clock::now();
    const double speed = bytes_per_second_;
    for (Message& message : messages) {
      const Clock::time_point sent = speed > 0 ? wires_[message.route.from].send(message, now, speed) : now;
      const auto added = held_.emplace(sent + delay_, std::move(message));
      if (added == held_.begin()) changed_.notify_one();
    }
  }
  void peer_changed(NodeId peer, PeerEvent event) override { sink_->peer_changed(peer, event); }
  void log(LogLevel level, std::string_view line) override { sink_->log(level, line); }

  void carry() {
    std::unique_lock lock(mutex_);
    while (!is_stopped_) {
      if (held_.empty()) {
        changed_.wait(lock);
      } else if (const Clock::time_point due = held_.begin()->first; Clock::now() < due) {
        changed_.timed_wait(lock, due);
      } else {
        std::vector<Message> arrived;
        const auto end = held_.upper_bound(Clock::now());
        for (auto at = held_.begin(); at != end; at = held_.erase(at)) arrived.push_back(std::move(at->second));
        lock.unlock();
        sink_->receive(arrived);
        lock.lock();
      }
    }
  }

  const std::unique_ptr<Transport> inner_;
  const Duration delay_;
  const std::atomic<double>& bytes_per_second_;
  MessageSink* sink_ = nullptr;
  std::thread carrier_;

  std::mutex mutex_;
  platform::Condition changed_;
  std::multimap<Clock::time_point, Message> held_;  // by arrival; the windows of the protocol bound it
  std::map<NodeId, Wire> wires_;                    // by sender
  bool is_stopped_ = false;
};

}  // namespace

std::unique_ptr<Transport> behind_links(std::unique_ptr<Transport> transport, Duration delay,
                                        const std::atomic<double>& bytes_per_second) {
  return std::make_unique<LinkedTransport>(std::move(transport), delay, bytes_per_second);
}

}  // namespace libraft::bench
