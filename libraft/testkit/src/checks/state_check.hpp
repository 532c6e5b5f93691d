// StateCheck: compares the states themselves, for a service whose equal states can have different snapshots.
//
//   iS7  all state machines have the same state when they capture or restore a snapshot of the same entry
#pragma once

#include "checks/ledger.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace libraft::testkit {

/// Returns a text that is equal exactly for equal states, or nullopt if the state of the node cannot be read now.
using DescribeState = std::function<std::optional<std::string>(NodeId)>;

class StateCheck final : public Check {
 public:
  /// Checks nothing if `describe` is empty.
  StateCheck(Ledger& ledger, DescribeState describe) : Check(ledger), describe_(std::move(describe)) {}

  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override {
    held_[node] = start.applied;
  }
  void on_state_found(NodeId node, LogIndex durable) override { held_[node] = durable; }
  void on_batch(NodeId node, const ApplyBatch& batch) override { held_[node] = batch.last().index; }
  void on_restored(NodeId node, const SnapshotMeta& meta) override {
    held_[node] = meta.last.index;
    on_capture(node);
  }
  void on_capture(NodeId node) override {
    const std::optional<std::string> state = describe_ ? describe_(node) : std::nullopt;
    if (!state) return;
    const LogIndex index = held_[node];
    const std::uint64_t hash = content_hash(*state);
    const Described& first = states_.try_emplace(index, Described{node, hash}).first->second;
    if (first.hash == hash) return;
    report("iS7", node,
           fmt::format("the state after entry {} differs from the one that node {} had there", index.value,
                       first.node.value));
  }

 private:
  struct Described {
    NodeId node;  ///< the first one that had the state
    std::uint64_t hash = 0;
  };

  const DescribeState describe_;
  std::map<NodeId, LogIndex> held_;  // by each state machine
  std::map<LogIndex, Described> states_;
};

}  // namespace libraft::testkit
