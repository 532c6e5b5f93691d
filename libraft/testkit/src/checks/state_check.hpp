// StateCheck: compares the states themselves, for a service whose equal states can have different snapshots.
//
//   iS7  all state machines have the same state when they capture or restore a snapshot of the same entry
#pragma once

#include "checks/ledger.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace libraft::testkit {

/// Returns a text that is equal exactly for equal states, or nullopt if the state of the node cannot be read now.
using DescribeState = std::function<std::optional<std::string>(NodeId)>;

class StateCheck final : public Watcher {
 public:
  /// Checks nothing if `describe` is empty.
  StateCheck(Ledger& ledger, DescribeState describe) : ledger_(ledger), describe_(std::move(describe)) {}

  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override {
    held_[node] = start.applied;
  }
  void on_state_found(NodeId node, LogIndex durable) override { held_[node] = durable; }
  void on_batch(NodeId node, const ApplyBatch& batch) override { held_[node] = batch.last().index; }
  void on_restored(NodeId node, const SnapshotMeta& meta) override {
    held_[node] = meta.last.index;
    on_capture(node);
  }
  void on_capture(NodeId node) override;

 private:
  struct Described {
    NodeId node;  ///< the first one that had the state
    std::uint64_t hash = 0;
  };

  Ledger& ledger_;
  const DescribeState describe_;
  std::map<NodeId, LogIndex> held_;  // by each state machine
  std::map<LogIndex, Described> states_;
};

}  // namespace libraft::testkit
