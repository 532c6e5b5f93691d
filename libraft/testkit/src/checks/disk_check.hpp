// DiskCheck: records the durable state of each node and compares it with the state that the node recovers.
//
//   iS3  written entries agree with all other logs
//   iS9  a crash loses nothing that was reported as durable
//   iD6  the log is compacted only behind a durable snapshot
//   iS7  snapshots of the same index are equal on all nodes
#pragma once

#include "checks/ledger.hpp"

#include <set>

namespace libraft::testkit {

class DiskCheck final : public Check {
 public:
  using Check::Check;

  void on_recovered(NodeId node, const std::optional<RecoveredState>& state) override;
  void on_opened_lazily(NodeId node) override;
  void on_verified(NodeId node) override;
  void on_written(NodeId node, const WriteBatch& batch, std::error_code error) override;
  void on_published(NodeId node, const SnapshotMeta& meta, const WriteBatch& batch, std::error_code error) override;
  void on_entries_lost(NodeId node, LogIndex first) override { ledger_.disks[node].log.truncate_from(first); }
  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override;
  void on_disk_lost(NodeId node) override;
  void on_disk_swapped(NodeId node) override;
  void on_disk_restored(NodeId node) override;

 private:
  void note_attempt(NodeId node, const WriteBatch& batch);
  void take(NodeId node, DiskShadow& disk, const WriteBatch& batch);
  void take_hard_state(NodeId node, DiskShadow& disk, const HardState& state);
  void take_cut(NodeId node, DiskShadow& disk, LogIndex from);
  void take_start(NodeId node, DiskShadow& disk, LogId start);
  void take_entries(NodeId node, DiskShadow& disk, const EntryRange& entries);
  void judge_hard_state(NodeId node, const DiskShadow& disk, const HardState& found);
  /// `covered` is the last index in the recovered snapshot.
  void judge_log(NodeId node, const DiskShadow& disk, const TermLog& found, LogIndex covered);
  void judge_snapshot(NodeId node, const DiskShadow& disk, const RecoveredState& found);
  void mark_recovery(NodeId node, const DiskShadow& disk, const RecoveredState& found);

  std::set<NodeId> full_;  // nodes whose last write found no space
};

}  // namespace libraft::testkit
