// Trial: one run of one seed. Faults strike first. Then a quorum is healed and must make progress. Finally all nodes
// are healed, and their states are compared.
#pragma once

#include "checks/checks.hpp"
#include "checks/disk_view.hpp"
#include "checks/feature_pairs.hpp"
#include "run/caretaker.hpp"
#include "run/clients.hpp"
#include "run/cluster.hpp"
#include "run/faults/fault_limits.hpp"
#include "run/nemesis.hpp"
#include "run/phases/disaster.hpp"
#include "run/plan.hpp"
#include "run/settings.hpp"
#include "run/waivers.hpp"
#include "run/workloads/backups.hpp"
#include "run/workloads/time_workload.hpp"
#include "run/workloads/workload.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit {

struct TrialResult {
  std::optional<BrokenRule> finding;  ///< its sentence names the node
  Duration simulated{};
  std::uint64_t events = 0;
  std::uint64_t requests = 0;
  std::uint64_t crashes = 0;
  std::uint64_t trace_hash = 0;
  std::string state;                             ///< the state of the state machines at the end; empty after a finding
  std::map<std::string, std::uint64_t> faults;   ///< by kind: the strikes, or one if it lasted for the whole run
  std::map<std::string, std::uint64_t> effects;  ///< how often each FaultNote::kind was reported
  std::map<std::string, std::uint64_t> marks;    ///< how often each coverage mark was reached
  Waivers waivers;
  PairCounts pairs = {};
  bool has_operator = false;  ///< see SimulateOptions::placement

  // What a smaller run may leave out.
  double seconds = 0;  ///< with faults
  std::set<Fault> kinds = {};
  std::vector<std::uint64_t> numbers = {};  ///< of the single faults
  std::vector<std::string> plan = {};       ///< the same in words
};

class Trial final : private Watcher {
 public:
  /// `watcher` may be null.
  Trial(const Service& service, Settings settings, Plan plan, Watcher* watcher = nullptr);
  /// An exception from the service becomes a finding.
  [[nodiscard]] TrialResult run();

 private:
  // trial_phases.cpp
  void go_through_phases();
  void begin();
  void be_faulty();
  /// Heals a quorum, and checks that it makes progress while the other nodes stay broken. "Core" means this quorum
  /// here.
  void recover_core();
  /// An administrator removes the broken nodes, which then return as strangers. Only in some runs.
  void replace_broken(const std::set<NodeId>& core);
  void heal_all();
  /// Runs until a voter with the highest priority leads (iL17).
  bool await_priority();
  /// Restarts the nodes that do not stamp yet, one after the other.
  void turn_stamps_on();
  /// Lets the clients of the healed cluster write, while its clocks are still wrong, and after they have stepped
  /// (iU11).
  void keep_time();
  /// Stops the clients, and runs until their requests have ended and all nodes have the same state.
  void come_to_rest();
  /// Ends the checks that know only one cluster with sound replicas.
  void unwatch_checks();
  void audit();
  /// Has a member of the healed cluster make a backup (iK2). Only in some runs.
  void back_up();
  /// Runs until the members among `nodes` have repaired their data and vote again (iL11).
  bool await_repairs(const std::set<NodeId>& nodes);
  /// Runs until the healed nodes have a leader (iL1).
  bool await_election();

  // Watcher.
  void on_crashed(NodeId id) override;
  void on_failed(NodeId id, const Failure& failure) override;
  void on_fault(const FaultNote& note) override;

  /// Runs until the nodes have the same state. The time limit is that of LivenessCheck plus `allowance`.
  void await_even(const std::set<NodeId>& nodes, Duration allowance);

  void add_workloads();
  [[nodiscard]] std::vector<Watcher*> watchers_of_clients();
  [[nodiscard]] std::map<std::string, std::uint64_t> faults() const;
  /// Chooses the quorum for recover_core(), and sometimes more nodes.
  [[nodiscard]] std::set<NodeId> draw_core();
  /// The longest election timeout, including delays of messages and work. All time limits are multiples of it.
  [[nodiscard]] Duration timeout_max() const;
  /// The time that the nodes may need to find all damage, and to end a suspicion.
  [[nodiscard]] Duration finding_time(const std::set<NodeId>& nodes) const;
  /// The time that the slowest node may need to catch up.
  [[nodiscard]] Duration transfer_time(const std::set<NodeId>& nodes) const;

  const Service& service_;
  const Settings settings_;
  const Plan plan_;
  const std::unique_ptr<Model> model_;
  DiskView disks_;
  Checks checks_;
  FeaturePairs pairs_;
  Watcher* const watcher_;
  Cluster cluster_;
  Simulation& simulation_ = cluster_.simulation();
  Agenda& agenda_ = cluster_.agenda();
  const std::set<NodeId> all_{cluster_.ids().begin(), cluster_.ids().end()};
  Caretaker caretaker_{cluster_};
  Releases releases_{cluster_};
  FaultLimits limits_{cluster_, checks_.ledger(), caretaker_};
  Nemesis nemesis_{cluster_, caretaker_, releases_, limits_};
  Backups backups_{cluster_, caretaker_, checks_.ledger()};
  Disaster disaster_{cluster_, checks_.ledger(), backups_};
  Clients clients_{cluster_, watchers_of_clients()};
  std::vector<std::unique_ptr<Workload>> workloads_;
  TimeWorkload* time_ = nullptr;  // one of them, or null
  std::string state_;
  bool is_beyond_limits_ = false;  // libraft promises no recovery from the faults that have met
  std::map<Fault, std::uint64_t> phase_strikes_;
  std::map<std::string, std::uint64_t, std::less<>> effects_;
  std::set<NodeId> awaits_disk_error_;  // a clean stop may come first, so that the error strikes the next start
};

/// Reports the exception that is being handled, which the service threw outside of a node.
void report_exception(Verdicts& verdicts);

/// Runs a seed of nodes or of hosts. An exception from the service becomes a finding. `watcher` may be null. `on_line`
/// gets the logs of hosts and the steps of their run.
[[nodiscard]] TrialResult run_seed(const Service& service, const SimulateOptions& options, std::uint64_t seed,
                                   Watcher* watcher = nullptr, std::function<void(std::string_view)> on_line = {});

/// Removes events from `plan` as long as `fails` returns true (delta debugging). Calls `fails` at most `tries_left`
/// times.
[[nodiscard]] Plan shrink_plan(Plan plan, const std::function<bool(const Plan&)>& fails, std::size_t& tries_left);

/// Makes the report of a violation: shrinks the run if the options ask for it, and adds the command that repeats it.
[[nodiscard]] FailedRun explain(const Service& service, const SimulateOptions& options, std::uint64_t seed,
                                TrialResult failed);

namespace placed {
/// run_seed() for hosts.
[[nodiscard]] TrialResult run_hosts(const Service& service, const SimulateOptions& options, std::uint64_t seed,
                                    Watcher* watcher, std::function<void(std::string_view)> on_line);
}  // namespace placed

}  // namespace libraft::testkit
