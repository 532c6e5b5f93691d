// SessionCheck: checks what the state machines execute of the commands of submit().
//
//   iU1  a request is executed in at most one entry, however many copies the log has. The exception is a
//        client that may have expired before an operator cleared the filter
//   iU2  all nodes execute the same entries
//   iU3  when a request succeeds, its own node has executed it, or has restored a snapshot that covers it
//   iU4  the `since` of each entry is below its index
//   iU6  each command has the highest stamp of the log up to its entry, on each node and in each replay
//   iU8  a command of an ordered client is executed only after its predecessor
//
// SessionMisuse checks the results that requests get: the rest of iU4, and iU5.
#pragma once

#include "checks/ledger.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <unordered_map>

namespace libraft::testkit {

class SessionCheck final : public Watcher {
 public:
  explicit SessionCheck(Ledger& ledger) : ledger_(ledger) {}

  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override {
    held_[node] = start.applied;
  }
  void on_state_found(NodeId node, LogIndex durable) override { held_[node] = durable; }
  void on_restored(NodeId node, const SnapshotMeta& meta) override { held_[node] = meta.last.index; }
  void on_batch(NodeId node, const ApplyBatch& batch) override;
  void on_ended(const Operation& operation, const Outcome& outcome) override;

 private:
  void judge_times(NodeId node, const ApplyBatch& batch);
  void judge_order(NodeId node, LogIndex index, const LogHistory::Made& made, bool is_executed);
  void judge(NodeId node, LogIndex index, const LogHistory::Made& made, bool is_executed);

  Ledger& ledger_;
  std::map<NodeId, LogIndex> held_;                         // by each state machine
  std::unordered_map<std::uint64_t, LogIndex> executions_;  // by request; never iterated
  std::set<LogIndex> forgetting_;                           // the entries that clear the filter
  std::set<LogIndex> executed_again_;                       // see the exception of iU1
  LogIndex judged_;                                         // some node has passed all entries up to here
};

}  // namespace libraft::testkit
