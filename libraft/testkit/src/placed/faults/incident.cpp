#include "placed/faults/incident.hpp"

#include "core/members.hpp"
#include "run/settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

/// Cuts the entries behind the last configuration off, if the group has committed more than this log has.
std::optional<LogIndex> cut_log(Storage& storage, LogIndex committed) {
  const auto opened = storage.open();
  const RecoveredState state = (opened ? *opened : std::nullopt).value_or(RecoveredState());
  if (state.configurations.empty() || state.last.index >= committed) return std::nullopt;
  const LogIndex covered = state.snapshot ? state.snapshot->last.index : state.start.index;
  const LogIndex kept = std::max(covered, state.configurations.back().at.index);
  WriteBatch batch;
  batch.truncate_from = next(kept);
  return kept < state.last.index && !storage.write(batch) ? batch.truncate_from : std::nullopt;
}

}  // namespace

std::vector<NodeId> neighbours_for(Fault kind) {
  if (kind < Fault::wrong_address || kind > Fault::imported) return {};
  return {{1}, {2}, {kind == Fault::wrong_address ? kHosts : 3}};
}

Incident::Incident(Fault of_kind, const Actors& actors) : Actor(actors, Draws::event), kind(of_kind) {
  if (kind == Fault::unwiped_spare || kind == Fault::wrong_address) calls_.spared.insert(victim_ = {kHosts});
  if (kind == Fault::restore) group_ = {3};
  if (kind == Fault::restore || kind == Fault::old_copy || random_.below(8) == 0) calls_.single_voters = {{3}};
  if (kind == Fault::old_copy) calls_.single_voters.insert({{2}, {4}});
  if (kind == Fault::upgrade || !has_snapshots(stage_.service)) calls_.single_voters.clear();
  for (SimulatedHost& each : fleet_.hosts) {
    const bool may_have_two = kind != Fault::lost_log && kind != Fault::lost_entries;
    if (kind == Fault::unmounted_folder || (may_have_two && random_.below(4) == 0))
      each.setup.more_folders = {std::string(kSecondFolder)};
  }
}

void Incident::end() {
  if (!fleet_.neighbours.empty()) neighbours_.end();
  if (is_copy_) complete_copy();
}

bool Incident::begin() {
  // The procedures are for a cluster that exists. Before that, `cluster_exists` would prevent its bootstrap.
  const auto has_placement = [](const SimulatedHost& each) { return each.status({}).commit != LogIndex{}; };
  if (kind != Fault::wiped_founders && std::ranges::none_of(fleet_.hosts, has_placement)) return false;
  if (victim_ == NodeId{}) victim_ = fleet_.any_host(random_).id();
  switch (kind) {
    case Fault::restore:
    case Fault::unwiped_spare:
    case Fault::imported:
      calls_.back_up(fleet_.any_host(random_), group_);
      return calls_.backups.contains(group_) && (kind != Fault::unwiped_spare || begin_drill());
    case Fault::swapped_disk:
    case Fault::unmounted_folder:
      return swap_disk();
    case Fault::old_copy:
      if (!choose_only_voter()) return false;
      take_image();
      if (follows_recovery_) recover_alone();
      return true;
    case Fault::second_founding:
      if (host().status({}).commit == LogIndex{} || !may_lose_disk()) return false;
      found_alone();
      return true;
    default:
      return true;
  }
}

bool Incident::choose_only_voter() {
  group_ = {2 + random_.below(2)};
  for (const SimulatedHost& each : fleet_.hosts) {
    const Status status = each.status(group_);
    if (status.role != Role::leader) continue;
    victim_ = each.id();
    return true;
  }
  return false;
}

bool Incident::choose_survivor() {
  for (const SimulatedHost& each : fleet_.hosts) {
    const auto leads_alone = [&each](GroupId group) {
      const Status status = each.status(group);
      return status.role == Role::leader && status.configuration.voters.size() == 1;
    };
    if (!leads_alone({})) continue;
    for (GroupId group{1}; group.value <= kGroups; ++group.value) {
      if (!leads_alone(group) || calls_.single_voters.contains(group)) continue;
      victim_ = each.id();
      group_ = group;
      return true;
    }
  }
  return false;
}

void Incident::take_image() {
  recovering_in_image_.clear();
  if (host().cluster() != nullptr && host().status({}).configuration.voters.size() == 1) {
    const std::shared_ptr<const placement::ClusterMap> map = host().cluster()->placer().map().copy();
    for (const auto& [group, entry] : map->groups) {
      if (entry.state == placement::GroupEntry::State::recovering && entry.needs(victim_))
        recovering_in_image_.insert(group);
    }
  }
  host().crash();
  image_ = host().machine.disk.image();
  faults_.start(victim_);
}

