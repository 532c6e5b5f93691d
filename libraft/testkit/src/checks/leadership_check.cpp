#include "checks/leadership_check.hpp"

#include <fmt/format.h>

namespace libraft::testkit {

void LeadershipCheck::on_stepped(NodeId node, const Core&) {
  const auto [settled, held] = nodes_[node];
  if (settled == Term{}) return;
  const MemoryShadow& memory = ledger_.memories[node];
  if (!memory.is_leader || memory.term != settled) {
    return ledger_.verdicts.report(
        "iS18", node,
        fmt::format("the work of a leader runs for term {}, in which the node does not lead", settled.value));
  }
  // The leader also commits the entries of earlier terms that only its log has (§3.6.2).
  const bool is_older_next = memory.log.term_at(next(held)).value_or(settled) < settled;
  if (is_older_next || held < memory.log.start().index) {
    ledger_.verdicts.report("iS18", node,
                            fmt::format("the work of the leader of term {} runs before entry {} is applied",
                                        settled.value, next(held).value));
  }
}

}  // namespace libraft::testkit
