// LeadershipCheck: checks when a node lets the work of RaftNode::while_leading run.
//
//   iS18 a node with a settled leadership of a term leads in this term, and has applied all entries of earlier terms
#pragma once

#include "checks/ledger.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <map>

namespace libraft::testkit {

class LeadershipCheck final : public Check {
 public:
  using Check::Check;

  void on_started(NodeId node, std::uint64_t) override { nodes_[node] = {}; }
  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override {
    nodes_[node].held = start.applied;
  }
  void on_restored(NodeId node, const SnapshotMeta& meta) override { nodes_[node].held = meta.last.index; }
  void on_batch(NodeId node, const ApplyBatch& batch) override { nodes_[node].held = batch.last().index; }
  void on_settled_leadership(NodeId node, Term term) override { nodes_[node].settled = term; }
  /// Judges here, because the ledger knows the result of a step only after the node has reported its leadership.
  void on_stepped(NodeId node, const Core&) override {
    const auto [settled, held] = nodes_[node];
    if (settled == Term{}) return;
    const MemoryShadow& memory = ledger_.memories[node];
    if (!memory.is_leader || memory.term != settled) {
      return report(
          "iS18", node,
          fmt::format("the work of a leader runs for term {}, in which the node does not lead", settled.value));
    }
    // The leader also commits the entries of earlier terms that only its log has (§3.6.2).
    const bool is_older_next = memory.log.term_at(next(held)).value_or(settled) < settled;
    if (is_older_next || held < memory.log.start().index) {
      report("iS18", node,
             fmt::format("the work of the leader of term {} runs before entry {} is applied", settled.value,
                         next(held).value));
    }
  }

 private:
  struct Seen {
    Term settled;   ///< zero: none
    LogIndex held;  ///< the last entry that the state machine got
  };

  std::map<NodeId, Seen> nodes_;
};

}  // namespace libraft::testkit
