#include "placement/trial.hpp"

#include "placement/cluster.hpp"
#include "placement/nemesis.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <utility>

namespace placement_test {
namespace {

using namespace std::chrono_literals;

constexpr GroupId kRestoredGroup{kGroups + 1};
constexpr Duration kTick = 50ms;
constexpr int kTicks = 240;
constexpr Duration kPatience = 60s;
/// A leader may distrust the preferred one for 192 election timeouts.
constexpr Duration kHandoverPatience = 90s;

class Trial {
 public:
  Trial(std::uint64_t seed, bool traces)
      : random_(seed, 101, 0),
        event_(static_cast<Event>(seed % kEvents)),
        founders_(3 + random_.below(2)),
        cluster_(seed, founders_, traces),
        nemesis_(cluster_, event_) {}

  std::string run() {
    begin();
    auto event_at = static_cast<int>(random_.below(event_ == Event::wiped_founder ? 8 : kTicks));
    int first_step_at = event_at / 2;
    const std::uint64_t fault_pause = 4 + random_.below(16);
    for (int tick = 0; tick < kTicks; ++tick) {
      if (tick == first_step_at && !nemesis_.strike(false)) event_at = std::max(event_at, ++first_step_at + 1);
      if (tick == event_at && !strike()) ++event_at;
      if (random_.below(fault_pause) == 0) nemesis_.inject_fault();
      if (random_.below(6) == 0) nemesis_.end_fault();
      if (random_.below(8) == 0) operate();
      if (event_ == Event::restore && tick >= first_step_at && tick % 4 == 0) advance_restore();
      serve_clients();
      cluster_.run_for(kTick);
    }
    nemesis_.heal();
    complete_operations();
    check_end();
    return ledger().violation();
  }

 private:
  [[nodiscard]] Ledger& ledger() { return cluster_.stage.ledger; }
  [[nodiscard]] NodeId any_host() { return {1 + random_.below(Cluster::kHosts)}; }
  [[nodiscard]] NodeId any_started() { return nemesis_.any_started(); }
  [[nodiscard]] GroupId any_group() { return {1 + random_.below(kGroups)}; }
  [[nodiscard]] placement::Add addition_of(NodeId host) { return {{host, cluster_.stage.addresses.at(host)}}; }

  void begin() {
    const bool has_zones = random_.below(3) == 0;
    for (SimulatedHost& host : cluster_.hosts) {
      if (has_zones) host.setup.zone = std::to_string(host.setup.id.value % 3);
    }
    nemesis_.begin(founders_);
    wanted_ = {{1}, {2}, {3}};
    if (event_ != Event::upgrade)
      return ask(cluster_.host({1}), placement::Create{{wanted_.begin(), wanted_.end()}, kFactor});
    for (const NodeId id : nemesis_.started()) {
      for (const GroupId group : wanted_) cluster_.host(id).create_by_hand(group);
    }
    cluster_.run_for(2s);
  }

  /// Takes the second step of the event. Returns false if it must not happen now.
  bool strike() {
    if (event_ == Event::disaster) suffer_disaster();
    if (!nemesis_.strike(true)) return false;
    if (event_ == Event::new_address) added_.insert(nemesis_.victim());
    return true;
  }

  /// Two hosts are lost in the middle of whatever goes on. The operator recovers what lacks a quorum.
  void suffer_disaster() {
    nemesis_.heal();
    if (!complete(placement::Create{{{1}}, kFactor})) return;
    for (int i = 0; i < 3; ++i) operate();
    cluster_.run_for(random_.between(1ms, 300ms));
    nemesis_.lost = {any_started(), any_started()};
    for (const NodeId id : nemesis_.lost) cluster_.host(id).crash();
    cluster_.run_for(5s);
    if (SimulatedHost* const host = survivor_of(libraft::routing::kPlacementGroup)) {
      const auto has_ended = std::make_shared<bool>();
      host->placer()->recover(kPatience, [has_ended](const Outcome&) { *has_ended = true; });
      cluster_.run_until([&] { return *has_ended; }, kPatience);
      cluster_.run_for(3s);  // for the moves that go on now
    }
    for (GroupId group{1}; group.value <= kGroups; ++group.value) {
      SimulatedHost* const host = survivor_of(group);
      if (host == nullptr) continue;
      ledger().expect_recovery(group, host->status(group).value_or(libraft::Status()).commit);
      if (const Outcome failure = host->recover(group)) ledger().fail("iM5", failure->reason);
      cluster_.run_for(3s);
    }
    if (random_.below(2) == 0) nemesis_.lost.clear();
  }

