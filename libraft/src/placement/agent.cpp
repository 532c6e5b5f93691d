#include "placement/agent.hpp"

#include "base/peer_address.hpp"
#include "base/to_size.hpp"
#include "core/members.hpp"
#include "placement/standing.hpp"
#include "placement/survey.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <tuple>

namespace libraft::placement {
namespace {

using State = GroupEntry::State;

/// The writes of a group wait for its handover, which shares the processor with the others.
constexpr std::size_t kHandoversMax = 128;

/// Returns true if the members of a leader are committed, and do not change.
bool is_settled(const Status& status) {
  const Configuration& members = status.configuration;
  return !members.goal && members.outgoing_voters.empty() && members.founder != Incarnation{} &&
         status.configuration_at.index <= status.commit && status.commit != LogIndex{};
}

/// Returns true if a failed replica should start again: its volume was full, or it has never served. An operator looks
/// at any other failure first.
bool may_start_again(const Status& status, const GroupEntry& entry) {
  const NodeId self = status.identity.node;
  const bool is_new = entry.state == State::founding || !entry.members.has(self) ||
                      (status.applied == LogIndex{} && status.snapshot != LogId{});
  return status.failure && entry.needs(self) && (is_new || status.failure->error == errc::no_space);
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
      : agent_(agent), map_(map), local_(local), self_(agent.self_.host) {}

  Steps run() {
    steps_.may_be_outdated = may_be_outdated(map_, local_);
    for (const auto& [id, host] : map_.hosts) {
      if (host.is_in_maintenance) steps_.in_maintenance.push_back(id);
      has_new_maintenance_ = has_new_maintenance_ || host.is_in_maintenance != agent_.map_.is_in_maintenance(id);
    }
    if (local_.placement != nullptr && local_.placement->role == Role::leader)
      hand_over_for_maintenance(*local_.placement, {});
    std::vector<GroupId> pending;
    for (const GroupId group : groups_to_look_at()) {
      if (look_at(group)) pending.push_back(group);
    }
    steps_.all_forgotten = map_.forgotten;
    // No group is placed before the hosts have joined, so none gets the id of one that they have.
    if (!agent_.is_known_to(map_) && !has_unreported_ && local_.is_sweep) steps_.commands.emplace_back(agent_.self_);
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
      for (const auto& [group, memory] : agent_.replicas_) {
        if (group != GroupId{}) groups.push_back(group);  // the replica may be gone
      }
    }
    std::ranges::sort(groups);
    groups.erase(std::unique(groups.begin(), groups.end()), groups.end());
    return groups;
  }

  /// Returns true if the next round must look at the group again.
  [[nodiscard]] bool look_at(GroupId group) {
    const std::size_t steps_before = count_of(steps_);
    const bool was_waiting = std::exchange(steps_.is_waiting, false);
    const GroupEntry* const entry = map_.find(group);
    const std::optional<Seen> seen = local_.look_at(group);
    bool is_open = entry != nullptr && entry->needs(self_);
    if (seen) {
      Memory& memory = agent_.replicas_[group];
      before_ = std::exchange(memory, {{}, {}, memory.told, memory.hand_over_at});
      if (seen->status.state != NodeState::running) memory.told = {};
      if (seen->is_busy) ++handovers_;
      look_at_present(group, *seen, entry != nullptr && entry->state == State::wanted ? nullptr : entry);
      is_open = entry == nullptr || seen->status.state != NodeState::running || seen->is_busy || seen->is_ahead ||
                memory.doubted_since.has_value();
    } else {
      agent_.replicas_.erase(group);
      if (entry != nullptr) look_at_absent(group, *entry);
      if (entry != nullptr && map_.groups.find(group) == nullptr) steps_.forgotten.push_back(group);
    }
    const bool is_pending = is_open || steps_.is_waiting || count_of(steps_) != steps_before;
    steps_.is_waiting = steps_.is_waiting || was_waiting;
    return is_pending;
  }

