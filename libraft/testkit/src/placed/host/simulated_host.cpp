#include "placed/host/simulated_host.hpp"

#include "base/exception_text.hpp"
#include "routing/replicas.hpp"
#include "run/cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <stdexcept>
#include <string>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

/// Also acts on the lines that tell of a rare situation.
class HostLog final : public Logger {
 public:
  explicit HostLog(Machine& machine) : machine_(machine), stage_(machine.site.stage) {}

  [[nodiscard]] bool is_enabled(LogLevel level) const noexcept override {
    return level >= (stage_.on_line ? LogLevel::info : LogLevel::warning);
  }
  void log(LogLevel /*level*/, std::string_view line) noexcept override {
    if (line.starts_with("set the replica of")) ++stage_.marks["placed_replica_set_aside"];
    if (line.starts_with("recovered group")) ++stage_.marks["placed_group_recovered"];
    if (line.starts_with("recovered the placement")) ++stage_.marks["placed_placement_recovered"];
    if (line.ends_with("You may delete its folder")) machine_.may_be_wiped = true;
    std::uint64_t& until_cut = machine_.recoveries_until_power_cut;
    if (line.starts_with("recovered ") && until_cut != 0 && --until_cut == 0)
      machine_.disk.disk.power_off_at(machine_.random.below(20));
    if (stage_.on_line) stage_.trace(fmt::format("host {}: {}", machine_.id.value, line));
  }

 private:
  Machine& machine_;
  Stage& stage_;
};

}  // namespace

SimulatedHost::Life::Life(SimulatedHost& host)
    : process(host.machine, host.software_,
              {[&host](GroupId group) {
                 host.notice_if_gone(group);
                 host.life_->stopped.erase(group);
               },
               [&host](GroupId group, Incarnation disk) { host.stored_[group] = disk; },
               [&host](GroupId group) { host.life_->stopped.insert(group); }}),
      local(host.setup, process),
      cluster(std::make_unique<hosting::HostCluster>(local)) {}