void Incident::take_image_of_survivor() {
  if (has_image_of_survivor_ || !choose_survivor()) return;
  has_image_of_survivor_ = true;
  take_image();
}

/// All hosts but one voter of the placement group are down, and return when that one has recovered their groups.
void Incident::recover_alone() {
  constexpr Duration kOutage = 10s;
  const std::vector<Peer> voters = host().status({}).configuration.voters;
  const NodeId survivor = voters.empty() ? victim_ : any_of(voters).id;
  for (const NodeId id : fleet_.started) {
    if (id == survivor) continue;
    stage_.strike("process.outage", id);
    faults_.hold_down(id, kOutage);
  }
  fleet_.run_for(1s);
  static_cast<void>(fleet_.await<Expected<RecoveryPlan>>(
      [&](const auto& done) { recoveries_.begin(fleet_.host(survivor), {.done = done}); }, kOutage));
  take_image_of_survivor();
  faults_.release();
  for (const NodeId id : fleet_.started) faults_.start(id);
}

void Incident::prepare() {
  if (kind == Fault::second_founding) note_own_placement();
  if (kind == Fault::old_copy) take_image_of_survivor();
  if (kind != Fault::old_copy || random_.below(4) != 0) return;
  const GroupId group = random_.below(2) == 0 ? group_ : GroupId{1 + random_.below(kGroups)};
  const NodeId to = fleet_.any_host(random_).id();
  calls_.ask(fleet_.any_host(random_), placement::Move{group, victim_, to});
}

bool Incident::strike() {
  if (kind == Fault::recover) lose_two_hosts(actors_, random_);
  if (kind == Fault::address) relocate();
  if (kind == Fault::second_founding || kind == Fault::unwiped_spare) rejoin();
  if (kind == Fault::lost_entries) lose_entries();
  if (kind == Fault::wrong_address) neighbours_.add_host_of_trial();
  if (kind == Fault::imported && calls_.backups.contains(group_)) neighbours_.bootstrap_beside_import(group_);
  switch (kind) {
    case Fault::group_discard:
      return discard_replica();
    case Fault::restore:
      return restore_group();
    case Fault::copy:
      return start_copy();
    case Fault::wiped_founders:
    case Fault::lost_disk:
    case Fault::lost_log:
    case Fault::deleted_folder:
      return lose_disk();
    case Fault::swapped_disk:
    case Fault::unmounted_folder:
      return swap_disk();
    case Fault::old_copy:
      return roll_back();
    case Fault::rot:
    case Fault::flip:
    case Fault::lost_tail:
    case Fault::snapshot_rot:
      return damage();
    case Fault::unwiped_machine:
      return neighbours_.start_unwiped_machine();
    case Fault::second_bootstrap:
      return neighbours_.bootstrap_beside_cluster();
    default:
      return true;
  }
}

void Incident::give_up() {
  if (kind == Fault::second_founding || kind == Fault::unwiped_spare) return rejoin();
  if (!is_away_ || !host().may_refuse_start) return;
  host().crash();
  host().setup.cluster_exists = true;
  host().may_refuse_start = false;
}

// Disks.

/// A group survives the loss of a disk that has voted only if two other voters have stored its incarnation.
bool Incident::may_lose_disk() {
  for (const NodeId id : fleet_.started) {
    const SimulatedHost& each = fleet_.host(id);
    if (fleet_.scrapped.contains(id) && id != victim_) continue;
    if (each.local() == nullptr && !(id == victim_ && is_away_)) return false;
    for (GroupId group; group.value <= kGroups; ++group.value) {
      const Status status = each.status(group);
      const Peer* const member = core::find(status.configuration.voters, victim_);
      if (status.state == NodeState::starting) return false;
      const bool may_have_voted = host().local() == nullptr || host().status(group).term != Term{};
      if (id == victim_ || member == nullptr || !may_have_voted) continue;
      if (calls_.single_voters.contains(group)) continue;
      if (status.configuration.voters.size() < kFactor || member->incarnation == Incarnation{} ||
          status.configuration_at.index > std::min(status.commit, each.durable_index(group)))
        return false;
    }
  }
  return true;
}

void Incident::take_disk() {
  stage_.strike(kind, victim_);
  host().crash();
  host().machine.may_be_wiped = false;
  fleet_.site.meetings.allow_leaving(victim_);
  recoveries_.on_disk_struck(victim_);
  for (const GroupId group : calls_.single_voters) fleet_.expect_histories(group);
  needs_recovery_ = needs_recovery_ || !calls_.single_voters.empty() || fleet_.placement_needs(victim_);
}

