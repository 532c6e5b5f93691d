#include "placement/agent.hpp"

#include "base/descent.hpp"
#include "base/peer_address.hpp"
#include "base/to_size.hpp"
#include "core/members.hpp"
#include "placement/standing.hpp"
#include "placement/verdict.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <tuple>

namespace libraft::placement {
namespace {

using State = GroupEntry::State;

/// The writes of a group wait for its handover, which shares the processor with the others.
constexpr std::size_t kHandoversOfRound = 128;

/// Returns true if the members of a leader are committed, and do not change.
bool is_settled(const Status& status) {
  const Configuration& members = status.configuration;
  return !members.goal && members.outgoing_voters.empty() && members.founder != Incarnation{} &&
         status.configuration_at.index <= status.commit && status.commit != LogIndex{};
}

/// Returns true if the volume has stayed full for NodeOptions::no_space_max.
bool has_lacked_space(const Status& status) {
  return status.failure && status.failure->error == errc::no_space;
}

/// Returns an available voter that `may_lead` accepts: the preferred one, or else another one for each group.
NodeId heir_of(const Status& leader, NodeId preferred, const std::function<bool(NodeId)>& may_lead) {
  std::vector<NodeId> heirs;
  for (const PeerProgress& each : leader.progress) {
    const bool votes = core::find(leader.configuration.voters, each.id) != nullptr;
    if (votes && each.availability == Availability::available && may_lead(each.id)) heirs.push_back(each.id);
  }
  if (heirs.empty()) return {};
  return contains(heirs, preferred) ? preferred : heirs[base::to_size(leader.identity.group.value % heirs.size())];
}

/// Returns a voter that stays and can take over, if the move takes the leader away (§4.2.2). Otherwise zero.
NodeId successor_of(const Status& leader, const GroupEntry& entry, const ClusterMap& map) {
  const Configuration& members = leader.configuration;
  // A priority may bring leadership back during the move. Each further handover would restart its snapshot transfer.
  if (contains(entry.future().voters, leader.identity.node) || members.goal) return {};
  return heir_of(leader, entry.leader, [&](NodeId host) {
    return contains(entry.future().voters, host) && attributes_of(members, host).priority != 0 &&
           !map.is_in_maintenance(host);
  });
}

/// A new member begins with a snapshot, so the entries before that may be only on the hosts that the group has left.
/// They have left in the order of `leavers`, and each may continue the log of an earlier one.
bool is_held_for_reader(const Status& status, const GroupEntry& entry, const ClusterMap& map) {
  if (!entry.awaits_reader() || status.state != NodeState::running || status.applied < entry.held_from) return false;
  const auto self = std::find(entry.leavers.begin(), entry.leavers.end(), status.identity.node);
  const auto lives = [&map](NodeId host) { return !map.find(host)->is_dead; };
  return status.log_start.index < entry.held_from ||
         (self != entry.leavers.end() && std::any_of(entry.leavers.begin(), self, lives));
}

/// The only voter of the placement group confirms its own reads (§6.4), also on an old image of its disk. Another host
/// would depose or expose such a leader, and not acknowledge its entries.
bool may_be_outdated(const ClusterMap& map, const Agent::Local& local) {
  const Status* const placement = local.placement;
  if (placement == nullptr || local.is_placement_new) return false;
  const NodeId self = placement->identity.node;
  const auto is_other = [self](const auto& host) {
    return host.first != self && host.second.state != HostEntry::State::removed;
  };
  const auto has_acknowledged = [](const PeerProgress& each) { return each.match != LogIndex{}; };
  return replica_set_of(placement->configuration.voters, {}).voters == std::vector{self} &&
         std::any_of(map.hosts.begin(), map.hosts.end(), is_other) &&
         std::none_of(placement->progress.begin(), placement->progress.end(), has_acknowledged);
}

/// Counts the steps that may fail, or that the map must confirm.
std::size_t count_of(const Steps& steps) {
  return steps.removals.size() + steps.recoveries.size() + steps.admissions.size() + steps.histories.size() +
         steps.creations.size() + steps.confirmations.size() + steps.changes.size() + steps.transfers.size() +
         steps.commands.size();
}

}  // namespace

class Agent::Round {
 public:
  Round(Agent& agent, const ClusterMap& map, const Local& local)
      : agent_(agent),
        map_(map),
        local_(local),
        self_(agent.self_.host),
        may_restart_(local.now >= agent.restart_at_),
        orphaned_before_(agent.orphaned_since_),
        moves_before_(agent.moves_) {}

