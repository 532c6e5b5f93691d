// The phases of a Trial, and their time limits.
#include "run/trial.hpp"

#include "checks/text.hpp"
#include "core/members.hpp"
#include "run/faults/old_data.hpp"
#include "run/phases/diverging.hpp"
#include "run/phases/last_copy.hpp"
#include "run/phases/maintenance.hpp"
#include "run/phases/refounding.hpp"
#include "run/phases/relocation.hpp"
#include "run/workloads/priority_workload.hpp"

#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::testkit {

using std::chrono::milliseconds;

void Trial::go_through_phases() {
  begin();
  be_faulty();
  if (!finding_) recover_core();
  if (!finding_ && !is_beyond_limits_) heal_all();
  if (!finding_ && !is_beyond_limits_ && time_ != nullptr) keep_time();
  if (is_beyond_limits_) {
    checks_.finish(limits_.without_superblocks());  // safety still holds
    return take_verdict();
  }
  if (!finding_) maintain();
  if (!finding_) leave_last_copy();
  if (!finding_) relocate();
  if (!finding_) audit();
  if (!finding_) back_up();
  if (finding_) return;
  checks_.finish();
  if (guests_) guests_->finish();
  take_verdict();
  if (!finding_ && guests_) lose_host();
  if (!finding_) refound();
  if (!finding_ && !has_refounded_) diverge();
  if (!finding_) begin_new_cluster();
}

void Trial::begin() {
  if (settings_.faults.contains(Fault::old_data)) {
    write_old_data(service_, cluster_, clients_, checks_, stream(settings_.seed, Purpose::old_data));
  }
  for (const NodeId id : cluster_.ids()) cluster_.start(id);
  if (guests_) guests_->begin();
  clients_.begin();
  caretaker_.begin();
  backups_.begin(plan_);
  for (const auto& workload : workloads_) workload->begin();
  Plan faults = plan_;
  std::erase_if(faults, [](const FaultEvent& event) { return event.fault == Fault::backup; });
  nemesis_.begin(faults);
}

void Trial::be_faulty() {
  if (const auto due = disaster_.due()) {
    run_to(*due);
    disaster_.strike(limits_);
  }
  run_to(TimePoint(settings_.under_faults));
  for (const auto& workload : workloads_) workload->stop();
  pairs_.set_workloads(false, false, settings_.stamps_commands);
}

std::set<NodeId> Trial::draw_core() {
  Random random = stream(settings_.seed, Purpose::plan, 50);
  std::vector<NodeId> left = cluster_.ids();
  std::set<NodeId> core;
  const auto add_one = [&] {
    const auto at = left.begin() + static_cast<std::ptrdiff_t>(random.below(left.size()));
    core.insert(*at);
    left.erase(at);
  };
  // Damaged nodes may need all others for their repair. A node that suspects a loss needs them to show their logs.
  // On hosts, one torn write would keep all groups awake for the whole patience.
  const bool needs_all = settings_.is_patient && (guests_ || limits_.sound_of(left).size() < left.size());
  if (needs_all) cluster_.waive(Waiver::all_healed);
  const std::set<NodeId> able = limits_.able_of(left);
  const auto is_enough = [&] {
    std::set<NodeId> helpers = core;
    std::erase_if(helpers, [&](NodeId id) { return !able.contains(id); });
    return limits_.can_decide(helpers) && !needs_all;
  };
  // A leader that stays outside the core can be impaired for good, and must give way.
  const NodeId leader = cluster_.simulation().leader();
  const bool spares_leader = random.chance(400000) && std::erase(left, leader) != 0;
  while (!left.empty() && !is_enough()) add_one();
  if (spares_leader && !is_enough()) core.insert(leader);
  for (std::uint64_t more = random.below(left.size() + 1); more > 0; --more) add_one();
  return core;
}

