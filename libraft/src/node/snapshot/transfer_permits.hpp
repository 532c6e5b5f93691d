// When a snapshot transfer asks for a permit of its host, and when it gives the permit up.
#pragma once

#include "codec/rpc.hpp"
#include "core/queries.hpp"
#include "node/budget/shared_budget.hpp"
#include "node/event_sink.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace libraft::node {

/// The permit of one receiver, and its progress since it got the permit.
struct TransferPermit {
  explicit TransferPermit(BudgetLink* link) : permit(permit_for(link, &SharedBudget::transfers)) {}

  Permit permit;
  std::uint64_t offset = 0;
  TimePoint advanced_at;
};

/// For the followers of a leader. The core takes the chunks that are held back for lost. A follower still gets
/// heartbeats, so it starts no election.
///
/// Protocol lane only. Invariant: after each step, each follower that answers and needs a snapshot has a transfer.
class FollowerPermits {
 public:
  struct Parts {
    const Core& core;
    const CoreStatus& status;  ///< after the last step
    EventSink& events;
    BudgetLink& link;  ///< a step must follow each change that it reports
    const CoreOptions& options;
  };

  explicit FollowerPermits(const Parts& parts) : parts_(parts) {}

  /// Removes the chunks that must wait. `is_capturing` says that followers may wait for this node, not it for them.
  void on_step(std::vector<SendSnapshotChunk>& chunks, bool is_capturing, TimePoint now);
  /// Clears Impairment::stalled_replication for the followers that only wait for a permit.
  void excuse(std::vector<PeerProgress>& followers) const;
  [[nodiscard]] std::size_t sending() const;
  void close();

 private:
  struct Transfer : TransferPermit {
    using TransferPermit::TransferPermit;
    bool is_awaited = false;                   ///< the commit has stalled, and only this transfer may have ended that
    int stalls = 0;                            ///< how often the follower has lost its permit
    TimePoint urgent_from = TimePoint::min();  ///< after a stall, the others go first for a while
  };

  void keep_positions();
  void release_if_due(NodeId follower, Transfer& transfer, TimePoint now);
  void acquire(const core::SnapshotReceiver& receiver, TimePoint now);

  const Parts parts_;
  bool is_closed_ = false;
  std::map<NodeId, Transfer> transfers_;
  std::map<NodeId, std::uint64_t> positions_;  // of earlier requests, which the next ones take
};

/// For peers that repair their storage. A peer stores the parts without any permit of its own host, and restores the
/// snapshot only after the transfer. So two hosts that repair each other do not deadlock.
///
/// Protocol lane only. Invariant: each peer that has asked lately has a transfer.
class RepairPermits {
 public:
  enum class Verdict {
    serve,
    announce_wait,  ///< the peer should stay with this node
    decline,        ///< its earlier permit has not helped the peer, so it may give this node up
  };
  struct Asked {
    Routing route;
    rpc::SnapshotWanted wanted;
  };

  /// Without a link, each request is served at once.
  RepairPermits(BudgetLink* link, const CoreOptions& options) : link_(link), options_(options) {}

  [[nodiscard]] Verdict admit(const Asked& asked);
  /// Returns the last request of a peer whose wait is over. Call it when the link reports a change.
  [[nodiscard]] std::optional<Asked> granted() const;
  /// The peer has got the last part, or an error.
  void end(NodeId peer);
  /// Forgets the peers that no longer ask.
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const;
  [[nodiscard]] std::size_t sending() const;
  void clear() { transfers_.clear(); }

 private:
  struct Transfer : TransferPermit {
    using TransferPermit::TransferPermit;
    Asked last;
    TimePoint forget_at;
    bool has_sent = false;
  };

  BudgetLink* const link_;
  const CoreOptions& options_;
  std::map<NodeId, Transfer> transfers_;
};

}  // namespace libraft::node
