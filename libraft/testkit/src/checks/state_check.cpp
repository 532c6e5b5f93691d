#include "checks/state_check.hpp"

#include <fmt/format.h>

namespace libraft::testkit {

void StateCheck::on_capture(NodeId node) {
  const std::optional<std::string> state = describe_ ? describe_(node) : std::nullopt;
  if (!state) return;
  const LogIndex index = held_[node];
  const std::uint64_t hash = content_hash(*state);
  const Described& first = states_.try_emplace(index, Described{node, hash}).first->second;
  if (first.hash == hash) return;
  ledger_.verdicts.report("iS7", node,
                          fmt::format("the state after entry {} differs from the one that node {} had there",
                                      index.value, first.node.value));
}

}  // namespace libraft::testkit
