#include "placed/operator/operator.hpp"

#include "core/members.hpp"
#include "host/cluster/recovery.hpp"
#include "host/cluster/restore.hpp"
#include "routing/replicas.hpp"

#include <libraft/backup.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

constexpr Duration kCallTimeout = 3s;

std::string_view name_of(const placement::Operation& operation) {
  constexpr std::array<std::string_view, 9> kNames{"create_groups", "delete_groups", "move_replica",
                                                   "add_host",      "remove_host",   "rebalance",
                                                   "set_replicas",  "maintenance",   "cancel"};
  return operation.index() < kNames.size() ? kNames.at(operation.index()) : "another call";
}

KnownVersion known_to(const SimulatedHost& host) {
  const Status own = host.status(routing::kPlacementGroup);
  const std::shared_ptr<const placement::ClusterMap> map = host.cluster()->placer().map().copy();
  KnownVersion known{own.versions.cluster};
  for (const NodeId id : core::members(own.configuration)) {
    if (map->find(id) != nullptr && map->find(id)->has_joined) known.hosts.insert(id);
  }
  return known;
}

/// Returns an empty text after an error.
std::string bytes_of(libraft::Backup& backup) {
  std::string bytes(backup.info().size, '\0');
  for (std::span<char> rest(bytes); !rest.empty();) {
    const Result<std::size_t> count = backup.read(rest);
    if (!count || *count == 0) return {};
    rest = rest.subspan(*count);
  }
  return bytes;
}

/// Ends the replacement also when a crash destroys its task.
struct Restoring {
  Restoring(Stage& of_run, Replacement& begun) : stage(of_run), replacement(begun) {}
  ~Restoring() { replacement.ended_at = stage.now(); }
  Restoring(const Restoring&) = delete;
  Restoring& operator=(const Restoring&) = delete;

  Stage& stage;
  Replacement& replacement;
  FaultFileSystem files;
};

task::Task<Expected<>> restore_from(hosting::HostCluster& cluster, std::shared_ptr<Restoring> restoring,
                                    PlacementOptions options) {
  const std::unique_ptr<File> file = restoring->files.open("/backup", OpenMode::read).value();
  co_return co_await hosting::restore_groups(cluster, *file, std::move(options));
}

task::Task<task::Done> save_replica(Fleet& fleet, SimulatedHost& host, hosting::HostCluster& cluster, std::string id,
                                    bool discards) {
  Expected<libraft::Backup> backup = co_await cluster.removals().back_up(id);
  const std::optional<StateId> state = backup ? state_in(bytes_of(*backup)) : std::nullopt;
  fleet.stage.trace(fmt::format("backup of {} on host {}: {}", id, host.id().value, reason_or_done(backup)));
  for (const StoredReplica& replica : state ? fleet.replicas(host.id()) : std::vector<StoredReplica>()) {
    if (replica.set_aside_as != id) continue;
    ++fleet.stage.marks["placed_replica_saved"];
    if (!fleet.site.ledger.covers(*state, replica))
      fleet.stage.fail("iM9", fmt::format("the backup of {} on host {} lacks a write of it", id, host.id().value));
  }
  if (!discards) co_return task::Done();
  fleet.destroy_data([&] {
    fleet.discarded.emplace(host.id(), id);
    const auto item = cluster.local().records.set_aside().find(id);
    if (item && item->record.step == hosting::SetAsideRecord::Step::stopped)
      fleet.discarded_in_place.emplace(host.id(), item->record.group, item->record.occupant);
  });
  const Expected<> done = co_await cluster.removals().discard(id, hosting::Removals::Discard::forced);
  if (done) ++fleet.stage.marks["placed_replica_discarded"];
  co_return task::Done();
}

/// Returns true if a host that runs has another replica of the group than the one that `host` lists as `id`.
bool has_other_copy(Fleet& fleet, NodeId host, GroupId group, const std::string& id) {
  const std::vector<StoredReplica> all = fleet.replicas();
  return std::any_of(all.begin(), all.end(), [&](const StoredReplica& each) {
    const bool is_it = each.host == host && (each.set_aside_as == id || each.set_aside_as.empty());
    return each.group == group && each.host != NodeId{} && fleet.host(each.host).is_up() && !is_it;
  });
}