/// The host goes on with its open files for a while, and may start its replica of the placement again, empty.
void Incident::delete_folder() {
  fleet_.site.meetings.allow_leaving(victim_);
  fleet_.destroy_data([this] { host().machine.disk.disk.files().erase_all(); });
  for (GroupWatch& watch : fleet_.site.groups) watch.on(victim_).watchers.on_folder_deleted(victim_);
  for (std::uint64_t ticks = random_.below(40); ticks > 0; --ticks) {
    clients_.send(fleet_.any_host(random_), {1 + random_.below(3)});
    fleet_.run_for(50ms);
  }
}

bool Incident::discard_replica() {
  if (!may_lose_disk() || host().status(group_).log_last == LogId{}) return false;
  faults_.heal();
  if (!fleet_.run_until([this] { return host().local() != nullptr; }, kPatience) || !may_lose_disk()) return false;
  stage_.strike(kind, victim_);
  fleet_.site.ledger.expect_histories(group_);  // so that a voter may give its replica up
  Expected<> done =
      fleet_.await([this](const auto& end) { host().call(host().cluster()->removals().remove({group_}), end); });
  if (done) fleet_.destroy_data([this] { host().machine.disk.delete_state(group_); });  // as groups.md says
  if (done && random_.below(2) == 0) {
    host().crash();
    host().start();
    fleet_.run_until([this] { return host().local() != nullptr; }, kPatience);
  }
  if (done && host().local() != nullptr)
    done = fleet_.await([this](const auto& end) { host().call(host().local()->create({group_}, {}), end); });
  if (!done)
    stage_.fail("iM5", fmt::format("host {} does not renew its replica: {}", victim_.value, done.error().reason));
  return true;
}

bool Incident::lose_disk() {
  if (!may_lose_disk()) return false;
  if (kind == Fault::deleted_folder) delete_folder();
  take_disk();
  fleet_.destroy_data([this] {
    HostDisk& disk = host().machine.disk;
    if (kind != Fault::lost_log) return disk.restore({});
    disk.lose_folder(kLogFolder);
    for (GroupId group{1}; group.value <= kGroups; ++group.value) disk.delete_state(group);
  });
  host().forget_replicas(kind != Fault::lost_log);
  const bool forgets = kind == Fault::wiped_founders || random_.below(3) == 0;
  if (!forgets) host().setup.cluster_exists = true;
  faults_.start(victim_);
  return true;
}

bool Incident::swap_disk() {
  if (!may_lose_disk()) return false;
  take_disk();
  is_away_ = !is_away_;
  HostDisk& disk = host().machine.disk;
  fleet_.expect_histories_everywhere();
  if (kind == Fault::unmounted_folder) {
    disk.is_second_folder_mounted = !is_away_;
    // A mount hides what the host has written meanwhile.
    if (!is_away_) fleet_.destroy_data([&disk] { disk.lose_folder(kMountPoint); });
    host().setup.cluster_exists = host().setup.cluster_exists || random_.below(4) != 0;
    host().may_refuse_start = is_away_ && !host().setup.cluster_exists;
  } else if (is_away_) {
    fleet_.shelf.push_back(*(image_ = disk.image()));
    disk.restore({});
    host().setup.cluster_exists = true;
  } else {
    fleet_.destroy_data([&] {
      fleet_.shelf.clear();
      disk.restore(image_.value_or(HostImage()));
    });
  }
  faults_.start(victim_);
  return true;
}

/// A rollback is recognized only if the other members have seen a later start of the disk.
bool Incident::roll_back() {
  faults_.heal();
  fleet_.run_for(3s);
  if (!may_lose_disk()) return false;
  for (int i = 0; i < 3; ++i) faults_.inject();
  fleet_.run_for(random_.between(0ms, 500ms));
  take_disk();
  fleet_.expect_histories_everywhere();
  const HostImage image = image_.value_or(HostImage());
  std::set<GroupId> single_voters = calls_.single_voters;
  // A recovered group has one voter too, until it has grown back. An outdated map repeats an open recovery.
  single_voters.insert(recovering_in_image_.begin(), recovering_in_image_.end());
  for (const StoredReplica& replica : replicas_in(image, victim_)) {
    if (replica.has_one_voter && replica.set_aside_as.empty()) single_voters.insert(replica.group);
  }
  for (const GroupId group : single_voters) fleet_.site.ledger.expect_fork(group, victim_);
  fleet_.destroy_data([&] { host().machine.disk.restore(image); });
  for (GroupWatch& watch : fleet_.site.groups) watch.on(victim_).on_rolled_back();
  if (has_image_of_survivor_ || random_.below(2) == 0) faults_.split({victim_}, random_.between(1s, 4s));
  faults_.start(victim_);
  // Its clients have waited for it.
  for (std::uint64_t requests = random_.below(300); requests > 0; --requests) {
    clients_.send(host(), group_);
    fleet_.run_for(10ms);
  }
  return true;
}

