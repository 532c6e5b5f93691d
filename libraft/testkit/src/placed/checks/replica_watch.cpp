#include "placed/checks/replica_watch.hpp"

#include "core/members.hpp"
#include "core/queries.hpp"
#include "node/inspection.hpp"
#include "placed/checks/group_watch.hpp"

#include <algorithm>
#include <variant>

namespace libraft::testkit::placed {
namespace {

constexpr std::size_t kPlaceOfChecks = 1;

/// Returns the message of a leader that the node has followed in this step, or null.
const Message* followed_in(const node::CoreStep& step) {
  const auto* const received = std::get_if<MessageReceived>(&step.event);
  if (received == nullptr || step.effects.refused) return nullptr;
  const Message& message = received->message;
  const bool is_of_leader = is_append_of_leader(message.body) || std::holds_alternative<InstallSnapshot>(message.body);
  const bool is_of_stranger = step.before.founder != Incarnation{} && core::founder_in(message) != step.before.founder;
  const bool follows = step.after.leader == message.route.from && step.after.term == term_of(message.body);
  return is_of_leader && follows && !is_of_stranger ? &message : nullptr;
}

}  // namespace

ReplicaWatch::ReplicaWatch(GroupWatch& group, NodeId host, History& first, Watcher* trace)
    : group_(group), host_(host), history_(&first) {
  watchers.add(*this);
  watchers.add(first.checks);
  if (trace != nullptr) watchers.add(*trace);
}

void ReplicaWatch::update_watchers() {
  if (!watchers.empty()) watchers.replace(kPlaceOfChecks, checks() != nullptr ? *checks() : nobody_);
}

// Faults.

void ReplicaWatch::on_rolled_back() {
  watchers.on_disk_lost(host_);
  for (auto& [storage, absent] : absent_) absent.is_old_copy = true;
}

void ReplicaWatch::on_disk_lost(NodeId /*host*/) {
  group_.has_one_history() ? note_absence() : leave();
  stored_ = {};
}

// Starts.

void ReplicaWatch::on_started(NodeId /*host*/, std::uint64_t life) {
  life_ = life;
  durable_state_.reset();
}

void ReplicaWatch::on_salvaged(NodeId /*host*/, const Damage& damage) {
  if (group_.has_one_history() || damage.state.identity.incarnation == stored_.identity.incarnation) return;
  leave();
  stored_ = {};
}

void ReplicaWatch::on_recovered(NodeId /*host*/, const std::optional<RecoveredState>& state) {
  const RecoveredState found = state.value_or(RecoveredState());
  const bool is_same = state && found.identity.incarnation == stored_.identity.incarnation;
  if (group_.has_one_history()) {
    if (!found.configurations.empty() && history_->first_voters.empty())
      history_->first_voters = found.configurations.front().value.voters;
  } else if (!is_same) {
    leave();
    if (state) find_history(found);
  } else if (has_lost_only_log(found) || (found.snapshot && is_bump(*found.snapshot))) {
    leave();
    join(group_.begin_history(found));
  } else if (history_ == nullptr && found.last != LogId{}) {
    group_.give_up_all();  // a repair has filled it
  }
  stored_ = found;
}

void ReplicaWatch::find_history(const RecoveredState& state) {
  const bool is_empty = state.last == LogId{} && !state.snapshot;
  const auto returned = absent_.extract(state.identity.incarnation);
  if (is_only_voter(state) && (returned.empty() || returned.mapped().is_old_copy)) {
    join(is_empty ? group_.history_to_found(state.configurations.back().value.voters) : group_.begin_history(state));
  } else if (!returned.empty()) {
    join(*returned.mapped().history);
    if (checks() == nullptr) return;
    checks()->on_disk_returned(host_, returned.mapped().disk);
    if (returned.mapped().is_old_copy) checks()->on_disk_restored(host_);
  } else if (!is_empty) {
    group_.give_up_all();
  } else if (!state.configurations.empty() && !state.configurations.front().value.voters.empty()) {
    join(group_.history_to_found(state.configurations.front().value.voters));
  }
}

bool ReplicaWatch::has_lost_only_log(const RecoveredState& state) const {
  return is_damaged_ && checks() != nullptr && is_only_voter(state) &&
         state.last < checks()->ledger().disks.at(host_).log.last();
}

/// The first start after a recovery moves the state to an index far above the old log.
bool ReplicaWatch::is_bump(const SnapshotMeta& snapshot) const {
  return has_never_led() && snapshot.last.index > checks()->ledger().history.committed();
}

bool ReplicaWatch::has_never_led() const {
  return checks() != nullptr && checks()->ledger().history.has_inherited() && checks()->ledger().leaderships.empty();
}

void ReplicaWatch::on_published(NodeId /*host*/, const SnapshotMeta& meta, const WriteBatch& /*batch*/,
                                std::error_code error) {
  if (error || !is_bump(meta)) return;
  stored_.start = stored_.last = meta.last;
  stored_.term_runs.clear();
  stored_.snapshot = meta;
  stored_.configurations = {meta.configuration};
  leave();
  join(group_.begin_history(stored_));
  checks()->on_recovered(host_, stored_);
}

bool ReplicaWatch::is_only_voter(const RecoveredState& state) const {
  if (state.configurations.empty()) return false;
  const Configuration& members = state.configurations.back().value;
  const auto is_self = [this](const Peer& peer) { return peer.id == host_; };
  return members.voters.size() == 1 && is_self(members.voters.front()) &&
         std::all_of(members.outgoing_voters.begin(), members.outgoing_voters.end(), is_self);
}

void ReplicaWatch::on_core_started(NodeId /*host*/, const CoreOptions& options, const CoreStart& start,
                                   const CoreStatus& status) {
  if (group_.stage().specification) specification_.emplace(options, start, status);
  core_ = {options, start, status};
  // A node drops a log without commands when it leaves for another cluster.
  if (!group_.has_one_history() && stored_.last != LogId{} && status.log_last == LogId{}) {
    leave();
    absent_.erase(stored_.identity.incarnation);
    const Identity identity = stored_.identity;
    stored_ = start.recovered;
    stored_.identity = identity;
  }
  if (history_ != nullptr) group_.note_member(start.recovered.identity.incarnation, *history_);
  if (checks() == nullptr) return;
  // A new history knows only the incarnation with which the storage was formatted.
  if (may_forget_start_ || has_never_led()) checks()->allow_new_incarnation(host_);
}

// Steps.

void ReplicaWatch::on_written(NodeId /*host*/, const WriteBatch& batch, std::error_code error) {
  if (!error && batch.hard_state) stored_.hard_state = *batch.hard_state;
}

void ReplicaWatch::on_core_step(NodeId /*host*/, const node::CoreStep& step) {
  if (const auto objection = specification_ ? specification_->judge(step) : std::nullopt)
    group_.fail("iS11", host_, *objection);
  if (founds_other_cluster(step)) return follow(group_.history_to_found(stored_.configurations.back().value.voters));
  const Message* const message = group_.has_one_history() ? nullptr : followed_in(step);
  History* const other = message != nullptr ? group_.history_of(message->route.from_incarnation) : history_;
  if (other == history_) return;
  if (other != nullptr && step.before.log_last == LogId{}) return follow(*other);
  // Two branches of one history meet, or two leaders have begun one.
  for (History* const each : {history_, other}) {
    if (each != nullptr) group_.give_up(*each);
  }
}

/// A leader whose entries a replica has not taken does not keep it from founding a cluster of its own: alone, or with
/// other first voters than that leader had.
bool ReplicaWatch::founds_other_cluster(const node::CoreStep& step) const {
  const bool campaigns = step.before.role == Role::follower && step.after.role != Role::follower;
  if (group_.has_one_history() || history_ == nullptr || step.before.log_last != LogId{} || !campaigns) return false;
  if (history_->checks.ledger().history.committed() == LogIndex{} || stored_.configurations.empty()) return false;
  return is_only_voter(stored_) ||
         (!history_->first_voters.empty() && !history_->has_first_voters(stored_.configurations.back().value.voters));
}

void ReplicaWatch::follow(History& other) {
  leave();
  absent_.erase(stored_.identity.incarnation);
  join(other);
  if (!core_) return;
  group_.note_member(core_->start.recovered.identity.incarnation, other);
  if (checks() == nullptr) return;
  RecoveredState state = stored_;
  if (!is_only_voter(state) || other.first_voters != state.configurations.back().value.voters)
    state.configurations.clear();
  checks()->on_recovered(host_, state);
  if (core_->start.recovered.identity.incarnation != state.identity.incarnation) checks()->allow_new_incarnation(host_);
  checks()->on_core_started(host_, core_->options, core_->start, core_->status);
}

// Histories.

void ReplicaWatch::join(History& history) {
  history_ = &history;
  update_watchers();
  if (checks() == nullptr) return;
  checks()->on_started(host_, life_);
  if (durable_state_) checks()->on_state_found(host_, *durable_state_);
  if (is_damaged_) checks()->on_damaged(host_);
}

void ReplicaWatch::leave() {
  note_absence();
  if (checks() != nullptr) {
    checks()->on_stopped(host_);
    checks()->on_disk_lost(host_);
  }
  history_ = nullptr;
  update_watchers();
}

void ReplicaWatch::note_absence() {
  if (history_ == nullptr || stored_.identity.incarnation == Incarnation{}) return;
  const std::map<NodeId, DiskShadow>& disks = history_->checks.ledger().disks;
  absent_[stored_.identity.incarnation] = {history_, disks.contains(host_) ? disks.at(host_) : DiskShadow()};
}

}  // namespace libraft::testkit::placed
