#include "checks/session_check.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace libraft::testkit {

void SessionCheck::on_batch(NodeId node, const ApplyBatch& batch) {
  const LogHistory& history = ledger_.history;
  if (batch.last().index > history.committed()) return;  // iS7 reports it
  auto command = batch.begin();
  LogIndex& held = held_[node];
  while (held < batch.last().index) {
    held = next(held);
    const bool is_executed = command != batch.end() && command->id().index == held;
    if (is_executed) ++command;
    const LogHistory::Made* const made = history.find({held, history.committed_at(held).term});
    if (made != nullptr && made->request != 0) judge(node, held, made->request, is_executed);
  }
  judged_ = std::max(judged_, held);
}

void SessionCheck::judge(NodeId node, LogIndex index, std::uint64_t request, bool is_executed) {
  const auto first = executions_.find(request);
  const bool is_known = first != executions_.end();
  if (is_executed && is_known && first->second != index) {
    ledger_.verdicts.report(
        "iU1", node, fmt::format("a request is executed in entries {} and {}", first->second.value, index.value));
  } else if (index <= judged_ && is_executed != (is_known && first->second == index)) {
    ledger_.verdicts.report(
        "iU2", node,
        fmt::format("entry {} is {}, unlike on another node", index.value, is_executed ? "executed" : "skipped"));
  }
  if (is_executed) {
    executions_.emplace(request, index);
  } else {
    ledger_.marks.hit(is_known ? CheckMark::repeat_skipped : CheckMark::new_request_refused);
  }
}

void SessionCheck::on_ended(const Operation& operation, const Outcome& outcome) {
  if (!operation.is_submitted || outcome.error || outcome.applied.index <= held_[operation.at]) return;
  ledger_.verdicts.report("iU3", operation.at,
                          fmt::format("operation {} succeeded as entry {}, which its node has not applied",
                                      operation.id, outcome.applied.index.value));
}

}  // namespace libraft::testkit
