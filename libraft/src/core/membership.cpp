#include "core/membership.hpp"

#include "core/attributes.hpp"
#include "core/availability.hpp"
#include "core/cluster_version.hpp"
#include "core/preferred_leader.hpp"
#include "core/timers.hpp"

#include <libraft/codec.hpp>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::core {

namespace {

/// Each member once, with an id, and at least one voter.
bool is_valid(const Membership& goal) {
  std::vector<NodeId> ids;
  for (const auto* group : {&goal.voters, &goal.learners}) {
    for (const Peer& peer : *group) ids.push_back(peer.id);
  }
  std::sort(ids.begin(), ids.end());
  return !goal.voters.empty() && ids.front() != NodeId{} && std::adjacent_find(ids.begin(), ids.end()) == ids.end();
}

/// Returns false if a list is too long, or an address. No node could read the entry with such a configuration.
bool is_storable(const Configuration& configuration) {
  std::string data;
  encode(configuration, data);
  return static_cast<bool>(decode_configuration(Bytes(std::move(data))));
}

/// A new member that is silent for this many election timeouts no longer holds up the others.
constexpr int kAbsentTimeouts = 5;

bool is_silent(const Context& context, const Progress& progress, int timeouts = 1) {
  return context.now - progress.heard_at() >= timeouts * context.state.options.election_timeout;
}

bool is_absent(Context& context, NodeId id) {
  const Progress* progress = context.leader()->followers.find(id);
  return progress != nullptr && is_silent(context, *progress, kAbsentTimeouts);
}

/// Returns true if a learner, or the new disk of a voter, can get a vote.
bool is_ready(const Context& context, Progress& progress) {
  const State& state = context.state;
  return !is_silent(context, progress) &&
         progress.has_caught_up(state.log.last().index, context.now, state.options.election_timeout) &&
         can_serve(state, progress);
}

/// New voters count, because they become voters only when they are ready.
template <class Counts>
bool has_majority(Context& context, const std::vector<Peer>& voters, const Counts& counts) {
  const std::vector<Peer>& present = context.state.configuration().voters;
  const auto missing = std::count_if(voters.begin(), voters.end(), [&](const Peer& peer) {
    const Progress* progress = context.leader()->followers.find(peer.id);
    return progress != nullptr && find(present, peer.id) != nullptr && !counts(peer.id, *progress);
  });
  return voters.size() - static_cast<std::size_t>(missing) >= majority(voters.size());
}

bool could_commit(Context& context, const Membership& members) {
  return has_majority(context, members.voters, [&](NodeId id, const Progress& progress) {
    return availability_of(context.state, id, progress) <= Availability::catching_up &&
           stays_reachable(context.state, id, progress, members);
  });
}

/// A cluster that depends on an impaired voter already may try any change for which a majority answers.
bool keeps_majority(Context& context, const Membership& goal) {
  const Configuration& now = context.state.configuration();
  const auto answers = [&](NodeId, const Progress& progress) { return !is_silent(context, progress); };
  return has_majority(context, goal.voters, answers) &&
         (could_commit(context, goal) || !could_commit(context, {now.voters, now.learners}));
}

std::error_code refusal(Context& context, const ChangeRequested& request) {
  if (!is_valid(request.goal)) return errc::invalid_argument;
  if (request.only_after && *request.only_after != context.state.configurations.newest().at) {
    return errc::membership_changed;
  }
  if (!request.allow_silent_majority && !keeps_majority(context, request.goal)) return errc::no_majority;
  return {};
}

void forget_disks(std::vector<Peer>& peers) {
  for (Peer& peer : peers) peer.incarnation = {};
}

void set_address(Configuration& configuration, const Peer& peer) {
  for (auto* members : {&configuration.voters, &configuration.outgoing_voters, &configuration.learners}) {
    for (Peer& member : *members) {
      if (member.id == peer.id) member.address = peer.address;
    }
  }
}

/// The first step of a change. The addresses of the goal hold at once, so that a wrong one can be corrected.
Configuration with_goal(Configuration configuration, Membership goal) {
  forget_disks(goal.voters);
  forget_disks(goal.learners);
  for (const auto* group : {&goal.voters, &goal.learners}) {
    for (const Peer& peer : *group) {
      if (!is_member(configuration, peer.id)) configuration.learners.push_back(peer);
      set_address(configuration, peer);
    }
  }
  configuration.goal = std::move(goal);
  return configuration;
}

/// Returns the configuration with the update, or nullopt if it is refused. An update that changes nothing gets an entry
/// too, because only its commit proves that no later leader has set other values.
std::optional<Configuration> begin_update(Context& context, const ChangeRequested& request) {
  const ConfigurationAt& now = context.state.configurations.newest();
  Configuration next = now.value;
  update_attributes(next, *request.update);
  std::error_code error;
  if (request.only_after.value_or(now.at) != now.at) {
    error = errc::membership_changed;
  } else if (!is_member(next, request.update->id) || !is_storable(next)) {
    error = errc::invalid_argument;
  }
  context.effects.changes.push_back({request.id, error});
  if (error) return std::nullopt;
  // An operator has decided anew, so earlier transfers delay no handover.
  if (request.update->priority) reset_preference(context);
  return next;
}

/// Begins the oldest change that waits. Returns nullopt if none of them needs one.
std::optional<Configuration> begin_change(Context& context) {
  base::Queue<ChangeRequested>& changes = context.leader()->changes;
  const Configuration& now = context.state.configuration();
  while (!changes.empty()) {
    ChangeRequested request = std::move(changes.front());
    changes.pop_front();
    if (request.update) {
      if (auto updated = begin_update(context, request)) return updated;
      continue;
    }
    std::error_code error = refusal(context, request);
    Configuration next = with_goal(now, std::move(request.goal));
    if (!error && !is_storable(next)) error = errc::invalid_argument;
    context.effects.changes.push_back({request.id, error});
    if (error) continue;
    if (now.goal ? is_equal(*now.goal, *next.goal) : is_reached(now, *next.goal)) continue;
    if (now.goal) context.mark(Mark::change_replaced);
    return next;
  }
  return std::nullopt;
}

/// The disk that answers for a voter, if it can take the place of the one in the configuration.
Incarnation disk_to_take(Context& context, const Peer& voter) {
  if (voter.id == context.state.self)
    return voter.incarnation == Incarnation{} ? context.state.incarnation : Incarnation{};
  Progress* progress = context.leader()->followers.find(voter.id);
  if (progress == nullptr || progress->disk() == voter.incarnation || is_silent(context, *progress)) return {};
  // A member that was never heard has no other disk to replace.
  return voter.incarnation == Incarnation{} || is_ready(context, *progress) ? progress->disk() : Incarnation{};
}

/// Records the disks of members that were heard for the first time, and lets new disks take the place of lost ones.
std::optional<Configuration> take_disks(Context& context) {
  const Configuration& now = context.state.configuration();
  std::optional<Configuration> next;
  for (std::size_t i = 0; i < now.voters.size(); ++i) {
    const Peer& voter = now.voters[i];
    const Incarnation disk = disk_to_take(context, voter);
    if (disk == Incarnation{}) continue;
    if (!next) next = now;
    next->voters[i].incarnation = disk;
    // Two disks of a member may have voted differently, so both majorities are needed.
    if (voter.incarnation != Incarnation{}) next->outgoing_voters = now.voters;
  }
  if (next && !next->outgoing_voters.empty()) context.mark(Mark::lost_disk_replaced);
  // Joint consensus names only disks that have caught up (§4.2.1), so a follower's first one waits for a later entry.
  for (std::size_t i = 0; next && i < next->outgoing_voters.size(); ++i) {
    const Peer& before = now.voters[i];
    if (before.incarnation == Incarnation{} && before.id != context.state.self) next->voters[i] = before;
  }
  return next;
}

/// Returns true if the disk in the configuration has that configuration and a state, and will answer when the goal is
/// reached.
bool is_present(Context& context, const Peer& voter) {
  if (voter.id == context.state.self) return !is_loading(context.state);
  const Progress* progress = context.leader()->followers.find(voter.id);
  return progress != nullptr && is_same(voter, {voter.id, progress->disk()}) && !progress->readiness().is_loading &&
         stays_reachable(context.state, voter.id, *progress, *context.state.configuration().goal) &&
         progress->match() >= context.state.configurations.newest().at.index;
}

/// Without a majority of the new voters, the joint configuration would stop the cluster. If their disks are lost, it
/// would stop it forever.
bool is_majority_present(Context& context, const std::vector<Peer>& voters) {
  const auto present =
      std::count_if(voters.begin(), voters.end(), [&](const Peer& voter) { return is_present(context, voter); });
  return static_cast<std::size_t>(present) >= majority(voters.size());
}

/// Some new members are absent, so only those in `ready` become voters. Each takes the place of a silent voter that
/// leaves, if there is one. Living voters leave only when the goal is reached.
std::optional<Configuration> approach_in_part(Context& context, const std::vector<Peer>& ready) {
  const Configuration& now = context.state.configuration();
  if (ready.empty()) return std::nullopt;
  Configuration next = now;
  for (const Peer& voter : ready) {
    const auto dead = std::find_if(next.voters.begin(), next.voters.end(), [&](const Peer& old) {
      const bool stays = find(now.goal->voters, old.id) != nullptr || find(now.goal->learners, old.id) != nullptr;
      const Progress* progress = context.leader()->followers.find(old.id);
      return !stays && progress != nullptr && is_silent(context, *progress);
    });
    if (dead != next.voters.end()) next.voters.erase(dead);
    next.voters.push_back(voter);
    std::erase_if(next.learners, [&](const Peer& learner) { return learner.id == voter.id; });
  }
  if (!is_majority_present(context, next.voters)) return std::nullopt;
  context.mark(Mark::absent_joiner_passed);
  next.outgoing_voters = now.voters;
  return next;
}

/// Makes the new members voters once all of them are ready, and removes the others.
std::optional<Configuration> approach_goal(Context& context) {
  const Configuration& now = context.state.configuration();
  const Membership& goal = *now.goal;
  std::vector<Peer> voters = goal.voters;
  std::vector<Peer> ready;
  bool has_absent = false;
  for (Peer& voter : voters) {
    if (const Peer* present = find(now.voters, voter.id)) {
      voter.incarnation = present->incarnation;
      continue;
    }
    if (is_absent(context, voter.id)) {
      has_absent = true;
      continue;
    }
    Progress* progress = context.leader()->followers.find(voter.id);
    // A member that is too old for the state machine fails when it applies the log, so it must not count.
    if (progress == nullptr || !progress->versions().value_or(MemberVersions{}).supports(now.versions) ||
        !is_ready(context, *progress)) {
      return std::nullopt;
    }
    voter.incarnation = progress->disk();
    ready.push_back(voter);
  }
  if (has_absent) return approach_in_part(context, ready);
  const bool changes_voters = voters.size() != now.voters.size() || !ready.empty();
  if (changes_voters && !is_majority_present(context, voters)) return std::nullopt;
  Configuration next = now;
  if (changes_voters) next.outgoing_voters = now.voters;
  next.voters = std::move(voters);
  next.learners = goal.learners;
  if (!changes_voters) next.goal.reset();
  return next;
}

Configuration leave_joint_consensus(Configuration configuration) {
  configuration.outgoing_voters.clear();
  if (!configuration.goal) return configuration;
  // The goal may have changed in the meantime, and want a member back that has just left.
  if (!is_reached(configuration, *configuration.goal)) return with_goal(configuration, *configuration.goal);
  configuration.goal.reset();
  return configuration;
}

std::optional<Configuration> next_configuration(Context& context) {
  const Configuration& now = context.state.configuration();
  if (!reaches_floor(context.state, now)) return with_versions(context.state, now, agreed_versions(context));
  if (auto changed = begin_change(context)) return changed;
  if (!now.outgoing_voters.empty()) return leave_joint_consensus(now);
  std::optional<Configuration> next = take_disks(context);
  if (const Versions versions = agreed_versions(context); versions != now.versions) {
    if (!next) next = now;
    next->versions = versions;
  }
  if (next) return next;
  return now.goal ? approach_goal(context) : std::nullopt;
}

/// Returns the learners of `next` that the change in progress has added.
std::vector<NodeId> joiners_in(const Configuration& next, const Configuration& now) {
  std::vector<NodeId> joiners;
  if (!next.goal) return joiners;
  for (const Peer& learner : next.learners) {
    const bool is_new = find(now.voters, learner.id) == nullptr && find(now.learners, learner.id) == nullptr;
    if (is_new || is_joiner(now, learner.id)) joiners.push_back(learner.id);
  }
  return joiners;
}

}  // namespace

