// GuestGroup: a further group on the hosts of a run, with its own clients and checks, and the administrator who
// starts, stops and removes its nodes.
#pragma once

#include "checks/checks.hpp"
#include "checks/disk_view.hpp"
#include "run/agenda.hpp"
#include "run/clients.hpp"
#include "run/cluster.hpp"
#include "run/faults/machine_limits.hpp"
#include "run/faults/releases.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

namespace libraft::testkit {

/// Invariant: no node starts on a host whose removal of the group has begun and not succeeded.
class GuestGroup final : private Watcher {
 public:
  struct Hosts {
    Cluster& first;
    Watcher* watcher;                        ///< of the first group; may be null
    std::function<bool(NodeId)> is_serving;  ///< the process runs and is not stopping
    std::function<bool(NodeId)> may_fail;    ///< its disk has had a fault in this life
    std::function<void(std::string invariant, std::string sentence)> find;
  };
  enum class Goal {
    repair,    ///< all nodes have intact data, and vote
    progress,  ///< then a leader and an acknowledged write, if the sound nodes are a quorum
    rest,      ///< then also the newest versions, equal states and sleep
    failover,  ///< without any request, a leader among the nodes, and sleep again
  };
  struct Demand {
    std::set<NodeId> nodes;  ///< the healed ones
    Goal goal = Goal::progress;
    Duration timeout_max{};
    Duration transfer{};  ///< the time that a node may need to catch up
    Duration finding{};   ///< the time that a host may need to find damage, and a node to end a suspicion
  };

  GuestGroup(const Service& service, const Settings& first, const Hosts& hosts, GroupId id);

  /// Starts and removes nodes where that is due, and judges the recovery. Call it regularly.
  void tend();

  /// Stops the node, and starts it again after `down`, perhaps with another release. Returns false if it does not run.
  bool restart(NodeId host, Duration down);
  /// Also removes its data meanwhile, if the group survives that.
  bool discard(NodeId host, Duration down);
  /// Removes the group from each host, at a random time within `within`, or when the host runs again.
  void remove_everywhere(Duration within);

  /// Begins the recovery. The time limits are those of the first group.
  void demand(const Demand& demand);
  [[nodiscard]] bool has_recovered() const { return stage_ == Stage::done; }
  /// Call it at the end of a run.
  void finish();

  [[nodiscard]] GroupId id() const { return id_; }
  [[nodiscard]] NodeId leader() const { return cluster_.simulation().leader(); }
  [[nodiscard]] bool is_removed() const { return is_removed_; }
  /// Returns whether the log of the host must have no data of the group.
  [[nodiscard]] bool is_absent(NodeId host) const { return replicas_.at(host).data == Data::none; }
  /// Returns nullopt if the group has left the host for good.
  [[nodiscard]] std::optional<Tenant> tenant_of(NodeId host);
  [[nodiscard]] const Verdicts& verdicts() const { return checks_.verdicts(); }
  [[nodiscard]] std::string situation() const;
  /// Adds the completed requests and the marks, and notes the waivers of the checks.
  void count(std::uint64_t& requests, std::map<std::string, std::uint64_t>& marks);

 private:
  enum class Data { none, kept, to_discard, to_remove };
  struct Replica {
    Data data = Data::none;
    TimePoint due{};                ///< the administrator does nothing before
    std::uint64_t stopped = 0;      ///< the life of the node that was asked to stop
    std::uint64_t removing_in = 0;  ///< the life of the host in which a removal waits
    std::uint64_t opened_in = 0;    ///< the life of the host in which the storage was last opened
    bool was_discarded = false;     ///< and has not started since
    bool is_state_ahead = false;    ///< its state machine has applied entries that its log has lost
  };
  enum class Stage { done, repair, fitness, leader, progress, members, versions, evenness, sleep, removal, succession };

  void tend(NodeId host, Replica& replica);
  void stop(NodeId host, Replica& replica);
  void remove(NodeId host, Replica& replica);
  void start_clients();

  // guest_recovery.cpp
  void recover();
  void enter(Stage stage);
  /// Returns whether the present stage has reached its end. Reports a violation if that takes too long.
  [[nodiscard]] bool judge_stage();
  /// Returns whether the undamaged nodes of the demand are a quorum.
  [[nodiscard]] bool can_recover() const;
  /// See FaultLimits::awaited_outsiders.
  void stop_awaited_outsiders();
  [[nodiscard]] Stage next_stage() const;
  bool judge(bool holds, Duration limit, std::string_view invariant, std::string_view complaint);
  void compare_states();

  // Watcher.
  void on_recovered(NodeId host, const std::optional<RecoveredState>& state) override;
  void on_salvaged(NodeId host, const Damage& damage) override;
  void on_rebuilt(NodeId host, const Rebuilt& contents, std::error_code error) override;
  void on_crashed(NodeId host) override;
  void on_failed(NodeId host, const Failure& failure) override;

  const Hosts& hosts_;
  const GroupId id_;
  const Service service_;
  Settings settings_;
  Random random_;
  FaultFileSystem model_files_;
  const std::unique_ptr<Model> model_;
  DiskView disks_;
  Checks checks_;
  Watcher* const trace_;  // may be null
  Cluster cluster_;
  Releases releases_;  // drawn for each group, which gives more mixes than whole hosts would
  FaultLimits limits_;
  Agenda agenda_;
  Clients clients_;

  std::map<NodeId, Replica> replicas_;
  bool has_clients_ = false;  // some groups get their first request only after the faults
  bool is_removed_ = false;
  std::map<std::string, std::uint64_t> marks_;

  Demand demand_;
  Stage stage_ = Stage::done;
  TimePoint stage_begun_{};
  TimePoint surveyed_at_{};
};

}  // namespace libraft::testkit
