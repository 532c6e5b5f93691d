// PendingRequests: the requests that wait for something. Each completes exactly once.
//
//     proposal     done when its entry is applied; certainly not done when another entry is applied in its place;
//                  otherwise the outcome is unknown
//     read         waits until the core confirms it, then until the confirmed index is applied; then a query runs on
//                  the apply lane
//     others       wait for an applied index, a leader, another leader, or a snapshot
#pragma once

#include "base/deadlines.hpp"
#include "base/memory/queue.hpp"
#include "node/request.hpp"

#include <libraft/result.hpp>
#include <libraft/types.hpp>

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <variant>
#include <vector>

namespace libraft::node {

/// Protocol lane only.
class PendingRequests {
 public:
  /// Runs a query on the apply lane; on_query_answered() follows.
  using StartQuery = std::function<void(RequestId id, std::string query)>;

  explicit PendingRequests(StartQuery start_query) : start_query_(std::move(start_query)) {}

  // Proposals. All that wait are of one term: the one in which this node leads.

  /// `request` became the entry `id`, which follows those of all waiting proposals.
  void add_proposal(LogId id, ProposeRequest&& request);
  /// Nobody waits here for the entry `id`, but it counts for has_proposals() until it is applied.
  void add_unawaited(LogId id) { proposals_.push_back({id, kNever, {}, kNever}); }
  /// Completes the proposals up to `id`. `reply` is the state machine's reply to a command. Call it in log order.
  /// Returns when the proposal of this entry began, if it waited here.
  std::optional<TimePoint> on_entry_applied(LogId id, Bytes reply);
  [[nodiscard]] bool has_proposals() const { return !proposals_.empty(); }
  /// This node no longer leads in the term of the proposals. Those up to `committed` will still be applied; the outcome
  /// of the others is unknown.
  void on_leadership_lost(LogIndex committed);
  /// A snapshot replaced the entries up to `upto`, so their replies are lost.
  void on_entries_skipped(LogIndex upto);

  // Reads.

  /// The reads of a group share one confirmation.
  [[nodiscard]] RequestId begin_read_group();
  /// Takes a ReadIndexRequest or a QueryRequest.
  void add_read(RequestId group, Request request) { read_groups_.at(group).push_back(add(std::move(request))); }
  /// The core confirmed the group at `index`. `applied` is the last index applied now.
  void on_read_confirmed(RequestId group, LogIndex index, LogIndex applied);
  void on_read_refused(RequestId group, std::error_code error);
  /// Takes a read for which an earlier confirmation at `index` is enough.
  void add_confirmed_read(Request request, LogIndex index, LogIndex applied) {
    await_applied(add(std::move(request)), index, applied);
  }
  /// Takes a local read that waits for on_state_known().
  void add_local_read(Request request) { local_reads_.insert(add(std::move(request))); }
  [[nodiscard]] bool has_local_reads() const { return !local_reads_.empty(); }
  void on_state_known(LogIndex applied) {
    for (const RequestId id : std::exchange(local_reads_, {})) await_applied(id, applied, applied);
  }
  void on_query_answered(RequestId id, Result<Bytes> answer, LogId seen);
  /// Queries that run or wait for the apply lane. They count until they are answered, even if they have timed out.
  [[nodiscard]] std::size_t queries() const { return queries_; }

  // Others.

  /// Takes a transfer, a change, an update or a backup.
  [[nodiscard]] RequestId add(Request request);
  /// Ends a request, unless it has timed out. Only a transfer or a change may end without an error.
  void end(RequestId id, std::error_code error);
  void add_wait_applied(WaitAppliedRequest request);
  void add_wait_leader(WaitLeaderRequest request) { leader_waits_.insert(add(std::move(request))); }
  /// The target is taking over. The request completes when the new leader is known.
  void on_transfer_accepted(RequestId id);
  /// The change is in the log, or was refused with `error`.
  void on_change_begun(RequestId id, std::error_code error);
  /// Completes the changes that are reached or replaced. `committed` is the newest configuration that is committed.
  void on_members(const ConfigurationAt& newest, const ConfigurationAt& committed);
  /// Completes when the newest snapshot covers `index`.
  void add_wait_snapshot(LogIndex index, SnapshotRequest request);
  void on_snapshot_published(LogId last);
  void on_snapshot_refused(std::error_code error);
  [[nodiscard]] bool has_snapshot_waits() const { return !snapshot_waits_.empty(); }
  void on_backup_opened(RequestId id, Result<Backup> backup);

  void on_applied(LogIndex applied);
  void on_leader_known(NodeId leader, NodeId self);

  // Time and end.

  /// Ends the requests whose deadline has passed, and returns their number.
  std::size_t on_time(TimePoint now);
  /// As after a timeout, a proposal or a change still takes its course.
  void drop_cancelled();
  /// May be that of a request which has ended.
  [[nodiscard]] TimePoint next_deadline() const { return deadlines_.next(); }
  [[nodiscard]] std::size_t size() const { return live_proposals_ + waiters_.size(); }
  /// Ends all requests: with errc::interrupted if they may have had an effect, otherwise with `harmless`.
  void end_all(std::error_code harmless);

 private:
  struct Proposal {
    LogId id;
    TimePoint deadline;
    Completion<Applied> done;  // empty once the request has ended
    TimePoint begun_at;
  };
  struct Waiter {
    Request request;
    LogIndex index = {};        ///< that must be applied, that a snapshot must cover, or of the entry of an update
    bool is_cancelled = false;  ///< a cancellation has replaced the goal of this change in the log
  };
  using Waiters = std::map<RequestId, Waiter>;

  struct DeadlineKey {
    bool is_proposal = false;
    std::uint64_t number = 0;  // an index or a RequestId
    friend auto operator<=>(const DeadlineKey&, const DeadlineKey&) = default;
  };

  /// Removes a request that waits.
  [[nodiscard]] Request take(RequestId id);
  void end_proposal(Proposal& proposal, std::error_code error, Applied applied);
  [[nodiscard]] Proposal* find_proposal(std::uint64_t index);
  void judge_update(RequestId id, const ConfigurationAt& newest, const ConfigurationAt& committed);
  void await_applied(RequestId id, LogIndex index, LogIndex applied);
  void on_index_reached(RequestId id, LogIndex applied);
  [[nodiscard]] bool is_alive(const DeadlineKey& key, TimePoint at);

  const StartQuery start_query_;
  std::size_t queries_ = 0;
  base::Queue<Proposal> proposals_;  // contiguous in index or with gaps, ascending
  std::size_t live_proposals_ = 0;
  RequestId last_id_;
  Waiters waiters_;
  std::map<RequestId, std::vector<RequestId>> read_groups_;
  std::set<std::pair<LogIndex, RequestId>> by_index_;
  std::set<RequestId> local_reads_;
  std::set<RequestId> leader_waits_;
  std::set<RequestId> accepted_transfers_;
  std::set<RequestId> changes_;  // in the log
  std::set<RequestId> snapshot_waits_;
  base::Deadlines<DeadlineKey> deadlines_;
};

}  // namespace libraft::node
