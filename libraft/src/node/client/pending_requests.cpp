#include "node/client/pending_requests.hpp"

#include "base/assert.hpp"
#include "base/to_size.hpp"
#include "core/attributes.hpp"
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
  if (guess < proposals_.size() && proposals_[base::to_size(guess)].id.index.value == index)
    return &proposals_[base::to_size(guess)];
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

void PendingRequests::on_read_confirmed(RequestId group, LogIndex index, LogIndex applied) {
  auto node = read_groups_.extract(group);
  if (node.empty()) return;
  for (const RequestId id : node.mapped()) await_applied(id, index, applied);
}

void PendingRequests::on_read_refused(RequestId group, std::error_code error) {
  auto node = read_groups_.extract(group);
  if (node.empty()) return;
  for (const RequestId id : node.mapped()) end(id, error);
}

void PendingRequests::on_query_answered(RequestId id, Result<Bytes> answer, LogId seen) {
  --queries_;
  if (!answer || !waiters_.contains(id)) return end(id, answer.error());
  std::get<QueryRequest>(take(id)).done({}, Applied{seen.index, seen.term, *std::move(answer)});
}

void PendingRequests::await_applied(RequestId id, LogIndex index, LogIndex applied) {
  const auto found = waiters_.find(id);
  if (found == waiters_.end()) return;  // it has timed out
  found->second.index = index;
  if (index <= applied) return on_index_reached(id, applied);
  by_index_.emplace(index, id);
}

void PendingRequests::on_index_reached(RequestId id, LogIndex applied) {
  Waiter& waiter = waiters_.at(id);
  if (auto* query = std::get_if<QueryRequest>(&waiter.request)) {
    ++queries_;
    return start_query_(id, std::move(query->query));  // it keeps waiting, now for its answer
  }
  const LogIndex index = waiter.index;
  Request request = take(id);
  if (auto* read = std::get_if<ReadIndexRequest>(&request)) read->done({}, index);
  if (auto* wait = std::get_if<WaitAppliedRequest>(&request)) wait->done({}, applied);
}

// Others.

void PendingRequests::add_wait_applied(WaitAppliedRequest request) {
  const LogIndex index = request.index;
  await_applied(add(std::move(request)), index, {});
}

void PendingRequests::on_transfer_accepted(RequestId id) {
  if (waiters_.contains(id)) accepted_transfers_.insert(id);
}

void PendingRequests::on_backup_opened(RequestId id, Result<Backup> backup) {
  if (!backup || !waiters_.contains(id)) return end(id, backup.error());
  std::get<BackupRequest>(take(id)).done({}, *std::move(backup));
}

void PendingRequests::on_change_begun(RequestId id, std::error_code error) {
  if (error || !waiters_.contains(id)) return end(id, error);
  const auto* const change = std::get_if<ChangeRequest>(&waiters_.at(id).request);
  if (change != nullptr && change->is_cancellation) {
    for (const RequestId other : changes_) waiters_.at(other).is_cancelled = true;
  }
  changes_.insert(id);
}

void PendingRequests::on_members(const ConfigurationAt& newest, const ConfigurationAt& committed) {
  if (changes_.empty()) return;
  const std::vector<RequestId> ids(changes_.begin(), changes_.end());
  for (const RequestId id : ids) {
    const Waiter& change = waiters_.at(id);
    if (std::holds_alternative<UpdateRequest>(change.request)) {
      judge_update(id, newest, committed);
      continue;
    }
    const Membership& goal = std::get<ChangeRequest>(change.request).goal;
    // The next change can begin in the step that completes this one.
    const bool is_done = !committed.value.goal && core::is_reached(committed.value, goal);
    const bool goes_on = newest.value.goal ? core::is_equal(*newest.value.goal, goal) : newest.at != committed.at;
    if (!is_done && goes_on) continue;
    // Until the cancellation is committed, another leader may still complete the change.
    if (change.is_cancelled && committed.value.goal && core::is_equal(*committed.value.goal, goal)) continue;
    const std::error_code error = change.is_cancelled ? errc::cancelled : errc::membership_changed;
    end(id, is_done ? std::error_code{} : error);
  }
}