void Trial::recover_core() {
  const std::set<NodeId> core = draw_core();
  nemesis_.settle(core, settings_.seed);
  clients_.prefer({core.begin(), core.end()});
  run_to(nemesis_.healed_at());
  demand_of_guests(core, GuestGroup::Goal::progress);
  if (!await_repairs(core)) return;
  const Duration timeout = timeout_max();
  LivenessCheck& liveness = checks_.liveness();
  const TimePoint begun = agenda_.now();
  liveness.begin({core.begin(), core.end()}, timeout);
  if (!await_election()) return;
  if (!await([&] { return liveness.judge_floor(transfer_time(core)); })) return;
  // Requests from before the recovery may still have to time out.
  const Duration patience = std::max(settings_.clients.patience, settings_.clients.timeout);
  clients_.forget_progress();
  const Duration progress_limit = 20 * timeout + 2 * patience + transfer_time(core);
  TimePoint progress_end = agenda_.now() + progress_limit;
  if (!await([&] { return liveness.judge_operations(clients_.oldest_at(core), patience); })) return;
  const auto judge_progress = [&] {
    if (clients_.have_all_progressed()) return true;
    if (agenda_.now() >= progress_end) cluster_.stop_slow_leader(cluster_);
    progress_end = std::max(progress_end, cluster_.obstacle_stopped_at() + progress_limit);
    if (agenda_.now() >= progress_end) find("iL8", "a client makes no progress: " + situation());
    return false;
  };
  if (!await(judge_progress)) return;
  if (!await([&] { return liveness.judge_steadiness(); })) return;
  replace_broken(core);
  if (finding_) return;
  clients_.stop();
  caretaker_.stop();
  await_even(core, agenda_.now() - begun + patience);
  if (!finding_ && liveness.judge_elections() && liveness.has_excused_elections())
    cluster_.waive(Waiver::elections_excused);
  take_verdict();
  await_guests();
}

Duration Trial::finding_time(const std::set<NodeId>& nodes) const {
  // A scrub may just have passed the damage. It takes small steps, at least one for each file.
  Duration scrub{};
  for (const NodeId id : nodes) {
    const FaultFileSystem* const disk = cluster_.simulation().disk(id);
    if (disk == nullptr || settings_.scrub_bytes_per_second == 0) continue;
    const auto steps =
        static_cast<Duration::rep>(disk->paths().size() + 5 * disk->bytes_used() / settings_.scrub_bytes_per_second);
    scrub = std::max<Duration>(scrub, settings_.scrub_pause + steps * milliseconds(400));
  }
  const Duration own_clock = 2 * scrub + 3 * cluster_.patience();  // it begins again for a voter that shows a log
  return own_clock * 5 / 4;
}

bool Trial::await_repairs(const std::set<NodeId>& nodes) {
  const Duration limit = finding_time(nodes) + 40 * timeout_max() + 2 * transfer_time(nodes);
  TimePoint end = agenda_.now() + limit;
  const auto is_unfit = [this](NodeId id) {
    return checks_.ledger().is_member(id) && (checks_.liveness().is_absent(id) || limits_.is_impaired(id));
  };
  // A look at a damaged disk is expensive, so this does not use await().
  for (auto unfit = std::find_if(nodes.begin(), nodes.end(), is_unfit); !finding_ && unfit != nodes.end();
       unfit = std::find_if(nodes.begin(), nodes.end(), is_unfit)) {
    for (const NodeId id : agenda_.now() >= end ? limits_.awaited_outsiders(*unfit, nodes) : std::vector<NodeId>{}) {
      cluster_.stop_obstacle(id, Waiver::outsider_stopped);
    }
    if (agenda_.now() >= end) end = std::max(end, cluster_.obstacle_stopped_at() + limit);
    is_beyond_limits_ = agenda_.now() >= end && !guests_ && limits_.needs_lost_superblocks();
    if (is_beyond_limits_) {
      cluster_.waive(Waiver::superblocks_lost);
      return false;
    }
    if (agenda_.now() >= end) {
      find("iL11",
           fmt::format("node {} did not repair its data and vote again in time: {}", unfit->value, situation()));
    }
    run_to(agenda_.now() + milliseconds(200));
  }
  return !finding_;
}

bool Trial::await_election() {
  LivenessCheck& liveness = checks_.liveness();
  await([&] {
    is_beyond_limits_ = !guests_ && liveness.is_leader_overdue() && limits_.needs_superblocks_lost_by_write_error();
    return is_beyond_limits_ || liveness.judge_leader();
  });
  if (is_beyond_limits_) cluster_.waive(Waiver::superblocks_lost);
  return !finding_ && !is_beyond_limits_;
}

