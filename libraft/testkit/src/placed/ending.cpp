// Ending: when all faults have ended, the operator completes what has begun, and the cluster must become what was
// asked.
//
//   iM5  hosts start, calls end, and each host has exactly the replicas that the map lists
//   iM6  each host serves each group, also with one link down
//   iM10 a recovery of the placement that has ended prevails over each earlier one
//   iM20 each group has exactly the number of voters that the operator has asked for
#include "base/peer_address.hpp"
#include "placed/actor.hpp"
#include "routing/replicas.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;
using placement::GroupEntry;
using routing::kPlacementGroup;

/// A leader may distrust the preferred one for 192 election timeouts.
constexpr Duration kHandoverPatience = 90s;
constexpr int kRoundsMax = 6;

/// A host without an entry belongs elsewhere if it says that it meets a stranger.
bool belongs_elsewhere(const SimulatedHost& host, Incarnation chosen) {
  if (!host.is_member() || host.placement() == chosen) return false;
  const auto is_it = [chosen](const auto& met) { return met.placement == chosen; };
  const std::vector<placement::Placer::Met> strangers = host.cluster()->placer().strangers();
  return host.placement() != Incarnation{} || std::any_of(strangers.begin(), strangers.end(), is_it);
}

class Ending : private Actor {
 public:
  Ending(const Actors& actors, EndingNeeds needs) : Actor(actors, Draws::ending), needs_(std::move(needs)) {}

  void run() {
    faults_.release();
    faults_.heal();
    calls_.between_attempts = [this] { clear_states(); };
    // Earlier calls end, and so cannot undo later ones.
    for (Duration waited{}; waited < 3s || (waited < kPatience && calls_open()); waited += 1s) fleet_.run_for(1s);
    faults_.release();  // a recovery may have been interrupted meanwhile
    faults_.heal();
    fleet_.run_for(2s);
    clients_.tend();
    fleet_.site.ledger.check_kept(fleet_.replicas());
    calls_.delete_what_is_safe();
    clear_states();
    if (fleet_.placement_needs(needs_.moved_host)) announce_address();
    const bool may_lack_quorums = needs_.recovery || recoveries_.have_begun();
    if (may_lack_quorums || !fleet_.site.watch(kPlacementGroup).has_one_history() || has_stopped_host())
      unite_placements();
    if (needs_.moved_host != NodeId{} && !calls_.complete(calls_.addition_of(needs_.moved_host), needs_.moved_host))
      calls_.removed.insert(needs_.moved_host);
    for (const NodeId id : calls_.added) {
      if (!calls_.removed.contains(id) && !calls_.complete(calls_.addition_of(id)))
        stage_.fail("iM5", fmt::format("host {} is refused", id.value));
    }
    // A removal gives this advice for a running host that a recovery has left without an address.
    for (const NodeId id : calls_.removed) {
      const auto lacks_address = [id](const placement::ClusterMap& map) {
        const placement::HostEntry* const host = map.find(id);
        return host != nullptr && host->state != placement::HostEntry::State::removed &&
               !base::has_place(host->address);
      };
      const SimulatedHost* const leader = fleet_.placement_leader();
      if (leader != nullptr && fleet_.host(id).is_member() && leader->cluster()->placer().map().read(lacks_address))
        calls_.complete(calls_.addition_of(id), id);
    }
    if (may_lack_quorums || is_bootstrap_blocked(needs_.foreign_groups)) recover_groups();
    complete_operations();
    calls_.delete_what_is_safe();
    if (!await_soundness()) return;
    if (needs_.drill) {
      run_drill(actors_, active_);
      undo_tuning();
      if (!await_soundness()) return;
    }
    check_leftovers();
    check_service();
    fleet_.site.ledger.check_kept(fleet_.replicas());
    for (GroupWatch& watch : fleet_.site.groups) watch.finish();
  }

 private:
  [[nodiscard]] bool calls_open() const {
    return std::any_of(fleet_.hosts.begin(), fleet_.hosts.end(),
                       [](const SimulatedHost& each) { return each.is_busy(); });
  }