  Steps run() {
    steps_.may_be_outdated = may_be_outdated(map_, local_);
    for (const auto& [id, host] : map_.hosts) {
      if (host.is_in_maintenance) steps_.in_maintenance.push_back(id);
    }
    std::erase_if(agent_.next_handovers_at_, [this](const auto& each) { return each.second <= local_.now; });
    if (local_.placement != nullptr && local_.placement->role == Role::leader)
      hand_over_for_maintenance(*local_.placement, {});
    agent_.voters_.begin_round(map_, local_.now);
    std::vector<GroupId> pending;
    for (const GroupId group : groups_to_look_at()) {
      if (look_at(group)) pending.push_back(group);
    }
    steps_.all_forgotten = map_.forgotten;
    // No group is placed before the hosts have joined, so none gets the id of one that they have.
    if (!agent_.is_known_to(map_) && !has_unreported_ && local_.is_sweep) steps_.commands.emplace_back(agent_.self_);
    // These come last, so that the next round repeats one that an exception has ended.
    agent_.in_maintenance_ = steps_.in_maintenance;
    agent_.pending_ = std::move(pending);
    agent_.map_ = ClusterMap(map_);
    return std::move(steps_);
  }

 private:
  [[nodiscard]] std::vector<GroupId> groups_to_look_at() const {
    std::vector<GroupId> groups = map_.groups.changes_since(agent_.map_.groups);
    groups.insert(groups.end(), agent_.pending_.begin(), agent_.pending_.end());
    groups.insert(groups.end(), local_.groups.begin(), local_.groups.end());
    if (local_.is_sweep) {
      for (const auto& [group, told] : agent_.told_) groups.push_back(group);  // the replica may be gone
    }
    std::sort(groups.begin(), groups.end());
    groups.erase(std::unique(groups.begin(), groups.end()), groups.end());
    return groups;
  }

  /// Returns true if the next round must look at the group again.
  [[nodiscard]] bool look_at(GroupId group) {
    const std::size_t steps_before = count_of(steps_);
    const std::size_t led_before = steps_.led.size();
    const bool was_waiting = std::exchange(steps_.is_waiting, false);
    agent_.orphaned_since_.erase(group);
    agent_.moves_.erase(group);
    const GroupEntry* const entry = map_.find(group);
    const std::optional<Seen> seen = local_.look_at(group);
    if (!seen || seen->status.state != NodeState::running) agent_.told_.erase(group);
    if (seen) {
      look_at_present(group, *seen);
    } else if (entry != nullptr) {
      look_at_absent(group, *entry);
      if (map_.groups.find(group) == nullptr) steps_.forgotten.push_back(group);
    }
    if (steps_.led.size() == led_before) agent_.voters_.forget(group);
    const bool is_open =
        seen ? entry == nullptr || seen->status.state != NodeState::running : entry != nullptr && entry->needs(self_);
    const bool is_pending =
        is_open || steps_.is_waiting || count_of(steps_) != steps_before || agent_.orphaned_since_.contains(group);
    steps_.is_waiting = steps_.is_waiting || was_waiting;
    return is_pending;
  }

  void look_at_absent(GroupId group, const GroupEntry& entry, bool is_restart = false) {
    if (must_leave(entry, self_)) {
      return steps_.removals.push_back({group,
                                        Removal::Fate::set_aside,
                                        "it does not start, and the placement no longer lists it",
                                        {},
                                        entry.revision});
    }
    if (!entry.needs(self_) || entry.state == State::restoring) return;
    if (entry.state == State::recovering) return steps_.recoveries.push_back({group, entry.founder});
    if (const Result<bool> is_declined = entry.members.has(self_) ? local_.is_declined(group) : false;
        !is_declined || *is_declined) {
      if (is_declined && entry.state == State::running && !contains(entry.decliners, self_))
        steps_.commands.emplace_back(DeclineGroup{group, self_, true});
      return;
    }
    // Only a group that has never had a leader is founded. An empty disk must wait for the leader (§3.8).
    const bool founds = entry.state == State::founding;
    steps_.creations.push_back({group, founds ? peers_of(entry.members.voters, {}) : std::vector<Peer>(), entry.leader,
                                entry.founder, is_restart});
  }

