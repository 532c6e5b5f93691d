#include "node/sleep.hpp"

#include "base/overloaded.hpp"
#include "core/members.hpp"
#include "core/state.hpp"

#include <algorithm>

namespace libraft::node {

void Sleep::on_message(const Message& message) {
  if (!is_enabled()) return;
  // The report that a peer is reachable again may get lost. A reply that is too recent to be a late one says the same.
  if (const auto lost = unreachable_.find(message.route.from);
      lost != unreachable_.end() && !is_request(message.body)) {
    if (parts_.runtime.now() - lost->second > options_.core.election_timeout) unreachable_.erase(lost);
  }
  const auto* const reply = std::get_if<AppendEntriesReply>(&message.body);
  // A leader waits for these before it sleeps, and a late one tells it nothing new.
  if (reply != nullptr && reply->accepted && reply->term <= parts_.status.term) return;
  wake();
  const auto* const append = std::get_if<AppendEntries>(&message.body);
  if (append == nullptr || !append->entries.empty() || append->term != parts_.status.term) return;
  if (append->previous == parts_.status.log_last) heartbeat_ = {parts_.clock.now(), append->commit};
}

/// When a process dies, thousands of groups wake at once, and their messages take longer than the turns in which the
/// voters campaign. Two of them would then grant each other's pre-vote, split the vote, and wait for a timeout.
/// A wait for a place in the budget upsets those turns too.
bool Sleep::is_rival(const Message& message, const ElectionTurn& turn) const {
  const auto* const request = std::get_if<PreVote>(&message.body);
  const CoreStatus& status = parts_.status;
  if (request == nullptr || status.role != Role::pre_candidate) return false;
  if (!is_enabled() && !turn.is_campaigning()) return false;
  const core::Timers& timers = core::state_of(parts_.core).timers;
  const bool is_hurried =
      timers.lost_term == status.term && parts_.clock.now() - timers.leader_lost < options_.core.election_timeout / 2;
  if (!is_hurried && !turn.is_campaigning()) return false;
  return message.route.from > options_.id && request->term.value == status.term.value + 1 &&
         request->last <= status.log_last && status.loss == LogLoss{};
}

void Sleep::before_step(const Event& event) {
  if (!is_enabled()) return;
  // Results of the lanes do not count, because may_sleep() sees what they change.
  const bool wakes = std::visit(base::Overloaded{
                                    [this](const PeerChanged& change) { return take(change); },
                                    [](const Propose&) { return true; },
                                    [](const ChangeRequested&) { return true; },
                                    [](const ReadIndexRequested&) { return true; },
                                    [](const TransferRequested&) { return true; },
                                    [](const SnapshotRequested&) { return true; },
                                    [](const StepDownRequested&) { return true; },
                                    [](const TimeAdvanced&) { return false; },
                                    [](const MessageReceived&) { return false; },
                                    [](const Persisted&) { return false; },
                                    [](const LogRead&) { return false; },
                                    [](const EntriesApplied&) { return false; },
                                    [](const SnapshotSaved&) { return false; },
                                    [](const SnapshotChunkStored&) { return false; },
                                    [](const SnapshotSendFailed&) { return false; },
                                },
                                event);
  if (wakes) wake();
  heartbeat_due_ = core::state_of(parts_.core).timers.heartbeat;
}

void Sleep::after_step(const CoreStatus& before) {
  if (!is_enabled() || before.role != Role::leader) return;
  const core::Timers& timers = core::state_of(parts_.core).timers;
  if (parts_.status.role != Role::leader) {
    wake();
    if (parts_.status.term == before.term) wake_followers();  // no candidate will
  } else if (timers.heartbeat != heartbeat_due_) {
    heartbeat_ = {timers.now, parts_.status.commit};
  }
}

void Sleep::end_round(bool sleeps) {
  if (sleeps == parts_.clock.is_stopped()) return;
  if (!sleeps) return wake();
  parts_.clock.stop();
  wake_at_ = deadline_after(parts_.runtime.now(), options_.sleep_interval);
  if (parts_.status.role != Role::leader) wake_at_ = deadline_after(wake_at_, options_.sleep_interval);
}

void Sleep::on_time(TimePoint now) {
  if (now >= wake_at_) wake();
  const std::optional<NodeId>& leader = parts_.status.leader;
  if (!leader || now < parts_.clock.when(probe_at())) return;
  probed_at_ = parts_.clock.at(now);
  heartbeat_.reset();
  parts_.sender.submit(probe_of(*leader));
}

TimePoint Sleep::next_deadline() const {
  return std::min(wake_at_, parts_.clock.when(probe_at()));
}

void Sleep::close() {
  if (!is_enabled() || parts_.status.role != Role::leader) return;
  try {
    wake_followers();
    parts_.sender.flush();
  } catch (...) {
    return;  // the node ends anyway, perhaps because its transport throws
  }
}

/// A sleep counts as a quarter of an election timeout. So the next heartbeat is due at once, and the pauses that the
/// core keeps between two attempts end although the node is rarely awake.
void Sleep::wake() {
  parts_.clock.resume(options_.core.election_timeout / 4);
  heartbeat_.reset();
  wake_at_ = kNever;
}

void Sleep::wake_followers() {
  for (const NodeId id : core::members(parts_.core.configuration().value)) {
    if (id != options_.id) parts_.sender.submit(probe_of(id));
  }
}

/// Returns true if the node must wake now.
bool Sleep::take(const PeerChanged& change) {
  if (change.event == PeerEvent::reachable) unreachable_.erase(change.peer);
  if (change.event == PeerEvent::unreachable && core::is_member(parts_.core.configuration().value, change.peer)) {
    unreachable_[change.peer] = parts_.runtime.now();
  }
  if (parts_.status.role == Role::follower) return parts_.status.leader == change.peer;
  if (!parts_.clock.is_stopped() || change.event != PeerEvent::unreachable || unreachable_.size() > 1) return true;
  // The groups that this peer led need the processor first. Any request still wakes this one.
  wake_at_ = std::min(wake_at_, deadline_after(parts_.runtime.now(), options_.core.election_timeout));
  return false;
}

bool Sleep::may_sleep() const {
  const CoreStatus& status = parts_.status;
  const LogIndex last = status.log_last.index;
  if (!heartbeat_ || heartbeat_->commit != last || status.applied != last || status.durable != last) return false;
  if (!status.leader || status.loss != LogLoss{} || status.health.impairment != Impairment::none) return false;
  const core::State& state = core::state_of(parts_.core);
  const core::Snapshots& snapshots = state.snapshots;
  if (state.counters.persisted != state.counters.last_write || snapshots.is_wanted || snapshots.publishing)
    return false;
  if (state.configuration().goal) return false;
  if (last == LogIndex{}) return false;  // the leader has yet to found the cluster
  if (const auto* follower = std::get_if<core::Follower>(&state.role)) {
    return !unreachable_.contains(*status.leader) && follower->reads.waiting.empty() && follower->reads.asked.empty();
  }
  const auto& leader = std::get<core::Leader>(state.role);
  return leader.reads.empty() && !leader.transfer && leader.changes.empty() && have_followers_answered(*heartbeat_);
}

/// A follower that is down does not keep the group awake. It wakes the leader when it returns.
bool Sleep::have_followers_answered(const Heartbeat& heartbeat) const {
  const core::State& state = core::state_of(parts_.core);
  const auto& followers = std::get<core::Leader>(state.role).followers;
  return std::all_of(followers.begin(), followers.end(), [&](const auto& each) {
    const auto& [id, progress] = each;
    const bool has_answered = progress.heard_at() >= heartbeat.at && progress.match() == heartbeat.commit;
    return has_answered || state.timers.now - progress.heard_at() > options_.core.election_timeout;
  });
}

TimePoint Sleep::probe_at() const {
  if (!is_enabled() || parts_.status.role != Role::follower || !parts_.status.leader) return kNever;
  const TimePoint heard_at = core::state_of(parts_.core).timers.leader_heard;
  return std::max(heard_at, probed_at_) + options_.core.heartbeat_interval * 3 / 2;
}

}  // namespace libraft::node