void Trial::replace_broken(const std::set<NodeId>& core) {
  Random random = stream(settings_.seed, Purpose::plan, 51);
  if (!settings_.faults.contains(Fault::membership) || random.chance(500000)) return;
  const auto is_impaired = [this](NodeId id) { return limits_.is_impaired(id); };
  // An impaired node is a stranger, which nobody had to repair.
  if (std::any_of(core.begin(), core.end(), is_impaired)) return cluster_.waive(Waiver::replacement_skipped);
  Membership goal;
  for (const NodeId id : core) {
    const bool votes = goal.voters.empty() || (!random.chance(250000) && cluster_.may_grow_to(goal.voters.size() + 1));
    (votes ? goal.voters : goal.learners).push_back({id, "node-" + std::to_string(id.value)});
  }
  LivenessCheck& liveness = checks_.liveness();
  liveness.begin({core.begin(), core.end()}, timeout_max());
  const Duration transfer = 2 * transfer_time(core);
  const auto installed = [&] {
    std::uint64_t count = 0;
    for (const NodeId id : core) count += cluster_.simulation().metrics(id).snapshots_installed;
    return count;
  };
  const std::uint64_t installed_max = installed() + 5 * core.size();
  await([&] {
    if (liveness.judge_members(goal, transfer)) return true;
    // A leader may keep fewer entries for a follower than the clients write during one transfer of a snapshot.
    if (installed() > installed_max) {
      cluster_.waive(Waiver::clients_stopped);
      clients_.stop();
    }
    caretaker_.insist_on(goal, 5 * timeout_max());
    return false;
  });
}

void Trial::heal_all() {
  // These phases add a voter that does not exist.
  const bool will_grow = settings_.faults.contains(Fault::maintenance) || settings_.faults.contains(Fault::address);
  if (will_grow && !cluster_.may_grow_to(cluster_.ids().size() + 1)) cluster_.tell_first_voters();
  nemesis_.heal_all();
  const std::vector<NodeId>& ids = cluster_.ids();
  run_to(nemesis_.healed_at() + timeout_max());  // a returning node may campaign first
  const std::set<NodeId> all(ids.begin(), ids.end());
  if (time_ != nullptr) turn_stamps_on();
  if (is_beyond_limits_) return;
  if (guests_) renew_log();
  demand_of_guests(all, GuestGroup::Goal::rest);
  if (!await_repairs(all)) return;
  LivenessCheck& liveness = checks_.liveness();
  liveness.begin(ids, timeout_max());
  // A change sends the whole log to the new members, and the state machines may be slow.
  const Duration transfer = 2 * transfer_time(all);
  if (!await([&] { return liveness.judge_members(transfer); })) return;
  if (!await([&] { return liveness.judge_removed(); })) return;
  if (!await([&] { return liveness.judge_versions(releases_.newest(), transfer); })) return;
  if (!liveness.judge_elections()) return take_verdict();
  if (!await_priority()) return;
  liveness.begin(ids, timeout_max());
  await_even(all, {});
  // A node retries a failed snapshot after ten election timeouts.
  const TimePoint late = agenda_.now() + 20 * timeout_max();
  await([&] { return !settings_.has_snapshots || checks_.bounds().judge_snapshots_taken(agenda_.now() >= late); });
  checks_.sleep().begin(all, timeout_max());
  // All requests must complete, even if the clocks of the nodes are 20 % too slow.
  run_to(std::max(agenda_.now() + settings_.clients.timeout * 5 / 4, caretaker_.due()) + timeout_max());
  if (settings_.faults.contains(Fault::sleep)) await([&] { return checks_.sleep().judge_rest(); });
  await_guests();
  if (guests_) await([this] { return guests_->budgets().judge_release(timeout_max()); });
}