  void look_at_absent(GroupId group, const GroupEntry& entry, bool is_restart = false) {
    // The host may have data that do not start.
    if (must_leave(entry, self_)) {
      const Verdict verdict = verdict_on({ReplicaFacts::kUnknownHistory, ReplicaFacts::kLeaver});
      return steps_.removals.push_back({group, verdict, {}, entry.revision});
    }
    if (!entry.needs(self_) || entry.state == State::restoring) return;
    if (entry.state == State::recovering) return steps_.recoveries.push_back({group, entry.founder});
    if (entry.members.has(self_) && local_.is_declined(group)) {
      if (entry.state == State::running && !contains(entry.decliners, self_))
        steps_.commands.emplace_back(DeclineGroup{group, self_, true});
      return;
    }
    // Only a group that has never had a leader is founded. An empty disk must wait for the leader (§3.8).
    const bool founds = entry.state == State::founding;
    steps_.creations.push_back({group, founds ? peers_of(entry.members.voters, {}) : std::vector<Peer>(), entry.leader,
                                entry.founder, is_restart});
  }

  void look_at_present(GroupId group, const Seen& seen, const GroupEntry* entry) {
    const Status& status = seen.status;
    if (entry != nullptr && contains(entry->decliners, self_))
      steps_.commands.emplace_back(DeclineGroup{group, self_, false});
    // A host must be able to give a replica up, above all if its volume is full.
    const bool is_leaver = entry != nullptr && must_leave(*entry, self_);
    const bool is_unwanted = is_leaver || (entry != nullptr && entry->state == State::deleted);
    if (status.state < NodeState::running && !(is_unwanted && waits_for_space(status))) {
      has_unreported_ = has_unreported_ || entry == nullptr;
      steps_.is_waiting = steps_.is_waiting || seen.is_foreign || seen.is_quarantined;
      return;
    }
    const bool is_survivor = entry != nullptr && entry->state == State::recovering && entry->needs(self_);
    if (is_survivor && !seen.is_ahead && history_of(seen) != entry->founder)
      return steps_.recoveries.push_back({group, entry->founder});
    const ReplicaFacts facts = facts_of(seen, entry, map_);
    if (Verdict verdict = verdict_on(facts); verdict.fate != Fate::stays) {
      has_unreported_ = has_unreported_ || entry == nullptr;
      if (verdict.fate == Fate::doubted) verdict = verdict_on(facts.with(ReplicaFacts::kWaited, has_waited(group)));
      if (verdict.fate == Fate::doubted) return;
      const LogIndex revision = is_leaver ? entry->revision : LogIndex{};
      return steps_.removals.push_back({group, std::move(verdict), status.identity.incarnation, revision});
    }
    // It only serves the reader, until that has moved on.
    if (verdict_on({facts.is, facts.flags & ~std::uint32_t{ReplicaFacts::kHeld}}).fate != Fate::stays) return;
    if (seen.is_quarantined && !seen.is_foreign && steps_.may_be_outdated) {
      steps_.is_waiting = true;
    } else if (seen.is_quarantined || seen.is_foreign) {
      steps_.admissions.push_back(group);
    }
    if (seen.founder == Incarnation{} && (entry == nullptr || entry->founder != Incarnation{})) {
      steps_.histories.emplace_back(group, entry != nullptr ? entry->founder : Incarnation{});
    }
    if (entry == nullptr) return adopt(status);
    if (may_start_again(status, *entry)) return look_at_absent(group, *entry);
    if (status.state != NodeState::running || !status.repair.empty()) return;
    if (may_have_heard_stranger(seen, *entry) && has_waited(group)) {
      agent_.replicas_[group].doubted_since.reset();
      return look_at_absent(group, *entry, true);
    }
    tell(group, status, *entry);
    if (!entry->target && entry->members.has(self_) && status.applied >= entry->seen_at &&
        is_held_for_reader(status, *entry, map_))
      steps_.commands.emplace_back(ReleaseLeavers{group, entry->revision});
    if (entry->state != State::running || entry->target || is_leaver) steps_.is_waiting = true;
    if (!knows_leader(status) || !status.address_mismatch.empty()) give_addresses(group, status);
    if (status.role != Role::leader) return;
    steps_.led.push_back(group);
    if (seen.is_busy) agent_.replicas_[group].move = before_.move;
    if (!hand_over_for_maintenance(status, entry->leader) && !seen.is_busy && !seen.is_ahead)
      lead(group, status, *entry);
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
  [[nodiscard]] bool has_waited(GroupId group) {
    const TimePoint since = before_.doubted_since.value_or(local_.now);
    agent_.replicas_[group].doubted_since = since;
    return local_.now - since >= agent_.patience_;
  }

  void adopt(const Status& status) {
    const Configuration& members = status.configuration;
    if (status.state != NodeState::running || members.founder == Incarnation{} || status.is_removed) return;
    has_unreported_ = true;
    report(status, status.role == Role::leader && is_settled(status) ? status.commit : LogIndex{});
  }

  void report(const Status& status, LogIndex commit, LogIndex revision = {}) {
    steps_.commands.emplace_back(report_of(map_, status, commit, revision));
  }

  void tell(GroupId group, const Status& status, const GroupEntry& entry) {
    const Told told{status.identity.incarnation, entry.leader, entry.held_from};
    const Told before = std::exchange(agent_.replicas_[group].told, told);
    const bool is_new = before.node != told.node;
    if (is_new || before.leader != told.leader || has_new_maintenance_)
      steps_.preferences.emplace_back(group, told.leader);
    if (told.held_from != (is_new ? LogIndex{} : before.held_from)) steps_.holds.emplace_back(group, told.held_from);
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
    TimePoint& due_at = agent_.replicas_[group].hand_over_at;
    if (heir == NodeId{} || handovers_ >= kHandoversMax || local_.now < due_at) return false;
    due_at = local_.now + agent_.patience_ / 2;
    ++handovers_;
    steps_.transfers.emplace_back(group, heir);
    return true;
  }

  void lead(GroupId group, const Status& status, const GroupEntry& entry) {
    const Configuration& members = status.configuration;
    const bool is_expected = members.founder == entry.founder;
    const bool is_of_entry = entry.state == State::running && is_expected;
    if (is_of_entry && entry.target) return move(group, status, entry);
    if (members.goal) return cancel_if_forgotten(group, status, entry);
    const ReplicaSet present = replica_set_of(members.voters, members.learners);
    // An empty replica waits until the map names the founder, and the next configuration may wait for that replica.
    const bool has_first_members = entry.state == State::founding && status.commit != LogIndex{} &&
                                   present == entry.members && members.outgoing_voters.empty();
    if (!is_settled(status)) return has_first_members ? report(status, status.commit) : void();
    const bool is_awaited =
        entry.state == State::founding || (entry.state != State::running && (is_expected || entry.members.has(self_)));
    const bool is_news = is_of_entry ? present != entry.members || entry.seen_at == LogIndex{} : is_awaited;
    if (is_news && status.commit > entry.seen_at) {
      report(status, status.commit);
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
    if (is_stuck && is_forgotten && members.outgoing_voters.empty() && has_waited(group))
      steps_.changes.push_back({group, std::move(before), status.configuration_at});
  }

  /// A deposed leader could report members that its successor has changed, and hosts would delete replicas that the
  /// group needs. So a leader first confirms its term (§6.4). Each later leader then reads this target, or a newer one.
  void move(GroupId group, const Status& status, const GroupEntry& entry) {
    const bool goes_on = before_.move && before_.move->revision == entry.revision && before_.move->term == status.term;
    Move& move = agent_.replicas_[group].move.emplace(goes_on ? *before_.move : Move{entry.revision, status.term});
    if (!move.is_confirmed) return steps_.confirmations.push_back(group);
    const Configuration& members = status.configuration;
    // On a copy, no new address is stored beside an old one (decision 70). So those who leave get theirs first.
    const Peer* const own = core::find(members, self_);
    if (own != nullptr && peers_of({self_}, members).front().address != own->address) {
      const Membership readdressed = goal_of(replica_set_of(members.voters, members.learners), members);
      if (members.outgoing_voters.empty()) steps_.changes.push_back({group, readdressed, status.configuration_at});
      return;
    }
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
    report(status, status.commit, entry.revision);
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
  Memory before_;  // of the replica that it looks at
  Steps steps_;
  std::size_t handovers_ = 0;  // that are open, or begin
  bool has_new_maintenance_ = false;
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
  const auto found = replicas_.find(group);
  if (found != replicas_.end() && found->second.move) found->second.move->is_confirmed = true;
}

}  // namespace libraft::placement
