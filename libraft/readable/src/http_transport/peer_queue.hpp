// Messages that wait to be sent to a peer.
#pragma once

#include <libraft/entry.hpp>
#include <libraft/message.hpp>

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>
#include <optional>

namespace libraft::http {

/// The lanes to a peer. They use different connections, so that nothing ever delays votes and heartbeats.
enum class Lane {
  control,  ///< votes, heartbeats, TimeoutNow
  reads,    ///< ReadIndex, whose reply waits until a majority has confirmed the leader, and may never come
  bulk,     ///< entries and snapshots
  notes,    ///< notes of their own, whose reply may wait for the disk of the peer, and other large notes
};

[[nodiscard]] Lane lane_of(const Message& request);

/// Returns true if the peer may use its disk for long before it answers a request of this lane.
[[nodiscard]] inline bool has_bulk_timeout(Lane lane) {
  return lane == Lane::bulk || lane == Lane::notes;
}

/// The size of a message for the limit of a queue: its payload, its note and a constant.
[[nodiscard]] std::size_t queued_bytes(const Message& message);

struct QueueLimits {
  std::size_t messages_max = 64;
  std::size_t bytes_max = 32u << 20;  ///< a single message may be larger
};

/// A bounded queue between the node and the sending threads. Thread-safe.
///
/// A new heartbeat replaces a waiting one, and so does a new ReadIndex, unless either has a note. If the queue is full,
/// the bulk lane drops the new message, because entries must arrive in order. The other lanes drop the oldest messages,
/// because newer votes and heartbeats matter more.
class PeerQueue {
 public:
  /// The result of push().
  struct Pushed {
    bool dropped = false;    ///< this message or an older one was dropped
    bool saturated = false;  ///< the queue has just become full
  };

  PeerQueue(Lane lane, QueueLimits limits) : lane_(lane), limits_(limits) {}

  [[nodiscard]] Pushed push(Message message);
  /// Waits for a message. Returns nullopt after close(). Sets `is_writable` if a full queue has become half empty.
  [[nodiscard]] std::optional<Message> pop(bool& is_writable);
  /// Drops all messages and ends pop().
  void close() noexcept;

 private:
  bool is_full() const;
  bool supersede(Message& message);

  const Lane lane_;
  const QueueLimits limits_;
  std::mutex mutex_;
  std::condition_variable changed_;
  // Guarded by mutex_:
  std::deque<Message> messages_;
  std::size_t bytes_ = 0;
  bool is_saturated_ = false;
  bool is_closed_ = false;
};

}  // namespace libraft::http
