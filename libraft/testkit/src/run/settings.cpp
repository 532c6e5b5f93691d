// Draws swarm configurations: each fault is on or off, and each option has any value that `validate` allows.
#include "run/settings.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <array>
#include <bit>

namespace libraft::testkit {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::size_t kJobsMax = 1024;  // each is a thread

/// Draws the options of the core, down to one entry in a message and an empty cache.
base::CoreSettings draw_core(Random& random) {
  base::CoreSettings core;
  core.heartbeat_interval = random.log_between(milliseconds(10), milliseconds(200));
  core.election_timeout = core.heartbeat_interval * static_cast<int>(random.between(3, 12));
  core.pre_vote = !random.chance(200000);
  core.check_quorum = !random.chance(100000);
  core.append_bytes_max = random.log_between(1, 1u << 20);
  core.append_entries_max = random.log_between(1, 4096);
  core.in_flight_bytes_max = core.append_bytes_max + random.log_between(1, 1u << 22);
  core.in_flight_messages_max = random.log_between(1, 64);
  // As small as a few entries. Then most proposals are refused.
  core.command_bytes_max = random.chance(300000) ? 800 : random.log_between(800, 1u << 20);
  core.uncommitted_bytes_max = core.command_bytes_max + random.log_between(1, 1u << 22);
  core.entry_cache_bytes = random.chance(300000) ? 0 : random.log_between(1, 1u << 22);
  core.apply_entries_max = random.log_between(1, 1024);
  core.apply_bytes_max = random.log_between(1, 1u << 22);
  core.reads_waiting_max = random.log_between(1, 65536);
  core.snapshot_after_entries = random.chance(250000) ? 0 : random.log_between(3, 1000);
  core.snapshot_after_bytes = random.chance(500000) ? 0 : random.log_between(64, 1u << 20);
  core.snapshot_growth_factor = random.between(1, 4);
  core.trailing_entries = random.chance(300000) ? 0 : random.log_between(1, 1000);
  core.trailing_entries_for_followers_max = random.chance(300000) ? 0 : random.log_between(1, 10000);
  core.trailing_bytes_max = core.append_bytes_max;  // the least that is allowed, which is random already
  core.snapshot_chunk_bytes = random.log_between(64, 256u << 10);
  core.snapshot_chunks_in_flight_max = random.log_between(1, 64);
  core.snapshot_bytes_per_second_max =
      random.chance(800000) ? 0 : random.log_between(kSnapshotBytesPerSecondMin, 1u << 20);
  return core;
}

/// Makes the window large enough for the load. With a window of one entry on a slow network, all requests would time
/// out, and the run would test nothing.
void open_window(base::CoreSettings& core, Duration latency, Duration interval) {
  constexpr std::size_t kEntryBytes = 128;
  const auto trips = static_cast<std::size_t>(latency / interval) + 1;
  const std::size_t entries = 3 * trips;
  const std::size_t by_message = std::min(core.append_entries_max, core.append_bytes_max / kEntryBytes + 1);
  core.in_flight_messages_max = std::max(core.in_flight_messages_max, entries / by_message + 1);
  core.in_flight_bytes_max = std::max(core.in_flight_bytes_max, core.append_bytes_max + entries * kEntryBytes);
}

ClientSettings draw_clients(Random& random, Duration latency) {
  ClientSettings clients;
  clients.count = random.between(2, 10);
  const std::uint64_t each_second = random.log_between(12, 60);  // operations of all clients
  clients.interval = Duration(seconds(1)) * static_cast<int>(clients.count) / static_cast<int>(each_second);
  clients.reads_ppm = static_cast<std::uint32_t>(random.between(50000, 600000));
  clients.local_ppm = static_cast<std::uint32_t>(random.between(0, 500000));
  clients.timeout = latency + random.log_between(milliseconds(100), seconds(5));
  clients.patience = latency + random.log_between(milliseconds(100), seconds(8));
  clients.wrong_node_ppm = static_cast<std::uint32_t>(random.log_between(1000, 200000));
  clients.index_ppm = static_cast<std::uint32_t>(random.between(0, 100000));
  clients.again_ppm = static_cast<std::uint32_t>(random.between(0, 1000000));
  clients.spread_ppm = static_cast<std::uint32_t>(random.between(0, 1000000));
  return clients;
}

/// Draws all values, even those of faults that are off. So switching a fault on or off does not change the others.
void draw_network(Random& random, Settings& settings) {
  const auto part = [&](std::uint64_t high) { return static_cast<std::uint32_t>(random.log_between(100, high)); };
  LinkFaults drawn;
  drawn.loss_ppm = part(300000);
  drawn.burst_ppm = part(20000);
  drawn.burst_end_ppm = static_cast<std::uint32_t>(random.log_between(10000, 500000));
  drawn.duplication_ppm = part(500000);
  drawn.corruption_ppm = part(50000);
  drawn.truncation_ppm = part(50000);
  drawn.delay_max = random.log_between(milliseconds(2), milliseconds(200));
  drawn.tail_ppm = part(100000);
  drawn.tail_max = random.log_between(milliseconds(100), seconds(10));
  const Duration quick = random.log_between(microseconds(60), milliseconds(2));
  const Duration work = random.log_between(microseconds(10), microseconds(500));
  const Duration slow_work = random.log_between(milliseconds(1), milliseconds(4));

  LinkFaults& links = settings.links;
  if (settings.has(Fault::loss)) links.loss_ppm = drawn.loss_ppm;
  if (settings.has(Fault::burst_loss)) {
    links.burst_ppm = drawn.burst_ppm;
    links.burst_end_ppm = drawn.burst_end_ppm;
  }
  if (settings.has(Fault::duplication)) links.duplication_ppm = drawn.duplication_ppm;
  if (settings.has(Fault::corruption)) links.corruption_ppm = drawn.corruption_ppm;
  if (settings.has(Fault::truncation)) links.truncation_ppm = drawn.truncation_ppm;
  if (settings.has(Fault::delay_tail)) {
    links.tail_ppm = drawn.tail_ppm;
    links.tail_max = drawn.tail_max;
  }
  links.delay_max = settings.has(Fault::delay) ? drawn.delay_max : quick;
  // Links between regions are long, but steady.
  if (settings.has(Fault::delay) && drawn.delay_max <= milliseconds(100) && random.below(2) == 0)
    links.delay_min = drawn.delay_max * 9 / 10;
  settings.simulation.message_delay_max = quick;
  settings.simulation.work_delay_max = settings.has(Fault::slow_work) ? slow_work : work;
}

/// If members change, some nodes join later.
void draw_spares(Settings& settings, bool is_size_given) {
  constexpr std::size_t kNodesMax = 9;
  SimulationOptions& simulation = settings.simulation;
  const std::size_t spares = stream(settings.seed, Purpose::spares).below(4);
  const bool changes = settings.faults.contains(Fault::membership) || settings.faults.contains(Fault::address);
  if (!changes || spares == 0) return;
  if (!is_size_given) simulation.nodes = std::min(simulation.nodes + spares, kNodesMax);
  simulation.first_voters = simulation.nodes > spares ? simulation.nodes - spares : 1;
}

void draw_machines(Settings& settings) {
  for (std::uint64_t id = 1; id <= settings.simulation.nodes; ++id) {
    Random random = stream(settings.seed, Purpose::machine, id);
    const Duration skew = random.log_between(milliseconds(1), std::chrono::hours(24 * 365));
    const auto drift = static_cast<std::int32_t>(random.log_between(10, 200000)) * (random.chance(500000) ? 1 : -1);
    const Duration late = random.log_between(microseconds(10), milliseconds(10));
    MachineSettings machine;
    if (settings.has(Fault::skew)) machine.skew = skew;
    if (settings.has(Fault::drift)) machine.drift_ppm = drift;
    if (settings.has(Fault::late_timers)) machine.timer_delay = late;
    settings.machines.push_back(machine);
  }
}

/// Gives a node its own options, where nodes of one cluster may differ. Returns its own limits.
base::Limits mix_options(std::uint64_t seed, bool is_mixed, Duration work, base::Limits limits, NodeId id,
                         NodeOptions& options) {
  Random random = stream(seed, Purpose::core_of_node, id.value);
  if (is_mixed) {
    base::CoreSettings own = draw_core(random);
    own.heartbeat_interval = options.core.heartbeat_interval;
    own.election_timeout = options.core.election_timeout;
    own.pre_vote = options.core.pre_vote;
    own.check_quorum = options.core.check_quorum;
    own.torn_write_patience = options.core.torn_write_patience;
    own.commit_stall_max = options.core.commit_stall_max;
    own.in_flight_messages_max = std::max(own.in_flight_messages_max, limits.in_flight_messages_max);
    own.in_flight_bytes_max =
        std::max(own.in_flight_bytes_max, own.append_bytes_max + options.core.in_flight_bytes_max);
    own.append_entries_max = std::max(own.append_entries_max, options.core.append_entries_max);
    options.core = own;
    limits = own;
  }
  limits.write_bytes_max = random.log_between(1, 4u << 20);
  options.inbox_messages_max = random.log_between(32, 65536);
  options.inbox_bytes_max = options.core.command_bytes_max + random.log_between(1u << 14, 64u << 20);
  options.disk_stall_max = 50 * work + random.log_between(milliseconds(50), seconds(10));
  limits.no_space_retry_interval = random.log_between(milliseconds(10), seconds(1));
  options.no_space_max = random.log_between(milliseconds(500), seconds(60));
  options.core.snapshot_bytes_per_trailing_entry = random.chance(500000) ? 0 : random.log_between(64, 64u << 10);
  return limits;
}

/// A scrub makes a few passes in a run. Without one, only a read or a start finds damage.
void draw_maintenance(Settings& settings) {
  Random random = stream(settings.seed, Purpose::maintenance);
  settings.scrub_pause = random.log_between(seconds(1), seconds(20));
  settings.scrub_bytes_per_second = random.chance(200000) ? 0 : random.log_between(32u << 10, 4u << 20);
  Duration& patience = settings.simulation.core.torn_write_patience;
  patience = random.chance(100000) ? Duration::zero() : random.log_between(milliseconds(100), seconds(30));
  const bool tears = settings.faults.contains(Fault::garbled_sector) || settings.faults.contains(Fault::rot);
  settings.is_patient = tears && random.chance(400000);
  settings.starts_lazily = stream(~settings.seed, Purpose::maintenance).chance(200000);
  // Clocks drift and jump, so it is far longer than the faults of any run.
  if (settings.is_patient) patience = std::chrono::minutes(10);
  settings.accepts_losses =
      tears && !settings.is_patient && stream(settings.seed, Purpose::accepted_losses).chance(300000);
  // The operator looks four times in this time. The node then waits for ten timeouts, which may have doubled.
  if (settings.accepts_losses) patience = 30 * settings.simulation.core.election_timeout;
}

/// Draws the bounds after which a node gives way. They are short enough for the limits of LivenessCheck.
void draw_patience(Settings& settings) {
  Random random = stream(settings.seed, Purpose::patience);
  CoreOptions& core = settings.simulation.core;
  core.commit_stall_max = core.election_timeout * static_cast<int>(random.between(1, 10));
  settings.apply_stall_max = core.election_timeout * static_cast<int>(random.between(2, 10));
  settings.waits_for_space = random.chance(600000) || settings.faults.contains(Fault::small_volume);
}

void draw_sessions(Settings& settings) {
  Random random = stream(settings.seed, Purpose::sessions);
  if (random.chance(500000)) return;
  ClientSettings& clients = settings.clients;
  clients.submit_ppm = random.chance(500000) ? 1000000 : static_cast<std::uint32_t>(random.between(100000, 900000));
  clients.session_ppm = static_cast<std::uint32_t>(random.between(0, 1000000));
  clients.has_few_sessions = random.chance(300000);
  const std::size_t count = random.between(1, 8);
  const std::size_t bytes = random.log_between(100, 4000);
  // Snapshots must stay within the size that the liveness checks assume.
  settings.adjust([are_few = clients.has_few_sessions, count, bytes](NodeId, NodeOptions& node) {
    node.session_replies_bytes_max = are_few ? bytes : 256u << 10;
    if (are_few) node.sessions_max = count;
  });
}

/// The nodes stop at any difference, so a false alarm fails the run.
void draw_comparisons(Settings& settings) {
  const CoreOptions& core = settings.simulation.core;
  Random random = stream(settings.seed, Purpose::comparisons);
  const Duration interval = settings.faults.contains(Fault::divergence)
                                ? random.log_between(core.heartbeat_interval, 2 * core.election_timeout)
                                : Duration::max();
  settings.adjust([interval](NodeId, NodeOptions& node) {
    node.compare_interval = interval;
    node.on_different_replies = OnDivergence::stop;
  });
}

/// Draws what the nodes of a host of many groups do. A sleep is short enough for the limits of LivenessCheck.
void draw_group_options(Settings& settings) {
  SimulationOptions& simulation = settings.simulation;
  CoreOptions& core = simulation.core;
  Random random = stream(settings.seed, Purpose::groups);
  const bool sleeps = settings.faults.contains(Fault::sleep);
  if (sleeps) core.election_timeout = std::max(core.election_timeout, 4 * core.heartbeat_interval);
  const Duration interval = random.between(core.election_timeout, 2 * core.election_timeout);
  std::optional<NodeId> preferred;
  if (settings.faults.contains(Fault::preferred_leader)) preferred = NodeId{random.between(1, simulation.nodes)};
  simulation.begins_writes = settings.faults.contains(Fault::async_writes);
  settings.adjust([sleeps, interval, preferred](NodeId, NodeOptions& node) {
    if (sleeps) node.sleep_interval = interval;
    node.preferred_leader = preferred;
  });
}

/// Moderate faults and default options, the same for every seed. Used to measure speed.
void make_fixed(Settings& settings) {
  SimulationOptions& simulation = settings.simulation;
  simulation.nodes = 5;
  simulation.core.heartbeat_interval = milliseconds(100);
  simulation.core.election_timeout = seconds(1);
  simulation.core.snapshot_after_entries = 1000;
  simulation.core.trailing_entries = 500;
  settings.links.loss_ppm = settings.faults.contains(Fault::loss) ? 10000 : 0;
  settings.links.duplication_ppm = settings.faults.contains(Fault::duplication) ? 10000 : 0;
  settings.links.delay_max = settings.faults.contains(Fault::delay) ? milliseconds(10) : milliseconds(2);
  settings.clients.count = 10;
  // Slightly more than 50 operations a second, because the clients stop before the end of the run.
  settings.clients.interval = milliseconds(160);
  settings.clients.keeps_pace = true;
  settings.under_faults = seconds(60);
}

}  // namespace

