#include "checks/serving_check.hpp"

#include "core/state.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace libraft::testkit {

void ServingCheck::on_stepped(NodeId node, const Core& core) {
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
    ledger_.verdicts.report("iS19", node,
                            fmt::format("entry {} makes node {} a voter, whose state machine has only reached entry {}",
                                        at.index.value, voter.id.value, reached_[disk].value));
  }
}

void ServingCheck::reach(NodeId node, LogIndex index) {
  LogIndex& reached = reached_[{node, disks_[node]}];
  reached = std::max(reached, index);
}

}  // namespace libraft::testkit
