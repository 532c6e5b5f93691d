#include "placement/simulated_host.hpp"

#include "base/index_bump.hpp"
#include "host/group_options.hpp"
#include "storage/wal/wal_storage.hpp"

#include <libraft/backup.hpp>
#include <libraft/storage/recover_cluster.hpp>

#include <fmt/format.h>

#include <utility>
#include <variant>

namespace placement_test {
namespace {

using namespace std::chrono_literals;
using libraft::routing::kPlacementGroup;

constexpr Duration kWorkDelayMax = 2ms;
constexpr std::uint32_t kOldClusterVersion = 6;
constexpr std::uint64_t kGroupIdMax = 16;

class Tracer final : public libraft::Logger {
 public:
  Tracer(const Stage& stage, std::string prefix) : stage_(stage), prefix_(std::move(prefix)) {}
  [[nodiscard]] bool is_enabled(libraft::LogLevel level) const noexcept override {
    return level >= libraft::LogLevel::info;
  }
  void log(libraft::LogLevel /*level*/, std::string_view line) noexcept override {
    stage_.trace(prefix_ + std::string(line));
  }

 private:
  const Stage& stage_;
  const std::string prefix_;
};

std::string folder_of(GroupId group) {
  return fmt::format("/group-{}", group.value);
}

std::unique_ptr<libraft::Storage> wal_in(libraft::FileSystem& files, GroupId group) {
  return libraft::storage::wal::storage_in({kit::with_quota_tracker(files), folder_of(group)}, {.segment_bytes = 8192});
}

void shorten_times(libraft::NodeOptions& options) {
  options.core.heartbeat_interval = 100ms;
  options.core.election_timeout = 400ms;
  options.core.snapshot_after_bytes = 1024;
  options.core.trailing_entries = 5;
}

}  // namespace

void Stage::trace(const std::string& line) const {
  if (traces) fmt::print("{:9.3f} {}\n", std::chrono::duration<double>(heap.now().time_since_epoch()).count(), line);
}

SimulatedHost::Slot::Slot(SimulatedHost& owner, NodeId id)
    : host(owner), runtime(owner.stage_.heap, *this, id, owner.draw(), kWorkDelayMax) {}

SimulatedHost::Slot::Slot(Slot& machine, GroupId id)
    : host(machine.host), group(id), runtime(machine.runtime, *this, host.draw(), kWorkDelayMax) {}

void SimulatedHost::Slot::on_protocol_ran(NodeId /*host*/) {
  const libraft::Core* const core = node && group != kPlacementGroup ? node->core() : nullptr;
  if (core == nullptr || core->configuration().at.index > core->status().commit) return;
  host.stage_.ledger.on_committed(group, core->status().commit, core->configuration().value);
}

void SimulatedHost::Slot::end() {
  runtime.end_life();
  node.reset();
  runtime.end_life();  // the destructor may have posted a job
}

SimulatedHost::SimulatedHost(Stage& stage, NodeId id)
    : disk(stage.seed, id),
      stage_(stage),
      random_(stage.seed, 100, id.value),
      machine_(*this, id),
      routing_(machine_, {}) {
  setup.id = id;
  setup.adjust = [](libraft::NodeOptions& options) {
    shorten_times(options);
    options.sleep_interval = 3s;
  };
}

// The life of the process.

void SimulatedHost::start(bool is_old) {
  if (std::exchange(is_up_, true)) return;
  stage_.trace(fmt::format("host {} starts", setup.id.value));
  is_old_ = is_old;
  is_retired_ = false;
  disk.begin_life();
  const bool has_placement = has_log(kPlacementGroup);
  for (GroupId group{1}; group.value <= kGroupIdMax; ++group.value) {
    if (has_log(group)) start_replica(group, has_placement, nullptr);
  }
  if (!is_old) start_placement(has_placement);
}

void SimulatedHost::start_placement(bool has_data) {
  libraft::NodeOptions options;
  options.id = setup.id;
  options.bootstrap.emplace().voters = setup.members;
  options.cluster_exists = setup.cluster_exists;
  options.founds_with_newest_versions = true;
  options.compare_interval = Duration::max();
  shorten_times(options);
  channel_ = std::make_shared<libraft::routing::Channel>(
      transport(kPlacementGroup), libraft::Identity{setup.cluster, kPlacementGroup, setup.id, {}}, setup.members);
  placement::Host& host = *this;
  placer_ = std::make_unique<placement::Placer>(
      placement::Placer::Setup{options, {setup.id, setup.zone, kGroupIdMax}, has_data, !groups().empty()},
      machine_.runtime, host, *channel_);
  router_ = std::make_unique<libraft::routing::Router>(
      libraft::routing::Router::Setup{setup.id, 0, draw(), 100ms, 1u << 20,
                                      [this](GroupId group) { return placer_->whereabouts(group); }},
      routing_.runtime, host, *channel_);
  if (channel_->start(*this)) stage_.ledger.fail("iM5", "a channel has not started");
  placer_->start();
}

void SimulatedHost::crash(kit::Unsynced unsynced) {
  if (!std::exchange(is_up_, false)) return;
  stage_.trace(fmt::format("host {} crashes", setup.id.value));
  disk.files().power_off();
  for (auto& [group, each] : slots_) each.end();
  if (channel_) channel_->stop();
  router_.reset();
  placer_.reset();
  channel_.reset();
  routing_.end();
  machine_.end();
  static_cast<void>(disk.crash(unsynced));
}

void SimulatedHost::restore(const Image& image) {
  disk.files().restore(image.files);
  founded_ = image.founded;
}

void SimulatedHost::on_rpc(const libraft::Routing& route, bool is_request, libraft::host_rpc::Body&& body) {
  if (auto* calls = std::get_if<libraft::host_rpc::Calls>(&body)) router_->take(route, std::move(*calls));
  if (auto* answers = std::get_if<libraft::host_rpc::Answers>(&body)) router_->take(route, std::move(*answers));
  if (auto* hello = std::get_if<libraft::host_rpc::Hello>(&body)) placer_->take(route, is_request, std::move(*hello));
}

void SimulatedHost::on_hosts(const libraft::routing::Hosts& hosts) {
  router_->take(hosts);
  placer_->take(hosts);
}

// Replicas.

SimulatedHost::Slot& SimulatedHost::slot(GroupId group) {
  return slots_.try_emplace(group, machine_, group).first->second;
}

std::unique_ptr<libraft::Transport> SimulatedHost::transport(GroupId group) {
  return std::make_unique<AddressedTransport>(stage_.endpoints->transport(setup.id, group), stage_.addresses);
}

std::unique_ptr<libraft::Storage> SimulatedHost::storage(GroupId group) {
  return wal_in(disk.files(), group);
}

bool SimulatedHost::has_log(GroupId group) {
  const auto exists = disk.files().exists(folder_of(group));
  if (!exists || !*exists) return false;
  const auto state = storage(group)->open();
  return !state || state->has_value();
}

void SimulatedHost::erase(GroupId group) {
  if (disk.files().power_is_off()) return;
  for (const std::string& path : disk.files().paths()) {
    if (path.starts_with(folder_of(group) + '/')) disk.files().erase(path);
  }
}

void SimulatedHost::start_replica(GroupId group, bool is_trusted, const placement::NewReplica* placed) {
  start_node(libraft::hosting::options_of(group, setup, {founded_.contains(group), is_trusted, placed}).node,
             {transport(group), storage(group), stage_.ledger.machine(group), nullptr, nullptr});
  if (is_trusted) slot(group).node->follow_placement({});
}

void SimulatedHost::start_node(const libraft::NodeOptions& options, libraft::Components components) {
  if (stage_.traces) {
    components.logger =
        std::make_shared<Tracer>(stage_, fmt::format("host {} group {}: ", setup.id.value, options.group.value));
  }
  Slot& own = slot(options.group);
  own.node = std::make_unique<libraft::node::Node>(options, std::move(components), own.runtime,
                                                   libraft::node::Randomness{draw(), {draw()}});
  if (is_old_) own.node->act_as_release(kOldClusterVersion);
  own.node->start(libraft::detail::make_completion<std::error_code>([](std::error_code) {}));
}

bool SimulatedHost::visit(GroupId group, const std::function<void(libraft::node::Node&)>& use) {
  const auto found = slots_.find(group);
  if (found == slots_.end() || !found->second.node) return false;
  use(*found->second.node);
  return true;
}

std::optional<libraft::Status> SimulatedHost::status(GroupId group) const {
  const auto found = slots_.find(group);
  if (found == slots_.end() || !found->second.node) return std::nullopt;
  return found->second.node->status();
}

std::vector<GroupId> SimulatedHost::groups() {
  std::vector<GroupId> ids;
  for (const auto& [group, each] : slots_) {
    if (each.node && group != kPlacementGroup) ids.push_back(group);
  }
  return ids;
}

Outcome SimulatedHost::create(std::span<const placement::NewReplica> replicas) {
  for (const placement::NewReplica& replica : replicas) {
    stage_.trace(fmt::format("host {} creates group {}", setup.id.value, replica.group.value));
    if (replica.founders.empty()) founded_.insert(replica.group);
    start_replica(replica.group, true, &replica);
  }
  return {};
}

Outcome SimulatedHost::remove(std::vector<GroupId>& groups) {
  for (const GroupId group : groups) {
    stage_.trace(fmt::format("host {} deletes group {}", setup.id.value, group.value));
    if (const auto own = status(group)) {
      stage_.ledger.on_replica_deleted(group, setup.id, libraft::base::is_bumped(own->log_last.index));
      founded_.insert(group);
    }
    slot(group).end();
    erase(group);
  }
  return {};
}

void SimulatedHost::prefer(GroupId group, NodeId leader) {
  visit(group, [leader](libraft::node::Node& node) {
    node.follow_placement(leader == NodeId{} ? std::nullopt : std::optional(leader));
  });
}

std::chrono::system_clock::time_point SimulatedHost::wall_time() const {
  return std::chrono::sys_days(std::chrono::year(2026) / 1 / 1) + stage_.heap.now().time_since_epoch();
}

void SimulatedHost::back_up(GroupId group, std::string& file) {
  const auto save = [&file](std::error_code error, libraft::Backup backup) {
    std::string bytes(error ? 0 : backup.info().size, '\0');
    for (std::span<char> rest(bytes); !rest.empty();) {
      const libraft::Result<std::size_t> count = backup.read(rest);
      if (!count || *count == 0) return;
      rest = rest.subspan(*count);
    }
    if (file.empty()) file = std::move(bytes);
  };
  visit(group, [&save](libraft::node::Node& node) {
    node.backup({}, libraft::detail::make_completion<std::error_code, libraft::Backup>(save));
  });
}

void SimulatedHost::restore_if_due(GroupId group, const std::string& backup) {
  const auto is_due = [&](const placement::ClusterMap& map) {
    const placement::GroupEntry* const entry = map.find(group);
    return entry != nullptr && entry->state == placement::GroupEntry::State::restoring && entry->members.has(setup.id);
  };
  if (!placer_ || is_retired_ || !placer_->map().read(is_due)) return;
  if (const auto own = status(group)) {
    if (own->state < libraft::NodeState::running || own->log_last != libraft::LogId{}) return;
    slot(group).end();  // a crash has cut the restore short
  }
  stage_.trace(fmt::format("host {} restores group {}", setup.id.value, group.value));
  kit::FaultFileSystem elsewhere;
  elsewhere.put("/backup", backup);
  founded_.insert(group);
  erase(group);
  const libraft::RestoredNode node{
      {setup.cluster, group, setup.id, {draw()}}, stage_.addresses.at(setup.id), wall_time()};
  const auto file = elsewhere.open("/backup", libraft::OpenMode::read).value();
  if (libraft::restore_backup(*file, *storage(group), node)) start_replica(group, true, nullptr);
}

Outcome SimulatedHost::recover(GroupId group) {
  stage_.trace(fmt::format("host {} recovers group {}", setup.id.value, group.value));
  kit::FaultFileSystem spare;
  const libraft::RecoveredCluster cluster{setup.cluster, {draw()}, stage_.addresses.at(setup.id), true, wall_time()};
  std::string reason;
  if (const auto error = libraft::recover_cluster(*storage(group), *wal_in(spare, group), cluster, &reason)) {
    return libraft::Failure{error, reason};
  }
  erase(group);
  for (const std::string& path : spare.paths()) disk.files().put(path, spare.contents(path).value_or(""));
  founded_.insert(group);
  return {};
}

Outcome SimulatedHost::open_placement(placement::Opening opening, const libraft::NodeOptions& options,
                                      std::unique_ptr<libraft::StateMachine> machine) {
  slot(kPlacementGroup).end();
  if (opening == placement::Opening::discard) erase(kPlacementGroup);
  if (Outcome failure = opening == placement::Opening::recover ? recover(kPlacementGroup) : Outcome()) return failure;
  start_node(options, {libraft::routing::Channel::placement_transport(channel_), storage(kPlacementGroup),
                       std::move(machine), nullptr, nullptr});
  slot(kPlacementGroup).node->follow_placement({});
  return {};
}

void SimulatedHost::retire() {
  is_retired_ = true;
  for (auto& [group, each] : slots_) {
    if (each.node && group != kPlacementGroup) {
      stage_.ledger.on_replica_deleted(group, setup.id, libraft::base::is_bumped(each.node->status().log_last.index));
    }
    each.end();
  }
}

void SimulatedHost::log(libraft::LogLevel /*level*/, const std::string& line) {
  stage_.trace(fmt::format("host {}: {}", setup.id.value, line));
}

}  // namespace placement_test