  void look_at_present(GroupId group, const Seen& seen) {
    const Status& status = seen.status;
    const GroupEntry* entry = map_.find(group);
    if (entry != nullptr && entry->state == State::wanted) entry = nullptr;
    if (entry != nullptr && contains(entry->decliners, self_))
      steps_.commands.emplace_back(DeclineGroup{group, self_, false});
    // A host must be able to give a replica up, above all if its volume is full.
    const bool is_unwanted = entry != nullptr && (entry->state == State::deleted || must_leave(*entry, self_));
    if (status.state < NodeState::running && !(is_unwanted && waits_for_space(status))) {
      has_unreported_ = has_unreported_ || entry == nullptr;
      steps_.is_waiting = steps_.is_waiting || seen.is_foreign || seen.is_quarantined;
      return;
    }
    const bool is_survivor = entry != nullptr && entry->state == State::recovering && entry->needs(self_);
    if (is_survivor && history_of(seen) != entry->founder) return steps_.recoveries.push_back({group, entry->founder});
    if (std::optional<Verdict> verdict = verdict_on(seen, entry)) {
      has_unreported_ = has_unreported_ || entry == nullptr;
      if (verdict->fate == Removal::Fate::deleted && entry != nullptr && is_held_for_reader(status, *entry, map_))
        return;
      if (verdict->needs_patience && !has_waited_in_vain(group)) return;
      const LogIndex revision = entry != nullptr && must_leave(*entry, self_) ? entry->revision : LogIndex{};
      return steps_.removals.push_back(
          {group, verdict->fate, std::move(verdict->reason), status.identity.incarnation, revision});
    }
    if (seen.is_quarantined && !seen.is_foreign && steps_.may_be_outdated) {
      steps_.is_waiting = true;
    } else if (seen.is_quarantined || seen.is_foreign) {
      steps_.admissions.push_back(group);
    }
    if (seen.founder == Incarnation{} && (entry == nullptr || entry->founder != Incarnation{})) {
      steps_.histories.emplace_back(group, entry != nullptr ? entry->founder : Incarnation{});
    }
    if (entry == nullptr) return adopt(status);
    if (has_lacked_space(status) && may_restart_) {
      agent_.restart_at_ = local_.now + agent_.patience_;
      return look_at_absent(group, *entry);
    }
    if (status.state != NodeState::running || !status.repair.empty()) return;
    if (may_have_heard_stranger(seen, *entry) && has_waited_in_vain(group)) {
      agent_.orphaned_since_.erase(group);
      return look_at_absent(group, *entry, true);
    }
    tell(group, status, *entry);
    if (!entry->target && entry->members.has(self_) && status.applied >= entry->seen_at &&
        is_held_for_reader(status, *entry, map_))
      steps_.commands.emplace_back(ReleaseLeavers{group, entry->revision});
    if (entry->state != State::running || entry->target || must_leave(*entry, self_)) steps_.is_waiting = true;
    if (!knows_leader(status) || !status.address_mismatch.empty()) give_addresses(group, status);
    if (status.role == Role::leader) return lead(group, status, *entry);
    // A placement that was recovered from an older copy may lack the host of the leader, which then cannot read it.
    const Peer* const leader = knows_leader(status) ? core::find(status.configuration, *status.leader) : nullptr;
    if (leader != nullptr && map_.lineage != Lineage{} && map_.find(leader->id) == nullptr)
      steps_.commands.emplace_back(ReportHost{leader->id, for_map({*leader}, status).front().address});
  }

  [[nodiscard]] ReportGroup report_of(const Status& status, LogIndex commit, LogIndex revision = {}) const {
    const Configuration& members = status.configuration;
    std::vector<Peer> voters = for_map(members.voters, status);
    std::vector<Peer> learners = for_map(members.learners, status);
    return {status.identity.group, std::move(voters), std::move(learners), members.founder, commit, revision};
  }

