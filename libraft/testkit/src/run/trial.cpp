#include "run/trial.hpp"

#include "run/faults/strikes.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <exception>
#include <utility>

namespace libraft::testkit {

Trial::Trial(const Service& service, Settings settings, Plan plan, Watcher* watcher)
    : service_(service),
      settings_(with_stamps(std::move(settings), service)),
      plan_(std::move(plan)),
      model_(make_model(service)),
      // Nothing holds for a damaged disk.
      disks_([this](NodeId id) { return simulation_.is_damaged(id) ? nullptr : simulation_.disk(id); },
             service.storage.make),
      checks_({.model = model_.get(),
               .disks = service.memory ? nullptr : &disks_,
               .specification = settings_.specification,
               .is_patient = settings_.is_patient,
               .describe_state = state_describer(service, &cluster_, held_bytes_of(settings_) != 0),
               .is_state_disk_to_blame = std::bind_front(&Cluster::is_state_disk_to_blame, &cluster_)}),
      watcher_(watcher),
      cluster_(service_, settings_, checks_.verdicts()) {
  watch(simulation_, checks_);
  watch(simulation_, *this);
  watch(simulation_, pairs_);
  watch(simulation_, limits_);
  watch(simulation_, nemesis_);
  if (disaster_.due() || settings_.has(Fault::backup)) watch(simulation_, backups_);
  if (watcher != nullptr) watch(simulation_, *watcher);
  agenda_.note = [this](const FaultNote& note) {
    on_fault(note);
    if (watcher_ != nullptr) watcher_->on_fault(note);
  };
  nemesis_.on_strike = [this](const FaultNote& note) {
    if (watcher_ != nullptr) watcher_->on_fault(note);
  };
  caretaker_.can_change_to = [this](const Membership& goal) { return limits_.can_change_to(goal); };
  caretaker_.has_cluster = [this] { return checks_.ledger().history.committed() != LogIndex{}; };
  add_workloads();
}

void Trial::add_workloads() {
  if (settings_.has(Fault::priorities)) workloads_.push_back(priority_workload(cluster_));
  if (settings_.has(Fault::live_options)) workloads_.push_back(options_workload(cluster_));
  if (settings_.has(Fault::feed)) workloads_.push_back(feed_workload(cluster_));
  if (settings_.has(Fault::bounded_reads)) workloads_.push_back(bounded_read_workload(cluster_));
  const bool has_order = settings_.has(Fault::order) && service_.uses_submit && service_.command && !service_.client;
  if (has_order) workloads_.push_back(order_workload(cluster_, clients_));
  if (settings_.has(Fault::wall_clock) && settings_.stamps_commands) {
    auto time = std::make_unique<TimeWorkload>(cluster_);
    time_ = time.get();
    workloads_.push_back(std::move(time));
  }
  pairs_.set_workloads(settings_.has(Fault::feed), has_order, settings_.stamps_commands);
  for (const auto& workload : workloads_) watch(simulation_, *workload);
  cluster_.adjust_last = [this](NodeOptions& options) {
    for (const auto& workload : workloads_) workload->adjust(options);
  };
}

std::vector<Watcher*> Trial::watchers_of_clients() {
  std::vector<Watcher*> watchers{&checks_, &backups_};
  if (watcher_ != nullptr) watchers.push_back(watcher_);
  return watchers;
}

TrialResult Trial::run() {
  try {
    go_through_phases();
  } catch (...) {
    report_exception(checks_.verdicts());
  }
  TrialResult result;
  if (std::optional<BrokenRule>& broken = result.finding = checks_.verdicts().first()) {
    if (broken->node != NodeId{}) broken->sentence.insert(0, fmt::format("node {}: ", broken->node.value));
    // A lack of progress is explained by the state of all nodes.
    if (broken->invariant.starts_with("iL") || broken->invariant.starts_with("iA") ||
        std::ranges::contains(std::array{"iZ2", "iK2", "iS30"}, broken->invariant))
      broken->sentence += ": " + cluster_.situation(checks_.ledger().history.committed_configuration());
  }
  result.simulated = agenda_.now() - TimePoint{};
  result.events = simulation_.events();
  result.requests = clients_.completed();
  result.crashes = nemesis_.crashes();
  result.trace_hash = simulation_.trace_hash() ^ disaster_.trace_hash();
  result.state = std::move(state_);
  result.faults = faults();
  result.effects.insert(effects_.begin(), effects_.end());
  for (const auto& [mark, count] : checks_.marks()) result.marks[std::string(mark)] += count;
  if (checks_.space().has_excused()) cluster_.waive(Waiver::small_log_kept);
  result.waivers = cluster_.waivers();
  result.pairs = pairs_.counts();
  return result;
}

// A watcher must not call the simulation, so the reaction waits until the current step is over.
void Trial::on_crashed(NodeId id) {
  awaits_disk_error_.erase(id);
  agenda_.in({}, [this, id] {
    clients_.on_crash(id);
    caretaker_.on_crash(id);
  });
}

// A node that fails without a fault of its disk has a bug. Checks reports the failures of the core and the state
// machine.
void Trial::on_failed(NodeId id, const Failure& failure) {
  const bool has_state_fault = cluster_.is_state_disk_to_blame(id, failure);
  if (has_state_fault) ++effects_["process.failed_by_state_disk"];
  if (failure.error == errc::invariant_violated || failure.error == errc::state_machine_failed) return;
  if (failure.error == errc::diverged) return agenda_.fail("iY1", id, failure.reason);
  const bool was_awaited = awaits_disk_error_.erase(id) != 0 && failure.error == errc::io_error;
  if (was_awaited || has_state_fault || nemesis_.may_fail(id) || simulation_.is_damaged(id)) return;
  const auto disk = checks_.ledger().disks.find(id);
  const bool is_known = disk != checks_.ledger().disks.end();
  const bool is_harmed = is_known && disk->second.harm != DiskShadow::Harm::none;
  // A node that is stopping begins no repair. It does so at its next start.
  if (failure.error == errc::corrupt_data && nemesis_.is_stopping(id) && is_harmed) return;
  // A durable state machine keeps the entries that its log has lost.
  const bool has_lost = (is_known && disk->second.has_forgotten()) || nemesis_.strikes().contains(Fault::lost_entries);
  if (failure.error == errc::state_machine_ahead && (is_harmed || has_lost)) return;
  if (failure.error == errc::corrupt_data && has_lost && !settings_.has_snapshots)
    return cluster_.waive(Waiver::applied_entries_lost);
  if (failure.error == errc::unsupported_version && releases_.was_old(id)) return;
  agenda_.fail("iD7", id,
               fmt::format("it failed without a fault of its disk: {} ({})", failure.reason, failure.error.message()));
}

std::map<std::string, std::uint64_t> Trial::faults() const {
  std::map<std::string, std::uint64_t> counts;
  for (const Fault fault : settings_.faults) {
    const bool needs_disk = fault == Fault::lost_writes;
    if (is_of_the_whole_run(fault) && (cluster_.has_disks() || !needs_disk)) ++counts[std::string(name_of(fault))];
  }
  for (const auto& [fault, count] : phase_strikes_) {
    if (count != 0) counts[std::string(name_of(fault))] = count;
  }
  if (settings_.has(Fault::backup) && backups_.requests() != 0)
    counts[std::string(name_of(Fault::backup))] = backups_.requests();
  for (const auto& [fault, count] : disaster_.strikes()) counts[std::string(name_of(fault))] = count;
  for (const auto& [fault, count] : nemesis_.strikes()) counts[std::string(name_of(fault))] += count;
  return counts;
}

void Trial::on_fault(const FaultNote& note) {
  // Notes about the end of a fault do not count.
  for (const std::string_view other :
       {"network.mend", "network.release", "network.steady", "network.all_links", "disk.room", "disk.mend",
        "disk.usual_speed", "process.usual_speed", "clock.timely", "clock.usual_rate"}) {
    if (note.kind == other) return;
  }
  auto count = effects_.find(note.kind);
  if (count == effects_.end()) count = effects_.emplace(note.kind, 0).first;
  ++count->second;
  if (note.kind == "disk.sync_error" || note.kind == "disk.write_error") awaits_disk_error_.insert(note.node);
  if (note.kind == "disk.damage_overlooked")
    agenda_.fail("iD8", note.node, "it runs with damaged files and did not notice it");
}

void report_exception(Verdicts& verdicts) {
  try {
    throw;
  } catch (const std::exception& error) {
    verdicts.report("threw", {}, fmt::format("the service threw: {}", error.what()));
  } catch (...) {
    verdicts.report("threw", {}, "the service threw an exception that is not derived from std::exception");
  }
}

namespace {

/// Leaves out the faults that need a snapshot, or that only a snapshot heals.
void do_without_snapshots(const Service& service, Settings& settings, Plan& plan) {
  const auto needs_snapshots = [&service](Fault fault) {
    if (strikes_state_disk(fault)) return !service.durable_machine;            // see with_stored_state()
    if (fault == Fault::wiped_founders) return bool(service.durable_machine);  // see node::rewind_to_start()
    return fault == Fault::restore || fault == Fault::recover || fault == Fault::small_volume;
  };
  settings.has_snapshots = false;
  settings.starts_lazily = false;
  std::erase_if(settings.faults, needs_snapshots);
  std::erase_if(plan, [&](const FaultEvent& event) { return needs_snapshots(event.fault); });
}

}  // namespace

TrialResult run_seed(const Service& service, const SimulateOptions& options, std::uint64_t seed, Watcher* watcher,
                     std::function<void(std::string_view)> on_line) {
  if (options.hosts) return placed::run_hosts(service, options, seed, watcher, std::move(on_line));
  Settings settings = settings_of(seed, options);
  Plan plan = plan_of(settings, options);
  if (!has_snapshots(service)) do_without_snapshots(service, settings, plan);
  settings.has_state_in_memory = bool(service.machine);
  const bool stores = service.handles_disk_errors && std::ranges::any_of(settings.faults, strikes_state_disk);
  TrialResult result;
  try {
    result = Trial(stores ? with_stored_state(service, seed) : service, settings, plan, watcher).run();
  } catch (...) {  // thrown by the constructor
    Verdicts verdicts;
    report_exception(verdicts);
    result.finding = verdicts.first();
  }
  result.seconds = std::chrono::duration<double>(settings.under_faults).count();
  result.kinds = settings.faults;
  for (const FaultEvent& event : plan) {
    result.numbers.push_back(event.number);
    result.plan.push_back(to_string(event, settings.simulation.nodes));
  }
  return result;
}

}  // namespace libraft::testkit
