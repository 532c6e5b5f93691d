// Cluster: the simulated nodes of one run and their state machines.
#pragma once

#include "checks/model.hpp"
#include "checks/state_check.hpp"
#include "run/faults/quirk.hpp"
#include "run/settings.hpp"
#include "run/waivers.hpp"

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
  /// With `first`, the nodes are the further group `group` on its hosts.
  Cluster(const Service& service, const Settings& settings, Cluster* first = nullptr, GroupId group = {});

  [[nodiscard]] Simulation& simulation() { return simulation_; }
  [[nodiscard]] const Simulation& simulation() const { return simulation_; }
  [[nodiscard]] const std::vector<NodeId>& ids() const { return ids_; }

  /// Changes the options of each start, after all others. It may be empty.
  std::function<void(NodeOptions&)> adjust_last;

  /// Notes that the run uses a waiver. All groups of a run share their waivers.
  void waive(Waiver waiver) { (first_ != nullptr ? first_ : this)->waivers_.insert(waiver); }
  /// Those of the whole run, if this is the first group.
  [[nodiscard]] const Waivers& waivers() const { return waivers_; }

  void start(NodeId id);
  /// Crashes the node. Whether unsynced data is lost depends on the settings.
  void crash(NodeId id) { simulation_.crash(id, loses_writes_ ? Unsynced::drawn : Unsynced::kept); }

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
  /// See SimulatedLog::has_unread_damage. False unless the machines are hosts.
  [[nodiscard]] bool has_unread_damage(NodeId id) const;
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
  /// The administrator stops a machine that holds a group up. Each group may take its time again from then on.
  void stop_obstacle(NodeId id, Waiver waiver);
  [[nodiscard]] TimePoint obstacle_stopped_at() const { return obstacle_stopped_at_; }
  void slow_disk_for_good(NodeId id);
  /// Stops the machine of the leader of `group` if it has such a disk, and answers only for entries that are on it.
  void stop_slow_leader(Cluster& group);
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
  std::unique_ptr<StateMachine> open_durable_machine(NodeId id);
  [[nodiscard]] SimulationOptions options_of(const Settings& settings) const;

  const Service& service_;
  Cluster* const first_;  // null in the first group
  const bool loses_writes_;
  const bool starts_lazily_;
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
  Simulation simulation_;  // last, because its nodes use the other members
};

/// Returns the current state as a snapshot.
[[nodiscard]] Result<std::string> state_of(StateMachine& machine);
/// `files` is for a model that is a durable state machine.
[[nodiscard]] std::unique_ptr<Model> make_model(const Service& service, FileSystem& files);
/// Returns an empty function if the bytes of the snapshots can be compared. Does not use `cluster` yet.
/// With `holds_log`, the snapshots contain a history that depends on the log of their node.
[[nodiscard]] DescribeState state_describer(const Service& service, Cluster* cluster, bool holds_log = false);

}  // namespace libraft::testkit