bool Incident::damage() {
  HostDisk& disk = host().machine.disk;
  // Such a log has its superblocks.
  const auto is_sound = [&] { return !disk.disk.has_had_fault() && host().local() != nullptr; };
  // An idle log records its end. It must then admit a loss there.
  if (is_sound() && (kind == Fault::lost_tail || random_.below(2) == 0))
    fleet_.run_until([this] { return host().is_marked(); }, 2s);
  if (!is_sound()) return false;
  stage_.strike(kind, victim_);
  recoveries_.on_disk_struck(victim_);
  for (const GroupId group : calls_.single_voters) fleet_.expect_histories(group);
  needs_recovery_ = needs_recovery_ || !calls_.single_voters.empty();
  fleet_.site.meetings.allow_leaving(victim_);
  const bool is_marked = host().is_marked();
  std::vector<Corruption> corruptions;
  fleet_.destroy_data([&] { corruptions = disk.damage(kind, is_marked, fleet_.site.garbles); });
  for (const Corruption& done : corruptions) {
    stage_.trace(fmt::format("{}: {}", done.effect(), done.place()));
    const std::string& path = done.path;
    if (path.contains("/mark.")) ++stage_.marks["host_mark_damaged"];
    if (path.contains("/roster.")) ++stage_.marks["host_roster_damaged"];
    for (GroupId group; group.value <= kGroups; ++group.value) {
      // The checks notice if the damage of a snapshot reaches another group.
      if (path.contains("/snapshots/") && !path.contains(fmt::format("/snapshots/{}.", group.value))) continue;
      ReplicaWatch& replica = fleet_.site.watch(group).on(victim_);
      if (is_marked && group != GroupId{}) replica.watchers.on_sealed(victim_);
      replica.watchers.on_damaged(victim_);
      // No superblock may have the last start of a node yet, which then takes itself for an old copy.
      if (path.ends_with(".wal")) replica.on_start_forgotten();
    }
    // A log fails if the file that it writes is deleted.
    if (done.kind == Corruption::Kind::removal && path.ends_with(".wal")) faults_.note_broken(victim_);
  }
  // Otherwise the scrub or the cleaner finds the damage while the log is open.
  if (kind == Fault::lost_tail || random_.below(2) == 0) host().crash();
  return true;
}

/// An entry that is committed behind the end of the log of a host proves that a quorum of the others has that log.
void Incident::lose_entries() {
  host().crash();
  for (int tick = 0; tick < 30; ++tick) {
    clients_.send(fleet_.any_host(random_), {1 + random_.below(kGroups)});
    fleet_.run_for(50ms);
  }
  stage_.strike(kind, victim_);
  FaultFileSystem& files = host().machine.disk.disk.files();
  SharedLogOptions options;
  options.files = &files;
  options.segment_bytes = kLogSegmentBytes;
  options.memo_keeps_suspicion = true;
  auto log = storage::shared::driven_log(std::string(kLogFolder), options);
  for (const GroupId group : log->open() ? std::vector<GroupId>() : log->groups()) {
    LogIndex committed;
    for (const SimulatedHost& each : fleet_.hosts) committed = std::max(committed, each.status(group).commit);
    if (const auto first = cut_log(*log->storage(group), committed))
      fleet_.site.watch(group).on(victim_).watchers.on_entries_lost(victim_, *first);
  }
  log.reset();
  static_cast<void>(host().machine.disk.disk.crash(Unsynced::kept));
}

// Hosts.

/// If all hosts restart, the moved one may win elections before any other knows its address.
void Incident::relocate() {
  stage_.strike(kind, victim_);
  host().crash();
  const std::string& address = fleet_.site.addresses[victim_].insert(0, "new-");
  for (Peer& member : host().setup.members) {
    if (member.id == victim_) member.address = address;
  }
  calls_.added.insert(victim_);
  random_.below(2) == 0 ? faults_.start(victim_) : faults_.restart_all();
}

