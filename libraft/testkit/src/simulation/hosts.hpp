// Hosts: lets the machines of a Simulation run several groups, on one shared log and one endpoint each.
//
// Each group is a Simulation with its own nodes and watchers. The first one owns the time, the links and the machines,
// and takes all faults. The life of its node is that of the process: the log opens when this node starts, and the nodes
// of all groups end when it crashes or has stopped. The nodes of further groups also start and stop by themselves. The
// watchers of all groups hear what happens to the disk.
#pragma once

#include "simulation/log_folder.hpp"

#include <libraft/testkit/simulation.hpp>
#include <libraft/types.hpp>

#include <cstdint>

namespace libraft::testkit {

class SimulatedBudget;
class SimulatedLog;

inline constexpr GroupId kFirstGroup{1};

struct HostOptions {
  std::uint64_t log_bytes_goal = 0;  ///< see SharedLogOptions
  Duration turn_delay_max{};         ///< how long writes may wait for the next turn of the log
  Duration beat{};                   ///< see SimulatedEndpoints
  bool has_roster_files = false;     ///< the states of the groups outgrow the mark
};

/// Makes the nodes of `first` those of kFirstGroup. It must have disks, and no node may have started.
void make_hosts(Simulation& first, const HostOptions& options);
/// Moves the new simulation `guest` to the machines of `first`, which must outlive it. Start its nodes only where
/// `first` is up, and let time pass only through `first`.
void add_group(Simulation& first, Simulation& guest, GroupId group);
/// Tells the watchers of `guest` that its node, which is not up, has lost all data. Deletes those of its state machine.
void forget_replica(Simulation& guest, NodeId host);
[[nodiscard]] SimulatedLog& log_of(Simulation& first, NodeId host);
[[nodiscard]] const SimulatedBudget& budget_of(Simulation& first, NodeId host);
/// Returns the log that the node of any group uses, or null if the machines are no hosts.
[[nodiscard]] const SimulatedLog* find_log(const Simulation& simulation, NodeId host);

}  // namespace libraft::testkit
