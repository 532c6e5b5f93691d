// Stage: what all parts of a run of hosts share.
#pragma once

#include "base/expected.hpp"
#include "checks/verdicts.hpp"
#include "run/faults/kinds.hpp"
#include "run/waivers.hpp"
#include "simulation/simulated_events.hpp"
#include "simulation/watcher.hpp"

#include <libraft/testkit/simulate.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {

/// Returns the reason of the failure, or "done".
template <class T>
[[nodiscard]] std::string reason_or_done(const Expected<T>& result) {
  return result ? "done" : result.error().reason;
}

inline constexpr std::uint64_t kHosts = 6;
/// Some runs have the machines of a second cluster too. Their numbers follow those of the hosts, but their ids do not.
inline constexpr std::uint64_t kNeighbours = 3;
[[nodiscard]] inline bool is_neighbour(NodeId machine) {
  return machine.value > kHosts;
}
/// The operator creates the groups from 1 to this one.
inline constexpr std::uint64_t kGroups = 6;
inline constexpr std::size_t kFactor = 3;

// clang-format off
/// The purposes of random streams. Others are in simulation/.
enum class Draws : std::uint64_t {
  machine = 100, trial, nemesis, event, operations, mistakes, clients, ending, readers, drill, order, neighbours
};
// clang-format on

struct Stage {
  Service service;
  std::uint64_t seed = 0;
  bool specification = true;                           ///< see SimulateOptions
  Watcher* watcher = nullptr;                          ///< of group 1; the others have Watcher::of_group
  std::function<void(std::string_view)> on_line = {};  ///< gets the logs of the hosts, and the steps of the run

  std::set<Fault> kinds = {};  ///< that may strike
  bool has_operator = true;    ///< see SimulateOptions::placement
  GroupId held_group = {};     ///< its reader holds the log; may be zero
  bool stamps_commands = false;
  bool has_state_in_memory = false;  ///< see Settings
  Duration sleep_interval = std::chrono::seconds(3);
  std::size_t address_bytes = 0;  ///< at least; long ones make the states of the groups outgrow the mark of a log
  /// Otherwise the hosts have the default options, and no check watches them. So there can be hundreds of them.
  bool is_checked = true;
  std::uint64_t hosts = kHosts;
  EventHeap heap = {};
  Verdicts verdicts = {};
  Waivers waivers = {};
  std::map<std::string, std::uint64_t> marks = {};
  std::map<std::string, std::uint64_t> faults = {};
  std::vector<std::string> plan = {};  ///< the faults and mistakes so far, in words
  std::uint64_t crashes = 0;

  [[nodiscard]] TimePoint now() const { return heap.now(); }
  [[nodiscard]] RandomStream stream(Draws purpose, std::uint64_t place = 0) const {
    return {seed, static_cast<std::uint64_t>(purpose), place};
  }
  void fail(std::string_view invariant, std::string sentence) {
    verdicts.set_time(now());
    verdicts.report(invariant, {}, std::move(sentence));
  }
  [[nodiscard]] bool allows(Fault fault) const { return kinds.contains(fault); }
  [[nodiscard]] bool has_failed() const { return verdicts.has_violation(); }
  void trace(std::string_view line) const {
    if (on_line) on_line(line);
  }
  /// Counts a fault or a mistake.
  void strike(Fault kind, NodeId host) { strike(name_of(kind), host); }
  void strike(std::string_view kind, NodeId host) {
    ++faults[std::string(kind)];
    const auto milliseconds = std::chrono::floor<std::chrono::milliseconds>(now().time_since_epoch()).count();
    plan.push_back("at " + std::to_string(milliseconds) + " ms: " + std::string(kind) + " on host " +
                   std::to_string(host.value));
    trace(plan.back());
  }
};

}  // namespace libraft::testkit::placed