bool Trial::await_priority() {
  // After transfers that did not last, a leader waits for up to 192 election timeouts, and its successor may too.
  const TimePoint end = agenda_.now() + 250 * timeout_max();
  return await([&] {
    const Configuration& members = checks_.ledger().history.committed_configuration().value;
    if (members.attributes.empty() || has_highest_priority(members, cluster_.simulation().leader())) return true;
    if (agenda_.now() >= end) find("iL17", "no voter with the highest priority leads: " + situation());
    return false;
  });
}

void Trial::renew_log() {
  // A group keeps a damaged file until it has repaired its entries, which a stranger may never do.
  const std::set<NodeId> all(cluster_.ids().begin(), cluster_.ids().end());
  demand_of_guests(all, GuestGroup::Goal::repair);
  if (!await_repairs(all)) return;
  await_guests();
  const NodeId host = cluster_.ids()[stream(settings_.seed, Purpose::plan, 52).below(cluster_.ids().size())];
  if (finding_) return;
  if (limits_.is_impaired(host)) return cluster_.waive(Waiver::renewal_skipped);
  const TimePoint end = agenda_.now() + 20 * timeout_max();
  if (!await([&] { return guests_->judge_renewal(host, agenda_.now() >= end); })) return;
  cluster_.crash(host);
  cluster_.start(host);
  run_to(agenda_.now() + timeout_max());
}

void Trial::turn_stamps_on() {
  const std::set<NodeId> all(cluster_.ids().begin(), cluster_.ids().end());
  for (const NodeId id : time_->turn_stamps_on()) {
    demand_of_guests(all, GuestGroup::Goal::repair);
    if (!await_repairs(all)) return;
    await_guests();
    if (finding_) return;
    cluster_.crash(id);
    cluster_.start(id);
    run_to(agenda_.now() + timeout_max());
  }
}

void Trial::keep_time() {
  const std::set<NodeId> all(cluster_.ids().begin(), cluster_.ids().end());
  time_->demand_pace(agenda_.now() + timeout_max());
  clients_.begin();
  run_to(agenda_.now() + 4 * timeout_max());
  clients_.stop();
  time_->demand_pace(kNever);
  run_to(agenda_.now() + std::max(settings_.clients.patience, settings_.clients.timeout) * 5 / 4 + timeout_max());
  checks_.liveness().begin(cluster_.ids(), timeout_max());
  await_even(all, {});
}

void Trial::lose_host() {
  std::set<NodeId> others(cluster_.ids().begin(), cluster_.ids().end());
  if (others.size() < 3) return;
  Random random = stream(settings_.seed, Purpose::plan, 53);
  const NodeId host = cluster_.ids()[random.below(others.size())];
  others.erase(host);
  random.chance(500000) ? cluster_.crash(host) : cluster_.simulation().partition({host});
  demand_of_guests(others, GuestGroup::Goal::failover);
  await_guests();
  take_verdict();
}

void Trial::demand_of_guests(const std::set<NodeId>& nodes, GuestGroup::Goal goal) {
  if (guests_) guests_->demand({nodes, goal, timeout_max(), 2 * transfer_time(nodes), finding_time(nodes)});
}

void Trial::await_guests() {
  if (guests_) await([this] { return guests_->have_recovered(); });
}

void Trial::maintain() {
  if (!settings_.faults.contains(Fault::maintenance)) return;
  // A new disk gets the whole log, one message at a time at worst.
  const auto entries = static_cast<Duration::rep>(checks_.ledger().history.committed().value);
  const Duration limit = 40 * timeout_max() + 2 * std::max(settings_.clients.patience, settings_.clients.timeout) +
                         2 * transfer_time({cluster_.ids().begin(), cluster_.ids().end()}) +
                         entries * latency_of(settings_);
  Maintenance::Host host{
      timeout_max(), std::bind_front(&Trial::await_within, this, limit), std::bind_front(&Trial::find, this), {}};
  host.on_task = [this](const FaultNote& note) {
    on_fault(note);
    if (watcher_ != nullptr) watcher_->on_fault(note);
  };
  {
    Maintenance maintenance(cluster_, clients_, checks_.ledger(), machine_limits_, settings_, std::move(host));
    if (!maintenance.is_possible()) return;
    maintenance.run();
  }
  if (!finding_) heal_all();
}