  /// The map takes the address of a host that it lacks from a report. If the group has its addresses from before a move
  /// of this host, they may be those of the original of a copy (decision 70).
  [[nodiscard]] std::vector<Peer> for_map(std::vector<Peer> peers, const Status& status) const {
    const HostEntry* const host = map_.find(self_);
    const Peer* const member = core::find(status.configuration, self_);
    const bool has_moved = host != nullptr && (host->has_moved || !status.address_mismatch.empty());
    if (!has_moved || (member != nullptr && base::is_same_place(member->address, host->address))) return peers;
    for (Peer& peer : peers) peer.address.resize(base::without_place(peer.address).size());
    return peers;
  }

  /// An empty replica that hears of a history founds no other (§3.8), but a message does not say whether its sender is
  /// a stranger. After a restart, the replica asks its voters anew, so each must be able to answer.
  [[nodiscard]] bool may_have_heard_stranger(const Seen& seen, const GroupEntry& entry) const {
    const std::vector<NodeId>& voters = entry.members.voters;
    return seen.awaits_cluster && entry.state == State::founding &&
           std::none_of(voters.begin(), voters.end(), [this](NodeId id) { return local_.unreachable.contains(id); });
  }

  /// Only a leader stores the new address of a host, and the election may need the vote of that host.
  /// A replica on that host also learns which of its stored addresses it may use.
  void give_addresses(GroupId group, const Status& status) {
    const Configuration& members = status.configuration;
    for (Peer& peer : peers_of(core::members(members), members)) {
      const bool is_confirmed = !status.address_mismatch.empty() && map_.find(peer.id) != nullptr;
      if (peer.id != self_ && (is_confirmed || peer.address != core::find(members, peer.id)->address))
        steps_.addresses.emplace_back(group, std::move(peer));
    }
  }

  /// Returns true if each round has called it for the group, for as long as the patience lasts.
  [[nodiscard]] bool has_waited_in_vain(GroupId group) {
    const auto before = orphaned_before_.find(group);
    const TimePoint since = before == orphaned_before_.end() ? local_.now : before->second;
    agent_.orphaned_since_.emplace(group, since);
    return local_.now - since >= agent_.patience_;
  }

  void adopt(const Status& status) {
    const Configuration& members = status.configuration;
    if (status.state != NodeState::running || members.founder == Incarnation{} || status.is_removed) return;
    has_unreported_ = true;
    steps_.commands.emplace_back(
        report_of(status, status.role == Role::leader && is_settled(status) ? status.commit : LogIndex{}));
  }

  void tell(GroupId group, const Status& status, const GroupEntry& entry) {
    const Told told{status.identity.incarnation, entry.leader, entry.held_from};
    Told& before = agent_.told_[group];
    const bool is_new = before.node != told.node;
    if (is_new || before.leader != told.leader || steps_.in_maintenance != agent_.in_maintenance_)
      steps_.preferences.emplace_back(group, told.leader);
    if (told.held_from != (is_new ? LogIndex{} : before.held_from)) steps_.holds.emplace_back(group, told.held_from);
    before = told;
  }

  /// Returns true if it begins a transfer. One that fails holds the writes up, so the next one waits.
  bool hand_over_for_maintenance(const Status& leader, NodeId preferred) {
    if (!map_.is_in_maintenance(self_)) return false;
    const GroupId group = leader.identity.group;
    const Configuration& members = leader.configuration;
    const auto may_lead = [&](NodeId host) {
      return !map_.is_in_maintenance(host) &&
             attributes_of(members, host).priority >= attributes_of(members, self_).priority;
    };
    const std::vector<NodeId> voters = replica_set_of(members.voters, {}).voters;
    if (std::none_of(voters.begin(), voters.end(), may_lead)) return false;
    steps_.must_hand_over = steps_.is_waiting = true;
    const NodeId heir = heir_of(leader, preferred, may_lead);
    if (heir == NodeId{} || steps_.transfers.size() >= kHandoversOfRound) return false;
    if (!agent_.next_handovers_at_.try_emplace(group, local_.now + agent_.patience_ / 2).second) return false;
    steps_.transfers.emplace_back(group, heir);
    return true;
  }

