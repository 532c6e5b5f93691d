#include "protocol/recovery/repair_plan.hpp"

#include "base/to_size.hpp"
#include "core/log_terms.hpp"
#include "core/members.hpp"

#include <libraft/codec.hpp>

#include <algorithm>
#include <utility>

namespace libraft::protocol {

RepairPlan::RepairPlan(const Damage& damage, LogIndex applied)
    : stored_(damage.state), applied_(applied), snapshot_(stored_.snapshot) {
  configurations_[LogIndex{}] = {};
  for (const ConfigurationAt& each : stored_.configurations) configurations_[each.at.index] = each;
  // Without a snapshot that covers them, the compacted entries are needed again.
  if (stored_.start.index != LogIndex{}) holes_.push_back({LogIndex{1}, stored_.start.index});
  holes_.insert(holes_.end(), damage.unreadable.begin(), damage.unreadable.end());
}

void RepairPlan::use_snapshot(const std::optional<SnapshotMeta>& meta) {
  snapshot_ = meta ? meta : stored_.snapshot;
  if (meta) configurations_[meta->configuration.at.index] = meta->configuration;
}

bool RepairPlan::is_log_replaced() const {
  return covered().index >= stored_.start.index && !core::terms_of(stored_).contains(covered());
}

std::optional<rpc::EntriesWanted> RepairPlan::missing() const {
  const LogIndex after = covered().index;
  const auto hole =
      std::find_if(holes_.begin(), holes_.end(), [after](const IndexRange& each) { return each.last > after; });
  if (hole == holes_.end() || is_log_replaced()) return std::nullopt;
  const LogIndex first = std::max(hole->first, next(after));
  // The terms of compacted entries are unknown, but the start of the log identifies all of them.
  const LogIndex anchor = std::max(first, stored_.start.index);
  return rpc::EntriesWanted{0, {anchor, core::terms_of(stored_).at(anchor).value_or(Term{})}, {first, hole->last}};
}

std::size_t RepairPlan::take(const Entries& entries) {
  const auto wanted = missing();
  if (!wanted) return 0;
  LogIndex index = wanted->range.first;
  for (const Entry& entry : entries) {
    const bool is_own = index < stored_.start.index || core::terms_of(stored_).contains(entry.id);
    if (entry.id.index != index || index > wanted->range.last || !is_own) break;
    if (entry.kind == EntryKind::configuration) {
      auto configuration = decode_configuration(entry.data);
      if (!configuration) break;
      configurations_[index] = {entry.id, *std::move(configuration)};
    }
    fetched_.emplace(index, entry);
    fetched_bytes_ += charged_bytes(entry);
    index = next(index);
  }
  const auto hole = std::find_if(holes_.begin(), holes_.end(),
                                 [&](const IndexRange& each) { return each.last == wanted->range.last; });
  const IndexRange before{hole->first, previous(wanted->range.first)};  // the snapshot covers it, for now
  const IndexRange rest{index, hole->last};
  auto at = holes_.erase(hole);
  if (rest.first <= rest.last) at = holes_.insert(at, rest);
  if (before.first <= before.last) holes_.insert(at, before);
  return base::to_size(index.value - wanted->range.first.value);
}

bool RepairPlan::is_missing_applied() const {
  const auto wanted = missing();
  return wanted && wanted->range.first <= applied_;
}

bool RepairPlan::may_be_uncommitted() const {
  const auto wanted = missing();
  return wanted && wanted->range.first > std::max(stored_.start.index, applied_);
}

bool RepairPlan::is_refuted_by_leader(const Answers& answers) const {
  return may_be_uncommitted() && std::any_of(answers.begin(), answers.end(), [this](const auto& each) {
           const Answer& answer = each.second;
           // An earlier leader knows nothing of the terms in which this node has acknowledged entries.
           const bool is_current = answer.leads_in != Term{} && answer.leads_in >= stored_.hard_state.term;
           return is_current && answer.holding == rpc::Holding::lacks;
         });
}

/// Whichever configuration follows the one before the entry, a commit needs a majority of these voters (§4.3).
bool RepairPlan::was_on_minority(const Answers& answers) const {
  if (!may_be_uncommitted()) return false;
  const Configuration& before = std::prev(configurations_.lower_bound(missing()->range.first))->second.value;
  const NodeId self = stored_.identity.node;
  // A running node that has the entry could still pass it on, and count the old acknowledgement of this one.
  for (const auto* voters : {&before.voters, &before.outgoing_voters}) {
    for (const Peer& voter : *voters) {
      if (voter.id == self) continue;
      const auto answer = answers.find(voter.id);
      if (answer == answers.end()) return false;
      if (answer->second.holding != rpc::Holding::lacks && answer->second.holding != rpc::Holding::damaged)
        return false;
    }
  }
  const auto holders = std::count_if(before.voters.begin(), before.voters.end(), [&](const Peer& voter) {
    if (voter.id == self) return true;
    const Answer& answer = answers.at(voter.id);
    return answer.holding != rpc::Holding::lacks || !core::is_same(voter, {voter.id, answer.incarnation});
  });
  return !before.voters.empty() && 2 * static_cast<std::size_t>(holders) <= before.voters.size();
}

std::vector<Peer> RepairPlan::voters_of_damage() const {
  std::vector<Peer> voters;
  for (const IndexRange& hole : holes_) {
    if (hole.last <= std::max({covered().index, stored_.start.index, applied_})) continue;  // it is committed
    const auto end = configurations_.lower_bound(hole.last);
    for (auto each = std::prev(configurations_.lower_bound(hole.first)); each != end; ++each) {
      const Configuration& members = each->second.value;
      voters.insert(voters.end(), members.voters.begin(), members.voters.end());
      voters.insert(voters.end(), members.outgoing_voters.begin(), members.outgoing_voters.end());
    }
  }
  return voters;
}

LogId RepairPlan::start() const {
  if (is_log_replaced() || covered().index <= stored_.start.index) return covered();
  // Entries below the snapshot stay for slow followers, as far as no damage follows them.
  LogIndex index = stored_.start.index;
  for (const IndexRange& hole : holes_) {
    if (hole.first <= covered().index) index = std::min(hole.last, covered().index);
  }
  return {index, core::terms_of(stored_).at(index).value_or(Term{})};
}

LogIndex RepairPlan::end() const {
  if (const auto wanted = missing()) return previous(wanted->range.first);
  return is_log_replaced() ? covered().index : stored_.last.index;
}

LogLoss RepairPlan::loss_after_cut() const {
  return {std::max(stored_.loss.last, stored_.last), stored_.loss.is_suspected};
}

}  // namespace libraft::protocol
