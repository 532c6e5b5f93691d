// Checks: all checks of a simulation as one Watcher.
//
//     Checks checks({.model = &model, .disks = &view});
//     watch(simulation, checks);
//     ... run, and stop when checks.verdicts().has_violation() ...
//     checks.finish();
#pragma once

#include "checks/bounds_check.hpp"
#include "checks/client_check.hpp"
#include "checks/disk_check.hpp"
#include "checks/leadership_check.hpp"
#include "checks/liveness_check.hpp"
#include "checks/promise_check.hpp"
#include "checks/refinement_check.hpp"
#include "checks/repair_check.hpp"
#include "checks/safety_check.hpp"
#include "checks/serving_check.hpp"
#include "checks/session_check.hpp"
#include "checks/sleep_check.hpp"
#include "checks/space_check.hpp"
#include "checks/state_check.hpp"
#include "checks/version_check.hpp"
#include "core/marks.hpp"
#include "node/inspection.hpp"
#include "simulation/simulation_watchers.hpp"

#include <libraft/export.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit {

struct CheckOptions {
  Model* model = nullptr;        ///< knows the right replies; null: only compare the nodes
  DurableView* disks = nullptr;  ///< null: trust the reports of the storages
  /// The disk itself is checked at one of this many messages of a node, and at the first message after each recovery.
  std::uint64_t disk_sample_every = 4096;
  /// The bound for steps and messages of the cluster in a second of virtual time.
  std::uint64_t events_per_second_max = 1000000;
  bool specification = true;                           ///< compare each step with the specification
  bool is_patient = false;                             ///< CoreOptions::torn_write_patience does not run out
  DescribeState describe_state = {};                   ///< empty: compare the bytes of the snapshots instead
  std::function<bool(NodeId)> has_unread_damage = {};  ///< see Ledger
  /// Returns whether a fault of the disk of the state machine explains a failure. May be empty.
  std::function<bool(NodeId, const Failure&)> is_state_disk_to_blame = {};
};

/// The name of a mark, and how often it was hit.
using MarkCount = std::pair<std::string_view, std::uint64_t>;

class LIBRAFT_EXPORT Checks final : public Relay<Checks> {
 public:
  explicit Checks(const CheckOptions& options);

  [[nodiscard]] const Verdicts& verdicts() const { return ledger_.verdicts; }
  /// For reporting violations that were noticed elsewhere.
  [[nodiscard]] Verdicts& verdicts() { return ledger_.verdicts; }
  [[nodiscard]] LivenessCheck& liveness() { return liveness_; }
  [[nodiscard]] BoundsCheck& bounds() { return bounds_; }
  [[nodiscard]] SleepCheck& sleep() { return sleep_; }
  [[nodiscard]] ClientCheck& clients() { return clients_; }
  [[nodiscard]] const SpaceCheck& space() const { return space_; }
  [[nodiscard]] PromiseCheck& promises() { return promises_; }
  [[nodiscard]] const Ledger& ledger() const { return ledger_; }

  /// Call this at the end of a run. Checks the remaining reads, and that all committed entries are durable on a quorum
  /// (iD8).
  /// For `without_superblocks`, see Ledger::is_committed_durable().
  void finish(const std::set<NodeId>& without_superblocks = {});
  /// Returns all marks of cores, nodes and checks in a fixed order, including those that were never hit.
  [[nodiscard]] std::vector<MarkCount> marks() const;

  /// The run begins with this log, of which each node has a part. Call it first, and then on_recovered() for each node.
  void on_old_log(const Configuration& genesis, std::span<const Entry> log, LogIndex committed);

  // For a group that has several histories, each with its own checks.

  /// See LogHistory::inherit().
  void inherit(const RecoveredState& state) { ledger_.history.inherit(state); }
  void expect_strangers() { ledger_.may_meet_strangers = true; }
  /// The node has a disk again that ledger() has shown before on_disk_lost().
  void on_disk_returned(NodeId node, const DiskShadow& disk) { ledger_.disks[node] = disk; }
  /// The node may have lost the record of its last start, and then takes its disk for an old copy.
  void allow_new_incarnation(NodeId node) { repairs_.allow_new_incarnation(node); }

  /// Returns a watcher that judges nothing, and only counts the marks of the nodes. Use it instead of this one while
  /// there may be two clusters.
  [[nodiscard]] Watcher& mark_counter() { return mark_counter_; }

  // These events need more than the relay.
  void on_time(TimePoint now) override;
  void on_started(NodeId node, std::uint64_t life) override;
  void on_core_ended(NodeId node) override;
  void on_stepped(NodeId node, const Core& core) override;
  void on_gauges(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) override;
  void on_failed(NodeId node, const Failure& failure) override;
  void on_batch_interrupted(NodeId node, const ApplyBatch& batch) override;

  /// RepairCheck and DiskCheck come first, because the other checks use their results.
  void each(const auto& call) {
    [&call](auto&... check) { (call(check), ...); }(repairs_, disks_, safety_, promises_, versions_, sessions_,
                                                    clients_, bounds_, liveness_, leaderships_, serving_, states_,
                                                    sleep_, space_);
    if (has_specification_) call(refinement_);
  }

 private:
  struct MarkCounter final : Watcher {
    explicit MarkCounter(Checks& owner) : checks(owner) {}
    void on_started(NodeId node, std::uint64_t) override { checks.keep_marks(node); }
    void on_gauges(NodeId node, const base::NodeSettings&, const node::Gauges& gauges) override {
      checks.node_marks_[node] = gauges.marks;
    }
    Checks& checks;
  };

  void keep_marks(NodeId node);

  Ledger ledger_;
  RepairCheck repairs_;
  DiskCheck disks_{ledger_};
  SafetyCheck safety_{ledger_};
  PromiseCheck promises_;
  ClientCheck clients_;
  BoundsCheck bounds_;
  LivenessCheck liveness_{ledger_};
  RefinementCheck refinement_{ledger_};
  VersionCheck versions_{ledger_};
  SessionCheck sessions_{ledger_};
  LeadershipCheck leaderships_{ledger_};
  ServingCheck serving_{ledger_};
  StateCheck states_;
  SleepCheck sleep_{ledger_};
  SpaceCheck space_{ledger_};
  const bool has_specification_;
  const std::function<bool(NodeId, const Failure&)> is_state_disk_to_blame_;
  // The marks of the latest cores and nodes, and the sums of the earlier ones.
  std::map<NodeId, core::Marks> marks_;
  core::Marks kept_marks_;
  std::map<NodeId, node::Marks> node_marks_;
  node::Marks kept_node_marks_;
  MarkCounter mark_counter_{*this};
};

}  // namespace libraft::testkit