  void lead(GroupId group, const Status& status, const GroupEntry& entry) {
    const Configuration& members = status.configuration;
    steps_.led.push_back(group);
    const bool is_of_entry = entry.state == State::running && members.founder == entry.founder;
    if (is_of_entry) agent_.voters_.look(map_, entry, status, steps_.commands);
    if (hand_over_for_maintenance(status, entry.leader)) return;
    if (is_of_entry && entry.target) return move(group, status, entry);
    // A placement that has replaced the one of this recovery knows only the survivor. It must learn of the other
    // members although their change is open, or it could remove a host that the quorum needs.
    if (entry.state == State::recovering && members.founder == entry.founder && members.goal &&
        members.outgoing_voters.empty() && status.configuration_at.index <= status.commit) {
      steps_.commands.emplace_back(report_of(status, status.commit));
    }
    if (members.goal) return cancel_if_forgotten(group, status, entry);
    // An empty replica waits until the map names the founder, and the next configuration may wait for that replica.
    if (entry.state == State::founding && !is_settled(status) && status.commit != LogIndex{} &&
        replica_set_of(members.voters, members.learners) == entry.members && members.outgoing_voters.empty()) {
      steps_.commands.emplace_back(report_of(status, status.commit));
    }
    if (!is_settled(status)) return;
    // A placement that was recovered from an older copy may have missed a recovery of the group.
    if (base::supersedes(members.founder, entry.founder)) {
      steps_.commands.emplace_back(ReplaceGroup{group, entry.founder, members.founder, self_});
      return;
    }
    const ReplicaSet present = replica_set_of(members.voters, members.learners);
    // Such a placement may also have placed a group anew that runs elsewhere, or missed that a new history has spread.
    const bool is_expected = members.founder == entry.founder;
    const bool is_awaited =
        entry.state == State::founding || (entry.state != State::running && (is_expected || entry.members.has(self_)));
    if (entry.state == State::restoring && is_expected && present != entry.members) {
      // Only a report of the first member ends a restore. The present members follow it.
      steps_.commands.emplace_back(
          ReportGroup{group, peers_of(entry.members.voters, members), {}, entry.founder, LogIndex{1}, {}});
    }
    const bool is_news = is_of_entry ? present != entry.members || entry.seen_at == LogIndex{} : is_awaited;
    if (is_news && status.commit > entry.seen_at) {
      steps_.commands.emplace_back(report_of(status, status.commit));
    } else if (const Membership goal = goal_of(present, members); is_of_entry && !core::is_reached(members, goal)) {
      steps_.changes.push_back({group, goal, status.configuration_at});  // a host has another address
    }
  }

  /// The new hosts of a move that the map lacks make no replica. A placement that was recovered from an older copy may
  /// have missed the move, and a rolled-back disk may bring back one that has ended. Any other change is the
  /// operator's, and waits for as long as its hosts exist.
  void cancel_if_forgotten(GroupId group, const Status& status, const GroupEntry& entry) {
    const Configuration& members = status.configuration;
    bool is_forgotten = map_.lineage != Lineage{} || status.configuration_at.index <= entry.seen_at;
    Membership before{members.voters, {}};
    bool is_stuck = false;
    for (const Peer& learner : members.learners) {
      const auto answers = [&learner](const PeerProgress& each) { return each.id == learner.id && each.is_active; };
      const bool joins = members.goal && core::find(members.goal->voters, learner.id) != nullptr;
      is_stuck = is_stuck || (joins && std::none_of(status.progress.begin(), status.progress.end(), answers));
      const HostEntry* const host = map_.find(learner.id);
      is_forgotten = is_forgotten || (joins && host != nullptr && host->state == HostEntry::State::removed);
      if (!joins) before.learners.push_back(learner);
    }
    if (is_stuck && is_forgotten && members.outgoing_voters.empty() && has_waited_in_vain(group))
      steps_.changes.push_back({group, std::move(before), status.configuration_at});
  }

