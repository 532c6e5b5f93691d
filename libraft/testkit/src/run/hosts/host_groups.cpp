#include "run/hosts/host_groups.hpp"

#include "simulation/hosts.hpp"
#include "simulation/simulated_log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::testkit {
namespace {

/// Has no node. It only writes garbage.
constexpr GroupId kGarbageGroup{1000000};
/// Has no node either. Its memo does not fit into the mark, so the log needs roster files, as with many groups.
constexpr GroupId kBallastGroup{1000001};

std::error_code format_without_node(Storage& storage, GroupId group) {
  const auto opened = storage.open();
  if (!opened || *opened) return opened.error();
  Identity identity;
  identity.group = group;
  return storage.format(identity, {});
}

void write_ballast(SharedLog& log) {
  const std::unique_ptr<Storage> storage = log.storage(kBallastGroup);
  // The nodes report the errors of the log.
  if (!format_without_node(*storage, kBallastGroup)) static_cast<void>(storage->write_memo(std::string(3600, 'b')));
}

/// Writes `bytes` that no group needs. The last file does not count for the cleaner, so a further one follows them.
std::error_code write_garbage(SharedLog& log, std::uint64_t bytes) {
  if (const auto error = log.remove(kGarbageGroup)) return error;
  std::unique_ptr<Storage> storage = log.storage(kGarbageGroup);
  if (const auto error = format_without_node(*storage, kGarbageGroup)) return error;
  std::uint64_t index = 0;
  for (const std::uint64_t size : {bytes, kLogSegmentBytes}) {
    const std::vector<Entry> entries{{{{++index}, {1}}, EntryKind::command, Bytes(std::string(size, 'g'))}};
    WriteBatch batch;
    batch.entries = entries;
    if (const auto error = storage->write(batch)) return error;
  }
  storage.reset();
  return log.remove(kGarbageGroup);
}

}  // namespace

HostGroups::HostGroups(const Service& service, const Settings& settings, GuestGroup::Hosts hosts)
    : service_(service), settings_(settings), hosts_(std::move(hosts)), agenda_(hosts_.first.simulation()) {
  watch(hosts_.first.simulation(), *this);
}

void HostGroups::begin() {
  for (std::uint64_t count = stream(settings_.seed, Purpose::guest).between(2, 4); count > 0; --count) create();
  budgets_.begin();
  tend_regularly();
  if (settings_.hosts->has_roster_files) add_ballast();
}

/// Each write makes the roster files longer, or replaces them.
void HostGroups::add_ballast() {
  for (const NodeId host : hosts_.first.ids()) {
    if (hosts_.is_serving(host)) log_of(hosts_.first.simulation(), host).call(write_ballast);
  }
  if (agenda_.now() < TimePoint(settings_.under_faults)) agenda_.in(std::chrono::seconds(2), [this] { add_ballast(); });
}

void HostGroups::create() {
  const GroupId id{kFirstGroup.value + 1 + groups_.size()};
  groups_.push_back(std::make_unique<GuestGroup>(service_, settings_, hosts_, id));
}

void HostGroups::tend_regularly() {
  budgets_.judge_limits();
  for (const auto& group : groups_) group->tend();
  agenda_.in(std::chrono::milliseconds(200), [this] { tend_regularly(); });
}

// A watcher must not call the simulation, so the reaction waits until the current step is over.
void HostGroups::on_started(NodeId host, std::uint64_t) {
  agenda_.in({}, [this, host] {
    if (hosts_.first.is_up(host)) judge_groups(host);
    for (const auto& group : groups_) group->tend();
  });
}

bool HostGroups::strike(const FaultEvent& event) {
  std::vector<GuestGroup*> living;
  for (const auto& group : groups_) {
    if (!group->is_removed()) living.push_back(group.get());
  }
  GuestGroup& group = *living[Random(event.draw, 0).below(living.size())];
  if (event.fault == Fault::group_turnover) {
    group.remove_everywhere(event.lasts);
    create();
    return true;
  }
  NodeId host = target_of(event, hosts_.first.ids().size()).node;
  if (host == NodeId{}) host = group.leader();
  if (host == NodeId{}) return false;
  return event.fault == Fault::group_restart ? group.restart(host, event.lasts) : group.discard(host, event.lasts);
}

std::vector<Tenant> HostGroups::tenants_of(NodeId host) const {
  std::vector<Tenant> tenants;
  for (const auto& group : groups_) {
    if (const auto tenant = group->tenant_of(host)) tenants.push_back(*tenant);
  }
  return tenants;
}

// Checks.