void on_change_requested(Context& context, const ChangeRequested& request) {
  Leader* leader = context.leader();
  if (leader == nullptr) {
    context.effects.changes.push_back({request.id, make_error_code(errc::not_leader)});
  } else if (leader->changes.size() >= context.state.options.reads_waiting_max) {
    context.effects.changes.push_back({request.id, make_error_code(errc::overloaded)});
  } else {
    leader->changes.push_back(request);
  }
}

bool advance_membership(Context& context) {
  State& state = context.state;
  // Once the target of a transfer was asked to take over, the log must not grow. Otherwise, the other voters would
  // refuse the target, because its log is older than theirs (§3.10).
  const auto& transfer = context.leader()->transfer;
  if (transfer && transfer->asked_at) return false;
  // Each configuration waits until the one before it is committed. So at most two are in force on different nodes
  // (§4.3).
  if (state.configurations.newest().at.index > state.applying.commit) return false;
  // If the disk of this leader is slow, the others may commit one configuration after the other. Only one may wait for
  // the disk.
  if (state.configurations.newest().at.index > state.log.durable()) return false;
  if (auto next = next_configuration(context)) {
    context.mark(next->outgoing_voters.empty() ? Mark::configuration_changed : Mark::joint_consensus_begun);
    next->joiners = joiners_in(*next, state.configuration());
    append_configuration(context, *std::move(next));
    arm_quorum_check(context);
    return false;
  }
  const Configuration& now = state.configuration();
  return now.outgoing_voters.empty() && !is_voter(now, state.disk());
}

}  // namespace libraft::core
