// Settings: everything about a run that its seed decides before the run begins.
#pragma once

#include "base/limits.hpp"
#include "simulation/hosts.hpp"

#include <libraft/testkit/simulate.hpp>
#include <libraft/testkit/simulation.hpp>

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit {

/// No cluster sends its snapshots slower.
inline constexpr std::uint64_t kSnapshotBytesPerSecondMin = 32u << 10;

/// The kinds of faults. The first ones last for the whole run, such as a lossy network. The others strike at certain
/// times.
enum class Fault : std::uint8_t {
  loss,
  burst_loss,
  duplication,
  delay,
  delay_tail,
  corruption,
  truncation,
  lost_writes,
  slow_work,
  skew,
  drift,
  late_timers,
  mixed_options,
  partition,  // the first one that strikes at certain times
  one_way,
  partial,
  ring,
  flapping,
  clog,
  slow_link,
  crash,
  crash_in_write,
  crash_loop,
  power_cut,
  pause,
  slow_node,
  transfer,
  snapshot,
  sync_error,
  write_error,
  no_space,
  disk_stall,
  slow_disk,
  flip,
  clock_jump,
  stop,
  lost_entries,
  membership,
  lost_disk,
  upgrade,
  rot,  // from here to wiped_founders, they need Storage::salvage
  lost_tail,
  garbled_sector,
  snapshot_rot,
  old_copy,
  deleted_folder,
  swapped_disk,
  wiped_founders,  // strikes once, after all other checks
  crash_after_vote,
  large_loss,  // from here to small_volume, they can also be the permanent fault of a node
  hung_machine,
  small_volume,
  address,  // from here on, each has a phase of its own
  divergence,
  sleep,  // from here to async_writes, they last for the whole run
  preferred_leader,
  async_writes,
  group_restart,  // from here to group_turnover, they strike the further groups of hosts
  group_discard,
  group_turnover,
  state_error,  // this and the next one need Service::handles_disk_errors
  state_no_space,
  backup,
  restore,  // this and the next one share a last phase
  recover,
  late_boots,
  last_copy,   // strikes once, when all else is healed
  suspend,     // changes some pauses
  priorities,  // from here on, they are workloads that last as long as the faults
  live_options,
  feed,
  bounded_reads,
  maintenance,  // no workload, but a phase when all else is healed
  order,
  wall_clock,
  old_data,     // no workload, but the state of the disks before the first start
  bad_restore,  // strikes when a node has installed a snapshot
};
inline constexpr std::size_t kFaults = static_cast<std::size_t>(Fault::bad_restore) + 1;
inline constexpr std::size_t kFaultsOfTheWholeRun = static_cast<std::size_t>(Fault::partition);
[[nodiscard]] constexpr bool needs_hosts(Fault fault) {
  return fault >= Fault::group_restart && fault <= Fault::group_turnover;
}
[[nodiscard]] constexpr bool strikes_state_disk(Fault fault) {
  return fault == Fault::state_error || fault == Fault::state_no_space;
}
[[nodiscard]] constexpr bool is_of_the_whole_run(Fault fault) {
  return static_cast<std::size_t>(fault) < kFaultsOfTheWholeRun ||
         (fault >= Fault::sleep && fault <= Fault::async_writes) || fault >= Fault::priorities;
}

[[nodiscard]] std::string_view name_of(Fault fault);
[[nodiscard]] std::optional<Fault> fault_named(std::string_view name);

/// Each purpose has its own stream of random numbers, so that a change of one does not affect the others.
enum class Purpose : std::uint64_t {
  knobs = 1,
  faults,
  clients,
  core,
  machines,
  alone,
  spares,
  maintenance,
  refounding,
  patience,
  relocation,
  sessions,
  comparisons,
  diverging,
  groups,
  hosts,
  accepted_losses,
  stored_commits,
  plan = 100,
  client = 1000,
  machine = 2000,
  core_of_node = 3000,
  caretaker = 4000,
  release = 5000,
  guest = 6000,
  opening = 7000,
  blocks = 8000,
  full_start = 8500,
  storing = 9000,
  backups,
  disaster,
  last_copy = 9500,
  priorities = 9600,
  live_options,
  feed,
  bounded_reads,
  planned_work,
  order = 9700,
  wall_clock,
  old_data,
  late_start,
  restores
};
[[nodiscard]] inline Random stream(std::uint64_t seed, Purpose purpose, std::uint64_t part = 0) {
  return Random(seed, static_cast<std::uint64_t>(purpose) + part);
}

/// The load of the clients.
struct ClientSettings {
  std::uint64_t count = 4;
  Duration interval = std::chrono::milliseconds(200);  ///< between two operations of one client
  std::uint32_t reads_ppm = 300000;
  std::uint32_t local_ppm = 200000;                    ///< the share of reads that only need the local state
  Duration timeout = std::chrono::seconds(3);          ///< the timeout that the node gets with each request
  Duration patience = std::chrono::seconds(4);         ///< the client stops waiting after this time
  Duration retry_max = std::chrono::milliseconds(50);  ///< the longest pause after an error
  std::uint32_t wrong_node_ppm = 50000;                ///< how often a client sends an operation to a random node
  std::uint32_t spread_ppm = 0;                        ///< the share of linearizable reads that go to a random node
  std::uint32_t index_ppm = 0;    ///< the share of read_index among the operations that are not queries
  std::uint32_t again_ppm = 0;    ///< how often a client repeats a write that was not acknowledged
  bool keeps_pace = false;        ///< after errors, clients catch up with their schedule
  std::uint32_t submit_ppm = 0;   ///< the share of writes that use submit(), if the service allows it
  std::uint32_t session_ppm = 0;  ///< the share of those that name their client
  bool has_few_sessions = false;  ///< sessions and replies expire all the time
};

/// The clock of one machine, for the whole run.
struct MachineSettings {
  Duration skew{};
  std::int32_t drift_ppm = 0;
  Duration timer_delay{};
};

struct Settings {
  std::uint64_t seed = 1;
  SimulationOptions simulation;  ///< its network applies after healing; `links` applies before
  base::Limits limits;           ///< of the cluster; the time limits of a run assume them
  std::function<base::Limits(NodeId)> limits_of = [](NodeId) { return base::Limits{}; };  ///< of each node
  LinkFaults links;
  std::vector<MachineSettings> machines;  ///< by id
  std::set<Fault> faults;
  Duration under_faults = std::chrono::seconds(60);
  ClientSettings clients;
  std::uint64_t scrub_bytes_per_second = NodeOptions{}.scrub_bytes_per_second;
  Duration scrub_pause = NodeOptions{}.scrub_pause;
  bool starts_lazily = false;  ///< each state machine has a durable index
  bool has_snapshots = true;   ///< see has_snapshots()
  Duration apply_stall_max = NodeOptions{}.apply_stall_max;
  bool waits_for_space = true;       ///< NodeOptions::no_space_max has its default
  bool is_patient = false;           ///< CoreOptions::torn_write_patience outlasts the faults
  bool accepts_losses = false;       ///< that option has its default, and an operator ends the wait in that time
  bool specification = true;         ///< compare each step of a core with the specification
  bool stamps_commands = false;      ///< see with_stamps()
  Duration guest_sleep{};            ///< NodeOptions::sleep_interval of a further group on hosts
  std::optional<HostOptions> hosts;  ///< nullopt: each machine runs one node
};

/// The longest time that a write needs if no message is lost.
[[nodiscard]] Duration latency_of(const Settings& settings);

/// Returns false if the state machine has neither snapshots nor a DurableState. Such a service needs
/// Service::describe_state, so no other one is examined.
[[nodiscard]] bool has_snapshots(const Service& service);
/// Draws the settings from the seed and applies the options.
[[nodiscard]] Settings settings_of(std::uint64_t seed, const SimulateOptions& options);
/// Describes the settings in a few lines.
[[nodiscard]] std::string to_string(const Settings& settings);

}  // namespace libraft::testkit
