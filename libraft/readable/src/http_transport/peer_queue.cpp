#include "http_transport/peer_queue.hpp"

#include "codec/previous_wire.hpp"

#include <utility>

namespace libraft::http {
namespace {

constexpr std::size_t kMessageOverheadBytes = 256;
/// A larger note would delay the heartbeats behind it.
constexpr std::size_t kControlNoteBytesMax = 16u << 10;

bool is_heartbeat(const MessageBody& body) {
  const auto* append = std::get_if<AppendEntries>(&body);
  return append != nullptr && append->entries.empty();
}

/// Returns true if only the newest message of this kind matters. A follower has one ReadIndex at a time, and repeats
/// it.
bool is_replaceable(const Message& message) {
  return message.note.empty() && (is_heartbeat(message.body) || std::holds_alternative<ReadIndex>(message.body));
}

}  // namespace

Lane lane_of(const Message& request) {
  if (codec::rpc_service_of(request)) return Lane::notes;
  if (std::holds_alternative<ReadIndex>(request.body)) return Lane::reads;
  if (std::holds_alternative<InstallSnapshot>(request.body) || request.follows_entries) return Lane::bulk;
  const auto* append = std::get_if<AppendEntries>(&request.body);
  if (append != nullptr && !append->entries.empty()) return Lane::bulk;
  return request.note.size() > kControlNoteBytesMax ? Lane::notes : Lane::control;
}

std::size_t queued_bytes(const Message& message) {
  std::size_t bytes = kMessageOverheadBytes + message.note.size();
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    for (const Entry& entry : append->entries) bytes += charged_bytes(entry);
  } else if (const auto* chunk = std::get_if<InstallSnapshot>(&message.body)) {
    bytes += chunk->data.size();
  }
  return bytes;
}

bool PeerQueue::is_full() const {
  return messages_.size() >= limits_.messages_max || bytes_ >= limits_.bytes_max;
}

// Returns true if the message replaced a waiting one.
bool PeerQueue::supersede(Message& message) {
  if (!is_replaceable(message)) return false;
  for (Message& waiting : messages_) {
    if (message.follows_entries && &waiting != &messages_.back()) continue;
    const bool is_same_kind = waiting.body.index() == message.body.index() && is_replaceable(waiting);
    if (!is_same_kind || term_of(waiting.body) > term_of(message.body)) continue;
    waiting = std::move(message);
    return true;
  }
  return false;
}

PeerQueue::Pushed PeerQueue::push(Message message) {
  const std::lock_guard lock(mutex_);
  Pushed pushed;
  if (is_closed_ || supersede(message)) return pushed;
  const std::size_t bytes = queued_bytes(message);
  while (lane_ != Lane::bulk && is_full()) {
    bytes_ -= queued_bytes(messages_.front());
    messages_.pop_front();
    pushed.dropped = true;
  }
  const bool fits = messages_.empty() || (!is_full() && bytes_ + bytes <= limits_.bytes_max);
  if (fits) {
    bytes_ += bytes;
    messages_.push_back(std::move(message));
    changed_.notify_one();
  } else {
    pushed.dropped = true;
  }
  if (lane_ == Lane::bulk && (!fits || is_full())) pushed.saturated = !std::exchange(is_saturated_, true);
  return pushed;
}

std::optional<Message> PeerQueue::pop(bool& is_writable) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return is_closed_ || !messages_.empty(); });
  is_writable = false;
  if (is_closed_) return std::nullopt;
  Message message = std::move(messages_.front());
  messages_.pop_front();
  bytes_ -= queued_bytes(message);
  const bool is_half_empty = messages_.size() <= limits_.messages_max / 2 && bytes_ <= limits_.bytes_max / 2;
  if (is_half_empty) is_writable = std::exchange(is_saturated_, false);
  return message;
}

void PeerQueue::close() noexcept {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  messages_.clear();
  bytes_ = 0;
  changed_.notify_all();
}

}  // namespace libraft::http