/// With `is_safe`, the host has promised that no write is lost.
task::Task<task::Done> discard_replica(Fleet& fleet, SimulatedHost& host, hosting::HostCluster& cluster,
                                       SetAsideReplica replica, bool is_safe, const std::set<GroupId>& wanted) {
  const auto is_served = [&] {
    const Status own = host.status(replica.group);
    return (own.state == NodeState::running && own.log_last != LogId{}) ||
           has_other_copy(fleet, host.id(), replica.group, replica.id);
  };
  const bool was_wanted = wanted.contains(replica.group);
  const bool was_served = is_served();
  if (!is_safe) {
    // Calls on several hosts may be open, and together take all copies of a write.
    fleet.given_up.emplace(host.id(), replica.id);
    const auto before = fleet.discarded;
    fleet.destroy_data([&] { fleet.discarded.insert(fleet.given_up.begin(), fleet.given_up.end()); });
    fleet.discarded = before;
  }
  const Expected<> done = co_await hosting::discard_unless_last(cluster, replica.id);
  fleet.given_up.erase({host.id(), replica.id});
  fleet.stage.trace(fmt::format("discard of {} on host {}: {}", replica.id, host.id().value, reason_or_done(done)));
  ++fleet.stage.marks[!done     ? "placed_discard_refused"
                      : is_safe ? "placed_redundant_discarded"
                                : "placed_replica_discarded"];
  if (!done) co_return task::Done();
  fleet.site.ledger.check_kept(fleet.replicas());
  if (!was_served && !is_served() && was_wanted && wanted.contains(replica.group)) {
    fleet.stage.fail("iM17", fmt::format("host {} has discarded {}, the last copy of group {}", host.id().value,
                                         replica.id, replica.group.value));
  }
  co_return task::Done();
}

}  // namespace

void Operator::ask(SimulatedHost& host, placement::Operation operation) {
  if (host.cluster() == nullptr) return;
  fleet_.stage.trace(fmt::format("{} on host {}", name_of(operation), host.id().value));
  host.cluster()->placer().run(std::move(operation), kCallTimeout, [](const Expected<>& /*done*/) {});
}

void Operator::create(SimulatedHost& host, GroupId group) {
  wanted.insert(group);
  if (host.cluster() != nullptr) fleet_.site.watch(group).on_creation(known_to(host));
  ask(host, placement::Create{{group}, factor_of(group)});
}

bool Operator::give_up(GroupId group) {
  if (wanted.erase(group) == 0) return false;
  deleted.insert(group);
  fleet_.site.ledger.expect_deletion(group);
  return true;
}

void Operator::turn_over() {
  SimulatedHost& host = fleet_.any_host(random_);
  const GroupId group{3 + random_.below(kGroups - 2)};
  if (deleted.contains(group) || spared.contains(host.id())) return;
  fleet_.stage.strike(Fault::group_turnover, host.id());
  give_up(group) ? ask(host, placement::Delete{{group}}) : create(host, group);
}

void Operator::change_something() {
  SimulatedHost& host = fleet_.any_host(random_);
  const GroupId group{1 + random_.below(kGroups)};
  const NodeId other{1 + random_.below(kHosts)};
  const std::uint64_t kind = spared.contains(other) ? 10 : random_.below(16);
  if (spared.contains(host.id())) return;
  if (kind < 3 && !deleted.contains(group)) {
    create(host, group);
  } else if (kind == 3 && group.value > 2 && give_up(group)) {
    ask(host, placement::Delete{{group}});
  } else if (kind >= 4 && kind < 8 && !removed.contains(other) && !faults_.is_held_down(other)) {
    faults_.start(other);
    added.insert(other);
    ask(host, addition_of(other));
  } else if (kind >= 8 && kind < 10 && fleet_.started.contains(other) &&
             fleet_.started.size() > removed.size() + spared.size() + kFactor) {
    removed.insert(other);
    ask(host, placement::Remove{other});
  } else if (kind >= 10 && kind < 14) {
    const NodeId from = fleet_.any_host(random_).id();
    ask(host, placement::Move{group, from, fleet_.any_host(random_).id()});
  } else {
    ask(host, placement::Rebalance{});
  }
}

void Operator::tune_something() {
  SimulatedHost& host = fleet_.any_host(random_);
  const GroupId group{1 + random_.below(kGroups)};
  const std::uint64_t kind = random_.below(16);
  if (spared.contains(host.id())) return;
  if (kind < 6) {
    const NodeId other = fleet_.any_host(random_).id();
    ask(host, placement::SetMaintenance{other, random_.below(2) == 0});
  } else if (kind < 12 && factor_of(group) == kFactor) {
    if (kind < 10) resized.insert(group);
    ask(host, placement::Resize{{group}, kind < 10 ? kFactor + 1 : kFactor});
  } else if (kind == 12 && group.value > 3 && give_up(group)) {
    fleet_.stage.strike("operator.remove_by_hand", host.id());
    fleet_.expect_histories(group);
    for (SimulatedHost& each : fleet_.hosts) {
      if (each.local() != nullptr)
        each.call(each.cluster()->removals().remove({group}), [](const Expected<>& /*done*/) {});
    }
  } else {
    ask(host, placement::Cancel{});
  }
}

