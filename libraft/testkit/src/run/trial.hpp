// Trial: one run of one seed. Faults strike first. Then a quorum is healed and must make progress. Finally all nodes
// are healed, and their states are compared. On hosts, these nodes are the first group, and HostGroups has the others.
#pragma once

#include "checks/checks.hpp"
#include "checks/disk_view.hpp"
#include "checks/feature_pairs.hpp"
#include "run/agenda.hpp"
#include "run/caretaker.hpp"
#include "run/clients.hpp"
#include "run/cluster.hpp"
#include "run/faults/fault_limits.hpp"
#include "run/faults/machine_limits.hpp"
#include "run/hosts/host_groups.hpp"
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
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit {

/// A broken rule, and the time when it was noticed.
struct Finding {
  std::string invariant;
  std::string sentence;
  TimePoint at{};
  NodeId node = {};  ///< that broke the rule; may be zero
};

struct TrialResult {
  std::optional<Finding> finding;
  Duration simulated{};
  std::uint64_t events = 0;
  std::uint64_t requests = 0;
  std::uint64_t crashes = 0;
  std::uint64_t trace_hash = 0;
  std::string state;  ///< the state of the state machines at the end; empty after a finding
  std::map<std::string, std::uint64_t>
      faults;  ///< by kind: the number of strikes, or one if it lasted for the whole run
  std::map<std::string, std::uint64_t> effects;  ///< how often each FaultNote::kind was reported
  std::map<std::string, std::uint64_t> marks;    ///< how often each coverage mark was reached
  Waivers waivers;
  PairCounts pairs = {};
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
  /// Has one host rewrite its whole log (iG2), and then crashes it, so that all groups depend on the copies.
  void renew_log();
  /// Crashes a host or cuts it off, for good, while its further groups sleep.
  void lose_host();
  /// Lets the further groups of hosts recover on these nodes, beside the first group.
  void demand_of_guests(const std::set<NodeId>& nodes, GuestGroup::Goal goal);
  void await_guests();
  /// Restarts the nodes that do not stamp yet, one after the other.
  void turn_stamps_on();
  /// Lets the clients of the healed cluster write, while its clocks are still wrong (iU11).
  void keep_time();
  /// See Relocation. Only in some runs.
  void relocate();
  /// See LastCopy. Only in some runs.
  void leave_last_copy();
  /// See Maintenance. Only in some runs.
  void maintain();
  void audit();
  /// Has a member of the healed cluster make a backup (iK2). Only in some runs.
  void back_up();
  /// See Refounding. Only in some runs.
  void refound();
  void diverge();
  /// See Disaster. Only in some runs.
  void begin_new_cluster();
  /// Runs a last phase that judges by itself.
  void run_unchecked(const std::function<std::optional<BrokenRule>()>& phase);
  void take(const BrokenRule& broken);
  /// Runs until the members among `nodes` have repaired their data and vote again (iL11).
  bool await_repairs(const std::set<NodeId>& nodes);
  /// Runs until the healed nodes have a leader (iL1).
  bool await_election();

  // Watcher.
  void on_crashed(NodeId id) override;
  void on_failed(NodeId id, const Failure& failure) override;
  void on_fault(const FaultNote& note) override;

  /// Runs until `end` or a finding.
  void run_to(TimePoint end);
  /// Runs until `judge` returns true, and then returns true. Returns false after a finding. There is no other time
  /// limit, so `judge` must report a violation if the condition takes too long.
  bool await(const std::function<bool()>& judge);
  /// Runs until `condition` is true. After `limit`, the complaint becomes the finding.
  bool await_within(Duration limit, std::string_view invariant, std::string_view complaint,
                    const std::function<bool()>& condition);
  /// Runs until the nodes have the same state. The time limit is that of LivenessCheck plus `allowance`.
  void await_even(const std::set<NodeId>& nodes, Duration allowance);
  /// Stores a finding, unless there already is one, and ends the run.
  void find(std::string invariant, std::string sentence);
  /// Turns a violation that the checks have noticed into the finding.
  void take_verdict();

  void add_workloads();
  [[nodiscard]] std::vector<Watcher*> watchers_of_clients();
  [[nodiscard]] std::map<std::string, std::uint64_t> faults() const;
  /// Chooses the quorum for recover_core(), and sometimes more nodes.
  [[nodiscard]] std::set<NodeId> draw_core();
  /// The longest election timeout, including delays of messages and work. All time limits are multiples of it.
  [[nodiscard]] Duration timeout_max() const;
  [[nodiscard]] bool has_lost_log() const;
  /// The time that the nodes may need to find all damage, and to end a suspicion.
  [[nodiscard]] Duration finding_time(const std::set<NodeId>& nodes) const;
  /// The time that the slowest node may need to catch up.
  [[nodiscard]] Duration transfer_time(const std::set<NodeId>& nodes) const;
  [[nodiscard]] std::string situation() const;

  const Service& service_;
  const Settings settings_;
  const Plan plan_;
  FaultFileSystem model_files_;  // for a model that is a durable state machine; it has no faults
  const std::unique_ptr<Model> model_;
  DiskView disks_;
  Checks checks_;
  FeaturePairs pairs_;
  Watcher* const watcher_;
  Cluster cluster_;
  Agenda agenda_;
  Caretaker caretaker_;
  Releases releases_;
  FaultLimits limits_;
  MachineLimits machine_limits_;
  Nemesis nemesis_;
  Backups backups_;
  Disaster disaster_;
  Clients clients_;
  std::vector<std::unique_ptr<Workload>> workloads_;
  TimeWorkload* time_ = nullptr;      // one of them, or null
  std::optional<HostGroups> guests_;  // only on hosts
  std::optional<Finding> finding_;
  std::string state_;
  bool is_beyond_limits_ = false;  // libraft promises no recovery from the faults that have met
  bool has_refounded_ = false;
  bool has_diverged_ = false;
  bool has_left_last_copy_ = false;
  std::uint64_t relocations_ = 0;  // the strikes of Fault::address
  std::map<std::string, std::uint64_t, std::less<>> effects_;
  std::set<NodeId> awaits_disk_error_;  // a clean stop may come first, so that the error strikes the next start
  // The lives that such an error has struck. It is final for all groups of a host.
  std::set<std::pair<NodeId, std::uint64_t>> late_disk_errors_;
};

/// Makes the finding for an exception that the service threw outside of a node.
[[nodiscard]] Finding thrown(const std::exception_ptr& exception, TimePoint at);

/// Creates and runs a Trial. An exception from the service becomes a finding.
[[nodiscard]] TrialResult run_trial(const Service& service, const Settings& settings, const Plan& plan,
                                    Watcher* watcher = nullptr);

}  // namespace libraft::testkit
