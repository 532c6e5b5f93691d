// Plan: the faults of a run that strike at certain times. The seed decides all of them before the run begins, so a plan
// can be printed, reduced and repeated.
#pragma once

#include "run/settings.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace libraft::testkit {

/// A fault with a beginning and an end. `draw` decides which nodes it affects; see target_of().
struct FaultEvent {
  std::uint64_t number = 0;  ///< its place in the complete plan of the seed
  Duration at{};             ///< since the beginning of the run
  Fault fault = Fault::crash;
  Duration lasts{};
  std::uint64_t draw = 0;

  friend bool operator==(const FaultEvent&, const FaultEvent&) = default;
};

using Plan = std::vector<FaultEvent>;

/// Draws the plan, ordered by time. It contains only the kinds of faults in `settings`, and only the events that
/// `options` keep. An event and its number do not depend on the rest of the plan.
[[nodiscard]] Plan plan_of(const Settings& settings, const SimulateOptions& options);

/// "#12 3.201 s process.crash for 0.415 s: node 3"
[[nodiscard]] std::string to_string(const FaultEvent& event, std::size_t nodes);

/// The nodes that an event affects.
struct Target {
  NodeId node;               ///< zero: the leader at that time
  NodeId other;              ///< the other end of a link
  std::uint64_t group = 0;   ///< one bit for each node; the lowest bit is node 1
  std::uint64_t count = 0;   ///< meaning depends on the fault
  bool is_incoming = false;  ///< for a one-way fault: the node cannot receive, instead of cannot send
  bool is_after_rename =
      false;  ///< for a crash in a write: `count` begins at the next rename, which often publishes data
};
[[nodiscard]] Target target_of(const FaultEvent& event, std::size_t nodes);

}  // namespace libraft::testkit
