// SpaceCheck: checks what a node does while it lacks space.
//
//   iL15  it tries to remove the entries that its snapshot covers, whatever free space its storage reports
//   iL16  a restore that finds no space neither fails the node, nor is followed by another call of the state machine
//   iL18  a full disk fails a node only after NodeOptions::no_space_max, also at its start and in a repair
#pragma once

#include "checks/ledger.hpp"

#include <map>
#include <set>

namespace libraft::testkit {

/// The text of the exception with which the simulator's durable state machine refuses a call after such a restore.
inline constexpr const char* kHalfRestored = "it was called after a restore that found no space";

/// Returns true if the failure breaks iL16.
[[nodiscard]] bool has_failed_in_pause(const Failure& failure);
/// Returns true if the failure breaks iL18.
[[nodiscard]] bool has_not_waited_for_space(const Failure& failure);

class SpaceCheck final : public Check {
 public:
  using Check::Check;

  void on_written(NodeId node, const WriteBatch& batch, std::error_code error) override;
  void on_published(NodeId node, const SnapshotMeta&, const WriteBatch& batch, std::error_code error) override {
    on_written(node, batch, error);
  }
  void on_measured(NodeId node) override { measuring_.insert(node); }
  void on_host_usage(NodeId node, std::uint64_t mean_bytes) override { mean_bytes_[node] = mean_bytes; }
  void on_stepped(NodeId node, const Core& core) override;
  void on_core_started(NodeId node, const CoreOptions&, const CoreStart&, const CoreStatus&) override {
    shortages_.erase(node);
    removed_.erase(node);
  }

  /// Returns whether iL15 was waived for a small group. The groups of a host may keep equal amounts of covered entries.
  [[nodiscard]] bool has_excused() const { return has_excused_; }

 private:
  struct Shortage {
    TimePoint failed_at;   ///< the last write
    Duration wasted = {};  ///< how long the node has retried although it could compact
    bool has_tried = false;
  };

  std::map<NodeId, Shortage> shortages_;
  /// The start of the stored log. A compaction can overtake writes that wait for space, and the core learns of it only
  /// after those.
  std::map<NodeId, LogIndex> removed_;
  std::map<NodeId, std::uint64_t> mean_bytes_;
  std::set<NodeId> measuring_;  // their storages report free space; any other one only waits
  bool has_excused_ = false;
};

}  // namespace libraft::testkit
