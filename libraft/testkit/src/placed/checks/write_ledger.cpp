#include "placed/checks/write_ledger.hpp"

#include "base/descent.hpp"
#include "core/members.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace libraft::testkit::placed {

// Writes and states.

bool WriteLedger::descends(StateId state, StateId ancestor) const {
  while (states_[state].length > states_[ancestor].length) state = states_[state].parent;
  return state == ancestor;
}

bool WriteLedger::has(StateId state, const Write& write) const {
  return std::any_of(write.states.begin(), write.states.end(), [&](StateId each) { return descends(state, each); });
}

bool WriteLedger::has(const StoredReplica& replica, std::uint64_t number) const {
  const Write& write = writes_[number];
  if (replica.group != write.group) return false;
  const auto is_in_log = [&](StateId state) {
    const auto entry = replica.writes.find(states_[state].at);
    return entry != replica.writes.end() && entry->second == number;
  };
  return std::any_of(write.states.begin(), write.states.end(), is_in_log) || has(replica.snapshot, write);
}

std::uint64_t WriteLedger::begin(GroupId group, Gateway gateway) {
  writes_.push_back({group, gateway, groups_[group].newest});
  return writes_.size() - 1;
}

StateId WriteLedger::advance(StateId before, std::uint64_t number, LogId at, const Origin& origin) {
  Write& write = writes_.at(number);
  for (const StateId known : write.states) {
    if (states_[known].parent == before && states_[known].at == at) return known;
  }
  if (has(before, write) || write.is_refused) {
    stage_.fail("iM1", fmt::format("host {} executes write {} of group {} {}", origin.host.value, number,
                                   write.group.value, write.is_refused ? "after its refusal" : "twice"));
  }
  note_history(write.group, origin);
  states_.push_back({before, states_[before].length + 1, at, origin, number});
  return write.states.emplace_back(states_.size() - 1);
}

void WriteLedger::note_history(GroupId group, const Origin& origin) {
  History& history = groups_[group].histories[origin.founder];
  // After a restart, a group can execute its first write before the placement of its host has started.
  if (history.placement == Incarnation{}) history.placement = origin.placement;
  if (history.decided_at != kNever) return;
  for (const Replacement& each : replacements_) {
    const auto survivor = each.survivors.find(group);
    if (survivor != each.survivors.end() && survivor->second == origin.host) history.maker = &each;
  }
  history.decided_at = history.maker != nullptr ? history.maker->begun_at : stage_.now();
}

/// A host may give way while a request is open, or may not have started its placement yet.
bool WriteLedger::is_served_by_stranger(const Write& write, Incarnation placement) const {
  const Origin& origin = states_[write.acknowledged].origin;
  const Gateway& gateway = write.gateway;
  if (is_neighbour(origin.host) || is_neighbour(gateway.host))
    return is_neighbour(origin.host) != is_neighbour(gateway.host);
  const auto is_other = [&](Incarnation own) {
    return own != Incarnation{} && other_clusters_.contains(own) != other_clusters_.contains(origin.placement);
  };
  return origin.placement != Incarnation{} && !origin.is_foreign && is_other(gateway.placement) && is_other(placement);
}

void WriteLedger::end(std::uint64_t number, std::error_code error, LogIndex index, Incarnation placement) {
  Write& write = writes_[number];
  Group& group = groups_[write.group];
  const auto fail = [&](std::string_view invariant, std::string_view what) {
    stage_.fail(invariant, fmt::format("write {} of group {} {}", number, write.group.value, what));
  };
  write.ended_at = stage_.now();
  write.is_refused = error && error != condition::outcome_unknown;
  if (write.is_refused && !write.states.empty()) fail("iM1", "is refused after its execution");
  if (error) return;
  for (const StateId state : write.states) {
    if (states_[state].at.index == index) write.acknowledged = state;
  }
  if (write.acknowledged == 0) return fail("iM3", "is acknowledged as an entry in which no replica has executed it");
  const State& state = states_[write.acknowledged];
  if (is_served_by_stranger(write, placement))
    fail("iM14", fmt::format("is sent to host {}, and executed by another cluster", write.gateway.host.value));
  const bool is_same_history = state.origin.founder == states_[write.floor].origin.founder;
  // The only voter of a group takes damage to its last write for a torn write, and goes on.
  const auto is_kept = [this](StateId each) {
    return writes_[states_[each].write].acknowledged == each && !writes_[states_[each].write].is_lost;
  };
  StateId floor = write.floor;
  while (floor != 0 && !is_kept(floor)) floor = states_[floor].parent;
  // A placement that is recovered from an older copy may not know of a deletion, and runs what is left of the group.
  const bool may_have_returned =
      group.may_be_deleted && std::any_of(replacements_.begin(), replacements_.end(),
                                          [](const Replacement& each) { return each.survivors.contains(GroupId{}); });
  if (is_same_history && group.forks.empty() && !descends(write.acknowledged, floor)) {
    if (may_have_returned) {
      stage_.waivers.insert(Waiver::deleted_group_returned);
    } else {
      fail("iM3", "is executed without one that was acknowledged before it began");
    }
  }
  if (!descends(group.newest, write.acknowledged) && !is_beside(state.origin.host, state.origin.placement))
    group.newest = write.acknowledged;
}