Duration latency_of(const Settings& settings) {
  return 4 * settings.links.delay_max + 20 * settings.simulation.work_delay_max;
}

std::set<Fault> faults_of(std::uint64_t seed, const SimulateOptions& options) {
  constexpr std::array kFixed{Fault::loss,      Fault::duplication, Fault::delay, Fault::lost_writes,    Fault::skew,
                              Fault::partition, Fault::one_way,     Fault::crash, Fault::crash_in_write, Fault::pause};
  std::set<Fault> faults;
  for (const KindOfFault& kind : kFaultKinds) {
    Random random = stream(seed, Purpose::faults, static_cast<std::uint64_t>(kind.fault) << 8);
    const bool is_usual = options.hosts && kind.fault == Fault::crash_in_write;
    const bool is_on = options.faults          ? std::ranges::contains(*options.faults, kind.name)
                       : options.fixed_profile ? std::ranges::contains(kFixed, kind.fault)
                                               : is_usual || random.chance(std::uint64_t{kind.percent} * 10000);
    if (is_on && kind.is_known(options.hosts)) faults.insert(kind.fault);
  }
  return faults;
}

std::vector<FaultKind> fault_kinds() {
  std::vector<FaultKind> kinds;
  for (const KindOfFault& kind : kFaultKinds) kinds.push_back({kind.name, kind.description});
  return kinds;
}

