// Settings: everything about a run that its seed decides before the run begins.
#pragma once

#include "base/limits.hpp"
#include "run/faults/kinds.hpp"

#include <libraft/testkit/simulate.hpp>
#include <libraft/testkit/simulation.hpp>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

namespace libraft::testkit {

/// No cluster sends its snapshots slower.
inline constexpr std::uint64_t kSnapshotBytesPerSecondMin = 32u << 10;

// clang-format off
/// Each purpose has its own stream of random numbers, so that a change of one does not affect the others.
enum class Purpose : std::uint64_t {
  knobs = 1, faults, clients, core, machines, alone, spares, maintenance, refounding, patience, relocation, sessions,
  comparisons, diverging, groups, accepted_losses = 17, stored_commits, plan = 100, client = 1000, machine = 2000,
  core_of_node = 3000, caretaker = 4000, release = 5000, blocks = 8000, full_start = 8500, storing = 9000, backups,
  disaster, last_copy = 9500, priorities = 9600, live_options, feed, bounded_reads, planned_work, order = 9700,
  wall_clock, old_data, late_start, restores
};
// clang-format on

/// Removes a random element from `left`, which must not be empty, and returns it.
template <class T>
T take_any(std::vector<T>& left, Random& random) {
  const auto at = left.begin() + static_cast<std::ptrdiff_t>(random.below(left.size()));
  T taken = std::move(*at);
  left.erase(at);
  return taken;
}

[[nodiscard]] inline std::string address_of(NodeId id) {
  return "node-" + std::to_string(id.value);
}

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

  /// The time until a client has a result or has stopped waiting.
  [[nodiscard]] Duration wait_max() const { return std::max(patience, timeout); }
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
  bool starts_lazily = false;        ///< each state machine has a durable index
  bool has_snapshots = true;         ///< see has_snapshots()
  bool has_state_in_memory = false;  ///< describing it needs no disk; see with_stored_state()
  Duration apply_stall_max = NodeOptions{}.apply_stall_max;
  bool waits_for_space = true;   ///< NodeOptions::no_space_max has its default
  bool is_patient = false;       ///< CoreOptions::torn_write_patience outlasts the faults
  bool accepts_losses = false;   ///< that option has its default, and an operator ends the wait in that time
  bool specification = true;     ///< compare each step of a core with the specification
  bool stamps_commands = false;  ///< see with_stamps()

  [[nodiscard]] bool has(Fault fault) const { return faults.contains(fault); }
  /// Lets `change` follow the earlier changes of the options of each node.
  void adjust(std::function<void(NodeId, NodeOptions&)> change) {
    simulation.adjust = [earlier = std::move(simulation.adjust), later = std::move(change)](NodeId id,
                                                                                            NodeOptions& node) {
      if (earlier) earlier(id, node);
      later(id, node);
    };
  }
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
