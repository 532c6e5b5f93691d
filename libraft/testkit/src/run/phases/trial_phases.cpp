// The phases of a Trial, and their time limits.
#include "run/trial.hpp"

#include "checks/text.hpp"
#include "core/members.hpp"
#include "run/faults/old_data.hpp"
#include "run/phases/phase.hpp"
#include "simulation/simulated_network.hpp"

#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace libraft::testkit {

using std::chrono::milliseconds;

void Trial::go_through_phases() {
  begin();
  be_faulty();
  const auto goes_on = [this] { return !agenda_.has_failed() && !is_beyond_limits_; };
  if (goes_on()) recover_core();
  if (goes_on()) heal_all();
  if (goes_on() && time_ != nullptr) keep_time();
  if (is_beyond_limits_) return checks_.finish(limits_.without_superblocks());  // safety still holds

  const Healed healed{cluster_,
                      clients_,
                      checks_.ledger(),
                      limits_,
                      timeout_max(),
                      [this] { return transfer_time(all_); },
                      std::bind_front(&Trial::heal_all, this),
                      std::bind_front(&Trial::unwatch_checks, this)};
  const auto strikes = [&](Fault fault, std::uint64_t (*phase)(const Healed&)) {
    return !agenda_.has_failed() && settings_.has(fault) && (phase_strikes_[fault] = phase(healed)) != 0;
  };
  strikes(Fault::maintenance, maintain);
  strikes(Fault::last_copy, leave_last_copy);
  const bool has_moved = strikes(Fault::address, relocate);
  if (has_moved) come_to_rest();
  if (!agenda_.has_failed()) audit();
  if (!agenda_.has_failed()) back_up();
  if (agenda_.has_failed()) return;
  checks_.finish();
  // After a move, the founders may no longer have their original options.
  if (has_moved || !strikes(Fault::wiped_founders, refound)) strikes(Fault::divergence, diverge);
  if (!agenda_.has_failed() && disaster_.due()) disaster_.run({timeout_max(), transfer_time(all_)}, watcher_);
}

void Trial::begin() {
  if (settings_.has(Fault::old_data))
    write_old_data(service_, cluster_, clients_, checks_, stream(settings_.seed, Purpose::old_data));
  for (const NodeId id : cluster_.ids()) cluster_.start(id);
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
    agenda_.run_to(*due);
    disaster_.strike(limits_);
  }
  agenda_.run_to(TimePoint(settings_.under_faults));
  for (const auto& workload : workloads_) workload->stop();
  pairs_.set_workloads(false, false, settings_.stamps_commands);
}

std::set<NodeId> Trial::draw_core() {
  Random random = stream(settings_.seed, Purpose::plan, 50);
  std::vector<NodeId> left = cluster_.ids();
  std::set<NodeId> core;
  // Damaged nodes may need all others for their repair. A node that suspects a loss needs them to show their logs.
  const bool needs_all = settings_.is_patient && limits_.sound_of(left).size() < left.size();
  if (needs_all) cluster_.waive(Waiver::all_healed);
  const std::set<NodeId> able = limits_.able_of(left);
  const auto is_enough = [&] {
    std::set<NodeId> helpers = core;
    std::erase_if(helpers, [&](NodeId id) { return !able.contains(id); });
    return limits_.can_decide(helpers) && !needs_all;
  };
  // A leader that stays outside the core can be impaired for good, and must give way.
  const NodeId leader = simulation_.leader();
  const bool spares_leader = random.chance(400000) && std::erase(left, leader) != 0;
  while (!left.empty() && !is_enough()) core.insert(take_any(left, random));
  if (spares_leader && !is_enough()) core.insert(leader);
  for (std::uint64_t more = random.below(left.size() + 1); more > 0; --more) core.insert(take_any(left, random));
  return core;
}

void Trial::recover_core() {
  const std::set<NodeId> core = draw_core();
  nemesis_.settle(core, settings_.seed);
  clients_.prefer({core.begin(), core.end()});
  agenda_.run_to(nemesis_.healed_at());
  if (!await_repairs(core)) return;
  const Duration timeout = timeout_max();
  LivenessCheck& liveness = checks_.liveness();
  const TimePoint begun = agenda_.now();
  liveness.begin({core.begin(), core.end()}, timeout);
  if (!await_election()) return;
  if (!agenda_.await([&] { return liveness.judge_floor(transfer_time(core)); })) return;
  // Requests from before the recovery may still have to time out.
  const Duration patience = settings_.clients.wait_max();
  clients_.forget_progress();
  const Duration progress_limit = 20 * timeout + 2 * patience + transfer_time(core);
  TimePoint progress_end = agenda_.now() + progress_limit;
  if (!agenda_.await([&] { return liveness.judge_operations(clients_.oldest_at(core), patience); })) return;
  const auto judge_progress = [&] {
    if (clients_.have_all_progressed()) return true;
    if (agenda_.now() >= progress_end) cluster_.stop_slow_leader();
    progress_end = std::max(progress_end, cluster_.obstacle_stopped_at() + progress_limit);
    if (agenda_.now() >= progress_end) agenda_.fail("iL8", {}, "a client makes no progress");
    return false;
  };
  if (!agenda_.await(judge_progress)) return;
  if (!agenda_.await([&] { return liveness.judge_steadiness(); })) return;
  replace_broken(core);
  if (agenda_.has_failed()) return;
  clients_.stop();
  caretaker_.stop();
  await_even(core, agenda_.now() - begun + patience);
  if (!agenda_.has_failed() && liveness.judge_elections() && liveness.has_excused_elections())
    cluster_.waive(Waiver::elections_excused);
}

