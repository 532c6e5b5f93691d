// Cluster: the simulated nodes of one run and their state machines.
#pragma once

#include "checks/model.hpp"
#include "checks/state_check.hpp"
#include "run/agenda.hpp"
#include "run/faults/quirk.hpp"
#include "run/settings.hpp"
#include "run/waivers.hpp"
#include "simulation/simulated_disk.hpp"

#include <libraft/state_machine.hpp>
#include <libraft/testkit/simulation.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace libraft::testkit {

class Cluster {
 public:
  /// All three outlive the cluster.
  Cluster(const Service& service, const Settings& settings, Verdicts& verdicts);

  [[nodiscard]] const Service& service() const { return service_; }
  [[nodiscard]] const Settings& settings() const { return settings_; }
  [[nodiscard]] Agenda& agenda() { return agenda_; }

  [[nodiscard]] Simulation& simulation() { return simulation_; }
  [[nodiscard]] const Simulation& simulation() const { return simulation_; }
  [[nodiscard]] const std::vector<NodeId>& ids() const { return ids_; }

  /// Changes the options of each start, after all others. It may be empty.
  std::function<void(NodeOptions&)> adjust_last;

  void waive(Waiver waiver) { waivers_.insert(waiver); }
  [[nodiscard]] const Waivers& waivers() const { return waivers_; }

  void start(NodeId id);
  /// Crashes the node. Whether unsynced data is lost depends on the settings.
  void crash(NodeId id) { simulation_.crash(id, settings_.has(Fault::lost_writes) ? Unsynced::drawn : Unsynced::kept); }

  [[nodiscard]] bool is_up(NodeId id) const { return simulation_.is_up(id); }
  /// Returns whether the node is up and has not failed.
  [[nodiscard]] bool is_running(NodeId id) const;
  /// Returns whether a disk of the node has lost its power. If the node is paused, it crashes only when it runs again.
  [[nodiscard]] bool has_lost_power(NodeId id);
  /// How often the node was started. The number identifies its current life.
  [[nodiscard]] std::uint64_t lives(NodeId id) const { return lives_.at(id); }
  [[nodiscard]] bool has_disks() const { return has_disks_; }
  /// Returns whether the nodes can repair their storages. Otherwise, the faults that need this do nothing.
  [[nodiscard]] bool can_salvage() const { return can_salvage_; }
  /// From its next start on, the node has NodeOptions::cluster_exists, or has it no longer.
  void tell(NodeId id, bool cluster_exists);
  [[nodiscard]] const std::set<NodeId>& told() const { return told_; }
  [[nodiscard]] std::span<const NodeId> first_voters() const { return std::span(ids_).first(first_voters_); }
  /// Takes the step that errc::unsafe_growth names, except for the restarts. The cluster must exist.
  void tell_first_voters() { told_.insert(first_voters().begin(), first_voters().end()); }
  /// Returns true for a first voter whose last start was before it was told.
  [[nodiscard]] bool needs_restart(NodeId id) const {
    return id.value <= first_voters_ && told_.contains(id) && !started_told_.contains(id);
  }
  /// Returns true if no leader refuses so many voters with errc::unsafe_growth.
  [[nodiscard]] bool may_grow_to(std::size_t voters) const;
  /// From its next start on, the node has this NodeOptions::bootstrap.
  void give(NodeId id, Configuration bootstrap) { given_[id] = std::move(bootstrap); }
  /// From their next start on, all nodes have this CoreOptions::torn_write_patience.
  void set_patience(Duration patience) {
    patience_ = patience;
    accepts_losses_ = false;
  }
  [[nodiscard]] Duration patience() const { return patience_; }
  /// The administrator stops a machine that holds the cluster up. The cluster may take its time again from then on.
  void stop_obstacle(NodeId id, Waiver waiver);
  [[nodiscard]] TimePoint obstacle_stopped_at() const { return obstacle_stopped_at_; }
  void slow_disk_for_good(NodeId id);
  /// Stops the machine of the leader if it has such a disk, and answers only for entries that are on it.
  void stop_slow_leader();
  /// Gives all links their usual speed, without losses, and restores them.
  void heal_network();
  [[nodiscard]] bool has_durable_machines() const { return bool(service_.durable_machine); }
  [[nodiscard]] bool has_state_disk_faults() const { return has_durable_machines() && service_.handles_disk_errors; }
  /// Returns whether the disk of the state machine has been full or failing in this life of the node.
  [[nodiscard]] bool has_had_state_fault(NodeId id);
  /// Returns whether such a fault explains the failure.
  [[nodiscard]] bool is_state_disk_to_blame(NodeId id, const Failure& failure);
  /// Returns the current state as a snapshot, or as Service::describe_state gives it. The node must be up.
  [[nodiscard]] Result<std::string> state_of(NodeId id);
  /// Describes all nodes in one line.
  [[nodiscard]] std::string situation(const ConfigurationAt& members) const;
  /// Of the present state machine of the node, which has run.
  [[nodiscard]] Quirk& quirk(NodeId id) { return quirks_.at(id); }
  [[nodiscard]] bool offers_digest(NodeId id) { return machines_.at(id)->replica_digest().has_value(); }

