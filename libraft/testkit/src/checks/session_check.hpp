// SessionCheck: checks what the state machines execute of the commands of submit().
//
//   iU1  a request is executed in at most one entry, however many copies the log has
//   iU2  all nodes execute the same entries
//   iU3  when a request succeeds, its own node has executed it, or has restored a snapshot that covers it
#pragma once

#include "checks/ledger.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <map>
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
  void judge(NodeId node, LogIndex index, std::uint64_t request, bool is_executed);

  Ledger& ledger_;
  std::map<NodeId, LogIndex> held_;                         // by each state machine
  std::unordered_map<std::uint64_t, LogIndex> executions_;  // by request; never iterated
  LogIndex judged_;                                         // some node has passed all entries up to here
};

}  // namespace libraft::testkit