Duration Trial::finding_time(const std::set<NodeId>& nodes) const {
  // A scrub may just have passed the damage. It takes small steps, at least one for each file.
  Duration scrub{};
  for (const NodeId id : nodes) {
    const FaultFileSystem* const disk = simulation_.disk(id);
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
  for (auto unfit = std::find_if(nodes.begin(), nodes.end(), is_unfit); !agenda_.has_failed() && unfit != nodes.end();
       unfit = std::find_if(nodes.begin(), nodes.end(), is_unfit)) {
    for (const NodeId id : agenda_.now() >= end ? limits_.awaited_outsiders(*unfit, nodes) : std::vector<NodeId>{})
      cluster_.stop_obstacle(id, Waiver::outsider_stopped);
    if (agenda_.now() >= end) end = std::max(end, cluster_.obstacle_stopped_at() + limit);
    is_beyond_limits_ = agenda_.now() >= end && limits_.needs_lost_superblocks();
    if (is_beyond_limits_) {
      cluster_.waive(Waiver::superblocks_lost);
      return false;
    }
    if (agenda_.now() >= end) agenda_.fail("iL11", *unfit, "it did not repair its data and vote again in time");
    agenda_.run_for(milliseconds(200));
  }
  return !agenda_.has_failed();
}

bool Trial::await_election() {
  LivenessCheck& liveness = checks_.liveness();
  agenda_.await([&] {
    is_beyond_limits_ = liveness.is_leader_overdue() && limits_.needs_superblocks_lost_by_write_error();
    return is_beyond_limits_ || liveness.judge_leader();
  });
  if (is_beyond_limits_) cluster_.waive(Waiver::superblocks_lost);
  return !agenda_.has_failed() && !is_beyond_limits_;
}

void Trial::replace_broken(const std::set<NodeId>& core) {
  Random random = stream(settings_.seed, Purpose::plan, 51);
  if (!settings_.has(Fault::membership) || random.chance(500000)) return;
  Membership goal;
  // An impaired node is a stranger, which nobody had to repair.
  for (const NodeId id : limits_.sound_of(std::vector(core.begin(), core.end()))) {
    const bool votes = goal.voters.empty() || (!random.chance(250000) && cluster_.may_grow_to(goal.voters.size() + 1));
    (votes ? goal.voters : goal.learners).push_back({id, address_of(id)});
  }
  LivenessCheck& liveness = checks_.liveness();
  liveness.begin({core.begin(), core.end()}, timeout_max());
  const Duration transfer = 2 * transfer_time(core);
  const auto installed = [&] {
    std::uint64_t count = 0;
    for (const NodeId id : core) count += simulation_.metrics(id).snapshots_installed;
    return count;
  };
  const std::uint64_t installed_max = installed() + 5 * core.size();
  agenda_.await([&] {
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
  if (agenda_.has_failed()) return;
  // These phases add a voter that does not exist.
  const bool will_grow = settings_.has(Fault::maintenance) || settings_.has(Fault::address);
  if (will_grow && !cluster_.may_grow_to(cluster_.ids().size() + 1)) cluster_.tell_first_voters();
  nemesis_.heal_all();
  const std::vector<NodeId>& ids = cluster_.ids();
  agenda_.run_to(nemesis_.healed_at() + timeout_max());  // a returning node may campaign first
  if (time_ != nullptr) turn_stamps_on();
  if (is_beyond_limits_) return;
  if (!await_repairs(all_)) return;
  LivenessCheck& liveness = checks_.liveness();
  liveness.begin(ids, timeout_max());
  // A change sends the whole log to the new members, and the state machines may be slow.
  const Duration transfer = 2 * transfer_time(all_);
  if (!agenda_.await([&] { return liveness.judge_members(transfer); })) return;
  if (!agenda_.await([&] { return liveness.judge_removed(); })) return;
  if (!agenda_.await([&] { return liveness.judge_versions(releases_.newest(), transfer); })) return;
  if (!liveness.judge_elections() || !await_priority()) return;
  liveness.begin(ids, timeout_max());
  await_even(all_, {});
  // A node retries a failed snapshot after ten election timeouts.
  const TimePoint late = agenda_.now() + 20 * timeout_max();
  agenda_.await(
      [&] { return !settings_.has_snapshots || checks_.bounds().judge_snapshots_taken(agenda_.now() >= late); });
  checks_.sleep().begin(all_, timeout_max());
  // All requests must complete, even if the clocks of the nodes are 20 % too slow.
  agenda_.run_to(std::max(agenda_.now() + settings_.clients.timeout * 5 / 4, caretaker_.due()) + timeout_max());
  if (settings_.has(Fault::sleep)) agenda_.await([&] { return checks_.sleep().judge_rest(); });
}

bool Trial::await_priority() {
  // After transfers that did not last, a leader waits for up to 192 election timeouts, and its successor may too.
  return agenda_.await_within(250 * timeout_max(), "iL17", "no voter with the highest priority leads", [this] {
    const Configuration& members = checks_.ledger().history.committed_configuration().value;
    const NodeId leader = simulation_.leader();
    const auto is_higher = [&](const Peer& voter) {
      return attributes_of(members, voter.id).priority > attributes_of(members, leader).priority;
    };
    return members.attributes.empty() || (leader != NodeId{} && std::ranges::none_of(members.voters, is_higher));
  });
}

void Trial::turn_stamps_on() {
  for (const NodeId id : time_->turn_stamps_on()) {
    if (!await_repairs(all_)) return;
    cluster_.crash(id);
    cluster_.start(id);
    agenda_.run_for(timeout_max());
  }
}

void Trial::keep_time() {
  const auto write_in_pace = [this](TimePoint from) {
    time_->demand_pace(from);
    clients_.begin();
    agenda_.run_for(4 * timeout_max());
    time_->demand_pace(kNever);
    come_to_rest();
  };
  write_in_pace(agenda_.now() + timeout_max());
  // Nobody can tell that a reading of a clock is from before the step if it is on its way meanwhile.
  const auto sleeps = [this] {
    const NodeId leader = network_of(simulation_).is_idle() ? simulation_.leader() : NodeId{};
    return leader != NodeId{} && simulation_.status(leader).is_asleep;
  };
  if (!settings_.has(Fault::sleep) || !agenda_.run_until(sleeps, 20 * timeout_max()) || !sleeps()) return;
  agenda_.note({"clock.step_in_sleep", {}, {}, {}});
  time_->step_all_clocks();
  clients_.forget_progress();  // so that they begin with a write
  write_in_pace(agenda_.now());
}

void Trial::come_to_rest() {
  clients_.stop();
  agenda_.run_for(settings_.clients.wait_max() * 5 / 4 + timeout_max());
  checks_.liveness().begin(cluster_.ids(), timeout_max());
  await_even(all_, {});
}

void Trial::await_even(const std::set<NodeId>& nodes, Duration allowance) {
  const Duration transfer = transfer_time(nodes);
  agenda_.await([&] { return checks_.liveness().judge_even(allowance + transfer); });
}

void Trial::audit() {
  if (clients_.requests_open() > 0) {
    agenda_.fail("iL2", {},
                 fmt::format("{} requests never completed; the oldest is {}", clients_.requests_open(),
                             clients_.oldest_request()));
  }
  if (caretaker_.requests_open() > 0) {
    agenda_.fail("iL2", {},
                 fmt::format("{} administrative requests never completed; the oldest is {}", caretaker_.requests_open(),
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
      agenda_.fail("iS7", {},
                   fmt::format("the states of nodes {} and {} differ after the same commands{}", first->value,
                               peer.id.value, service_.describe_state ? "" : kDescribeStateAdvice));
    }
  }
}

void Trial::back_up() {
  if (!settings_.has_snapshots) return;
  const bool restores = disaster_.due() && settings_.has(Fault::restore);
  if (!restores && !settings_.has(Fault::backup)) return;
  Random random = stream(settings_.seed, Purpose::backups);
  const std::vector<NodeId> members = core::members(checks_.ledger().history.committed_configuration().value);
  const NodeId at = members[random.below(members.size())];
  const std::size_t saved = backups_.saved().size();
  const Duration limit = 20 * timeout_max() + transfer_time({at});
  backups_.request(at, limit, {}, random.draw());
  agenda_.await_within(2 * limit, "iK2", fmt::format("node {} makes no backup", at.value),
                       [&] { return backups_.saved().size() > saved; });
}

void Trial::unwatch_checks() {
  for (Watcher* const watcher :
       std::initializer_list<Watcher*>{&checks_, this, &pairs_, &limits_, &nemesis_, &backups_})
    unwatch(simulation_, *watcher);
  for (const auto& workload : workloads_) unwatch(simulation_, *workload);
  watch(simulation_, checks_.mark_counter());
}

Duration Trial::timeout_max() const {
  // A timeout is at most twice the minimum. A clock may be 20 % too slow, and old messages may still be in flight.
  return settings_.simulation.core.election_timeout * 2 * 10 / 8 + 2 * latency_of(settings_);
}

Duration Trial::transfer_time(const std::set<NodeId>& nodes) const {
  std::uint64_t last = 0;
  std::uint64_t least = ~std::uint64_t{0};
  std::uint64_t unapplied = 0;
  for (const NodeId id : nodes) {
    const Status status = simulation_.status(id);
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
