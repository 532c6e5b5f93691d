#include "run/trial.hpp"

#include "run/faults/stored_machine.hpp"
#include "run/hosts/host_settings.hpp"
#include "run/workloads/bounded_read_workload.hpp"
#include "run/workloads/feed_workload.hpp"
#include "run/workloads/options_workload.hpp"
#include "run/workloads/order_workload.hpp"
#include "run/workloads/priority_workload.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <chrono>
#include <utility>

namespace libraft::testkit {

Trial::Trial(const Service& service, Settings settings, Plan plan, Watcher* watcher)
    : service_(service),
      settings_(with_stamps(std::move(settings), service)),
      plan_(std::move(plan)),
      model_(make_model(service, model_files_)),
      disks_(
          [this](NodeId id) {
            const Simulation& simulation = cluster_.simulation();
            return simulation.is_damaged(id) ? nullptr : simulation.disk(id);  // damaged: nothing holds
          },
          service.storage.make),
      checks_({.model = model_.get(),
               .disks = service.memory ? nullptr : &disks_,
               .specification = settings_.specification,
               .is_patient = settings_.is_patient,
               .describe_state = state_describer(service, &cluster_, held_bytes_of(settings_) != 0),
               .has_unread_damage = [this](NodeId id) { return cluster_.has_unread_damage(id); },
               .is_state_disk_to_blame = std::bind_front(&Cluster::is_state_disk_to_blame, &cluster_)}),
      watcher_(watcher),
      cluster_(service_, settings_),
      agenda_(cluster_.simulation()),
      caretaker_(cluster_, agenda_, settings_),
      releases_(cluster_, settings_, service.state_machine_version),
      limits_(checks_.ledger(), cluster_, &caretaker_, service.storage, settings_.is_patient),
      machine_limits_(cluster_, limits_),
      nemesis_(cluster_, agenda_, caretaker_, releases_, machine_limits_, service.storage, settings_),
      backups_(cluster_, agenda_, caretaker_, checks_.ledger()),
      disaster_(service_, settings_, cluster_, checks_.ledger(), backups_),
      clients_(service_, cluster_, agenda_, settings_, watchers_of_clients()) {
  Simulation& simulation = cluster_.simulation();
  watch(simulation, checks_);
  watch(simulation, *this);
  watch(simulation, pairs_);
  watch(simulation, limits_);
  watch(simulation, nemesis_);
  if (disaster_.due() || settings_.faults.contains(Fault::backup)) watch(simulation, backups_);
  if (watcher != nullptr) watch(simulation, *watcher);
  backups_.find = std::bind_front(&Trial::find, this);
  backups_.on_note = [this](const FaultNote& note) {
    on_fault(note);
    if (watcher_ != nullptr) watcher_->on_fault(note);
  };
  nemesis_.on_strike = [this](const FaultNote& note) {
    if (watcher_ != nullptr) watcher_->on_fault(note);
  };
  caretaker_.can_change_to = [this](const Membership& goal) { return limits_.can_change_to(goal); };
  caretaker_.has_cluster = [this] { return checks_.ledger().history.committed() != LogIndex{}; };
  agenda_.is_over = [this] { return checks_.verdicts().has_violation(); };
  clients_.on_broken = [this](std::string sentence) { find("iX1", std::move(sentence)); };
  clients_.on_wrong_result = [this](std::string sentence) { find("iR4", std::move(sentence)); };
  clients_.misuse.on_violation = [this](const char* rule, std::string sentence) { find(rule, std::move(sentence)); };
  caretaker_.on_broken = [this](std::string sentence) { find("iX1", std::move(sentence)); };
  caretaker_.on_wrong_cancellation = [this](std::string sentence) { find("iX6", std::move(sentence)); };
  add_workloads();
  if (!settings_.hosts) return;
  GuestGroup::Hosts hosts{cluster_, watcher, {}, {}, {}};
  hosts.is_serving = [this](NodeId id) { return cluster_.is_up(id) && !nemesis_.is_stopping(id); };
  hosts.may_fail = [this](NodeId id) {
    return nemesis_.may_fail(id) || awaits_disk_error_.contains(id) ||
           late_disk_errors_.contains({id, cluster_.lives(id)});
  };
  hosts.find = [this](std::string invariant, std::string sentence) { find(std::move(invariant), std::move(sentence)); };
  guests_.emplace(service_, settings_, std::move(hosts));
  machine_limits_.guests_of = [this](NodeId id) { return guests_->tenants_of(id); };
  nemesis_.strike_group = [this](const FaultEvent& event) { return guests_->strike(event); };
  agenda_.is_over = [this] { return checks_.verdicts().has_violation() || guests_->violator() != nullptr; };
}

void Trial::add_workloads() {
  const Workload::Parts parts{cluster_, agenda_, settings_, std::bind_front(&Trial::find, this)};
  const auto is_on = [this](Fault fault) { return settings_.faults.contains(fault); };
  if (is_on(Fault::priorities)) workloads_.push_back(std::make_unique<PriorityWorkload>(parts));
  if (is_on(Fault::live_options)) workloads_.push_back(std::make_unique<OptionsWorkload>(parts));
  if (is_on(Fault::feed)) workloads_.push_back(std::make_unique<FeedWorkload>(parts));
  if (is_on(Fault::bounded_reads)) workloads_.push_back(std::make_unique<BoundedReadWorkload>(parts));
  const bool has_order = is_on(Fault::order) && service_.uses_submit && service_.command && !service_.client;
  if (has_order) workloads_.push_back(std::make_unique<OrderWorkload>(parts, clients_));
  if (is_on(Fault::wall_clock) && settings_.stamps_commands) {
    auto time = std::make_unique<TimeWorkload>(parts, service_.stamps_commands == Stamps::sometimes);
    time_ = time.get();
    workloads_.push_back(std::move(time));
  }
  pairs_.set_workloads(is_on(Fault::feed), has_order, settings_.stamps_commands);
  for (const auto& workload : workloads_) watch(cluster_.simulation(), *workload);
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
    if (!finding_) finding_ = thrown(std::current_exception(), agenda_.now());
  }
  if (has_lost_log()) {
    cluster_.waive(Waiver::manifest_without_room);
    finding_.reset();
  }
  TrialResult result;
  result.finding = finding_;
  result.simulated = agenda_.now() - TimePoint{};
  result.events = cluster_.simulation().events();
  result.requests = clients_.completed();
  result.crashes = nemesis_.crashes();
  result.trace_hash = cluster_.simulation().trace_hash() ^ disaster_.trace_hash();
  result.state = std::move(state_);
  result.faults = faults();
  result.effects.insert(effects_.begin(), effects_.end());
  for (const auto& [mark, count] : checks_.marks()) result.marks[std::string(mark)] += count;
  if (guests_) guests_->count(result.requests, result.marks);
  if (checks_.clients().reads_not_judged() != 0) cluster_.waive(Waiver::read_unchecked);
  if (checks_.space().has_excused()) cluster_.waive(Waiver::small_log_kept);
  result.waivers = cluster_.waivers();
  result.pairs = pairs_.counts();
  return result;
}