  /// Restarts all hosts with the address of the moved one in their setup.
  void announce_address() {
    const Peer moved = calls_.addition_of(needs_.moved_host).host;
    for (SimulatedHost& host : fleet_.hosts) {
      std::erase_if(host.setup.members, [&moved](const Peer& each) { return each.id == moved.id; });
      host.setup.members.push_back(moved);
    }
    std::vector<Peer>& of_moved = fleet_.host(moved.id).setup.members;
    for (const Peer& voter : fleet_.host(moved.id).status(kPlacementGroup).configuration.voters) {
      if (std::ranges::find(of_moved, voter.id, &Peer::id) == of_moved.end())
        of_moved.push_back(calls_.addition_of(voter.id).host);
    }
    faults_.restart_all();
    fleet_.run_for(2s);
  }

  void unite_placements() {
    const Incarnation decided = recoveries_.decided_placement();
    if (decided != Incarnation{} && chosen_placement() != decided)
      return stage_.fail("iM10", "the last recovery of the placement has ended, and an earlier one has replaced it");
    // A host at a new address, or with an old map, does not reach all others. Its error says to ask another one.
    std::multiset<NodeId> refusals;
    for (int round = 0; round < kRoundsMax && !stage_.has_failed(); ++round) {
      const Incarnation chosen = chosen_placement();
      const auto is_other = [chosen](const SimulatedHost& each) { return belongs_elsewhere(each, chosen); };
      SimulatedHost* best = nullptr;
      for (SimulatedHost& host : fleet_.hosts) {
        // A host without an entry may know hosts that the others lack.
        const bool may_plan = host.placement() == chosen || (host.placement() == Incarnation{} && !refusals.empty());
        if (!host.is_member() || !may_plan) continue;
        const bool is_next = best != nullptr && refusals.count(host.id()) < refusals.count(best->id()) &&
                             best->status(kPlacementGroup).role != Role::leader;
        if (best == nullptr || is_next || host.status(kPlacementGroup).role == Role::leader) best = &host;
      }
      if (best == nullptr) return;
      const bool leads = best->status(kPlacementGroup).role == Role::leader;
      const bool is_alone = std::none_of(fleet_.hosts.begin(), fleet_.hosts.end(), is_other);
      if (leads && is_alone && round > 0 && !has_stopped_host()) return;
      if (chosen == Incarnation{} && !recoveries_.have_begun()) return;
      if (!leads && (needs_.recovery || recoveries_.have_begun())) {
        const Expected<RecoveryPlan> done = recover_on(*best);
        if (!done && done.error().error == errc::no_majority) refusals.insert(best->id());
      }
      for (const NodeId id : fleet_.started) {
        if (leads && !calls_.removed.contains(id)) calls_.ask(*best, calls_.addition_of(id));
      }
      fleet_.run_for(is_alone ? 1s : 4s);
      if (round >= 1 && chosen_placement() == chosen) end_meetings(chosen);
    }
  }

  /// Returns the founder of the placement that the operator takes for the right one.
  [[nodiscard]] Incarnation chosen_placement() {
    std::map<Incarnation, int> weights;
    for (const SimulatedHost& host : fleet_.hosts) {
      const Incarnation founder = host.placement();
      if (!host.is_member() || founder == Incarnation{} || fleet_.site.ledger.is_other_cluster(founder)) continue;
      weights[founder] += host.status(kPlacementGroup).role == Role::leader ? 10 : 1;
    }
    if (weights.contains(recoveries_.decided_placement())) return recoveries_.decided_placement();
    const auto heaviest = std::max_element(weights.begin(), weights.end(),
                                           [](const auto& a, const auto& b) { return a.second < b.second; });
    return heaviest == weights.end() ? Incarnation{} : heaviest->first;
  }

  [[nodiscard]] bool has_stopped_host() const {
    const auto is_stopped = [](const SimulatedHost& each) {
      return each.cluster() != nullptr && each.cluster()->placer().is_stopped();
    };
    return std::any_of(fleet_.hosts.begin(), fleet_.hosts.end(), is_stopped);
  }

  /// Tells the hosts of other placements to give way, and restarts those of this one that a stranger has stopped.
  void end_meetings(Incarnation placement) {
    for (SimulatedHost& host : fleet_.hosts) {
      if (belongs_elsewhere(host, placement)) host.give_way(placement);
    }
    fleet_.run_for(1s);
    for (SimulatedHost& host : fleet_.hosts) {
      if (!host.is_member() || !host.cluster()->placer().is_stopped() || host.placement() != placement) continue;
      stage_.strike("operator.resume", host.id());
      host.crash();
      host.start();
    }
  }