  /// Returns the host with the newest log of a group that has no leader, or null.
  SimulatedHost* survivor_of(GroupId group) {
    SimulatedHost* best = nullptr;
    std::pair<libraft::Term, LogIndex> newest;
    for (SimulatedHost& host : cluster_.hosts) {
      const libraft::Status status = host.status(group).value_or(libraft::Status());
      if (status.role == libraft::Role::leader) return nullptr;
      const std::pair last(status.log_last.term, status.log_last.index);
      if (last <= newest || status.is_removed) continue;
      best = &host;
      newest = last;
    }
    return best;
  }

  // The operator and the clients.

  void ask(SimulatedHost& host, placement::Operation operation) {
    cluster_.stage.trace(fmt::format("operation {} on host {}", operation.index(), host.setup.id.value));
    if (host.placer() != nullptr) host.placer()->run(std::move(operation), 3s, [](const Outcome&) {});
  }

  void operate() {
    SimulatedHost& host = cluster_.host(any_started());
    const GroupId group = any_group();
    const NodeId other = any_host();
    const std::uint64_t kind = random_.below(16);
    if (kind < 3 && !deleted_.contains(group)) {
      wanted_.insert(group);
      ask(host, placement::Create{{group}, kFactor});
    } else if (kind == 3 && group.value > 2 && wanted_.erase(group) != 0) {
      deleted_.insert(group);
      ledger().expect_deletion(group);
      ask(host, placement::Delete{{group}});
    } else if (kind >= 4 && kind < 8 && !removed_.contains(other) && !nemesis_.lost.contains(other)) {
      nemesis_.start(other);
      added_.insert(other);
      ask(host, addition_of(other));
    } else if (kind >= 8 && kind < 10 && nemesis_.started().contains(other) &&
               nemesis_.started().size() > removed_.size() + kFactor) {
      removed_.insert(other);
      ask(host, placement::Remove{other});
    } else if (kind >= 10 && kind < 14) {
      ask(host, placement::Move{group, any_started(), any_started()});
    } else {
      ask(host, placement::Rebalance{});
    }
  }

  /// Restores a backup of group 1 as another group. The operator tries any host, and all but one refuse.
  void advance_restore() {
    SimulatedHost& host = cluster_.host(any_started());
    if (backup_.empty()) return host.back_up({1}, backup_);
    ledger().expect_recovery(kRestoredGroup, {});
    host.restore_if_due(kRestoredGroup, backup_);
    ask(host, placement::Reserve{{{kRestoredGroup, 1}}, kFactor, host.setup.id});
  }

  void complete_restore() {
    const auto is_running = [](const placement::ClusterMap& map) {
      const placement::GroupEntry* const entry = map.find(kRestoredGroup);
      return entry != nullptr && entry->state == placement::GroupEntry::State::running;
    };
    const auto has_ended = [&](const SimulatedHost& host) {
      return host.placer() != nullptr && host.placer()->map().read(is_running);
    };
    for (Duration waited{}; std::none_of(cluster_.hosts.begin(), cluster_.hosts.end(), has_ended); waited += kTick) {
      if (waited >= kPatience) return ledger().fail("iM5", "the restore does not end");
      advance_restore();
      cluster_.run_for(kTick);
    }
    wanted_.insert(kRestoredGroup);
    // The routers of a real restore are new, and so have no session in the backup.
    nemesis_.restart_all();
  }

  void serve_clients() {
    SimulatedHost& host = cluster_.host(any_started());
    if (host.router() != nullptr) cluster_.ask(host, any_group(), random_.below(3) == 0, [](auto) {});
  }

  // The end.

  /// Returns false if the cluster refuses the operation. Each attempt uses any host that remains, but `except`.
  bool complete(const placement::Operation& operation, NodeId except = {}) {
    const libraft::TimePoint end = cluster_.stage.heap.now() + kPatience;
    std::string reason;
    while (cluster_.stage.heap.now() < end && ledger().violation().empty()) {
      SimulatedHost& host = cluster_.host(any_started());
      if (host.placer() == nullptr || host.is_retired() || host.setup.id == except) continue;
      const auto result = std::make_shared<std::optional<Outcome>>();
      host.placer()->run(operation, 2s, [result](Outcome outcome) { *result = std::move(outcome); });
      cluster_.run_until([&] { return result->has_value(); }, 5s);
      const Outcome failure = result->value_or(libraft::Failure{});
      if (!failure || failure->error == libraft::errc::invalid_argument) return !failure;
      reason = failure->reason;
      cluster_.stage.trace(fmt::format("host {}: {}", host.setup.id.value, reason));
    }
    ledger().fail("iM5", fmt::format("operation {} does not end: {}", operation.index(), reason));
    return false;
  }

