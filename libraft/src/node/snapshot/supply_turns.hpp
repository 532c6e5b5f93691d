// SupplyTurns: holds the snapshots for peers that repair their storage back until the host has a place for them.
//
// A peer stores the parts without any place of its own host, and restores the snapshot only after the transfer. So two
// hosts that repair each other do not deadlock.
#pragma once

#include "node/budget_link.hpp"
#include "node/notes.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

namespace libraft::node {

/// Protocol lane only. Invariant: there is a turn for each peer that has asked lately.
class SupplyTurns {
 public:
  enum class Verdict {
    serve,
    announce_wait,  ///< the peer should stay with this node
    decline,        ///< its earlier turn has not helped the peer, so it may give this node up
  };
  struct Asked {
    Routing route;
    SnapshotWanted wanted;
  };

  /// Without a link, each request is served at once.
  SupplyTurns(BudgetLink* link, Duration election_timeout) : link_(link), election_timeout_(election_timeout) {}

  [[nodiscard]] Verdict admit(const Asked& asked);
  /// Returns the last request of a peer whose wait is over. Call it when the link reports a change.
  [[nodiscard]] std::optional<Asked> granted() const;
  /// The peer has got the last part, or an error.
  void end(NodeId peer);
  /// Forgets the peers that no longer ask.
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const { return forget_at_; }
  /// Returns the number of peers that get parts.
  [[nodiscard]] std::size_t sending() const;
  /// Gives all places up.
  void clear();

 private:
  struct Turn {
    Asked last;
    TimePoint forget_at;
    BudgetLink::Ticket ticket;
    bool is_sending = false;
    bool has_sent = false;
    std::uint64_t offset = 0;  ///< the highest one that the peer has asked for since it got the place
    TimePoint advanced_at;
  };

  BudgetLink* const link_;
  const Duration election_timeout_;
  TimePoint forget_at_ = kNever;  // not later than that of any turn
  std::map<NodeId, Turn> turns_;
};

}  // namespace libraft::node