  /// Returns true if the voters of a new group wait for a history that one of them has had. Only the operator may give
  /// it up.
  [[nodiscard]] bool is_bootstrap_blocked(const std::vector<GroupId>& groups) {
    const auto is_founding = [this](GroupId group) {
      const SimulatedHost* const leader = fleet_.placement_leader();
      return leader != nullptr && leader->cluster()->placer().map().read([group](const placement::ClusterMap& map) {
        return map.find(group) != nullptr && map.find(group)->state == GroupEntry::State::founding;
      });
    };
    if (fleet_.run_until([&] { return std::none_of(groups.begin(), groups.end(), is_founding); }, 10s)) return false;
    stage_.waivers.insert(Waiver::bootstrap_blocked);
    return true;
  }

  void recover_groups() {
    std::string open = "the placement has no leader";
    for (int round = 0; round < kRoundsMax && !stage_.has_failed(); ++round) {
      clear_states();
      if (!fleet_.run_until([this] { return fleet_.placement_leader() != nullptr; }, 5s)) continue;
      SimulatedHost& host = *fleet_.placement_leader();
      const Expected<RecoveryPlan> done = recover_on(host);
      if (done && done->groups.empty()) return;
      open = done ? done->groups.front().reason : done.error().reason;
      for (const GroupRecovery& each : done ? done->groups : std::vector<GroupRecovery>()) {
        if (each.survivor == NodeId{} && round > 0) replace_lost_group(host, each.group);
      }
      fleet_.run_for(1s);
    }
    stage_.fail("iM5", "the recovery does not end: " + open);
  }

  [[nodiscard]] Expected<RecoveryPlan> recover_on(SimulatedHost& host) {
    RecoveryOptions options;
    options.timeout = 5s;
    return fleet_.await<Expected<RecoveryPlan>>(
        [&](const auto& done) { recoveries_.begin(host, {.options = options, .done = done}); });
  }

  void replace_lost_group(SimulatedHost& host, GroupId group) {
    if (calls_.backups.contains(group))
      return static_cast<void>(fleet_.await([&](const auto& done) { calls_.restore(host, group, done); }));
    stage_.waivers.insert(Waiver::group_given_up);
    fleet_.site.ledger.check_kept(fleet_.replicas());
    calls_.give_up(group);
    calls_.complete(placement::Delete{{group}});
  }

  /// Does what the messages about durable states ask for.
  void clear_states() {
    for (SimulatedHost& host : fleet_.hosts) {
      if (host.local() == nullptr) continue;
      for (const hosting::SetAside::Item& item : host.local()->records.set_aside().items()) {
        if (item.is_in_the_way && !host.is_busy()) calls_.save(host, item.id, true);
      }
      for (GroupId group{1}; group.value <= kGroups; ++group.value) {
        if (host.status(group).failure.value_or(Failure()).error != errc::state_machine_ahead) continue;
        stage_.waivers.insert(Waiver::state_deleted);
        host.crash();
        fleet_.site.watch(group).on(host.id()).watchers.on_damaged(host.id());
        fleet_.destroy_data([&] { host.machine.disk.delete_state(group); });
        host.start();
      }
    }
  }

  void complete_operations() {
    complete_deletions();
    undo_tuning();
    // After a recovery, the placement may list a host that has retired. Other hosts cannot leave before that one.
    for (const NodeId id : calls_.removed) {
      SimulatedHost* const leader = fleet_.placement_leader();
      if (leader != nullptr && !fleet_.host(id).is_member()) calls_.ask(*leader, placement::Remove{id});
    }
    for (const NodeId id : calls_.removed) calls_.complete(placement::Remove{id});
    create_forgotten_groups();
    for (const GroupId group : calls_.wanted) {
      if (calls_.complete(placement::Create{{group}, calls_.factor_of(group)})) continue;
      // The groups of a second founding have one voter. The operator may have kept them, or that call may have reached
      // the real cluster.
      const bool resizes = calls_.factor_of(group) == kFactor && placement::contains(needs_.foreign_groups, group);
      if (!(resizes ? calls_.complete(placement::Resize{{group}, kFactor})
                    : calls_.complete(placement::Create{{group}})))
        stage_.fail("iM5", fmt::format("group {} is refused", group.value));
    }
    calls_.complete(placement::Rebalance{});
    if (needs_.moved_host != NodeId{}) faults_.restart_all();  // the others still list the old address
  }