std::optional<StateId> WriteLedger::state_after(std::optional<StateId> before, std::uint64_t number, LogId at) const {
  for (const StateId state : writes_.at(number).states) {
    if (states_[state].at == at && (!before || states_[state].parent == *before)) return state;
  }
  return std::nullopt;
}

LogIndex WriteLedger::acknowledged_before(GroupId group, TimePoint time) const {
  LogIndex last;
  for (const Write& write : writes_) {
    if (write.group == group && write.ended_at < time && !is_neighbour(write.gateway.host))
      last = std::max(last, states_[write.acknowledged].at.index);
  }
  return last;
}

// Members.

void WriteLedger::on_committed(GroupId group, LogIndex commit, const Configuration& members) {
  History& history = groups_[group].histories[members.founder];
  if (commit <= history.commit) return;
  const std::size_t before = history.members.voters.size();
  if (members.voters.size() < std::min(kFactor, before) && !groups_[group].has_histories)
    stage_.fail("iM4", fmt::format("group {} has only {} voters left", group.value, members.voters.size()));
  history.commit = commit;
  history.members = members;
}

bool WriteLedger::is_voter(GroupId group, Incarnation founder, NodeId host) {
  const Configuration& members = groups_[group].histories[founder].members;
  return core::find(members.voters, host) != nullptr || core::find(members.outgoing_voters, host) != nullptr;
}

void WriteLedger::on_replica_gone(GroupId group, NodeId host) {
  if (groups_[group].may_be_deleted || groups_[group].has_histories) return;
  for (const auto& [founder, history] : groups_[group].histories) {
    if (founder == Incarnation{} || !is_voter(group, founder, host)) continue;
    stage_.fail("iM4", fmt::format("host {} has given up its replica of group {}, although it is a voter", host.value,
                                   group.value));
  }
}

void WriteLedger::expect_fork(GroupId group, NodeId host) {
  expect_histories(group);
  Group& known = groups_[group];
  Fork& fork = known.forks.emplace_back(Fork{known.newest, host});
  for (const auto& [founder, history] : known.histories) {
    if (founder == Incarnation{} || !is_voter(group, founder, host)) continue;
    fork.is_voter = true;
    if (history.members.voters.size() == 1 && history.members.outgoing_voters.empty()) fork.host = {};
  }
}

// The disks.

std::set<std::uint64_t> WriteLedger::writes_in(Replicas replicas, TimePoint time) {
  std::set<std::uint64_t> numbers;
  for (std::uint64_t number = 1; number < writes_.size(); ++number) {
    Write& write = writes_[number];
    if (write.acknowledged == 0 || write.ended_at >= time) continue;
    const Incarnation founder = states_[write.acknowledged].origin.founder;
    for (const StoredReplica& replica : replicas) {
      if (replica.is_forked || !has(replica, number)) continue;
      // This is only an earlier attempt of the write, in a history that was replaced before it could answer.
      if (base::supersedes(founder, replica.founder)) continue;
      // No recovery begins with another recovery that the placement has refused.
      const bool is_refused = !replica.set_aside_as.empty() && base::supersedes(replica.founder, founder);
      write.is_in_refused_recovery = write.is_in_refused_recovery || is_refused;
      if (!is_refused) numbers.insert(number);
    }
  }
  return numbers;
}

bool WriteLedger::covers(StateId state, const StoredReplica& replica) const {
  for (std::uint64_t number = 1; number < writes_.size(); ++number) {
    if (writes_[number].acknowledged != 0 && has(replica, number) && !has(state, writes_[number])) return false;
  }
  return true;
}