  /// A deposed leader could report members that its successor has changed, and hosts would delete replicas that the
  /// group needs. So a leader first confirms its term (§6.4). Each later leader then reads this target, or a newer one.
  void move(GroupId group, const Status& status, const GroupEntry& entry) {
    Move& move = agent_.moves_[group] = {entry.revision, status.term};
    const auto before = moves_before_.find(group);
    if (before != moves_before_.end() && before->second.revision == move.revision && before->second.term == move.term) {
      move = before->second;
    }
    if (!move.is_confirmed) return steps_.confirmations.push_back(group);
    const Configuration& members = status.configuration;
    // A leader that removes itself steps down with commands in flight, and may never learn their outcome.
    if (const NodeId heir = successor_of(status, entry, map_);
        heir != NodeId{} && !std::exchange(move.has_handed_over, true)) {
      steps_.transfers.emplace_back(group, heir);
      return;
    }
    const Membership goal = goal_of(*entry.target, members);
    if (members.goal ? !core::is_equal(*members.goal, goal) : !core::is_reached(members, goal)) {
      return steps_.changes.push_back({group, goal, status.configuration_at});
    }
    if (!is_settled(status)) return;
    const auto is_preferred = [&entry](const PeerProgress& each) { return each.id == entry.leader && each.is_active; };
    const bool is_outranked =
        map_.is_in_maintenance(entry.leader) ||
        attributes_of(members, entry.leader).priority < attributes_of(members, status.identity.node).priority;
    if (!is_outranked && std::any_of(status.progress.begin(), status.progress.end(), is_preferred) &&
        !std::exchange(move.has_handed_over, true)) {
      steps_.transfers.emplace_back(group, entry.leader);
      return;
    }
    steps_.commands.emplace_back(report_of(status, status.commit, entry.revision));
  }

  [[nodiscard]] Membership goal_of(const ReplicaSet& hosts, const Configuration& present) const {
    return {peers_of(hosts.voters, present), peers_of(hosts.learners, present)};
  }

  /// A member keeps its address in the group, unless its host has moved, or the map has refused that address.
  [[nodiscard]] std::vector<Peer> peers_of(const std::vector<NodeId>& hosts, const Configuration& present) const {
    std::vector<Peer> peers;
    for (const NodeId id : hosts) {
      const HostEntry* const host = map_.find(id);
      const Peer* const member = core::find(present, id);
      const bool is_unmoved = host != nullptr && !host->has_moved && base::has_place(host->address);
      const bool keeps = member != nullptr && (host == nullptr || (is_unmoved && base::has_place(member->address)));
      peers.push_back({id, keeps ? member->address : host != nullptr ? host->address : std::string()});
    }
    return peers;
  }

  Agent& agent_;
  const ClusterMap& map_;
  const Local& local_;
  const NodeId self_;
  const bool may_restart_;
  const std::map<GroupId, TimePoint> orphaned_before_;
  const std::map<GroupId, Move> moves_before_;
  Steps steps_;
  bool has_unreported_ = false;
};

bool Agent::is_known_to(const ClusterMap& map) const {
  const HostEntry* const own = map.find(self_.host);
  return own == nullptr || (own->has_joined && own->zone == self_.zone && own->groups_max == self_.groups_max);
}

/// A host in maintenance reports that it leads no group.
bool Agent::needs_sweep(const ClusterMap& map) const {
  const auto facts_of = [](const auto& each) {
    const HostEntry& host = each.second;
    return std::tie(each.first, host.address, host.state, host.has_moved, host.is_dead, host.is_in_maintenance);
  };
  const auto is_same = [&facts_of](const auto& a, const auto& b) { return facts_of(a) == facts_of(b); };
  return !is_known_to(map) || map.is_in_maintenance(self_.host) || map.lineage != map_.lineage ||
         !std::equal(map.hosts.begin(), map.hosts.end(), map_.hosts.begin(), map_.hosts.end(), is_same);
}

Steps Agent::decide(const ClusterMap& map, const Local& local) {
  return Round(*this, map, local).run();
}

void Agent::on_confirmed(GroupId group) {
  if (const auto move = moves_.find(group); move != moves_.end()) move->second.is_confirmed = true;
}

}  // namespace libraft::placement