std::string validate(const Service& service, const SimulateOptions& options) {
  if (service.machine && service.durable_machine)
    return "Set only one of Service::machine and Service::durable_machine.";
  if (service.client && (service.command || service.query))
    return "Service::client replaces Service::command and Service::query. Do not set them too.";
  if (!service.machine && !service.durable_machine) return "Service::machine is missing.";
  if (!service.command && !service.client) return "Service::command is missing.";
  if (!service.storage.make && !service.memory) return "Service::storage.make and Service::memory are both missing.";
  if (options.nodes && (*options.nodes == 0 || *options.nodes > 9)) return "A cluster has 1 to 9 nodes.";
  if (options.seconds && !(*options.seconds > 0 && *options.seconds <= 3600))
    return "A run has more than 0 and at most 3600 seconds with faults.";
  if (options.seeds && *options.seeds == 0) return "The number of seeds must not be zero.";
  if (options.jobs > kJobsMax) return fmt::format("At most {} runs can be parallel.", kJobsMax);
  if (options.minutes && !(*options.minutes >= 0)) return "The number of minutes must not be negative.";
  for (const std::string& name : options.faults.value_or(std::vector<std::string>{})) {
    const auto kind = std::ranges::find(kFaultKinds, name, &KindOfFault::name);
    if (kind == kFaultKinds.end())
      return fmt::format("There is no fault named \"{}\". See fault_kinds(), or {} --faults list.", name,
                         options.replay_command.empty() ? "raft_sim" : options.replay_command);
    if (options.hosts && !kind->is_known(true)) return "Hosts do not have the fault " + name + ".";
  }
  if (options.placement == true && !options.hosts) return "A placement needs hosts.";
  if (options.placement == true && !has_snapshots(service)) return "A run with a placement needs snapshots.";
  if (options.hosts && options.nodes && (*options.nodes < 3 || *options.nodes > 5))
    return "A run of hosts begins with 3 to 5 of them.";
  if (options.hosts && options.fixed_profile) return "The fixed profile has no hosts.";
  return {};
}