/// The first call follows the step that has appended the entry.
void PendingRequests::judge_update(RequestId id, const ConfigurationAt& newest, const ConfigurationAt& committed) {
  Waiter& waiter = waiters_.at(id);
  if (waiter.index == LogIndex{}) waiter.index = newest.at.index;
  const MemberUpdate& update = std::get<UpdateRequest>(waiter.request).update;
  if (committed.at.index >= waiter.index && core::has_attributes(committed.value, update)) return end(id, {});
  const bool is_replaced = newest.at.index < waiter.index || !core::has_attributes(newest.value, update);
  if (is_replaced) end(id, errc::leadership_lost);
}

void PendingRequests::add_wait_snapshot(LogIndex index, SnapshotRequest request) {
  const RequestId id = add(std::move(request));
  waiters_.at(id).index = index;
  snapshot_waits_.insert(id);
}

void PendingRequests::on_snapshot_published(LogId last) {
  const std::vector<RequestId> ids(snapshot_waits_.begin(), snapshot_waits_.end());
  for (const RequestId id : ids) {
    if (last.index >= waiters_.at(id).index) std::get<SnapshotRequest>(take(id)).done({}, last);
  }
}

void PendingRequests::on_snapshot_refused(std::error_code error) {
  while (!snapshot_waits_.empty()) end(*snapshot_waits_.begin(), error);
}

void PendingRequests::on_applied(LogIndex applied) {
  while (!by_index_.empty() && by_index_.begin()->first <= applied) {
    const RequestId id = by_index_.begin()->second;
    by_index_.erase(by_index_.begin());
    on_index_reached(id, applied);
  }
  if (size() == 0) deadlines_.clear();
}

void PendingRequests::on_leader_known(NodeId leader, NodeId self) {
  while (!leader_waits_.empty()) std::get<WaitLeaderRequest>(take(*leader_waits_.begin())).done({}, leader);
  while (!accepted_transfers_.empty()) {
    end(*accepted_transfers_.begin(), leader == self ? make_error_code(errc::transfer_failed) : std::error_code{});
  }
}

// All waiters.

RequestId PendingRequests::add(Request request) {
  ++last_id_.value;
  deadlines_.add(deadline_of(request), {false, last_id_.value});
  waiters_.emplace(last_id_, Waiter{std::move(request)});
  deadlines_.tidy(size(), [this](const DeadlineKey& key, TimePoint at) { return is_alive(key, at); });
  return last_id_;
}

Request PendingRequests::take(RequestId id) {
  auto node = waiters_.extract(id);
  by_index_.erase({node.mapped().index, id});
  for (auto* ids : {&local_reads_, &leader_waits_, &accepted_transfers_, &changes_, &snapshot_waits_}) ids->erase(id);
  return std::move(node.mapped().request);
}

void PendingRequests::end(RequestId id, std::error_code error) {
  if (!waiters_.contains(id)) return;
  Request request = take(id);
  end_with(request, error);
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
    const RequestId id{key.number};
    end(id, late_error_of(waiters_.at(id).request));
  }
  deadlines_.tidy(size(), [this](const DeadlineKey& k, TimePoint at) { return is_alive(k, at); });
  return ended;
}

void PendingRequests::drop_cancelled() {
  for (Proposal& proposal : proposals_) {
    if (proposal.done.is_cancelled()) end_proposal(proposal, errc::interrupted, {});
  }
  for (auto at = waiters_.begin(); at != waiters_.end();) {
    if (const auto each = at++; is_cancelled(each->second.request)) end(each->first, errc::interrupted);
  }
}

void PendingRequests::end_all(std::error_code harmless) {
  base::Queue<Proposal> proposals;
  proposals.swap(proposals_);
  for (Proposal& proposal : proposals) end_proposal(proposal, errc::interrupted, {});
  Waiters waiters;
  waiters.swap(waiters_);
  read_groups_.clear();
  by_index_.clear();
  for (auto* ids : {&local_reads_, &leader_waits_, &accepted_transfers_, &changes_, &snapshot_waits_}) ids->clear();
  for (auto& [id, waiter] : waiters) {
    const bool has_effect = is_one_of<TransferRequest, ChangeRequest, UpdateRequest, SnapshotRequest>(waiter.request);
    end_with(waiter.request, has_effect ? make_error_code(errc::interrupted) : harmless);
  }
}

}  // namespace libraft::node