SimulatedHost::SimulatedHost(Site& site, NodeId host) : machine(site, host), stage_(site.stage) {
  machine.after_job = [this] { after_job(); };
  const auto places = [this]() -> std::size_t { return machine.random.chance(700'000) ? 1 : 3; };
  setup.id = site.id_of(host);
  setup.folder = kFirstFolder;
  setup.logger = std::make_shared<HostLog>(machine);
  if (!stage_.is_checked) return;
  setup.make_state_machine = [this](GroupId group) { return make_machine(group); };
  setup.delete_state = [this](GroupId group) {
    enter_callback();
    machine.disk.delete_state(group);
  };
  setup.adjust = [this](NodeOptions& options) {
    enter_callback();
    shorten_times(options);
    options.sleep_interval = stage_.sleep_interval;
    options.state_machine_version = stage_.service.state_machine_version;
    options.hold_versions = software_ == Software::held;
    options.stamps_commands = stage_.stamps_commands;
    if (options.group == stage_.held_group) options.core.held_bytes_max = 64u << 20;
  };
  setup.start_timeout = 500ms;
  setup.budget.groups_max = 16;
  setup.budget.elections_max = places();
  setup.budget.transfers_max = places();
  setup.budget.restores_max = places();
  if (machine.random.below(4) == 0) setup.budget.request_bytes = std::size_t{16u << 10} << machine.random.below(8);
}

SimulatedHost::~SimulatedHost() = default;

// The life of the process.

void SimulatedHost::start(Software software) {
  if (life_) return;
  stage_.trace(fmt::format("host {} starts", id().value));
  ++lives_;
  machine.site.listening.insert(id());
  is_serving_ = has_ended_ = false;
  software_ = software;
  for (GroupId group{1}; group.value <= kGroups; ++group.value) machine.site.watch(group).on_host_started(id());
  life_ = std::make_unique<Life>(*this);
  life_->operator_at = stage_.now() + 20s;
  call(life_->cluster->start(), [this](const Expected<>& started) { on_started(started); });
}

void SimulatedHost::on_started(const Expected<>& started) {
  is_serving_ = started.has_value();
  has_ended_ = !started;
  if (started) return;
  const std::string complaint = fmt::format("host {} does not start: {}", id().value, started.error().reason);
  stage_.trace(complaint);
  // Only the ids of further folders need space at once.
  const bool must_wait = started.error().error == errc::no_space && setup.more_folders.empty();
  const bool has_fault = machine.disk.disk.has_had_fault() || machine.disk.disk.may_refuse_writes();
  if (!may_refuse_start && (must_wait || !has_fault)) stage_.fail("iM5", complaint);
}

void SimulatedHost::on_thrown() {
  stage_.fail("iM5", fmt::format("a call of host {} throws: {}", id().value, base::exception_text()));
}

void SimulatedHost::enter_callback() {
  for (Machine::Lanes& lanes : machine.lanes) {
    if (machine.callback_time == Duration() || !lanes.runtime.is_inside()) continue;
    lanes.runtime.block_until(stage_.now() + machine.callback_time);
    ++stage_.marks["host_callback_blocked"];
  }
  if (!is_serving_ || machine.callback_failures == 0) return;
  --machine.callback_failures;
  ++stage_.marks["host_callback_failed"];
  throw std::runtime_error("the simulator lets this callback fail");
}

bool SimulatedHost::is_marked() const {
  return local() != nullptr &&
         std::ranges::all_of(life_->process.logs(), [](const auto& log) { return log->is_marked(); });
}

/// A repair, or another removal, would soon hide either.
void SimulatedHost::judge_opened_logs() {
  for (const auto& log : life_->process.logs()) {
    if (!log->is_usable()) continue;
    life_->has_open_logs = true;
    if (log->was_salvaged()) ++stage_.marks["host_salvage_at_open"];
    if (log->was_salvaged() && !machine.disk.may_need_salvage)
      stage_.fail("iG3",
                  fmt::format("host {} salvages a log with sound segments: {}", id().value, log->error_detail()));
    if (machine.disk.was_damaged) continue;
    for (const auto& [group, disk] : removed_) {
      GroupWatch& watch = machine.site.watch(group);
      if (watch.has_one_history() && log->identity_of(group).value_or(Identity()).incarnation == disk)
        watch.fail("iG1", id(), "the log has a replica again that it had removed");
    }
  }
}

void SimulatedHost::after_job() {
  machine.site.last_run = id();
  life_->process.poll();
  if (!life_->has_open_logs) judge_opened_logs();
  if (is_serving_) std::erase_if(life_->stopped, [this](GroupId group) { return notice_if_gone(group); });
  const bool is_stopped = cluster() != nullptr && cluster()->placer().is_stopped();
  if (std::exchange(life_->has_stopped_serving, is_stopped) != is_stopped && is_stopped)
    machine.site.meetings.on_stopped_serving(id());
}

void SimulatedHost::accept_losses() {
  life_->operator_at = stage_.now() + 10s;
  for (GroupId group; group.value <= kGroups; ++group.value) {
    visit(group, [](node::Node& node) {
      const Status status = node.status();
      if (!status.awaited_voters.empty() || !status.repair.empty()) node.accept_loss();
    });
  }
}

void SimulatedHost::give_way(Incarnation other) {
  stage_.strike("operator.give_way", id());
  machine.site.meetings.allow_leaving(id());
  cluster()->placer().give_way(other, 1min, [](const Expected<>& /*done*/) {});
}

void SimulatedHost::stop() {
  if (cluster() == nullptr) return;
  is_serving_ = false;
  life_->placement_at_stop = placement();
  call(life_->cluster->stop({}), [this](const Expected<>& /*done*/) { has_ended_ = true; });
}

void SimulatedHost::crash(Unsynced unsynced) {
  if (!life_) return;
  stage_.trace(fmt::format("host {} {}", id().value, has_ended_ ? "has ended" : "crashes"));
  ++stage_.crashes;
  machine.site.listening.erase(id());
  machine.recoveries_until_power_cut = machine.calls_until_power_cut = 0;
  const SimulatedDisk& disk = machine.disk.disk;
  if (disk.has_lost_power() && !life_->has_open_logs) ++stage_.marks["host_opening_interrupted"];
  machine.disk.may_need_salvage |= machine.disk.was_damaged && disk.has_lost_power();
  if (budget() != nullptr) budget()->count(stage_.marks);
  // After other faults, the sector may be the last copy of something.
  const bool garbles = machine.site.garbles && (!has_ended_ || disk.has_lost_power()) && !disk.has_had_fault() &&
                       !machine.disk.was_damaged;
  machine.disk.power_off();
  for (Machine::Lanes& lanes : machine.lanes) lanes.runtime.end_life();
  life_->process.hold_logs();
  life_->runner.reset();
  life_->cluster.reset();
  for (const hosting::Replica& replica : life_->local.table->contents().replicas) life_->local.table->erase(replica);
  life_.reset();
  for (Machine::Lanes& lanes : machine.lanes) lanes.release();
  machine.runtime.end_life();
  machine.disk.power_on(unsynced);
  if (!garbles || is_neighbour(id()) || !machine.disk.garble()) return;
  stage_.strike(Fault::garbled_sector, id());
  for (GroupWatch& watch : machine.site.groups) {
    if (watch.has_one_history()) watch.on(id()).watchers.on_garbled(id());
  }
}

// Replicas.

std::unique_ptr<StateMachine> SimulatedHost::make_machine(GroupId group) {
  enter_callback();
  const Service& service = stage_.service;
  StateDisk* const disk = service.durable_machine ? &machine.disk.state_of(group) : nullptr;
  return std::make_unique<RecordedMachine>(
      disk != nullptr ? open_durable_machine(service, disk->disk) : service.machine(), disk,
      [this, group](StateId before, std::uint64_t write, LogId at) {
        return machine.site.ledger.advance(before, write, at, origin_of(group));
      });
}

Origin SimulatedHost::origin_of(GroupId group) const {
  Origin origin{id(), founder_of(group), life_->placement_at_stop.value_or(placement()),
                life_->local.records.foreign().contains(group)};
  visit(group, [&origin](const node::Node& node) {
    origin.is_only_voter = node.core() != nullptr && node.core()->configuration().value.voters.size() == 1;
  });
  return origin;
}

bool SimulatedHost::notice_if_gone(GroupId group) {
  if (!life_->local.store.replicas_of(group).empty()) return false;
  const auto gone = stored_.extract(group);
  if (gone.empty() || is_neighbour(id())) return true;
  const SimulatedDisk& disk = machine.disk.disk;
  if (life_->stopped.contains(group) && !disk.has_had_fault() && !disk.may_refuse_writes())
    removed_[group] = gone.mapped();
  if (life_->stopped.contains(group)) machine.site.ledger.on_replica_gone(group, id());
  machine.site.watch(group).on(id()).watchers.on_disk_lost(id());
  return true;
}

void SimulatedHost::forget_replicas(bool with_placement) {
  for (GroupId group{with_placement ? 0u : 1u}; group.value <= kGroups; ++group.value) {
    stored_.erase(group);
    machine.site.watch(group).on(id()).watchers.on_disk_lost(id());
  }
}

void SimulatedHost::visit(GroupId group, const std::function<void(node::Node&)>& use) const {
  if (life_ && life_->cluster) life_->cluster->nodes().visit(group, use);
}

Status SimulatedHost::status(GroupId group) const {
  Status status;
  visit(group, [&status](const node::Node& node) { status = node.status(); });
  return status;
}

LogIndex SimulatedHost::durable_index(GroupId group) const {
  LogIndex durable;
  visit(group, [&durable](const node::Node& node) {
    if (node.core() != nullptr) durable = node.core()->status().durable;
  });
  return durable;
}

Incarnation SimulatedHost::founder_of(GroupId group) const {
  Incarnation founder;
  visit(group, [&founder](const node::Node& node) {
    if (node.core() != nullptr) founder = node.core()->configuration().value.founder;
  });
  return founder;
}

}  // namespace libraft::testkit::placed