void Trial::leave_last_copy() {
  if (!settings_.faults.contains(Fault::last_copy)) return;
  LastCopy::Host host{timeout_max(), {}, {}};
  host.run_until = [this](Duration limit, const std::function<bool()>& condition) {
    cluster_.simulation().run_until([&] { return agenda_.is_over() || condition(); }, limit);
    take_verdict();
    return !finding_;
  };
  host.on_strike = nemesis_.on_strike;
  LastCopy last_copy(cluster_, clients_, checks_.ledger(), service_.storage, settings_, std::move(host));
  const std::vector<NodeId>& ids = cluster_.ids();
  if (!last_copy.is_possible()) return;
  if (limits_.sound_of(ids).size() < ids.size()) return cluster_.waive(Waiver::last_copy_skipped);
  has_left_last_copy_ = true;
  last_copy.run();
  if (!finding_) heal_all();
  if (const auto id = last_copy.has_given_up())
    find("iS30", fmt::format("node {} gave up a voter that it had to wait for: {}", id->value, situation()));
}

void Trial::relocate() {
  if (!settings_.faults.contains(Fault::address)) return;
  const std::set<NodeId> all(cluster_.ids().begin(), cluster_.ids().end());
  const Duration patience = std::max(settings_.clients.patience, settings_.clients.timeout);
  const auto limit = [&] { return 40 * timeout_max() + 2 * patience + 2 * transfer_time(all); };
  Relocation::Host host;
  host.limit = limit;
  host.await = [&](std::string_view invariant, std::string_view complaint, const std::function<bool()>& condition) {
    return await_within(limit(), invariant, complaint, condition);
  };
  host.find = [this](std::string invariant, std::string sentence) { find(std::move(invariant), std::move(sentence)); };
  host.on_strike = [this](const FaultNote& note) {
    ++relocations_;
    on_fault(note);
    if (watcher_ != nullptr) watcher_->on_fault(note);
  };
  clients_.begin();
  Relocation(cluster_, clients_, checks_.ledger(), settings_, std::move(host)).run();
  clients_.stop();
  run_to(agenda_.now() + patience * 5 / 4 + timeout_max());
  checks_.liveness().begin(cluster_.ids(), timeout_max());
  await_even(all, {});
}

void Trial::await_even(const std::set<NodeId>& nodes, Duration allowance) {
  const Duration transfer = transfer_time(nodes);
  await([&] { return checks_.liveness().judge_even(allowance + transfer); });
}

void Trial::audit() {
  if (clients_.requests_open() > 0) {
    find("iL2", fmt::format("{} requests never completed; the oldest is {}", clients_.requests_open(),
                            clients_.oldest_request()));
  }
  if (caretaker_.requests_open() > 0) {
    find("iL2", fmt::format("{} administrative requests never completed; the oldest is {}", caretaker_.requests_open(),
                            caretaker_.oldest_request()));
  }
  const Configuration& members = checks_.ledger().history.committed_configuration().value;
  std::optional<NodeId> first;
  for (const auto* group : {&members.voters, &members.learners}) {
    for (const Peer& peer : *group) {
      const auto state = cluster_.state_of(peer.id);
      if (!first) {
        first = peer.id;
        if (state) state_ = *state;
      }
      if (state && *state == state_) continue;
      find("iS7", fmt::format("the states of nodes {} and {} differ after the same commands{}", first->value,
                              peer.id.value, service_.describe_state ? "" : kDescribeStateAdvice));
    }
  }
}

void Trial::back_up() {
  if (!settings_.has_snapshots) return;
  const bool restores = disaster_.due() && settings_.faults.contains(Fault::restore);
  if (!restores && !settings_.faults.contains(Fault::backup)) return;
  Random random = stream(settings_.seed, Purpose::backups);
  const std::vector<NodeId> members = core::members(checks_.ledger().history.committed_configuration().value);
  const NodeId at = members[random.below(members.size())];
  const std::size_t saved = backups_.saved().size();
  const Duration limit = 20 * timeout_max() + transfer_time({at});
  const TimePoint end = agenda_.now() + 2 * limit;
  backups_.request(at, limit, {}, random.draw());
  await([&] {
    if (agenda_.now() >= end) find("iK2", fmt::format("node {} makes no backup: {}", at.value, situation()));
    return backups_.saved().size() > saved;
  });
}

