#include "placed/host/simulated_process.hpp"

#include "core/state.hpp"
#include "node/inspection.hpp"
#include "placement/map/cluster_map.hpp"
#include "routing/replicas.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

namespace libraft::testkit::placed {

using namespace std::chrono_literals;

void shorten_times(NodeOptions& options) {
  options.core.heartbeat_interval = 100ms;
  options.core.election_timeout = 400ms;
  options.core.snapshot_after_bytes = 1024;
  options.core.trailing_entries = 5;
  options.scrub_pause = 4s;
}

/// A node on lanes of its own, which reports to the watchers of its group.
class SimulatedProcess::WatchedNode final : private node::CoreListener, private Observer {
 public:
  /// A node that is not in its place only makes a backup.
  WatchedNode(SimulatedProcess& process, Parts parts, bool is_in_place)
      : process_(process),
        machine_(process.machine_),
        group_(parts.options.group),
        watch_(is_in_place && !is_neighbour(machine_.id) && machine_.site.stage.is_checked
                   ? &machine_.site.watch(group_)
                   : nullptr),
        has_budget_(parts.setup.sharing.budget != nullptr) {
    Components& components = parts.components;
    if (watch_ != nullptr) {
      watchers().on_started(host(), machine_.draw());
      recorded_ = dynamic_cast<RecordedMachine*>(components.state_machine.get());
      watch_->machines[host()] = recorded_;
      components.storage = has_budget_ ? watched_with_begun_writes(std::move(components.storage), host(), watchers())
                                       : watched(std::move(components.storage), host(), watchers(), nullptr);
      components.state_machine = watched(std::move(components.state_machine), host(), watchers(),
                                         recorded_ != nullptr ? recorded_->disk() : nullptr);
      components.observer = {std::shared_ptr<void>(), static_cast<Observer*>(this)};
    }
    parts.setup.randomness = {machine_.draw(), {machine_.draw()}};
    if (process.software_ == Software::previous) parts.setup.release = kOldestClusterVersion;
    if (watch_ != nullptr) parts.setup.listener = this;
    node.emplace(std::move(parts.options), std::move(components), lanes_.runtime, std::move(parts.setup));
    if (has_budget_) lanes_.runtime.hang_until(machine_.new_replicas_hang_until);
    if (is_in_place && machine_.site.stage.is_checked) lanes_.after_protocol = [this] { after_protocol(*node); };
  }
  ~WatchedNode() override {
    lanes_.runtime.end_life();
    node.reset();
    lanes_.release();  // again, because the destructor may have posted a job
    if (has_budget_ && process_.budget) process_.budget->note(group_, {}, nullptr);
    if (watch_ != nullptr && !has_stopped_) watchers().on_crashed(host());
  }
  WatchedNode(const WatchedNode&) = delete;
  WatchedNode& operator=(const WatchedNode&) = delete;

  std::optional<node::Node> node;

 private:
  [[nodiscard]] NodeId host() const { return machine_.id; }
  [[nodiscard]] Watchers& watchers() const { return watch_->on(host()).watchers; }

  void on_core_started(const base::CoreSettings& options, const CoreStart& start, const CoreStatus& status) override {
    process_.hooks_.on_stored(group_, start.recovered.identity.incarnation);
    watchers().on_core_started(host(), options, start, status);
  }
  void on_core_ended() override { watchers().on_core_ended(host()); }
  void on_core_step(const node::CoreStep& step) override {
    watchers().on_core_step(host(), step);
    if (step.effects.restore) {
      lanes_.runtime.hang_until(machine_.site.stage.now() + machine_.restore_time);
      if (recorded_ != nullptr && machine_.restore_failures != 0) {
        --machine_.restore_failures;
        recorded_->fail_restores();
      }
    }
    if (step.after.role != Role::leader || !step.effects.persist || step.effects.persist->entries.empty()) return;
    const Entry& entry = step.effects.persist->entries.front();
    if (entry.id.index == LogIndex{1}) watch_->judge_first_entry(host(), entry);
  }

  void on_event(const NodeEvent& event) noexcept override {
    const auto* const changed = std::get_if<StateChanged>(&event);
    if (changed == nullptr || !node) return;
    if (changed->state == NodeState::failed) {
      has_failed_ = true;
      judge(node->status().failure.value_or(Failure()));
    } else if (changed->state == NodeState::stopped) {
      has_stopped_ = true;
      watchers().on_stopped(host());
    }
  }

  /// The checks judge the failures of the core and of the state machine.
  void judge(const Failure& failure) {
    watchers().on_failed(host(), failure);
    const SimulatedDisk& disk = machine_.disk.disk;
    const bool has_cause = disk.has_had_fault() || disk.may_refuse_writes() || watch_->on(host()).is_damaged() ||
                           watch_->is_state_disk_to_blame(host(), failure);
    if (!has_cause && (failure.error == errc::corrupt_data || failure.error == errc::io_error))
      watch_->fail("iD7", host(), "it failed without a fault of its disk: " + failure.reason);
  }