  void complete_operations() {
    nemesis_.lost.clear();
    nemesis_.heal();
    cluster_.run_for(5s);  // earlier operations end, and so cannot undo later ones
    if (event_ == Event::new_address && !complete(addition_of(nemesis_.victim()), nemesis_.victim()))
      removed_.insert(nemesis_.victim());
    for (const NodeId id : added_) {
      if (!removed_.contains(id) && !complete(addition_of(id))) ledger().fail("iM5", "a host is refused");
    }
    if (event_ == Event::restore && complete(placement::Create{{{1}}, kFactor})) complete_restore();
    for (const NodeId id : removed_) complete(placement::Remove{id});
    if (!complete(placement::Create{{wanted_.begin(), wanted_.end()}, kFactor}))
      ledger().fail("iM5", "a group is refused");
    complete(placement::Delete{{deleted_.begin(), deleted_.end()}});
    complete(placement::Rebalance{});
    if (event_ == Event::new_address) nemesis_.restart_all();  // the others still list the old address
  }

  /// Says how the replicas differ from what the operator has asked for.
  [[nodiscard]] std::string problem_of_end() {
    std::shared_ptr<const placement::ClusterMap> map;
    for (const NodeId id : nemesis_.started()) {
      const auto own = cluster_.host(id).status(libraft::routing::kPlacementGroup);
      if (own && own->role == libraft::Role::leader) map = cluster_.host(id).placer()->map().copy();
    }
    if (!map) return "the placement has no leader";
    active_.clear();
    for (const NodeId id : nemesis_.started()) {
      if (!map->is_active(id)) continue;
      active_.push_back(id);
      std::vector<GroupId> listed;
      for (const auto& [group, entry] : map->groups) {
        if (entry.members.has(id) && wanted_.contains(group)) listed.push_back(group);
      }
      // A host keeps a replica without a log, because an operator may be about to add it by hand.
      std::vector<GroupId> held = cluster_.host(id).groups();
      std::erase_if(held, [&](GroupId group) {
        return cluster_.host(id).status(group).value_or(libraft::Status()).log_last == libraft::LogId{};
      });
      if (listed != held) return fmt::format("host {} has other groups than the map", id.value);
    }
    for (const GroupId group : wanted_) {
      const placement::GroupEntry* const entry = map->find(group);
      if (entry == nullptr || entry->members.voters.size() < kFactor)
        return fmt::format("{} lacks voters", group.value);
      for (const NodeId id : entry->members.voters) {
        const libraft::Status status = cluster_.host(id).status(group).value_or(libraft::Status());
        if (status.leader && (entry->leader == NodeId{} || status.leader == entry->leader) &&
            placement::replica_set_of(status.configuration.voters, status.configuration.learners) == entry->members) {
          continue;
        }
        return fmt::format("group {} on host {} has other members or another leader than the map", group.value,
                           id.value);
      }
    }
    return {};
  }

  void check_end() {
    std::string problem;
    for (auto waited = 0s; !(problem = problem_of_end()).empty(); ++waited) {
      if (waited >= kHandoverPatience || !ledger().violation().empty()) return ledger().fail("iM5", problem);
      cluster_.run_for(1s);
    }
    // With one link down, each host still serves each group.
    const NodeId one = active_[random_.below(active_.size())];
    const NodeId other = active_[random_.below(active_.size())];
    cluster_.stage.trace(fmt::format("the link between {} and {} is down", one.value, other.value));
    cluster_.network.cut(one, other, one != other);
    cluster_.network.cut(other, one, one != other);
    cluster_.run_for(3s);
    for (const GroupId group : wanted_) {
      for (const NodeId id : active_) static_cast<void>(serve(id, group, false));
      ledger().check_state(group, serve(one, group, true));
    }
  }

  std::uint64_t serve(NodeId host, GroupId group, bool is_query) {
    const auto answer = std::make_shared<std::optional<std::optional<std::uint64_t>>>();
    cluster_.ask(cluster_.host(host), group, is_query, [answer](auto length) { answer->emplace(length); });
    cluster_.run_until([&] { return answer->has_value(); }, kPatience);
    const std::optional<std::uint64_t> length = answer->value_or(std::nullopt);
    if (!length) ledger().fail("iM6", fmt::format("host {} does not serve group {}", host.value, group.value));
    return length.value_or(0);
  }

  kit::RandomStream random_;
  const Event event_;
  const std::uint64_t founders_;
  std::string backup_;  // outlives the hosts
  Cluster cluster_;
  Nemesis nemesis_;
  std::set<NodeId> added_;
  std::set<NodeId> removed_;
  std::vector<NodeId> active_;  // at the end
  std::set<GroupId> wanted_;
  std::set<GroupId> deleted_;
};

}  // namespace

std::string run_trial(std::uint64_t seed, bool traces) {
  return Trial(seed, traces).run();
}

}  // namespace placement_test