bool has_snapshots(const Service& service) try {
  if (!service.describe_state) return true;
  FaultFileSystem files;
  const auto machine = service.durable_machine ? service.durable_machine(files) : service.machine();
  return !machine || machine->durable_state() != nullptr || machine->begin_snapshot() != nullptr;
} catch (...) {
  return true;  // the run reports the exception
}

Settings settings_of(std::uint64_t seed, const SimulateOptions& options) {
  Settings settings;
  settings.seed = seed;
  settings.specification = options.specification;
  settings.faults = faults_of(seed, options);
  settings.simulation.seed = seed;
  Random knobs = stream(seed, Purpose::knobs);
  if (options.fixed_profile) {
    make_fixed(settings);
  } else {
    constexpr std::array<std::size_t, 8> kNodes{3, 3, 3, 5, 5, 4, 2, 7};
    settings.simulation.nodes = kNodes[knobs.below(kNodes.size())];
    settings.under_faults = knobs.between(seconds(40), seconds(90));
    draw_network(knobs, settings);
    Random of_core = stream(seed, Purpose::core);
    base::CoreSettings core = draw_core(of_core);
    // Elections need nodes that answer within the timeout.
    core.election_timeout = std::max(core.election_timeout, 40 * settings.simulation.work_delay_max);
    Random clients = stream(seed, Purpose::clients);
    settings.clients = draw_clients(clients, latency_of(settings));
    open_window(core, latency_of(settings), settings.clients.interval / static_cast<int>(settings.clients.count));
    settings.simulation.core = core;
    settings.limits = core;
  }
  constexpr std::uint32_t kAlonePpm = 30000;
  if (!options.fixed_profile && stream(seed, Purpose::alone).chance(kAlonePpm)) settings.simulation.nodes = 1;
  if (options.nodes) settings.simulation.nodes = *options.nodes;
  draw_spares(settings, options.nodes.has_value());
  draw_machines(settings);
  if (!options.fixed_profile) {
    draw_maintenance(settings);
    draw_patience(settings);
    const auto mix = std::bind_front(mix_options, seed, settings.faults.contains(Fault::mixed_options),
                                     settings.simulation.work_delay_max, settings.limits);
    Random commits = stream(seed, Purpose::stored_commits);
    const Duration delay = commits.chance(200000) ? commits.log_between(milliseconds(20), seconds(1)) : Duration::max();
    settings.limits_of = [mix, delay](NodeId id) {
      NodeOptions unused;
      base::Limits limits = mix(id, unused);
      limits.commit_store_delay = delay;
      return limits;
    };
    settings.simulation.adjust = [mix, scrub = settings.scrub_bytes_per_second, pause = settings.scrub_pause,
                                  apply_stall_max = settings.apply_stall_max,
                                  waits_for_space = settings.waits_for_space](NodeId id, NodeOptions& node) {
      mix(id, node);
      node.scrub_bytes_per_second = scrub;
      node.scrub_pause = pause;
      node.apply_stall_max = apply_stall_max;
      if (waits_for_space) node.no_space_max = Duration::max();
    };
    draw_sessions(settings);
  }
  draw_comparisons(settings);
  draw_group_options(settings);
  if (options.seconds)
    settings.under_faults = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(*options.seconds));
  return settings;
}