void Trial::refound() {
  if (!settings_.faults.contains(Fault::wiped_founders) || !cluster_.can_salvage()) return;
  if (relocations_ != 0) return;  // the founders may no longer have their original options
  const Ledger& ledger = checks_.ledger();
  // A new disk gets the whole log, one message at a time at worst.
  const auto entries = static_cast<Duration::rep>(ledger.history.committed().value);
  const Duration transfer =
      transfer_time({cluster_.ids().begin(), cluster_.ids().end()}) + entries * latency_of(settings_);
  Refounding refounding(service_, cluster_, ledger, settings_, {timeout_max(), transfer});
  if (!refounding.is_possible()) return;
  has_refounded_ = true;
  run_unchecked([&refounding] { return refounding.run(); });
}

void Trial::diverge() {
  const Configuration& members = checks_.ledger().history.committed_configuration().value;
  if (!settings_.faults.contains(Fault::divergence)) return;
  const Duration transfer = transfer_time({cluster_.ids().begin(), cluster_.ids().end()});
  Diverging diverging(service_, cluster_, members, settings_, {timeout_max(), transfer});
  if (!diverging.is_possible()) return;
  has_diverged_ = true;
  run_unchecked([&diverging] { return diverging.run(); });
}

void Trial::begin_new_cluster() {
  if (!disaster_.due()) return;
  const Duration transfer = transfer_time({cluster_.ids().begin(), cluster_.ids().end()});
  if (const auto broken = disaster_.run(agenda_.now(), {timeout_max(), transfer}, watcher_)) take(*broken);
}

void Trial::run_unchecked(const std::function<std::optional<BrokenRule>()>& phase) {
  for (Watcher* const watcher :
       std::initializer_list<Watcher*>{&checks_, this, &pairs_, &limits_, &nemesis_, &backups_})
    unwatch(cluster_.simulation(), *watcher);
  for (const auto& workload : workloads_) unwatch(cluster_.simulation(), *workload);
  watch(cluster_.simulation(), checks_.mark_counter());
  if (const auto broken = phase()) take(*broken);
}

void Trial::take(const BrokenRule& broken) {
  const std::string where = broken.node == NodeId{} ? "" : fmt::format("node {}: ", broken.node.value);
  finding_ = Finding{broken.invariant, where + broken.sentence, broken.time};
}

Duration Trial::timeout_max() const {
  // A timeout is at most twice the minimum. A clock may be 20 % too slow, and old messages may still be in flight.
  return settings_.simulation.core.election_timeout * 2 * 10 / 8 + 2 * latency_of(settings_);
}

Duration Trial::transfer_time(const std::set<NodeId>& nodes) const {
  const Simulation& simulation = cluster_.simulation();
  std::uint64_t last = 0;
  std::uint64_t least = ~std::uint64_t{0};
  std::uint64_t unapplied = 0;
  for (const NodeId id : nodes) {
    const Status status = simulation.status(id);
    last = std::max(last, status.log_last.index.value);
    least = std::min(least, status.log_last.index.value);
    if (status.applied < status.log_last.index)  // a salvaged log can end before the state
      unapplied = std::max(unapplied, status.log_last.index.value - status.applied.value);
  }
  // At worst, the leader sends one message at a time.
  const CoreOptions& core = settings_.simulation.core;
  const std::uint64_t messages = (last - std::min(last, least)) / core.append_entries_max + 1;
  constexpr std::size_t kStateBytes = 64u << 10;
  const std::uint64_t chunks = kStateBytes / settings_.limits.snapshot_chunk_bytes + 1;
  const auto trips = static_cast<Duration::rep>(messages + chunks);
  const auto batches = static_cast<Duration::rep>(unapplied / settings_.limits.apply_entries_max + 1);
  constexpr Duration kSlowestState = std::chrono::seconds(kStateBytes / kSnapshotBytesPerSecondMin);
  return kSlowestState + trips * latency_of(settings_) + batches * 4 * settings_.simulation.work_delay_max;
}

}  // namespace libraft::testkit