void HostGroups::judge_groups(NodeId host) {
  // The repair after a salvage would hide a write in the wrong order.
  if (const std::string& salvage = log_of(hosts_.first.simulation(), host).false_salvage(); !salvage.empty()) {
    hosts_.find("iG3", fmt::format("a crash has damaged the log of node {}: {}", host.value, salvage));
  }
  for (const GroupId id : log_of(hosts_.first.simulation(), host).log().groups()) {
    if (id == kFirstGroup || id == kBallastGroup || (id == kGarbageGroup && renewal_ && !renewal_->is_written))
      continue;
    const std::uint64_t place = id.value - kFirstGroup.value - 1;
    if (place < groups_.size() && !groups_[place]->is_absent(host)) continue;
    hosts_.find("iG1", fmt::format("the log of node {} has group {}, which was removed or never created", host.value,
                                   id.value));
  }
}

bool HostGroups::judge_renewal(NodeId host, bool is_late) {
  Simulation& simulation = hosts_.first.simulation();
  SimulatedLog& log = log_of(simulation, host);
  const std::vector<std::uint64_t> segments = log.segments();
  if (!renewal_) {
    renewal_ = Renewal{.newest = segments.empty() ? 0 : segments.back()};
    for (const NodeId id : hosts_.first.ids()) {
      const std::vector<std::uint64_t> kept = log_of(simulation, id).segments();
      if (!kept.empty()) files_deleted_ += kept.front() - 1;
    }
  }
  if (renewal_->is_written && segments.front() > renewal_->newest) return true;
  if (is_late) {
    hosts_.find("iG2",
                fmt::format("the log of node {} keeps its old files up to number {}, although it is mostly garbage",
                            host.value, renewal_->newest));
  }
  // An earlier error of the disk may still end this life of the host.
  const std::uint64_t life = hosts_.first.lives(host);
  if (renewal_->is_written || !hosts_.is_serving(host) || std::exchange(renewal_->called_in, life) == life)
    return false;
  log.call([this, &log](SharedLog& opened) {
    // Copies are larger than their originals, and the groups go on writing.
    renewal_->is_written = !write_garbage(opened, 3 * log.segment_bytes_used() + 4 * kLogSegmentBytes);
  });
  return false;
}

void HostGroups::demand(const GuestGroup::Demand& demand) {
  for (const auto& group : groups_) group->demand(demand);
}

bool HostGroups::have_recovered() const {
  return std::all_of(groups_.begin(), groups_.end(), [](const auto& group) { return group->has_recovered(); });
}

void HostGroups::finish() {
  for (const auto& group : groups_) group->finish();
  for (const NodeId host : hosts_.first.ids()) {
    judge_groups(host);
    for (const auto& group : groups_) {
      if (!group->is_removed() || !log_of(hosts_.first.simulation(), host).has_snapshot_files(group->id())) continue;
      hosts_.find("iG1",
                  fmt::format("node {} has a snapshot file of the removed group {}", host.value, group->id().value));
    }
  }
}

const GuestGroup* HostGroups::violator() const {
  for (const auto& group : groups_) {
    if (group->verdicts().has_violation()) return group.get();
  }
  return nullptr;
}

void HostGroups::count(std::uint64_t& requests, std::map<std::string, std::uint64_t>& marks) {
  for (const char* mark : {"host_group_removed", "host_replica_discarded", "host_removal_failed", "host_group_failed",
                           "host_torn_write_suspected", "host_salvage_while_open", "host_snapshot_salvaged",
                           "host_group_repaired", "host_rebuild_interrupted"}) {
    marks.try_emplace(mark, 0);
  }
  for (const auto& group : groups_) group->count(requests, marks);
  budgets_.count(marks);
  marks["host_log_file_deleted"] += files_deleted_;
  for (const NodeId host : hosts_.first.ids()) {
    const SimulatedLog::Counts& counts = log_of(hosts_.first.simulation(), host).counts();
    marks["host_shared_write"] += counts.shared_writes;
    marks["host_shared_write_interrupted"] += counts.shared_writes_interrupted;
    marks["host_cleaning_interrupted"] += counts.cleanings_interrupted;
    marks["host_snapshot_wanted"] += counts.snapshots_wanted;
    marks["host_salvage_at_open"] += counts.salvages;
    marks["host_salvage_interrupted"] += counts.salvages_interrupted;
    marks["host_opening_interrupted"] += counts.openings_interrupted;
    marks["host_mark_damaged"] += counts.marks_damaged;
    marks["host_roster_damaged"] += counts.rosters_damaged;
    if (counts.marks_restored != 0) hosts_.first.waive(Waiver::mark_restored);
  }
}

}  // namespace libraft::testkit