std::string to_string(const Settings& settings) {
  const SimulationOptions& simulation = settings.simulation;
  const CoreOptions& core = simulation.core;
  const auto ms = [](Duration duration) { return static_cast<double>(duration.count()) / 1e6; };
  const std::size_t spares = simulation.first_voters == 0 ? 0 : simulation.nodes - simulation.first_voters;
  std::string text = fmt::format(
      "seed {}: {} nodes{}, {:.1f} s of faults, {} clients with one operation every {:.1f} ms\n", settings.seed,
      simulation.nodes, spares == 0 ? "" : fmt::format(" ({} of them may join later)", spares),
      ms(settings.under_faults) / 1000, settings.clients.count, ms(settings.clients.interval));
  text += "faults:";
  for (const Fault fault : settings.faults) text += fmt::format(" {}", name_of(fault));
  text += fmt::format("\nnetwork: loss {} ppm, duplication {} ppm, delay up to {:.3f} ms, work up to {:.3f} ms\n",
                      settings.links.loss_ppm, settings.links.duplication_ppm, ms(settings.links.delay_max),
                      ms(simulation.work_delay_max));
  text += fmt::format(
      "core: heartbeat {:.1f} ms, election {:.1f} ms, pre_vote {}, check_quorum {}, append {} entries {} bytes, "
      "in flight {} messages, apply {} entries, cache {} bytes, snapshot after {} entries, trailing {}, chunk {} "
      "bytes\n",
      ms(core.heartbeat_interval), ms(core.election_timeout), core.pre_vote, core.check_quorum, core.append_entries_max,
      core.append_bytes_max, settings.limits.in_flight_messages_max, settings.limits.apply_entries_max,
      core.entry_cache_bytes, core.snapshot_after_entries, core.trailing_entries, settings.limits.snapshot_chunk_bytes);
  text += fmt::format("maintenance: scrub {} bytes a second after {:.1f} ms, grace period {:.1f} ms\n",
                      settings.scrub_bytes_per_second, ms(settings.scrub_pause), ms(core.torn_write_patience));
  if (settings.starts_lazily) text += "each state machine has a durable index, so nodes with a scrub start lazily\n";
  return text;
}

// Uses integers only, because the results of std::log differ between C libraries.
std::uint64_t Random::log_between(std::uint64_t low, std::uint64_t high) {
  const auto low_width = static_cast<std::uint64_t>(std::bit_width(low));
  const auto high_width = static_cast<std::uint64_t>(std::bit_width(high));
  const std::uint64_t width = between(low_width, high_width);
  const std::uint64_t first = std::max(low, std::uint64_t{1} << (width - 1));
  const std::uint64_t last = std::min(high, (std::uint64_t{1} << (width - 1)) * 2 - 1);
  return between(first, last);
}

}  // namespace libraft::testkit
