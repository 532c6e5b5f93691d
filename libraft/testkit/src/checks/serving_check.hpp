// ServingCheck: checks that no change of the members lowers the number of voters that can serve.
//
//   iS19 a learner or a new disk gets a vote only after its state machine has had all entries up to the configuration
//        before that step. So each voter that leaves for a successor leaves for one that can serve.
#pragma once

#include "checks/ledger.hpp"
#include "core/members.hpp"
#include "simulation/watcher.hpp"

#include <map>
#include <system_error>

namespace libraft::testkit {

/// The error with which the simulator lets a restore fail.
[[nodiscard]] inline std::error_code injected_restore_error() {
  return std::make_error_code(std::errc::state_not_recoverable);
}

class ServingCheck final : public Watcher {
 public:
  explicit ServingCheck(Ledger& ledger) : ledger_(ledger) {}

  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override {
    disks_[node] = start.recovered.identity.incarnation;
    reach(node, start.applied);
  }
  void on_restored(NodeId node, const SnapshotMeta& meta) override { reach(node, meta.last.index); }
  void on_batch(NodeId node, const ApplyBatch& batch) override { reach(node, batch.last().index); }
  void on_stepped(NodeId node, const Core& core) override;

 private:
  void reach(NodeId node, LogIndex index);

  Ledger& ledger_;
  std::map<NodeId, Incarnation> disks_;
  /// In any life, because a leader cannot know of a crash that has just happened.
  std::map<core::Disk, LogIndex> reached_;
};

}  // namespace libraft::testkit