bool Operator::complete(const placement::Operation& operation, NodeId except) {
  Stage& stage = fleet_.stage;
  const TimePoint end = stage.now() + kPatience;
  std::string reason;
  while (stage.now() < end && !stage.has_failed()) {
    SimulatedHost& host = fleet_.any_host(random_);
    if (!host.is_member() || host.id() == except || spared.contains(host.id())) {
      fleet_.run_for(10ms);
      continue;
    }
    const Expected<> done =
        fleet_.await([&](const auto& then) { host.cluster()->placer().run(operation, 2s, then); }, 5s);
    reason = reason_or_done(done);
    stage.trace(fmt::format("{} on host {}: {}", name_of(operation), host.id().value, reason));
    if (done || done.error().error == errc::invalid_argument) return done.has_value();
    between_attempts();
  }
  stage.fail("iM5", fmt::format("{} does not end: {}", name_of(operation), reason));
  return false;
}

// Backups.

void Operator::back_up(SimulatedHost& host, GroupId group) {
  if (host.cluster() == nullptr) return;
  const auto keep = [this, group](std::error_code error, libraft::Backup backup) {
    std::string bytes = error ? std::string() : bytes_of(backup);
    if (!bytes.empty()) backups.try_emplace(group, std::move(bytes));
  };
  host.cluster()->nodes().visit(group, [&keep](node::Node& node) {
    node.backup({}, detail::make_completion<std::error_code, libraft::Backup>(keep));
  });
}

void Operator::restore(SimulatedHost& host, GroupId group, const std::function<void(const Expected<>&)>& done) {
  if (host.cluster() == nullptr || !backups.contains(group)) return;
  Stage& stage = fleet_.stage;
  stage.strike("operator.restore", host.id());
  if (!is_neighbour(host.id())) fleet_.expect_histories(group);
  Replacement own{stage.now(), {{group, host.id()}}};
  // A copy beside the cluster replaces nothing.
  const bool is_drill = spared.contains(host.id()) || is_neighbour(host.id());
  if (is_drill) own.survivors.clear();
  const auto restoring = std::make_shared<Restoring>(stage, fleet_.site.ledger.add(std::move(own)));
  restoring->files.put("/backup", backups.at(group));
  host.call(restore_from(*host.cluster(), restoring, {is_drill ? 1 : factor_of(group), 3 * kCallTimeout, {group}}),
            [&stage, group, done](const Expected<>& restored) {
              stage.trace(fmt::format("restore of group {}: {}", group.value, reason_or_done(restored)));
              if (restored) ++stage.marks["placed_group_restored"];
              if (done) done(restored);
            });
}

void Operator::save(SimulatedHost& host, const std::string& id, bool discards) {
  if (host.local() != nullptr) host.call(save_replica(fleet_, host, *host.cluster(), id, discards), [](task::Done) {});
}

void Operator::discard_without_force(SimulatedHost& host, const std::string& id) {
  for (const SetAsideReplica& replica :
       host.cluster() != nullptr ? host.cluster()->set_aside() : std::vector<SetAsideReplica>()) {
    if (replica.id != id || replica.group == GroupId{}) continue;
    const bool is_safe = replica.is_redundant || replica.bytes == 0;
    host.call(discard_replica(fleet_, host, *host.cluster(), replica, is_safe, wanted), [](task::Done) {});
  }
}

void Operator::delete_what_is_safe() {
  for (SimulatedHost& host : fleet_.hosts) {
    if (std::exchange(host.machine.may_be_wiped, false)) {
      fleet_.stage.strike("operator.delete_folder", host.id());
      host.crash();
      host.machine.disk.restore({});
      host.forget_replicas(true);
      fleet_.scrapped.insert(host.id());
      fleet_.site.ledger.check_kept(fleet_.replicas());
    }
    if (host.cluster() == nullptr) continue;
    for (const SetAsideReplica& replica : host.cluster()->set_aside()) {
      if ((replica.is_redundant || replica.bytes == 0) && tried_.emplace(host.id(), replica.id).second)
        discard_without_force(host, replica.id);
    }
  }
}

}  // namespace libraft::testkit::placed
