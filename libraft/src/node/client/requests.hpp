// Requests: turns the requests of a node's users into events for the core, many into one where that is possible.
#pragma once

#include "base/memory/queue.hpp"
#include "node/client/freshness.hpp"
#include "node/client/pending_requests.hpp"
#include "node/reporter.hpp"
#include "node/request.hpp"
#include "protocol/output.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>

#include <cstddef>
#include <functional>
#include <list>
#include <optional>
#include <system_error>
#include <vector>

namespace libraft::node {

/// Submitted commands with their envelopes. They are appended together or not at all.
struct SubmittedBatch {
  std::vector<Bytes> entries;
  std::function<void(std::error_code)> on_appended;  ///< called at most once
};

/// Protocol lane only. Invariant: each request taken is in `gathered_`, in `proposed_`, or in `pending_` until it ends.
///
/// Requests gather until the driver asks for the next event. Proposals go to the core before reads, and reads between
/// two proposals do not separate them. That is linearizable: a read must see only the writes that were acknowledged
/// before it began.
///
/// While proposals are in flight, new ones gather for a moment. When those in flight are answered, their callers often
/// propose again, and all of them share the next write. Otherwise, two halves would take turns at the disk. Larger
/// groups do not wait. The moment is longer while the process is too busy to gain anything from two batches in flight.
/// Proposals also wait while a snapshot may free the space for them, and while the leader has no time for their stamps.
class Requests {
 public:
  struct Parts {
    PendingRequests& pending;
    Reporter& reporter;
    const CoreStatus& status;                             ///< after the last step
    std::function<std::optional<WallTime>()> clock = {};  ///< see protocol::Profiles::stamp()
    /// Returns true if the members at an index of the log include this node, with its present disk.
    std::function<bool(LogIndex)> is_member_at = [](LogIndex) { return true; };
  };

  /// Whether a read of bounded age asks for the next read index early, so that later ones need not wait for it.
  enum class Refresh { early, on_demand };

  Requests(const NodeOptions& options, NodeId self, const Parts& parts);

  /// Takes a request. It may end in this call.
  void take(Request&& request);
  /// Takes a read that has a maximum age. `now` is Runtime::boot_time().
  void take_bounded(Request&& read, TimePoint now, Refresh refresh = Refresh::early);
  /// Call it only while this node leads.
  void take(SubmittedBatch batch);
  [[nodiscard]] bool has_event() const;
  /// A turn begins: all requests that wait in the inbox were taken.
  void begin_turn(TimePoint now);
  /// The node has `waited` for a thread until `now`.
  void on_backlog(Duration waited, TimePoint now);
  /// Holds proposals back until resume(), but at most until `end` or the deadline of one of them.
  void pause(TimePoint end);
  void resume() { paused_until_.reset(); }
  [[nodiscard]] bool awaits_time() const { return awaits_time_; }
  /// Returns true if proposals wait for the next turn, although none are in flight.
  [[nodiscard]] bool needs_turn() const { return is_holding_ && !pending_.has_proposals(); }
  /// Returns what gathered, as one event at a time; nullopt when nothing is left.
  [[nodiscard]] std::optional<Event> next_event();

  /// Passes the outcomes of a step on to the requests. `event` led to the step.
  void on_step(const Event& event, const Effects& effects, const CoreStatus& before);
  /// Call it at the end of each round: the newest snapshot may be one that requests wait for.
  void end_round();

  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const;
  /// Requests that have not ended.
  [[nodiscard]] std::size_t size() const { return pending_.size() + gathered_size_ + proposed_.size(); }
  /// Ends all requests: with errc::interrupted if they may have had an effect, otherwise with `harmless`.
  void end_all(std::error_code harmless);

 private:
  /// Zero would mean none.
  static constexpr WallTime kFirstStamp{WallTime::duration(1)};

  /// Proposals that become one event.
  struct ProposalGroup {
    std::optional<Term> only_in_term;
    std::size_t bytes = 0;
    std::vector<ProposeRequest> requests;
    std::vector<SubmittedBatch> batches = {};  ///< they follow the requests in the log
    TimePoint half_time = kNever;              ///< when the first of the requests has used half of its timeout
  };

  void take(ProposeRequest&& request);
  void take(ReadIndexRequest request);
  void take(QueryRequest request);
  void take_read(Consistency consistency, Request&& read);
  [[nodiscard]] bool has_state_of_cluster() const;
  void take(WaitAppliedRequest request);
  void take(WaitLeaderRequest request);
  void take(TransferRequest request);
  void take(ChangeRequest request);
  void take(UpdateRequest request);
  void take(SnapshotRequest request);
  /// The subsystem or the node takes the other kinds.
  template <class Other>
  requires requires(Other other) { other.done; }
  void take(Other request) { end_with(request.done, errc::invalid_argument); }
  [[nodiscard]] std::size_t group_bytes_max() const { return protocol::proposal_bytes_max(options_.core); }
  [[nodiscard]] bool is_full() const;
  [[nodiscard]] bool is_crowded() const;
  [[nodiscard]] ProposalGroup& group_for(std::optional<Term> only_in_term, std::size_t bytes);
  [[nodiscard]] bool is_holding() const;
  [[nodiscard]] bool can_propose() const { return !gathered_.empty() && !paused_until_ && !is_holding(); }
  [[nodiscard]] RequestId read_group();
  [[nodiscard]] std::optional<Event> next_proposals();
  [[nodiscard]] Propose propose();
  void refuse_proposals(std::error_code error);
  void on_proposal_outcome(const ProposalOutcome& outcome);
  [[nodiscard]] bool is_leader() const { return status_.role == Role::leader; }

  const NodeOptions& options_;
  const NodeId self_;
  PendingRequests& pending_;
  Reporter& reporter_;
  const CoreStatus& status_;
  const std::function<bool(LogIndex)> is_member_at_;
  const std::function<std::optional<WallTime>()> clock_;  // empty unless this node stamps commands
  WallTime stamp_ = kFirstStamp;                          // the last one of this term

  base::Queue<ProposalGroup> gathered_;
  std::size_t gathered_size_ = 0;               // proposals in gathered_
  bool is_holding_ = false;                     // gathered_ waits for the proposals in flight,
  TimePoint hold_until_;                        // but not longer than this
  TimePoint backlog_until_ = TimePoint::min();  // proposals in flight probably take until then
  std::optional<TimePoint> paused_until_;
  bool awaits_time_ = false;               // that is the reason of the pause
  std::vector<ProposeRequest> proposed_;   // given to the core, which answers in the same step
  std::vector<SubmittedBatch> submitted_;  // likewise
  std::optional<RequestId> read_group_;
  Freshness freshness_;
  std::list<TransferRequested> transfers_;
  std::list<ChangeRequested> changes_;
  bool wants_snapshot_ = false;
  LogId seen_snapshot_;  // at the end of the last round
};

}  // namespace libraft::node
