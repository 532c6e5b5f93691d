// TransferTurns: holds the snapshots of a leader back until its host has a place for them.
//
// The core takes the chunks that are held back for lost. The follower still gets heartbeats, so it starts no election.
#pragma once

#include "base/transfer_places.hpp"
#include "node/core_clock.hpp"
#include "node/event_sink.hpp"

#include <libraft/core.hpp>
#include <libraft/effects.hpp>
#include <libraft/runtime.hpp>

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace libraft::core {
struct SendingSnapshot;
}

namespace libraft::node {

/// Protocol lane only. Invariant: after each step, there is a turn for each follower that answers and needs a snapshot.
class TransferTurns final : private Job {
 public:
  struct Parts {
    Core& core;
    const CoreStatus& status;  ///< after the last step
    const CoreClock& clock;
    EventSink& events;
    Runtime& runtime;
    base::TransferPlaces& places;
  };

  explicit TransferTurns(const Parts& parts) : parts_(parts) {}

  /// Removes the chunks that must wait. `is_capturing` says that followers may wait for this node, not it for them.
  void on_step(std::vector<SendSnapshotChunk>& chunks, bool is_capturing);
  /// Clears Impairment::stalled_replication for the followers that only wait for their turn.
  void excuse(std::vector<PeerProgress>& followers) const;
  /// Gives all places up, and posts no further job.
  void close();

 private:
  struct Turn {
    std::optional<base::TransferPlaces::Ticket> ticket;
    bool is_sending = false;
    std::uint64_t stored = 0;  ///< the most that the follower has acknowledged in this turn
    TimePoint advanced_at;
  };

  /// Returns true if the turn is over.
  [[nodiscard]] bool follow(NodeId follower, Turn& turn, bool is_capturing) const;
  void wait_or_begin(NodeId follower, const core::SendingSnapshot& sending);
  /// A place was granted.
  void run() noexcept override;

  const Parts parts_;
  bool is_closed_ = false;
  std::atomic<bool> is_posted_ = false;  // set by the thread that frees a place
  std::map<NodeId, Turn> turns_;
};

}  // namespace libraft::node