  /// The deletion of an unknown group waits for each host that has not joined. After a recovery, that may be one which
  /// has retired. It may also belong to another cluster.
  void complete_deletions() {
    const std::vector<GroupId> groups(calls_.deleted.begin(), calls_.deleted.end());
    if (const SimulatedHost* const leader = fleet_.placement_leader()) {
      const std::shared_ptr<const placement::ClusterMap> map = leader->cluster()->placer().map().copy();
      const bool has_unknown =
          std::any_of(groups.begin(), groups.end(), [&map](GroupId id) { return map->find(id) == nullptr; });
      for (const NodeId id : calls_.removed) {
        const SimulatedHost& host = fleet_.host(id);
        const bool has_retired = fleet_.scrapped.contains(id) || !fleet_.started.contains(id) ||
                                 (host.cluster() != nullptr && !host.is_member());
        if (has_unknown && has_retired && map->is_active(id) && !map->find(id)->has_joined)
          calls_.complete(placement::Remove{id});
      }
    }
    calls_.complete(placement::Delete{groups});
  }

  /// Creates the groups that a recovered placement lacks although a host has had them, and recovers those that wait.
  void create_forgotten_groups() {
    SimulatedHost* const leader = fleet_.placement_leader();
    // A recovered placement may lack a group, and a host that has given way may have had one with the same id.
    if (leader == nullptr || (!recoveries_.have_begun() && fleet_.site.watch(kPlacementGroup).has_one_history()))
      return;
    const std::shared_ptr<const placement::ClusterMap> map = leader->cluster()->placer().map().copy();
    std::vector<GroupId> forgotten;
    for (const GroupId group : calls_.wanted) {
      const auto has_had_it = [group](const SimulatedHost& each) {
        if (each.local() == nullptr) return false;
        // A replica that was removed in term 0 leaves this file too, but no tombstone.
        const Result<bool> is_noted = each.local()->records.is_founded(group);
        return is_noted && *is_noted;
      };
      if (map->find(group) != nullptr || std::none_of(fleet_.hosts.begin(), fleet_.hosts.end(), has_had_it)) continue;
      forgotten.push_back(group);
    }
    // The leader may have just been removed, so the next one is asked too.
    for (int round = 0; round < 2 && !forgotten.empty(); ++round) {
      for (const GroupId group : forgotten) {
        if (SimulatedHost* const asked = fleet_.placement_leader())
          calls_.ask(*asked, placement::Create{{group}, calls_.factor_of(group)});
      }
      fleet_.run_for(2s);
    }
    if (is_bootstrap_blocked(forgotten)) recover_groups();
  }

  /// Ends each maintenance and the hold of the feed, and takes back each change of a number of voters.
  void undo_tuning() {
    calls_.complete(placement::Refresh{});
    if (!fleet_.run_until([this] { return fleet_.placement_leader() != nullptr; }, kPatience)) return;
    const std::shared_ptr<const placement::ClusterMap> map =
        fleet_.placement_leader()->cluster()->placer().map().copy();
    for (const SimulatedHost& host : fleet_.hosts) {
      if (host.is_member() && stage_.held_group != GroupId{})
        host.cluster()->placer().hold_log(stage_.held_group, {~std::uint64_t{0}});
    }
    for (const auto& [id, host] : map->hosts) {
      if (host.is_in_maintenance) calls_.complete(placement::SetMaintenance{id, false});
    }
    for (const auto& [id, group] : map->groups) {
      if (calls_.wanted.contains(id) && calls_.resized.contains(id) &&
          std::max<std::uint64_t>(group.factor, group.future().voters.size()) > kFactor)
        calls_.complete(placement::Resize{{id}, kFactor});
    }
  }

  /// Returns false after a violation.
  [[nodiscard]] bool await_soundness() {
    if (fleet_.poll([this] { return problem().empty() && wrong_size().empty(); }, kHandoverPatience, 1s)) return true;
    const std::string open = problem();
    open.empty() ? stage_.fail("iM20", wrong_size()) : stage_.fail("iM5", open);
    return false;
  }

