// Recoveries: plans and carries out recoveries on the simulated hosts, and tells the ledger what each may lose.
//
//   iM8  no plan replaces a group that a host has led all the while which answers, or is named as running; no
//        survivor lacks entries of its history that an answering host has had on its disk all the while
#pragma once

#include "host/cluster/recovery.hpp"
#include "placed/faults/passing_faults.hpp"
#include "placed/fleet.hpp"

#include <libraft/export.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {

class LIBRAFT_EXPORT Recoveries {
 public:
  struct Call {
    RecoveryOptions options = {};
    bool is_on_own_host = false;  ///< as Placement::recover_groups
    Duration pause = {};          ///< between the plan and its execution
    Duration timeout = std::chrono::seconds(6);
    /// Gets the plan just before its execution. May be empty.
    std::function<void(const RecoveryPlan&)> on_plan = {};
    /// Is not called after a crash of the host. May be empty.
    std::function<void(const Expected<RecoveryPlan>&)> done = {};
  };

  explicit Recoveries(Fleet& fleet) : fleet_(fleet) {}

  /// Does nothing if the host has no placement.
  void begin(SimulatedHost& host, Call call);
  /// A recovery cannot prevail if the only disk with its result is lost or damaged.
  void on_disk_struck(NodeId victim);

  /// Returns true if some plan has had a survivor.
  [[nodiscard]] bool have_begun() const { return have_begun_; }
  /// Returns the placement that the last recovery of one has made, if that was alone and has succeeded. Otherwise zero.
  [[nodiscard]] Incarnation decided_placement() const { return decided_placement_; }

 private:
  using Leaderships = std::map<std::pair<NodeId, GroupId>, std::pair<std::uint64_t, Term>>;
  class Attempt;

  [[nodiscard]] task::Task<Expected<RecoveryPlan>> run(SimulatedHost& host, hosting::HostCluster& cluster, Call call);
  [[nodiscard]] Leaderships leaderships();
  void judge(const RecoveryPlan& plan, const Leaderships& before);
  void judge_survivor(const RecoveryPlan& plan, const GroupRecovery& choice, const std::vector<StoredReplica>& before);

  Fleet& fleet_;
  bool have_begun_ = false;
  std::uint64_t placement_attempts_ = 0;
  std::uint64_t placement_attempts_open_ = 0;
  Incarnation decided_placement_;
};

}  // namespace libraft::testkit::placed
