// LeadershipCheck: checks when a node lets the work of RaftNode::while_leading run.
//
//   iS18 a node with a settled leadership of a term leads in this term, and has applied all entries of earlier terms
#pragma once

#include "checks/ledger.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <map>

namespace libraft::testkit {

class LeadershipCheck final : public Watcher {
 public:
  explicit LeadershipCheck(Ledger& ledger) : ledger_(ledger) {}

  void on_started(NodeId node, std::uint64_t) override { nodes_[node] = {}; }
  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override {
    nodes_[node].held = start.applied;
  }
  void on_restored(NodeId node, const SnapshotMeta& meta) override { nodes_[node].held = meta.last.index; }
  void on_batch(NodeId node, const ApplyBatch& batch) override { nodes_[node].held = batch.last().index; }
  void on_settled_leadership(NodeId node, Term term) override { nodes_[node].settled = term; }
  /// Judges here, because the ledger knows the result of a step only after the node has reported its leadership.
  void on_stepped(NodeId node, const Core& core) override;

 private:
  struct Seen {
    Term settled;   ///< zero: none
    LogIndex held;  ///< the last entry that the state machine got
  };

  Ledger& ledger_;
  std::map<NodeId, Seen> nodes_;
};

}  // namespace libraft::testkit