/// The run goes on with the copy. Its hosts list only the first members, and some of them start much later.
bool Incident::start_copy() {
  if (host().status({}).commit == LogIndex{}) return false;
  stage_.strike(kind, victim_);
  is_copy_ = true;
  for (SimulatedHost& each : fleet_.hosts) each.crash();
  for (auto& [machine, address] : fleet_.site.addresses) address.insert(0, "copy-");
  for (SimulatedHost& each : fleet_.hosts) {
    for (Peer& member : each.setup.members) member.address = fleet_.site.addresses.at(member.id);
  }
  fleet_.site.on_wrong_address = [&stage = stage_](NodeId from, const Peer& to) {
    stage.fail("iM19", fmt::format("a copy of host {} calls the original of host {} at {}", from.value, to.id.value,
                                   to.address));
  };
  for (const NodeId id : fleet_.started) {
    if (random_.below(3) == 0) faults_.hold_down(id, random_.between(0s, 10s));
    faults_.start(id);
  }
  return true;
}

/// The operator lists all hosts on each one, as for a move of the cluster.
void Incident::complete_copy() {
  for (SimulatedHost& each : fleet_.hosts) {
    for (const NodeId id : fleet_.started) {
      if (core::find(each.setup.members, id) == nullptr) each.setup.members.push_back(calls_.addition_of(id).host);
    }
  }
  faults_.restart_all();
}

// Backups, and other clusters.

bool Incident::restore_group() {
  if (!calls_.backups.contains(group_)) return true;
  SimulatedHost& caller = fleet_.any_host(random_);
  stage_.strike(kind, caller.id());
  const std::uint64_t cause = random_.below(3);
  if (cause == 0) {
    calls_.give_up(group_);
    calls_.ask(caller, placement::Delete{{group_}});
  }
  for (const SimulatedHost& each : fleet_.hosts) {
    if (cause != 0 && each.status(group_).role == Role::leader) faults_.hold_down(each.id(), random_.between(3s, 8s));
  }
  fleet_.run_for(random_.between(0ms, 1s));
  needs_recovery_ = true;
  calls_.restore(caller, group_, {});
  return true;
}

bool Incident::begin_drill() {
  stage_.strike(kind, victim_);
  fleet_.expect_histories_everywhere();
  is_away_ = true;
  host().setup.members = {{victim_, fleet_.site.addresses.at(victim_)}};
  host().setup.cluster_exists = false;
  host().start();
  fleet_.run_until([this] { return host().is_member(); }, kPatience);
  foreign_groups_ = {group_};
  if (!fleet_.await([this](const auto& done) { calls_.restore(host(), group_, done); }))
    stage_.fail("iM5", "a spare restores no backup");
  fleet_.site.ledger.expect_other_cluster(host().placement());
  for (std::uint64_t count = random_.below(8); count > 0; --count) clients_.write(host(), group_);
  host().crash();
  return true;
}

/// The host is cut off, and its setup lists only itself, as that of the first host of a cluster may.
void Incident::found_alone() {
  take_disk();
  fleet_.expect_histories_everywhere();
  fleet_.destroy_data([this] { host().machine.disk.restore({}); });
  host().forget_replicas(true);
  is_away_ = true;
  host().setup.members = {{victim_, fleet_.site.addresses.at(victim_)}};
  host().setup.cluster_exists = false;
  host().machine.disk.disk.forget_faults();
  host().machine.disk.disk.free();
  faults_.split({victim_}, 1s);
  host().start();
  fleet_.run_until([this] { return host().is_member(); }, kPatience);
  foreign_groups_ = {GroupId{1}, GroupId{2}};
  calls_.ask(host(), placement::Create{foreign_groups_, 1});
  fleet_.run_until([this] { return host().placement() != Incarnation{}; }, 1s);
  fleet_.site.ledger.expect_other_cluster(host().placement());
  calls_.spared.insert(victim_);
}

/// On a stalled disk, the bootstrap ends only after found_alone() has returned.
void Incident::note_own_placement() {
  const Status own = host().status({});
  if (own.log_last != LogId{} && own.configuration.founder == own.identity.incarnation)
    fleet_.site.ledger.expect_other_cluster(own.configuration.founder);
}

void Incident::rejoin() {
  calls_.spared.erase(victim_);
  if (!std::exchange(is_away_, false)) return;
  note_own_placement();
  stage_.strike(kind, victim_);
  host().crash();
  host().setup.members = fleet_.members_for(victim_);
  host().setup.cluster_exists = random_.below(2) == 0;
  faults_.start(victim_);
  calls_.added.insert(victim_);
  SimulatedHost& caller = fleet_.any_host(random_);
  if (caller.id() != victim_) calls_.ask(caller, calls_.addition_of(victim_));
}

}  // namespace libraft::testkit::placed