  void after_protocol(const node::Node& own) {
    Stage& stage = machine_.site.stage;
    const Core* const core = own.core();
    if (core != nullptr && group_ == routing::kPlacementGroup)
      machine_.site.meetings.on_stepped(host(), *core, core::state_of(*core).incarnation);
    if (watch_ == nullptr) return;
    if (has_budget_ && process_.budget) {
      process_.budget->note(group_, own.permits_held(), own.core());
      watchers().on_host_usage(host(), process_.budget->mean_bytes());
      if (!process_.budget->excess().empty()) stage.fail("iB7", process_.budget->excess());
    }
    if (core == nullptr || has_stopped_) return;
    if (!has_failed_) watchers().on_stepped(host(), *core);
    watchers().on_gauges(host(), own.options(), own.gauges());
    watch_->report();
    const LogIndex commit = core->status().commit;
    if (has_budget_ && core->configuration().at.index <= commit)
      machine_.site.ledger.on_committed(group_, commit, core->configuration().value);
  }

  SimulatedProcess& process_;
  Machine& machine_;
  const GroupId group_;
  GroupWatch* const watch_;
  const bool has_budget_;
  Machine::Lanes& lanes_ = machine_.take_lanes();
  RecordedMachine* recorded_ = nullptr;  // null in the placement group
  bool has_failed_ = false;
  bool has_stopped_ = false;
};

SimulatedProcess::SimulatedProcess(Machine& machine, Software software, Hooks hooks)
    : machine_(machine),
      software_(software),
      hooks_(std::move(hooks)),
      routers_(machine.site.stage.is_checked ? 1 + machine.random.below(2) : 1) {
  for (Runtime*& runtime : routers_) runtime = &machine_.take_lanes().runtime;
}

void SimulatedProcess::adjust_placement(NodeOptions& options) {
  if (machine_.site.stage.is_checked) shorten_times(options);
  if (software_ == Software::previous) options.state_machine_version = placement::kPlacementFloor;
}

std::chrono::system_clock::time_point SimulatedProcess::wall_time() const {
  return std::chrono::sys_days(std::chrono::year(2026) / 1 / 1) +
         std::chrono::floor<std::chrono::system_clock::duration>(now().time_since_epoch());
}

Expected<hosting::Replica> SimulatedProcess::make_node(Parts parts) {
  if (std::string reason = validate(parts.options); !reason.empty())
    return failed(errc::invalid_options, std::move(reason));
  const GroupId group = parts.options.group;
  if (software_ != Software::previous && !parts.options.hold_versions) machine_.has_allowed_rise = true;
  const bool is_of_user = !parts.components.transport;
  const bool is_in_place = is_of_user || group == routing::kPlacementGroup;
  if (is_of_user) parts.components.transport = machine_.transport(group);
  if (is_of_user && !budget) budget.emplace(parts.setup.sharing.budget);
  if (is_in_place) hooks_.before_node(group);
  const auto watched = std::make_shared<WatchedNode>(*this, std::move(parts), is_in_place);
  return hosting::Replica{group, {watched, &watched->node.value()}};
}

void SimulatedProcess::probe(const Peer& host, std::function<void(Expected<>)> done) {
  for (const NodeId id : machine_.site.listening) {
    if (machine_.site.addresses.at(id) != host.address) continue;
    return done(machine_.site.id_of(id) == host.id ? Expected<>()
                                                   : failed(errc::identity_mismatch, "another node has this address"));
  }
}

// The logs.

SharedLogOptions SimulatedProcess::log_options() {
  SharedLogOptions options;
  options.files = files_.get();
  options.segment_bytes = machine_.site.stage.is_checked ? kLogSegmentBytes : 64u << 10;
  if (machine_.site.stage.is_checked) options.log_bytes_goal = machine_.random.below(4) == 0 ? 16u << 10 : 64u << 10;
  return options;
}

std::shared_ptr<storage::shared::HostedLog> SimulatedProcess::make_log(std::string folder,
                                                                       const SharedLogOptions& options) {
  std::shared_ptr<storage::shared::DrivenLog> log = storage::shared::driven_log(std::move(folder), options);
  logs_.push_back(log);
  return log;
}

void SimulatedProcess::poll() {
  const auto has_work = [](const auto& each) {
    const auto log = each.lock();
    return log && log->has_work();
  };
  if (is_turn_due_ || std::none_of(logs_.begin(), logs_.end(), has_work)) return;
  is_turn_due_ = true;
  writer_.submit(Lane::storage, *this);
}

void SimulatedProcess::run() noexcept {
  is_turn_due_ = false;
  SimulatedDisk& disk = machine_.disk.disk;
  for (const auto& log : logs()) {
    if (!log->has_work()) continue;
    const std::size_t writes = log->waiting();
    if (writes != 1 && machine_.calls_until_power_cut != 0)
      disk.power_off_after(FileCall::write_at, std::exchange(machine_.calls_until_power_cut, 0));
    log->take_turn();
    if (writes != 1 && disk.has_lost_power())
      ++machine_.site.stage.marks[writes == 0 ? "host_cleaning_interrupted" : "host_shared_write_interrupted"];
  }
}

std::vector<std::shared_ptr<storage::shared::DrivenLog>> SimulatedProcess::logs() const {
  std::vector<std::shared_ptr<storage::shared::DrivenLog>> open;
  for (const auto& each : logs_) {
    if (auto log = each.lock()) open.push_back(std::move(log));
  }
  return open;
}

}  // namespace libraft::testkit::placed
