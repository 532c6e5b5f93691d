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

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <unordered_map>

namespace libraft::testkit {

class SessionCheck final : public Check {
 public:
  using Check::Check;

  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override {
    held_[node] = start.applied;
  }
  void on_state_found(NodeId node, LogIndex durable) override { held_[node] = durable; }
  void on_restored(NodeId node, const SnapshotMeta& meta) override { held_[node] = meta.last.index; }
  void on_batch(NodeId node, const ApplyBatch& batch) override {
    const LogHistory& history = ledger_.history;
    if (batch.last().index > history.committed()) return;  // iS7 reports it
    // The stamps in an inherited log are unknown.
    if (!history.has_inherited()) judge_times(node, batch);
    auto command = batch.begin();
    LogIndex& held = held_[node];
    held = std::max(held, history.unknown());
    while (held < batch.last().index) {
      held = next(held);
      const bool is_executed = command != batch.end() && command->id().index == held;
      if (is_executed) ++command;
      const LogHistory::Made* const made = history.find({held, history.committed_at(held).term});
      if (made != nullptr && made->request != 0) judge(node, held, *made, is_executed);
    }
    judged_ = std::max(judged_, held);
  }

  void on_ended(const Operation& operation, const Outcome& outcome) override {
    if (!operation.is_submitted || outcome.error || outcome.applied.index <= held_[operation.at]) return;
    report("iU3", operation.at,
           fmt::format("operation {} succeeded as entry {}, which its node has not applied", operation.id,
                       outcome.applied.index.value));
  }

 private:
  void judge_times(NodeId node, const ApplyBatch& batch) {
    for (const AppliedCommand& command : batch) {
      const LogHistory::Made* const made = ledger_.history.find(command.id());
      if (made == nullptr || !command.optional_time() || made->time == command.time()) continue;
      report("iU6", node,
             fmt::format("the time of entry {} is off by {} microseconds", command.id().index.value,
                         (command.time() - made->time).count()));
    }
  }

  void judge_order(NodeId node, LogIndex index, const LogHistory::Made& made, bool is_executed) {
    const auto before = executions_.find(made.predecessor);
    if (before != executions_.end() && before->second < index) return;
    if (!is_executed) return ledger_.marks.hit(CheckMark::early_command_skipped);
    report("iU8", node, fmt::format("entry {} is executed before its predecessor", index.value));
  }

  void judge(NodeId node, LogIndex index, const LogHistory::Made& made, bool is_executed) {
    if (made.has_false_since) report("iU4", node, fmt::format("entry {} has a since that cannot be true", index.value));
    if (made.forgets_clients && !is_executed) {
      forgetting_.insert(index);
      return ledger_.marks.hit(CheckMark::clients_forgotten);
    }
    if (made.releases_sessions && !is_executed) return ledger_.marks.hit(CheckMark::sessions_released);
    // Another history may have executed and acknowledged the predecessor.
    if (made.predecessor != 0 && !ledger_.may_meet_strangers) judge_order(node, index, made, is_executed);
    const std::uint64_t request = made.request;
    const auto first = executions_.find(request);
    const bool is_known = first != executions_.end();
    if (is_executed && is_known && made.may_expire && index > judged_) {
      const auto forgetting = forgetting_.upper_bound(first->second);
      if (forgetting != forgetting_.end() && *forgetting < index) executed_again_.insert(index);
    }
    if (is_executed && executed_again_.contains(index)) return;
    if (made.forgets_clients || made.releases_sessions || executed_again_.contains(index)) {
      report("iU2", node,
             fmt::format("entry {} is {}", index.value,
                         is_executed ? "executed, but has no command" : "skipped, unlike on another node"));
    } else if (is_executed && is_known && first->second != index) {
      report("iU1", node, fmt::format("a request is executed in entries {} and {}", first->second.value, index.value));
    } else if (index <= judged_ && is_executed != (is_known && first->second == index)) {
      report("iU2", node,
             fmt::format("entry {} is {}, unlike on another node", index.value, is_executed ? "executed" : "skipped"));
    }
    if (is_executed) {
      executions_.emplace(request, index);
    } else {
      ledger_.marks.hit(is_known ? CheckMark::repeat_skipped : CheckMark::new_request_refused);
    }
  }

  std::map<NodeId, LogIndex> held_;                         // by each state machine
  std::unordered_map<std::uint64_t, LogIndex> executions_;  // by request; never iterated
  std::set<LogIndex> forgetting_;                           // the entries that clear the filter
  std::set<LogIndex> executed_again_;                       // see the exception of iU1
  LogIndex judged_;                                         // some node has passed all entries up to here
};

}  // namespace libraft::testkit
