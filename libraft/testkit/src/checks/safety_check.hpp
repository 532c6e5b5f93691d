// SafetyCheck: checks the safety rules of Raft for the whole cluster after each step of a core.
//
//   iS1  a term has at most one leader, also among the incarnations of a node
//   iS2  a leader only appends to its log
//   iS3  logs with the same entry are equal up to it
//   iS4  a committed entry stays committed
//   iS5  a new leader has all committed entries
//   iS6  a leader commits only entries that are durable on a quorum, up to an entry of its own term
//   iS7  all state machines apply the same committed commands with the same results
//   iS8  start <= applied <= commit <= last, and terms never decrease along a log
//   iS9  term, vote, commit index and applied index never go back
//   iS10 a node has the members of the newest configuration in its log
//   iS12 a leader changes the members only when the configuration before is committed
//   iS13 a node takes no other one for a member of another cluster
#pragma once

#include "checks/ledger.hpp"
#include "core/state.hpp"

#include <map>

namespace libraft::testkit {

class SafetyCheck final : public Check {
 public:
  using Check::Check;

  void on_started(NodeId node, std::uint64_t life) override;
  void on_recovered(NodeId node, const std::optional<RecoveredState>& state) override;
  void on_core_ended(NodeId node) override;
  void on_core_step(NodeId node, const node::CoreStep& step) override;
  void on_stepped(NodeId node, const Core& core) override;
  void on_crashed(NodeId node) override;
  void on_stopped(NodeId node) override { end_life(node); }
  void on_applied(NodeId node, LogId id, const Bytes& command, const Bytes& reply) override;
  void on_state_found(NodeId node, LogIndex durable) override { machines_[node] = durable; }
  void on_restored(NodeId node, const SnapshotMeta& meta) override;
  void on_sent(const Message& message) override;
  void on_disk_lost(NodeId node) override { ledger_.memories[node] = MemoryShadow{}; }
  void on_disk_swapped(NodeId node) override { on_disk_lost(node); }
  void on_disk_restored(NodeId node) override { on_disk_lost(node); }

 private:
  void begin_life(NodeId node);
  void end_life(NodeId node);
  void take_vote(NodeId node, MemoryShadow& memory, const core::State& state);
  void take_log(NodeId node, MemoryShadow& memory, const core::State& state, Term term_before);
  void judge_loss(NodeId node, const MemoryShadow& memory, const TermLog& now, LogId kept, bool is_leader);
  void add_entries(NodeId node, const core::State& state, LogIndex after);
  void take_role(NodeId node, MemoryShadow& memory, const core::State& state);
  void on_elected(NodeId node, Term term, const TermLog& log);
  void claim_term(NodeId node, Term term);
  void take_commit(NodeId node, MemoryShadow& memory, const core::State& state);
  void judge_commit_rule(NodeId node, const MemoryShadow& memory, LogIndex commit);
  void judge_members(NodeId node, const MemoryShadow& memory, const ConfigurationAt& members);
  void judge_pace(NodeId node, const MemoryShadow& memory);
  void judge_order(NodeId node, const MemoryShadow& memory, const core::State& state);

  std::map<NodeId, LogIndex> machines_;  // the last entry that each state machine applied
};

}  // namespace libraft::testkit
