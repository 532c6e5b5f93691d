// TransferTurns: holds the snapshots of a leader back until its host has a place for them.
//
// The core takes the chunks that are held back for lost. The follower still gets heartbeats, so it starts no election.
#pragma once

#include "node/budget_link.hpp"
#include "node/core_clock.hpp"
#include "node/event_sink.hpp"

#include <libraft/core.hpp>
#include <libraft/effects.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

namespace libraft::core {
class Progress;
}

namespace libraft::node {

/// If others wait, a receiver that stores nothing new for this many election timeouts loses its place. A lost chunk has
/// been repeated by then.
inline constexpr int kTurnStallTimeouts = 3;

/// Protocol lane only. Invariant: after each step, there is a turn for each follower that answers and needs a snapshot.
class TransferTurns {
 public:
  struct Parts {
    Core& core;
    const CoreStatus& status;  ///< after the last step
    const CoreClock& clock;
    EventSink& events;
    BudgetLink& link;  ///< a step must follow each change that it reports
  };

  explicit TransferTurns(const Parts& parts) : parts_(parts) {}

  /// Removes the chunks that must wait. `is_capturing` says that followers may wait for this node, not it for them.
  void on_step(std::vector<SendSnapshotChunk>& chunks, bool is_capturing);
  /// Clears Impairment::stalled_replication for the followers that only wait for their turn.
  void excuse(std::vector<PeerProgress>& followers) const;
  /// Returns the number of followers that get chunks.
  [[nodiscard]] std::size_t sending() const;
  /// Gives all places up.
  void close();

 private:
  struct Turn {
    BudgetLink::Ticket ticket;
    bool is_sending = false;
    bool is_awaited = false;   ///< the commit has stalled, and only this transfer may have ended that
    std::uint64_t stored = 0;  ///< the most that the follower has acknowledged since it got the place
    TimePoint advanced_at;
    int stalls = 0;                            ///< how often the follower has lost its place
    TimePoint urgent_from = TimePoint::min();  ///< after a stall, the others go first for a while
  };

  void keep_positions();
  /// Gives the place up if another transfer should have it.
  void follow(NodeId follower, Turn& turn, const core::Progress& progress, bool is_capturing);
  void wait_or_begin(NodeId follower, const core::Progress& progress);
  [[nodiscard]] bool is_urgent(NodeId follower, const Turn& turn, const core::Progress& progress) const;

  const Parts parts_;
  bool is_closed_ = false;
  std::map<NodeId, Turn> turns_;
  std::map<NodeId, std::uint64_t> positions_;  // the numbers of earlier tickets, which the next ones take
};

}  // namespace libraft::node