/// On a full disk, a shared log may be without a manifest for a moment. Damage that shows then cannot be repaired.
bool Trial::has_lost_log() const {
  if (!guests_ || !finding_ || finding_->invariant != "iD7" || !nemesis_.strikes().contains(Fault::no_space))
    return false;
  const auto disk = checks_.ledger().disks.find(finding_->node);
  return finding_->sentence.find("The superblock has no manifest") != std::string::npos &&
         disk != checks_.ledger().disks.end() && disk->second.harm != DiskShadow::Harm::none;
}

void Trial::run_to(TimePoint end) {
  while (!finding_ && agenda_.now() < end) {
    agenda_.run_to(end);
    take_verdict();
  }
}

void Trial::take_verdict() {
  const GuestGroup* const guest = guests_ && !checks_.verdicts().has_violation() ? guests_->violator() : nullptr;
  const auto& verdict = guest != nullptr ? guest->verdicts().first() : checks_.verdicts().first();
  if (finding_ || !verdict) return;
  std::string where = guest != nullptr ? fmt::format("group {}: ", guest->id().value) : "";
  if (verdict->node != NodeId{}) where += fmt::format("node {}: ", verdict->node.value);
  finding_ = Finding{verdict->invariant, where + verdict->sentence, verdict->time, verdict->node};
  if (verdict->invariant.starts_with("iL") || verdict->invariant == "iZ2") {
    finding_->sentence += ": " + (guest != nullptr ? guest->situation() : situation());
  }
}

