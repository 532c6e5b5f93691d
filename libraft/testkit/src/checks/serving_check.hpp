// ServingCheck: checks that no change of the members lowers the number of voters that can serve.
//
//   iS19 a learner or a new disk gets a vote only after its state machine has had all entries up to the configuration
//        before that step. So each voter that leaves for a successor leaves for one that can serve.
#pragma once

#include "checks/ledger.hpp"
#include "core/members.hpp"
#include "core/state.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <system_error>

namespace libraft::testkit {

/// The error with which the simulator lets a restore fail.
[[nodiscard]] inline std::error_code injected_restore_error() {
  return std::make_error_code(std::errc::state_not_recoverable);
}

class ServingCheck final : public Check {
 public:
  using Check::Check;

  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override {
    disks_[node] = start.recovered.identity.incarnation;
    reach(node, start.applied);
  }
  void on_restored(NodeId node, const SnapshotMeta& meta) override { reach(node, meta.last.index); }
  void on_batch(NodeId node, const ApplyBatch& batch) override { reach(node, batch.last().index); }
  void on_stepped(NodeId node, const Core& core) override {
    const core::State& state = core::state_of(core);
    const auto& [at, joint] = state.configurations.newest();
    if (joint.outgoing_voters.empty() || at.index <= state.applying.commit || at.term != state.term) return;
    if (!state.reports_readiness || !std::holds_alternative<core::Leader>(state.role)) return;
    const ConfigurationAt& before = state.configurations.at(previous(at.index));
    if (!before.value.outgoing_voters.empty()) return;
    for (const Peer& voter : joint.voters) {
      const core::Disk disk{voter.id, voter.incarnation};
      const Peer* const old = core::find(joint.outgoing_voters, voter.id);
      if ((old != nullptr && core::is_same(*old, disk)) || reached_[disk] >= before.at.index) continue;
      report("iS19", node,
             fmt::format("entry {} makes node {} a voter, whose state machine has only reached entry {}",
                         at.index.value, voter.id.value, reached_[disk].value));
    }
  }

 private:
  void reach(NodeId node, LogIndex index) {
    LogIndex& reached = reached_[{node, disks_[node]}];
    reached = std::max(reached, index);
  }

  std::map<NodeId, Incarnation> disks_;
  /// In any life, because a leader cannot know of a crash that has just happened.
  std::map<core::Disk, LogIndex> reached_;
};

}  // namespace libraft::testkit