/// A replica that its group has removed is redundant from then on, so it does not count as a copy.
void WriteLedger::excuse_lost(Replicas replicas) {
  for (std::uint64_t number = 1; number < writes_.size(); ++number) {
    Write& write = writes_[number];
    const auto has_it = [&](const StoredReplica& replica) {
      return has(replica, number) &&
             (!replica.set_aside_as.empty() || is_voter(replica.group, replica.founder, replica.host));
    };
    if (write.is_lost || std::any_of(replicas.begin(), replicas.end(), has_it)) continue;
    write.is_lost = true;
    if (write.acknowledged != 0) ++stage_.marks["placed_write_lost_with_its_disks"];
  }
}

void WriteLedger::check_kept(Replicas replicas) {
  for (std::uint64_t number = 1; number < writes_.size(); ++number) {
    const Write& write = writes_[number];
    if (write.acknowledged == 0 || write.is_lost || groups_[write.group].may_be_deleted) continue;
    if (std::any_of(replicas.begin(), replicas.end(), [&](const StoredReplica& each) { return has(each, number); }))
      continue;
    const State& state = states_[write.acknowledged];
    return stage_.fail("iM7", fmt::format("no replica has write {} of group {}, which host {} executed as entry {}",
                                          number, write.group.value, state.origin.host.value, state.at.index.value));
  }
}

// The last state.

bool WriteLedger::is_of_old_copy(StateId state, const Group& group) const {
  return std::any_of(group.forks.begin(), group.forks.end(), [&](const Fork& fork) {
    if (descends(fork.newest, state)) return false;
    if (!descends(state, fork.newest)) return true;
    // The copy had all writes, so only the host tells the two branches apart.
    StateId first = state;
    while (states_[first].parent != fork.newest) first = states_[first].parent;
    const Origin& origin = states_[first].origin;
    return origin.host == fork.host && (!fork.is_voter || origin.is_only_voter);
  });
}

bool WriteLedger::has_old_copy_prevailed(std::uint64_t number, StateId last) const {
  const auto lacked_it = [number](const Replacement& each) {
    return each.survivors.contains(GroupId{}) && !each.kept.contains(number);
  };
  return is_of_old_copy(last, groups_.at(writes_[number].group)) &&
         std::any_of(replacements_.begin(), replacements_.end(), lacked_it);
}

bool WriteLedger::is_given_up(std::uint64_t number, const Origin& last) {
  const Write& write = writes_[number];
  const Origin& origin = states_[write.acknowledged].origin;
  Group& group = groups_[write.group];
  if (write.is_lost || group.may_be_deleted) return true;
  if (is_of_old_copy(write.acknowledged, group)) return true;
  if (origin.founder == last.founder) return false;
  const History& history = group.histories[origin.founder];
  if (origin.is_foreign || is_beside(origin.host, history.placement)) return true;
  return std::any_of(replacements_.begin(), replacements_.end(), [&](const Replacement& each) {
    const bool replaces_history =
        each.survivors.contains(write.group) && &each != history.maker && each.ended_at >= history.decided_at;
    // A placement that is recovered from an older copy does not know all histories.
    const bool replaces_map = each.survivors.contains(GroupId{}) && history.placement != last.placement;
    return (replaces_history || replaces_map) && !each.kept.contains(number);
  });
}

void WriteLedger::check_last(std::uint64_t last) {
  const StateId state = writes_[last].acknowledged;
  for (std::uint64_t number = 1; number < writes_.size(); ++number) {
    const Write& write = writes_[number];
    if (write.group != writes_[last].group || write.acknowledged == 0 || has(state, write)) continue;
    const bool is_due = !is_given_up(number, states_[state].origin);
    if (is_due && has_old_copy_prevailed(number, state)) {
      stage_.waivers.insert(Waiver::old_copy_prevailed);
    } else if (is_due) {
      const State& lost = states_[write.acknowledged];
      return stage_.fail("iM3", fmt::format("group {} has lost write {}, which host {} executed as entry {}",
                                            write.group.value, number, lost.origin.host.value, lost.at.index.value));
    }
    if (write.is_lost || groups_[write.group].may_be_deleted) continue;
    ++stage_.marks["placed_write_only_set_aside"];
    if (write.is_in_refused_recovery) stage_.waivers.insert(Waiver::refused_recovery_unused);
  }
}

}  // namespace libraft::testkit::placed