bool Trial::await(const std::function<bool()>& judge) {
  while (!finding_ && !judge()) {
    take_verdict();
    run_to(agenda_.now() + std::chrono::milliseconds(10));
  }
  return !finding_;
}

bool Trial::await_within(Duration limit, std::string_view invariant, std::string_view complaint,
                         const std::function<bool()>& condition) {
  const TimePoint end = agenda_.now() + limit;
  return await([&] {
    if (condition()) return true;
    if (agenda_.now() >= end) find(std::string(invariant), fmt::format("{}: {}", complaint, situation()));
    return false;
  });
}

// If the checks have noticed a violation before, that one becomes the finding.
void Trial::find(std::string invariant, std::string sentence) {
  take_verdict();
  if (!finding_) finding_ = Finding{std::move(invariant), std::move(sentence), agenda_.now()};
  agenda_.interrupt();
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
  if (failure.error == errc::diverged) return find("iY1", fmt::format("node {}: {}", id.value, failure.reason));
  const bool was_awaited = awaits_disk_error_.erase(id) != 0 && failure.error == errc::io_error;
  if (was_awaited) late_disk_errors_.emplace(id, cluster_.lives(id));
  if (was_awaited || has_state_fault || nemesis_.may_fail(id) || cluster_.simulation().is_damaged(id)) return;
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
  take_verdict();
  if (finding_) return agenda_.interrupt();
  find("iD7", fmt::format("node {} failed without a fault of its disk: {} ({})", id.value, failure.reason,
                          failure.error.message()));
  finding_->node = id;
}

std::map<std::string, std::uint64_t> Trial::faults() const {
  std::map<std::string, std::uint64_t> counts;
  for (const Fault fault : settings_.faults) {
    const bool needs_disk = fault == Fault::lost_writes;
    if (is_of_the_whole_run(fault) && (cluster_.has_disks() || !needs_disk)) ++counts[std::string(name_of(fault))];
  }
  if (has_refounded_) ++counts[std::string(name_of(Fault::wiped_founders))];
  if (has_diverged_) ++counts[std::string(name_of(Fault::divergence))];
  if (has_left_last_copy_) ++counts[std::string(name_of(Fault::last_copy))];
  if (relocations_ != 0) counts[std::string(name_of(Fault::address))] = relocations_;
  if (settings_.faults.contains(Fault::backup) && backups_.requests() != 0) {
    counts[std::string(name_of(Fault::backup))] = backups_.requests();
  }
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
  if (note.kind == "disk.damage_overlooked") {
    find("iD8", fmt::format("node {} runs with damaged files and did not notice it", note.node.value));
  }
}

std::string Trial::situation() const {
  return cluster_.situation(checks_.ledger().history.committed_configuration());
}

Finding thrown(const std::exception_ptr& exception, TimePoint at) {
  try {
    std::rethrow_exception(exception);
  } catch (const std::exception& error) {
    return {"threw", fmt::format("the service threw: {}", error.what()), at};
  } catch (...) {
    return {"threw", "the service threw an exception that is not derived from std::exception", at};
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

TrialResult run_trial(const Service& service, const Settings& settings, const Plan& plan, Watcher* watcher) {
  try {
    Settings fitted = settings;
    Plan events = plan;
    if (!has_snapshots(service)) do_without_snapshots(service, fitted, events);
    const Service drawn = with_stored_state(service, fitted);
    if (settings.hosts) return Trial(hosted(drawn, kFirstGroup), std::move(fitted), std::move(events), watcher).run();
    return Trial(drawn, std::move(fitted), std::move(events), watcher).run();
  } catch (...) {  // thrown by the constructor
    TrialResult result;
    result.finding = thrown(std::current_exception(), TimePoint{});
    return result;
  }
}

}  // namespace libraft::testkit
