#include "node/client/requests.hpp"

#include "base/assert.hpp"
#include "protocol/envelope.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

namespace libraft::node {
namespace {

/// Long enough for a write to an ordinary SSD, and too short to matter in a slow network.
constexpr Duration kHoldMax = std::chrono::milliseconds(1);
/// A command waits for a thread about this often until it is answered.
constexpr int kWaitsOfCommand = 8;
/// Proposals of this size go out at once. To share a write with later ones would save less time than it takes to wait
/// for them.
constexpr std::size_t kHeldBytesMax = 128u << 10;

}  // namespace

Requests::Requests(const NodeOptions& options, NodeId self, const Parts& parts)
    : options_(options),
      self_(self),
      pending_(parts.pending),
      reporter_(parts.reporter),
      status_(parts.status),
      is_member_at_(parts.is_member_at),
      clock_(options.stamps_commands ? parts.clock : nullptr),
      seen_snapshot_(parts.status.snapshot) {}

// From the caller to the core.

void Requests::take(Request&& request) {
  // stop() needs a transfer even if the node is overloaded.
  if (is_full() && !std::holds_alternative<TransferRequest>(request)) return end_with(request, errc::overloaded);
  std::visit([this](auto& alternative) { take(std::move(alternative)); }, request);
}

/// Queries that timed out still occupy the state machine.
bool Requests::is_full() const {
  return std::max(size(), pending_.queries()) >= options_.inbox_messages_max;
}

void Requests::take(ProposeRequest&& request) {
  const std::size_t escape = protocol::has_envelope(request.command.view()) ? protocol::kEscapeBytes : 0;
  const std::size_t head = clock_ ? protocol::kEscapeBytes + protocol::kTimeBytes : escape;
  if (request.command.size() + head > options_.core.command_bytes_max) {
    ++reporter_.metrics().proposals_refused;
    return end_with(request.done, errc::command_too_large);
  }
  const std::size_t bytes = request.command.size() + head + kEntryOverheadBytes;
  if (paused_until_) {
    if (is_crowded()) {
      ++reporter_.metrics().proposals_refused;
      return end_with(request.done, errc::overloaded);
    }
    paused_until_ = std::min(*paused_until_, request.deadline);
  }
  ProposalGroup& group = group_for(request.only_in_term, bytes);
  if (request.deadline != kNever) {
    group.half_time = std::min(group.half_time, request.begun_at + (request.deadline - request.begun_at) / 2);
  }
  base::borrow(group.requests).push_back(std::move(request));
  ++gathered_size_;
}

void Requests::take(SubmittedBatch batch) {
  // An empty batch is a poll, whose answer must not overtake those of the batches that wait here.
  if (batch.entries.empty()) {
    return gathered_.empty() ? batch.on_appended({}) : gathered_.back().batches.push_back(std::move(batch));
  }
  if (paused_until_ && is_crowded()) return batch.on_appended(errc::overloaded);
  std::size_t bytes = clock_ ? batch.entries.size() * protocol::kTimeBytes : 0;
  for (const Bytes& entry : batch.entries) bytes += entry.size() + kEntryOverheadBytes;
  // In a later term, the sender has repeated the batch.
  group_for(status_.term, bytes).batches.push_back(std::move(batch));
}

bool Requests::is_crowded() const {
  return gathered_.size() * group_bytes_max() > options_.core.uncommitted_bytes_max;
}

Requests::ProposalGroup& Requests::group_for(std::optional<Term> only_in_term, std::size_t bytes) {
  const bool joins = !gathered_.empty() && gathered_.back().only_in_term == only_in_term &&
                     gathered_.back().bytes + bytes <= group_bytes_max();
  if (!joins) gathered_.push_back({only_in_term, 0, {}});
  gathered_.back().bytes += bytes;
  return gathered_.back();
}

void Requests::take(ReadIndexRequest request) {
  const Consistency consistency = request.consistency;
  take_read(consistency, std::move(request));
}

void Requests::take(QueryRequest request) {
  const Consistency consistency = request.consistency;
  take_read(consistency, std::move(request));
}

void Requests::take_read(Consistency consistency, Request&& read) {
  if (consistency != Consistency::local) return pending_.add_read(read_group(), std::move(read));
  if (status_.is_removed) return end_with(read, errc::not_caught_up);  // it never gets another write
  if (!has_state_of_cluster()) return pending_.add_local_read(std::move(read));
  pending_.add_confirmed_read(std::move(read), status_.applied, status_.applied);
}

/// A new or wiped node replays the log from its beginning, and would deny old writes until it has applied the entry
/// that admits it. A member that has restarted without a leader is merely stale.
bool Requests::has_state_of_cluster() const {
  if (status_.log_last == LogId{} || !is_member_at_(status_.log_last.index)) return false;
  return !status_.leader || (status_.applied != LogIndex{} && is_member_at_(status_.applied));
}

void Requests::take_bounded(Request&& read, TimePoint now, Refresh refresh) {
  if (is_full()) return end_with(read, errc::overloaded);
  const Duration max_age = max_age_of(read);
  const std::optional<LogIndex> index = freshness_.index_within(max_age, now, status_.applied);
  const bool asks = !index || (refresh == Refresh::early && freshness_.is_refresh_due(max_age, now));
  if (asks) freshness_.on_requested(read_group(), now);
  if (!index) return pending_.add_read(read_group(), std::move(read));
  pending_.add_confirmed_read(std::move(read), *index, status_.applied);
}

RequestId Requests::read_group() {
  if (!read_group_) read_group_ = pending_.begin_read_group();
  return *read_group_;
}

void Requests::take(WaitAppliedRequest request) {
  if (request.index <= status_.applied) return request.done({}, status_.applied);
  pending_.add_wait_applied(std::move(request));
}

void Requests::take(WaitLeaderRequest request) {
  if (status_.leader) return request.done({}, *status_.leader);
  pending_.add_wait_leader(std::move(request));
}

void Requests::take(TransferRequest request) {
  TransferRequested event;
  event.target = request.target;
  event.timeout = request.timeout;
  event.id = pending_.add(std::move(request));
  transfers_.push_back(event);
}

void Requests::take(ChangeRequest request) {
  ChangeRequested event;
  event.goal = request.goal;
  event.only_after = request.only_after;
  event.allow_silent_majority = request.allow_silent_majority;
  event.id = pending_.add(std::move(request));
  changes_.push_back(std::move(event));
}

void Requests::take(UpdateRequest request) {
  ChangeRequested event;
  event.update = request.update;
  event.id = pending_.add(std::move(request));
  changes_.push_back(std::move(event));
}

void Requests::take(SnapshotRequest request) {
  if (status_.applied == LogIndex{}) return end_with(request.done, errc::no_snapshot);
  if (status_.snapshot.index >= status_.applied) return request.done({}, status_.snapshot);
  pending_.add_wait_snapshot(status_.applied, std::move(request));
  wants_snapshot_ = true;
}

void Requests::begin_turn(TimePoint now) {
  if (gathered_.empty() || !pending_.has_proposals()) {
    is_holding_ = false;
    return;
  }
  if (!std::exchange(is_holding_, true)) hold_until_ = std::max(now + kHoldMax, backlog_until_);
  hold_until_ = std::min(hold_until_, gathered_.front().half_time);
  if (now >= hold_until_) is_holding_ = false;
}

/// The limit is for a process that was suspended.
void Requests::on_backlog(Duration waited, TimePoint now) {
  backlog_until_ = now + std::min(kWaitsOfCommand * waited, options_.core.heartbeat_interval / 4);
}

void Requests::pause(TimePoint end) {
  for (const ProposalGroup& group : gathered_) {
    for (const ProposeRequest& request : group.requests) end = std::min(end, request.deadline);
  }
  paused_until_ = end;
}

/// During a transfer, the core refuses proposals, so they go first.
bool Requests::is_holding() const {
  return is_holding_ && transfers_.empty() && gathered_.size() == 1 &&
         gathered_.front().bytes < std::min(kHeldBytesMax, group_bytes_max() / 2);
}

bool Requests::has_event() const {
  return can_propose() || read_group_ || !transfers_.empty() || !changes_.empty() || wants_snapshot_;
}

std::optional<Event> Requests::next_event() {
  if (std::optional<Event> proposals = next_proposals()) return proposals;
  if (read_group_) return ReadIndexRequested{*std::exchange(read_group_, std::nullopt)};
  if (!transfers_.empty()) {
    const TransferRequested event = transfers_.front();
    transfers_.pop_front();
    return event;
  }
  if (!changes_.empty()) {
    ChangeRequested event = std::move(changes_.front());
    changes_.pop_front();
    return event;
  }
  if (std::exchange(wants_snapshot_, false)) return SnapshotRequested{};
  return std::nullopt;
}

std::optional<Event> Requests::next_proposals() {
  while (can_propose()) {
    // The core refuses the proposals of a node that does not lead, or has not reached the floor yet.
    if (!clock_ || !is_leader() || status_.awaits_floor) return propose();
    if (const std::optional<WallTime> time = clock_()) {
      // The CommandClock corrects a stamp that goes back. But each correction takes memory, so a leader avoids them.
      stamp_ = std::max(stamp_, *time);
      awaits_time_ = false;
      Propose event = propose();
      protocol::add_time(stamp_, event.commands);
      return event;
    } else if (std::exchange(awaits_time_, true)) {
      refuse_proposals(errc::overloaded);  // the deadline of one of them has ended the pause, as during the founding
    } else {
      pause(kNever);
    }
  }
  awaits_time_ = awaits_time_ && paused_until_;
  return std::nullopt;
}

void Requests::refuse_proposals(std::error_code error) {
  static_cast<void>(propose());
  ProposalOutcome refusal;
  refusal.error = error;
  on_proposal_outcome(refusal);
}

Propose Requests::propose() {
  RAFT_ASSERT(proposed_.empty(), "the core answers a Propose in the same step");
  ProposalGroup& group = gathered_.front();
  Propose event;
  event.only_in_term = group.only_in_term;
  event.commands.reserve(group.requests.size());
  for (ProposeRequest& request : group.requests) {
    const bool is_ambiguous = protocol::has_envelope(request.command.view());
    event.commands.push_back(is_ambiguous ? protocol::escaped(request.command) : std::move(request.command));
  }
  for (SubmittedBatch& batch : group.batches) {
    std::move(batch.entries.begin(), batch.entries.end(), std::back_inserter(event.commands));
  }
  submitted_ = std::move(group.batches);
  proposed_ = std::move(group.requests);
  gathered_size_ -= proposed_.size();
  gathered_.pop_front();
  if (gathered_.empty()) is_holding_ = false;
  return event;
}

// From the core to the caller.

void Requests::on_step(const Event& event, const Effects& effects, const CoreStatus& before) {
  if (effects.proposal) on_proposal_outcome(*effects.proposal);
  for (const ReadOutcome& outcome : effects.reads) {
    freshness_.on_outcome(outcome, status_.applied);
    if (outcome.error) {
      pending_.on_read_refused(outcome.id, outcome.error == errc::not_leader ? errc::no_leader : outcome.error);
    } else {
      pending_.on_read_confirmed(outcome.id, outcome.index, status_.applied);
    }
  }
  for (const ChangeOutcome& outcome : effects.changes) pending_.on_change_begun(outcome.id, outcome.error);
  for (const TransferOutcome& outcome : effects.transfers) {
    // A successful transfer ends when the new leader is known. A leader that transfers to itself is done now.
    if (outcome.error || is_leader()) {
      pending_.end(outcome.id, outcome.error);
    } else {
      pending_.on_transfer_accepted(outcome.id);
    }
  }
  if (const auto* saved = std::get_if<SnapshotSaved>(&event); saved != nullptr && saved->error) {
    pending_.on_snapshot_refused(saved->error);
  }
  if (before.role == Role::leader && (!is_leader() || status_.term != before.term)) {
    if (pending_.has_proposals()) reporter_.marks().hit(Mark::proposals_lost_with_leadership);
    pending_.on_leadership_lost(before.commit);
    stamp_ = kFirstStamp;  // a wrong one may never be committed
  }
  if (awaits_time_ && (!is_leader() || clock_())) {
    awaits_time_ = false;
    resume();
  }
  if (pending_.has_local_reads() && has_state_of_cluster()) pending_.on_state_known(status_.applied);
  if (status_.leader) pending_.on_leader_known(*status_.leader, self_);
}

void Requests::on_proposal_outcome(const ProposalOutcome& outcome) {
  Metrics& metrics = reporter_.metrics();
  (outcome.error ? metrics.proposals_refused : metrics.proposals) += proposed_.size();
  std::vector<ProposeRequest> requests;
  requests.swap(proposed_);
  LogId id = outcome.first;
  for (ProposeRequest& request : requests) {
    if (outcome.error) {
      end_with(request.done, outcome.error);
    } else {
      pending_.add_proposal(id, std::move(request));
      ++id.index.value;
    }
  }
  const std::size_t awaited = requests.size();
  base::recycle(requests);
  if (submitted_.empty()) return;
  if (!outcome.error) {
    metrics.proposals += outcome.count - awaited;
    pending_.add_unawaited({{outcome.first.index.value + outcome.count - 1}, id.term});
  }
  for (const SubmittedBatch& batch : std::exchange(submitted_, {})) batch.on_appended(outcome.error);
}

void Requests::end_round() {
  if (seen_snapshot_ == status_.snapshot) return;
  seen_snapshot_ = status_.snapshot;
  if (!pending_.has_snapshot_waits()) return;
  pending_.on_snapshot_published(seen_snapshot_);
  // This snapshot may have begun before a request did, and not cover what the request wants.
  if (pending_.has_snapshot_waits()) wants_snapshot_ = true;
}

TimePoint Requests::next_deadline() const {
  return std::min({pending_.next_deadline(), is_holding() ? hold_until_ : kNever, paused_until_.value_or(kNever)});
}

void Requests::on_time(TimePoint now) {
  if (paused_until_ && now >= *paused_until_) resume();
  reporter_.marks().add(Mark::request_timed_out, pending_.on_time(now));
}

void Requests::end_all(std::error_code harmless) {
  base::Queue<ProposalGroup> groups;
  groups.swap(gathered_);
  gathered_size_ = 0;
  is_holding_ = false;
  read_group_.reset();
  transfers_.clear();
  changes_.clear();
  wants_snapshot_ = false;
  // Not empty only if an exception ended that step. Its effects may be carried out in part: the entries may be on disk.
  std::vector<ProposeRequest> proposed;
  proposed.swap(proposed_);
  for (ProposeRequest& request : proposed) end_with(request.done, errc::interrupted);
  for (ProposalGroup& group : groups) {
    for (ProposeRequest& request : group.requests) end_with(request.done, harmless);
  }
  pending_.end_all(harmless);
}

}  // namespace libraft::node