 private:
  /// The operator calls accept_loss on each node that has no leader and abstains or repairs, now and then.
  void accept_losses();
  std::unique_ptr<StateMachine> make_machine(NodeId id);
  [[nodiscard]] SimulationOptions options() const;

  const Service& service_;
  const Settings& settings_;
  const bool has_disks_;
  const bool can_salvage_;
  Duration patience_;
  bool accepts_losses_;  // see Settings
  Waivers waivers_;
  std::size_t first_voters_;
  std::set<NodeId> told_;
  std::set<NodeId> started_told_;
  std::set<NodeId> slow_;
  TimePoint obstacle_stopped_at_;
  std::map<NodeId, Configuration> given_;
  std::vector<NodeId> ids_;
  std::map<NodeId, std::uint64_t> lives_;
  std::map<NodeId, StateMachine*> machines_;
  std::map<NodeId, Quirk> quirks_;
  Simulation simulation_;  // after the members that its nodes use
  Agenda agenda_;
};

/// Returns the current state as a snapshot.
[[nodiscard]] Result<std::string> state_of(StateMachine& machine);
/// A service that cannot open its state starts no node, so the faults of `disk` spare this call.
[[nodiscard]] std::unique_ptr<StateMachine> open_durable_machine(const Service& service, SimulatedDisk& disk);
/// Returns whether a fault of the disk of a state machine can cause this failure.
[[nodiscard]] bool fits_state_disk(const Failure& failure);
/// Returns an empty function if the bytes of the snapshots can be compared. Does not use `cluster` yet.
/// With `holds_log`, the snapshots contain a history that depends on the log of their node.
[[nodiscard]] DescribeState state_describer(const Service& service, Cluster* cluster, bool holds_log = false);

// The requests of a client, of nodes or of hosts. `own` is null if the functions of the service draw them.
/// Returns nullopt if the client sends a command instead.
[[nodiscard]] inline std::optional<std::string> next_query(const Service& service, ServiceClient* own, Random& random,
                                                           std::uint32_t reads_ppm) {
  if ((own == nullptr && !service.query) || !random.chance(reads_ppm)) return std::nullopt;
  return own != nullptr ? own->query(random) : service.query(random);
}
[[nodiscard]] inline Bytes next_command(const Service& service, ServiceClient* own, Random& random,
                                        std::uint64_t number) {
  return own != nullptr ? own->command(random, number) : service.command(random, number);
}

/// The base of all that acts in a run.
class Part {
 protected:
  explicit Part(Cluster& cluster) : cluster_(cluster) {}

  void fail(std::string_view invariant, NodeId node, std::string sentence) const {
    agenda_.fail(invariant, node, std::move(sentence));
  }
  void fail(std::string_view invariant, std::string sentence) const { fail(invariant, {}, std::move(sentence)); }
  [[nodiscard]] NodeId any_node(Random& random) const { return cluster_.ids()[random.below(cluster_.ids().size())]; }
  /// Draws a command beside those of the clients, whose numbers are lower.
  [[nodiscard]] Bytes draw_command(Random& random, std::uint64_t number) const {
    return next_command(service_, service_.client ? service_.client(1).get() : nullptr, random, number);
  }

  Cluster& cluster_;
  Simulation& simulation_ = cluster_.simulation();
  Agenda& agenda_ = cluster_.agenda();
  const Service& service_ = cluster_.service();
  const Settings& settings_ = cluster_.settings();
};

}  // namespace libraft::testkit