  /// Says how the replicas differ from what the operator has asked for.
  [[nodiscard]] std::string problem() {
    clear_states();
    const SimulatedHost* const leader = fleet_.placement_leader();
    if (leader == nullptr) return "the placement has no leader";
    const std::shared_ptr<const placement::ClusterMap> map = leader->cluster()->placer().map().copy();
    if (map->rebalance != LogIndex{}) return "a rebalance does not end";
    active_.clear();
    for (const NodeId id : fleet_.started) {
      if (!map->is_active(id)) continue;
      active_.push_back(id);
      const SimulatedHost& host = fleet_.host(id);
      if (!host.is_member()) return fmt::format("host {} does not take part", id.value);
      if (map->find(id)->is_dead || map->find(id)->health != placement::HostEntry::Health::well)
        return fmt::format("the map does not take host {} for well", id.value);
      for (GroupId group{1}; group.value <= kGroups; ++group.value) {
        const bool is_listed =
            calls_.wanted.contains(group) && map->find(group) != nullptr && map->find(group)->members.has(id);
        // A host keeps a replica without a log, because an operator may be about to add it by hand.
        if (is_listed != (host.status(group).log_last != LogId{}))
          return fmt::format("host {} {} group {}, unlike the map", id.value, is_listed ? "lacks" : "has", group.value);
      }
    }
    for (const GroupId group : calls_.wanted) {
      const GroupEntry* const entry = map->find(group);
      if (entry == nullptr) return fmt::format("the map lacks group {}", group.value);
      if (entry->target) return fmt::format("the move of group {} does not end", group.value);
      for (const NodeId id : entry->members.voters) {
        const Status status = fleet_.host(id).status(group);
        if (status.leader && (entry->leader == NodeId{} || status.leader == entry->leader) &&
            placement::replica_set_of(status.configuration.voters, status.configuration.learners) == entry->members) {
          continue;
        }
        return fmt::format("group {} on host {} has other members or another leader than the map", group.value,
                           id.value);
      }
    }
    return active_.empty() ? "the map has no hosts" : "";
  }

  /// Says which group has another number of voters than the operator has asked for, although its moves have ended.
  [[nodiscard]] std::string wrong_size() {
    for (const GroupId group : calls_.wanted) {
      for (const NodeId id : active_) {
        const Status status = fleet_.host(id).status(group);
        if (status.leader && status.configuration.voters.size() != calls_.factor_of(group)) {
          return fmt::format("group {} has {} voters on host {}, and the operator has asked for {}", group.value,
                             status.configuration.voters.size(), id.value, calls_.factor_of(group));
        }
      }
    }
    return {};
  }

  /// Checks that the hosts keep nothing that they no longer need (iB8, iG1).
  void check_leftovers() {
    for (const NodeId id : active_) {
      const SimulatedHost& host = fleet_.host(id);
      const auto in_use = [&host] { return host.budget() != nullptr ? host.budget()->in_use() : ""; };
      if (!fleet_.poll([&] { return in_use().empty(); }, 30s))
        return stage_.fail("iB8", fmt::format("host {} is idle, but {}", id.value, in_use()));
      for (GroupId group{1}; group.value <= kGroups && host.local() != nullptr; ++group.value) {
        if (host.local()->store.replicas_of(group).empty() &&
            !host.machine.disk.files_with(fmt::format("/snapshots/{}.", group.value)).empty())
          fleet_.site.watch(group).fail("iG1", id, "a snapshot file of the removed replica is left");
      }
    }
  }

  void check_service() {
    const NodeId one = any_of(active_);
    const NodeId other = any_of(active_);
    stage_.trace(fmt::format("the link between {} and {} is down", one.value, other.value));
    if (one != other) fleet_.network.cut(one, other, true);
    if (one != other) fleet_.network.cut(other, one, true);
    fleet_.run_for(3s);
    for (const GroupId group : calls_.wanted) {
      std::optional<std::uint64_t> last;
      for (const NodeId id : active_) {
        last = clients_.write(fleet_.host(id), group);
        if (!last) return stage_.fail("iM6", fmt::format("host {} does not serve group {}", id.value, group.value));
      }
      fleet_.site.ledger.check_last(last.value_or(0));
      for (const NodeId id : active_) {
        if (fleet_.host(id).status(group).role == Role::leader) fleet_.site.watch(group).check_durability(id);
      }
    }
  }

  const EndingNeeds needs_;
  std::vector<NodeId> active_;
};

}  // namespace

void run_ending(const Actors& actors, EndingNeeds needs) {
  Ending(actors, std::move(needs)).run();
}

}  // namespace libraft::testkit::placed
