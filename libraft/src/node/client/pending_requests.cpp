#include "node/client/pending_requests.hpp"

#include "base/assert.hpp"
#include "base/overloaded.hpp"
#include "core/members.hpp"

#include <libraft/error.hpp>

#include <algorithm>

namespace libraft::node {

// Proposals.

void PendingRequests::add_proposal(LogId id, ProposeRequest&& request) {
  RAFT_ASSERT(proposals_.empty() || proposals_.back().id.index < id.index, "proposals wait in the order of the log");
  proposals_.push_back({id, request.deadline, std::move(request.done), request.begun_at});
  ++live_proposals_;
  deadlines_.add(request.deadline, {true, id.index.value});
  deadlines_.tidy(size(), [this](const DeadlineKey& key, TimePoint at) { return is_alive(key, at); });
}

std::optional<TimePoint> PendingRequests::on_entry_applied(LogId id, Bytes reply) {
  std::optional<TimePoint> begun_at;
  while (!proposals_.empty() && proposals_.front().id.index <= id.index) {
    Proposal proposal = std::move(proposals_.front());
    proposals_.pop_front();
    if (proposal.id == id) {
      if (proposal.begun_at != kNever) begun_at = proposal.begun_at;
      end_proposal(proposal, {}, Applied{id.index, id.term, std::move(reply)});
    } else if (proposal.id.index == id.index) {
      end_proposal(proposal, errc::proposal_dropped, {});
    } else {
      end_proposal(proposal, errc::leadership_lost, {});
    }
  }
  return begun_at;
}

void PendingRequests::on_leadership_lost(LogIndex committed) {
  std::vector<Proposal> lost;
  while (!proposals_.empty() && proposals_.back().id.index > committed) {
    lost.push_back(std::move(proposals_.back()));
    proposals_.pop_back();
  }
  // Oldest first.
  for (auto proposal = lost.rbegin(); proposal != lost.rend(); ++proposal) {
    end_proposal(*proposal, errc::leadership_lost, {});
  }
}

void PendingRequests::on_entries_skipped(LogIndex upto) {
  while (!proposals_.empty() && proposals_.front().id.index <= upto) {
    Proposal proposal = std::move(proposals_.front());
    proposals_.pop_front();
    end_proposal(proposal, errc::leadership_lost, {});
  }
}

void PendingRequests::end_proposal(Proposal& proposal, std::error_code error, Applied applied) {
  if (!proposal.done) return;
  --live_proposals_;
  Completion<Applied> done = std::move(proposal.done);
  done(error, std::move(applied));
}

PendingRequests::Proposal* PendingRequests::find_proposal(std::uint64_t index) {
  if (proposals_.empty() || index < proposals_.front().id.index.value) return nullptr;  // most have ended
  // Usually, the indexes have no gaps.
  const std::uint64_t guess = index - proposals_.front().id.index.value;
  if (guess < proposals_.size() && proposals_[guess].id.index.value == index) return &proposals_[guess];
  const auto found = std::lower_bound(proposals_.begin(), proposals_.end(), LogIndex{index},
                                      [](const Proposal& proposal, LogIndex at) { return proposal.id.index < at; });
  return found != proposals_.end() && found->id.index == LogIndex{index} ? &*found : nullptr;
}

// Reads.

RequestId PendingRequests::begin_read_group() {
  ++last_id_.value;
  read_groups_.try_emplace(last_id_);
  return last_id_;
}

void PendingRequests::add_read(RequestId group, ReadIndexRequest request) {
  const TimePoint deadline = request.deadline;
  read_groups_.at(group).push_back(add(deadline, ReadIndexWait{std::move(request.done), {}}));
}

void PendingRequests::add_read(RequestId group, QueryRequest request) {
  const TimePoint deadline = request.deadline;
  read_groups_.at(group).push_back(add(deadline, QueryWait{std::move(request.query), std::move(request.done), {}}));
}

void PendingRequests::on_read_confirmed(RequestId group, LogIndex index, LogIndex applied) {
  auto node = read_groups_.extract(group);
  if (node.empty()) return;
  for (const RequestId id : node.mapped()) await_applied(id, index, applied);
}

void PendingRequests::on_read_refused(RequestId group, std::error_code error) {
  auto node = read_groups_.extract(group);
  if (node.empty()) return;
  for (const RequestId id : node.mapped()) {
    if (auto wait = take(id)) end(*std::move(wait), error);
  }
}

void PendingRequests::add_local_query(QueryRequest request) {
  const TimePoint deadline = request.deadline;
  const RequestId id = add(deadline, QueryWait{{}, std::move(request.done), {}});
  start_query(id, std::move(request.query));
}

void PendingRequests::start_query(RequestId id, std::string query) {
  ++queries_;
  start_query_(id, std::move(query));
}

void PendingRequests::on_query_answered(RequestId id, Result<Bytes> answer, LogId seen) {
  --queries_;
  auto wait = take(id);
  if (!wait) return;  // it has timed out
  auto& query = std::get<QueryWait>(*wait);
  if (!answer) return query.done(answer.error(), Applied{});
  query.done({}, Applied{seen.index, seen.term, *std::move(answer)});
}

void PendingRequests::await_applied(RequestId id, LogIndex index, LogIndex applied) {
  const auto found = waiters_.find(id);
  if (found == waiters_.end()) return;  // it has timed out
  Wait& wait = found->second.wait;
  if (auto* read = std::get_if<ReadIndexWait>(&wait)) read->index = index;
  if (auto* query = std::get_if<QueryWait>(&wait)) query->index = index;
  if (index <= applied) {
    on_index_reached(id, applied);
  } else {
    by_index_.emplace(index, id);
  }
}

void PendingRequests::on_index_reached(RequestId id, LogIndex applied) {
  const auto found = waiters_.find(id);
  if (found == waiters_.end()) return;
  if (auto* query = std::get_if<QueryWait>(&found->second.wait)) {
    // It keeps waiting, now for its answer.
    query->index = {};
    start_query(id, std::move(query->query));
    return;
  }
  auto wait = take(id);
  if (auto* read = std::get_if<ReadIndexWait>(&*wait)) read->done({}, read->index);
  if (auto* other = std::get_if<AppliedWait>(&*wait)) other->done({}, applied);
}

// Others.

void PendingRequests::add_wait_applied(WaitAppliedRequest request) {
  const LogIndex index = request.index;
  const TimePoint deadline = request.deadline;
  by_index_.emplace(index, add(deadline, AppliedWait{std::move(request.done), index}));
}

void PendingRequests::add_wait_leader(WaitLeaderRequest request) {
  leader_waits_.insert(add(request.deadline, LeaderWait{std::move(request.done)}));
}

RequestId PendingRequests::add_transfer(TransferRequest request) {
  return add(request.deadline, TransferWait{std::move(request.done)});
}

void PendingRequests::on_transfer_ended(RequestId id, std::error_code error) {
  if (auto wait = take(id)) std::get<TransferWait>(*wait).done(error);
}

void PendingRequests::on_transfer_accepted(RequestId id) {
  if (waiters_.contains(id)) accepted_transfers_.insert(id);
}

RequestId PendingRequests::add_backup(BackupRequest request) {
  return add(request.deadline, BackupWait{std::move(request.done)});
}

void PendingRequests::on_backup_opened(RequestId id, Result<Backup> backup) {
  auto wait = take(id);
  if (!wait) return;
  if (!backup) return end(*std::move(wait), backup.error());
  std::get<BackupWait>(*wait).done({}, *std::move(backup));
}

RequestId PendingRequests::add_change(ChangeRequest request) {
  return add(request.deadline, ChangeWait{std::move(request.goal), std::move(request.done), request.is_cancellation});
}

void PendingRequests::on_change_begun(RequestId id, std::error_code error) {
  if (!error) {
    if (!waiters_.contains(id)) return;
    if (std::get<ChangeWait>(waiters_.at(id).wait).is_cancellation) {
      for (const RequestId other : changes_) std::get<ChangeWait>(waiters_.at(other).wait).is_cancelled = true;
    }
    changes_.insert(id);
  } else if (auto wait = take(id)) {
    end(*std::move(wait), error);
  }
}

void PendingRequests::on_members(const ConfigurationAt& newest, const ConfigurationAt& committed) {
  const std::vector<RequestId> ids(changes_.begin(), changes_.end());
  for (const RequestId id : ids) {
    const ChangeWait& change = std::get<ChangeWait>(waiters_.at(id).wait);
    const Membership& goal = change.goal;
    // The next change can begin in the step that completes this one.
    const bool is_done = !committed.value.goal && core::is_reached(committed.value, goal);
    const bool goes_on = newest.value.goal ? core::is_equal(*newest.value.goal, goal) : newest.at != committed.at;
    if (!is_done && goes_on) continue;
    // Until the cancellation is committed, another leader may still complete the change.
    if (change.is_cancelled && committed.value.goal && core::is_equal(*committed.value.goal, goal)) continue;
    const std::error_code error = change.is_cancelled ? errc::cancelled : errc::membership_changed;
    auto wait = take(id);
    std::get<ChangeWait>(*wait).done(is_done ? std::error_code{} : error);
  }
}

void PendingRequests::add_wait_snapshot(LogIndex index, SnapshotRequest request) {
  snapshot_waits_.insert(add(request.deadline, SnapshotWait{index, std::move(request.done)}));
}

void PendingRequests::on_snapshot_published(LogId last) {
  const std::vector<RequestId> ids(snapshot_waits_.begin(), snapshot_waits_.end());
  for (const RequestId id : ids) {
    if (last.index < std::get<SnapshotWait>(waiters_.at(id).wait).index) continue;
    auto wait = take(id);
    std::get<SnapshotWait>(*wait).done({}, last);
  }
}

void PendingRequests::on_snapshot_refused(std::error_code error) {
  const std::vector<RequestId> ids(snapshot_waits_.begin(), snapshot_waits_.end());
  for (const RequestId id : ids) {
    if (auto wait = take(id)) end(*std::move(wait), error);
  }
}

void PendingRequests::on_applied(LogIndex applied) {
  while (!by_index_.empty() && by_index_.begin()->first <= applied) {
    const RequestId id = by_index_.begin()->second;
    by_index_.erase(by_index_.begin());
    on_index_reached(id, applied);
  }
}

void PendingRequests::on_leader_known(NodeId leader, NodeId self) {
  while (!leader_waits_.empty()) {
    auto wait = take(*leader_waits_.begin());
    std::get<LeaderWait>(*wait).done({}, leader);
  }
  while (!accepted_transfers_.empty()) {
    auto wait = take(*accepted_transfers_.begin());
    std::get<TransferWait>(*wait).done(leader == self ? make_error_code(errc::transfer_failed) : std::error_code{});
  }
}

// All waiters.

RequestId PendingRequests::add(TimePoint deadline, Wait wait) {
  ++last_id_.value;
  waiters_.emplace(last_id_, Waiter{deadline, std::move(wait)});
  deadlines_.add(deadline, {false, last_id_.value});
  deadlines_.tidy(size(), [this](const DeadlineKey& key, TimePoint at) { return is_alive(key, at); });
  return last_id_;
}

std::optional<PendingRequests::Wait> PendingRequests::take(RequestId id) {
  auto node = waiters_.extract(id);
  if (node.empty()) return std::nullopt;
  Wait& wait = node.mapped().wait;
  std::visit(base::Overloaded{
                 [&](const ReadIndexWait& read) {
                   by_index_.erase({read.index, id});
                 },
                 [&](const QueryWait& query) {
                   by_index_.erase({query.index, id});
                 },
                 [&](const AppliedWait& applied) {
                   by_index_.erase({applied.index, id});
                 },
                 [&](const LeaderWait&) { leader_waits_.erase(id); },
                 [&](const TransferWait&) { accepted_transfers_.erase(id); },
                 [&](const ChangeWait&) { changes_.erase(id); },
                 [&](const SnapshotWait&) { snapshot_waits_.erase(id); },
                 [](const BackupWait&) {},
             },
             wait);
  return std::move(wait);
}

void PendingRequests::end(Wait wait, std::error_code error) {
  std::visit([error](auto& alternative) { end_with(alternative.done, error); }, wait);
}

// Time and end.

bool PendingRequests::is_alive(const DeadlineKey& key, TimePoint at) {
  if (!key.is_proposal) return waiters_.contains(RequestId{key.number});
  const Proposal* proposal = find_proposal(key.number);
  return proposal != nullptr && proposal->done && proposal->deadline == at;
}

std::size_t PendingRequests::on_time(TimePoint now) {
  std::size_t ended = 0;
  DeadlineKey key;
  while (deadlines_.take_due(
      now, [this](const DeadlineKey& k, TimePoint at) { return is_alive(k, at); }, key)) {
    ++ended;
    if (key.is_proposal) {
      // The proposal keeps its place, since its entry may still be applied.
      end_proposal(*find_proposal(key.number), errc::timeout, {});
      continue;
    }
    auto wait = take(RequestId{key.number});
    const errc late = std::visit(base::Overloaded{
                                     [](const ReadIndexWait&) { return errc::not_caught_up; },
                                     [](const QueryWait&) { return errc::not_caught_up; },
                                     [](const AppliedWait&) { return errc::not_caught_up; },
                                     [](const LeaderWait&) { return errc::timeout; },
                                     [](const TransferWait&) { return errc::transfer_failed; },
                                     [](const ChangeWait&) { return errc::timeout; },
                                     [](const SnapshotWait&) { return errc::timeout; },
                                     [](const BackupWait&) { return errc::timeout; },
                                 },
                                 *wait);
    end(*std::move(wait), late);
  }
  deadlines_.tidy(size(), [this](const DeadlineKey& k, TimePoint at) { return is_alive(k, at); });
  return ended;
}

void PendingRequests::end_all(std::error_code harmless) {
  std::deque<Proposal> proposals;
  proposals.swap(proposals_);
  for (Proposal& proposal : proposals) end_proposal(proposal, errc::interrupted, {});
  Waiters waiters;
  waiters.swap(waiters_);
  read_groups_.clear();
  by_index_.clear();
  leader_waits_.clear();
  accepted_transfers_.clear();
  changes_.clear();
  snapshot_waits_.clear();
  for (auto& [id, waiter] : waiters) {
    const bool has_effect = std::holds_alternative<TransferWait>(waiter.wait) ||
                            std::holds_alternative<ChangeWait>(waiter.wait) ||
                            std::holds_alternative<SnapshotWait>(waiter.wait);
    end(std::move(waiter.wait), has_effect ? make_error_code(errc::interrupted) : harmless);
  }
}

}  // namespace libraft::node
