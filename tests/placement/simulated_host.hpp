// SimulatedHost: a host with the real nodes, router and placer, in virtual time and on a simulated disk.
#pragma once

#include "placement/addressed_transport.hpp"
#include "placement/host_folder.hpp"
#include "placement/ledger.hpp"
#include "placement/placer.hpp"
#include "routing/router.hpp"
#include "simulation/simulated_budget.hpp"
#include "simulation/simulated_endpoints.hpp"

#include <libraft/group_host.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace placement_test {

namespace placement = libraft::placement;
using libraft::Duration;

/// What the hosts of one simulation share.
struct Stage {
  std::uint64_t seed = 0;
  bool traces = false;  ///< the hosts print their logs
  kit::EventHeap heap = {};
  Ledger ledger = {};
  AddressedTransport::Addresses addresses = {};
  kit::SimulatedEndpoints* endpoints = nullptr;
  std::uint32_t duplication_ppm = 0;

  void trace(const std::string& line) const;
};

/// Takes the place of LocalGroups and HostCluster, which need threads.
class SimulatedHost final : private placement::Host, private libraft::routing::Channel::Listener {
 public:
  SimulatedHost(Stage& stage, NodeId id);
  SimulatedHost(const SimulatedHost&) = delete;
  SimulatedHost& operator=(const SimulatedHost&) = delete;
  virtual ~SimulatedHost() { crash(); }

  /// Uses `setup`. With `is_old`, it acts as release 0.10.0, which has neither a router nor a placer. The host
  /// stays down if its log cannot be opened.
  void start(bool is_old = false);
  void crash(kit::Unsynced unsynced = kit::Unsynced::drawn);
  /// Starts a group as GroupHost::create does.
  void create_by_hand(GroupId group) { start_replica(group, false, nullptr); }
  /// Does what Placement::recover_groups does for a group of a user.
  [[nodiscard]] Outcome recover(GroupId group);
  void hang_state_machines_until(libraft::TimePoint time);
  /// Begins a backup of a group, whose bytes go to `file` unless it fails.
  void back_up(GroupId group, std::string& file);
  /// Does what Placement::restore does for one group, if the map has reserved it for this host.
  void restore_if_due(GroupId group, const std::string& backup);

  [[nodiscard]] bool is_up() const { return is_up_; }
  [[nodiscard]] bool is_retired() const { return is_retired_; }
  /// These are null while the host is down or old.
  [[nodiscard]] placement::Placer* placer() const { return placer_.get(); }
  [[nodiscard]] libraft::routing::Router* router() const { return router_.get(); }
  [[nodiscard]] std::optional<libraft::Status> status(GroupId group) const;
  [[nodiscard]] LogIndex durable_index(GroupId group);
  [[nodiscard]] std::vector<GroupId> groups() override;
  [[nodiscard]] kit::SimulatedRuntime& machine() { return machine_.runtime; }

  [[nodiscard]] HostFolder& folder() { return folder_; }

  libraft::HostSetup setup;

 private:
  /// Lasts as long as the simulation, because events refer to it.
  struct Slot final : kit::SimulatedRuntime::Host {
    Slot(SimulatedHost& owner, NodeId id);
    Slot(Slot& machine, GroupId id);
    Slot(const Slot&) = delete;
    Slot& operator=(const Slot&) = delete;
    virtual ~Slot() = default;
    void on_protocol_ran(NodeId /*host*/) override;
    void on_lane_ran(NodeId /*host*/) override { host.folder_.log.poll(); }
    void end();

    SimulatedHost& host;
    const GroupId group = {};
    kit::SimulatedRuntime runtime;
    std::unique_ptr<libraft::node::Node> node;
  };

  bool visit(GroupId group, const std::function<void(libraft::node::Node&)>& use) override;
  Outcome create(std::span<const placement::NewReplica> replicas) override;
  Outcome remove(std::vector<GroupId>& groups) override;
  bool is_declined(GroupId /*group*/) override { return false; }
  void prefer(GroupId group, NodeId leader) override;
  Outcome open_placement(placement::Opening opening, const libraft::NodeOptions& options,
                         std::unique_ptr<libraft::StateMachine> machine) override;
  void retire() override;
  void log(libraft::LogLevel level, const std::string& line) override;

  void on_rpc(const libraft::Routing& route, bool is_request, libraft::host_rpc::Body&& body) override;
  void on_hosts(const libraft::routing::Hosts& hosts) override;

  void start_replica(GroupId group, bool is_trusted, const placement::NewReplica* placed);
  void start_node(const libraft::NodeOptions& options, libraft::Components components);
  void start_placement(bool has_data);
  [[nodiscard]] Slot& slot(GroupId group);
  [[nodiscard]] std::unique_ptr<libraft::Transport> transport(GroupId group);
  void drop(GroupId group);
  [[nodiscard]] libraft::RecoveredCluster recovered_cluster();
  [[nodiscard]] std::chrono::system_clock::time_point wall_time() const;
  [[nodiscard]] std::uint64_t draw() { return random_.draw() | 1; }

  Stage& stage_;
  kit::RandomStream random_;
  Slot machine_;  // runs the placer
  Slot routing_;
  HostFolder folder_;
  kit::SimulatedBudget budget_;
  std::map<GroupId, Slot> slots_;
  std::shared_ptr<libraft::routing::Channel> channel_;
  std::unique_ptr<placement::Placer> placer_;
  std::unique_ptr<libraft::routing::Router> router_;
  bool is_up_ = false;
  bool is_old_ = false;
  bool is_retired_ = false;
};

}  // namespace placement_test
