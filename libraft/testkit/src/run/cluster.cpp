#include "run/cluster.hpp"

#include "run/trace.hpp"
#include "simulation/node_access.hpp"
#include "simulation/simulated_network.hpp"

#include <libraft/status.hpp>

#include <fmt/format.h>

namespace libraft::testkit {
namespace {

class TextSink final : public SnapshotSink {
 public:
  std::error_code write(std::string_view bytes) override {
    text.append(bytes);
    return {};
  }
  std::string text;
};

Simulation::StorageFactory memory_of(const Service& service) {
  return service.memory ? service.memory() : nullptr;
}

bool is_salvageable(const DiskStorage& storage) {
  FaultFileSystem files;
  return storage.make(files, NodeId{1})->can_salvage();
}

}  // namespace

Result<std::string> state_of(StateMachine& machine) {
  const std::unique_ptr<SnapshotTask> task = machine.begin_snapshot();
  if (!task) return errc::no_snapshot;
  TextSink sink;
  if (const std::error_code failed = task->save(sink, StopFlag())) return failed;
  return std::move(sink.text);
}

// A snapshot also holds the replies of sessions, which a durable state machine loses in a restart. With a DurableState,
// a stored snapshot holds nothing else.
DescribeState state_describer(const Service& service, Cluster* cluster, bool holds_log) {
  FaultFileSystem files;
  const bool differ =
      service.durable_machine && (service.uses_submit || service.durable_machine(files)->durable_state() != nullptr);
  if (!service.describe_state && !differ && !holds_log) return {};
  return [&service, cluster](NodeId id) -> std::optional<std::string> {
    const auto skip = [cluster] {
      cluster->waive(Waiver::state_unchecked);
      return std::nullopt;
    };
    // The description could meet the fault itself.
    if (!cluster->settings().has_state_in_memory && cluster->has_had_state_fault(id) &&
        state_disk_of(cluster->simulation(), id).may_refuse_writes())
      return skip();
    auto state = cluster->state_of(id);
    if (!state || (service.durable_machine && cluster->simulation().state_machine_disk(id).power_is_off()))
      return skip();
    return *std::move(state);
  };
}

Cluster::Cluster(const Service& service, const Settings& settings, Verdicts& verdicts)
    : service_(service),
      settings_(settings),
      has_disks_(!service.memory),
      can_salvage_(has_disks_ && is_salvageable(service.storage)),
      patience_(settings.simulation.core.torn_write_patience),
      accepts_losses_(settings.accepts_losses),
      first_voters_(settings.simulation.first_voters != 0 ? settings.simulation.first_voters
                                                          : settings.simulation.nodes),
      simulation_(has_disks_ ? Simulation(
                                   options(), [this](NodeId id) { return make_machine(id); }, service.storage)
                             : Simulation(
                                   options(), [this](NodeId id) { return make_machine(id); }, memory_of(service))),
      agenda_(simulation_, verdicts) {
  for (std::uint64_t id = 1; id <= settings.simulation.nodes; ++id) {
    ids_.push_back({id});
    lives_[{id}] = 0;
  }
  set_limits(simulation_, settings.limits_of);
  if (accepts_losses_) simulation_.at(simulation_.now() + patience_ / 4, [this] { accept_losses(); });
  simulation_.set_network(settings.links);
  for (const NodeId id : ids_) {
    const MachineSettings& machine = settings.machines.at(id.value - 1);
    if (machine.skew != Duration::zero()) simulation_.jump_clock(id, machine.skew);
    if (machine.drift_ppm != 0) simulation_.set_clock_drift(id, machine.drift_ppm);
    if (machine.timer_delay != Duration::zero()) simulation_.set_timer_delay(id, machine.timer_delay);
    if (settings.faults.contains(Fault::address)) network_of(simulation_).set_place(id, address_of(id));
    const bool may_garble = has_disks_ && settings.faults.contains(Fault::garbled_sector);
    if (may_garble && service.storage.survives_garbled_blocks &&
        stream(settings.seed, Purpose::blocks, id.value).chance(250000)) {
      disk_of(simulation_, id).files().set_block_bytes(8192);
    }
  }
}

void Cluster::accept_losses() {
  if (!accepts_losses_) return;
  for (const NodeId id : ids_) {
    if (!is_up(id)) continue;
    const Status status = simulation_.status(id);
    if (!status.leader && !(status.abstention.empty() && status.repair.empty())) node_of(simulation_, id).accept_loss();
  }
  simulation_.at(simulation_.now() + patience_ / 4, [this] { accept_losses(); });
}

std::unique_ptr<StateMachine> Cluster::make_machine(NodeId id) {
  auto machine =
      has_durable_machines() ? open_durable_machine(service_, state_disk_of(simulation_, id)) : service_.machine();
  machines_[id] = machine.get();
  return with_quirk(std::move(machine), id, quirks_[id] = {}, settings_.starts_lazily);
}

std::unique_ptr<StateMachine> open_durable_machine(const Service& service, SimulatedDisk& disk) {
  // After a stop that has timed out, a power failure may still be pending, or may have struck the old destructor.
  disk.forget_faults();
  if (disk.files().power_is_off()) disk.crash(Unsynced::drawn);
  if (!disk.has_had_fault()) return service.durable_machine(disk.files());
  const Result<std::uint64_t> bytes_left = disk.files().free_bytes("/");
  const bool is_full = disk.free();
  auto machine = service.durable_machine(disk.files());
  if (is_full && bytes_left) disk.fill(*bytes_left);
  disk.begin_life();
  return machine;
}

bool Cluster::has_had_state_fault(NodeId id) {
  return has_state_disk_faults() && state_disk_of(simulation_, id).has_had_fault();
}

bool fits_state_disk(const Failure& failure) {
  // A node cannot repair its storage while a restore waits for space.
  return failure.error == errc::state_machine_failed || failure.error == errc::io_error ||
         failure.error == errc::no_space || failure.error == errc::corrupt_data;
}

bool Cluster::is_state_disk_to_blame(NodeId id, const Failure& failure) {
  return fits_state_disk(failure) && has_had_state_fault(id);
}

SimulationOptions Cluster::options() const {
  SimulationOptions own = settings_.simulation;
  own.adjust = [this](NodeId id, NodeOptions& node) {
    if (settings_.simulation.adjust) settings_.simulation.adjust(id, node);
    node.core.torn_write_patience = accepts_losses_ ? CoreOptions{}.torn_write_patience : patience_;
    node.cluster_exists = told_.contains(id);
    if (const auto given = given_.find(id); given != given_.end()) node.bootstrap = given->second;
    if (adjust_last) adjust_last(node);
  };
  return own;
}

void Cluster::slow_disk_for_good(NodeId id) {
  slow_.insert(id);
  simulation().slow_disk(id, 100);
}

void Cluster::stop_obstacle(NodeId id, Waiver waiver) {
  waive(waiver);
  crash(id);
  obstacle_stopped_at_ = simulation().now();
}

void Cluster::stop_slow_leader() {
  const NodeId leader = simulation_.leader();
  if ((has_durable_machines() || settings_.starts_lazily) && slow_.erase(leader) != 0)
    stop_obstacle(leader, Waiver::slow_leader_stopped);
}

void Cluster::heal_network() {
  simulation_.set_network({.delay_max = settings_.simulation.message_delay_max});
  simulation_.heal();
}

void Cluster::tell(NodeId id, bool cluster_exists) {
  told_.erase(id);
  if (cluster_exists) told_.insert(id);
}

bool Cluster::may_grow_to(std::size_t voters) const {
  return voters <= 2 * first_voters_ ||
         std::ranges::all_of(first_voters(), [this](NodeId id) { return started_told_.contains(id); });
}

void Cluster::start(NodeId id) {
  if (is_running(id)) return;
  ++lives_.at(id);
  if (told_.contains(id)) started_told_.insert(id);
  simulation_.start(id);
}

bool Cluster::is_running(NodeId id) const {
  return simulation_.is_up(id) && simulation_.status(id).state != NodeState::failed;
}

bool Cluster::has_lost_power(NodeId id) {
  return (has_disks() && simulation_.disk(id)->power_is_off()) ||
         (has_durable_machines() && simulation_.state_machine_disk(id).power_is_off());
}

std::string Cluster::situation(const ConfigurationAt& members) const {
  std::string text;
  for (const NodeId id : ids_) {
    const Status status = simulation_.status(id);
    text += fmt::format("{}node {} {} {} in term {}, applied {} of {}", text.empty() ? "" : "; ", id.value,
                        to_string(status.state), to_string(status.role), status.term.value, status.applied.value,
                        status.log_last.index.value);
    if (status.is_asleep) text += ", asleep";
    for (const std::string& reason : {status.repair, status.abstention}) {
      if (!reason.empty()) text += " (" + reason + ")";
    }
  }
  return text + "; " + to_string(members);
}

Result<std::string> Cluster::state_of(NodeId id) {
  StateMachine& machine = *machines_.at(id);
  if (service_.describe_state) return service_.describe_state(machine);
  return testkit::state_of(machine);
}

}  // namespace libraft::testkit
