// FaultLimits: decides whether a fault that destroys data stays within the promises (docs/reference/limits.md).
//
// It knows one whole group, and tries damage on a copy of the disk first. See docs/internals/simulated_faults.md.
#pragma once

#include "checks/ledger.hpp"
#include "run/caretaker.hpp"
#include "run/cluster.hpp"
#include "run/faults/disk_survey.hpp"
#include "simulation/watcher.hpp"

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace libraft::testkit {

/// A copy of the disk of a node, and the state of the cluster when it was made.
struct Backup {
  DiskImage image;
  std::string memo;
  Incarnation incarnation;
  LogId members_at;
  std::optional<DiskImage> state = {};  ///< the disk of a durable state machine
};

class FaultLimits final : public Watcher, private Part {
 public:
  FaultLimits(Cluster& cluster, const Ledger& ledger, const Caretaker& caretaker)
      : Part(cluster), ledger_(ledger), caretaker_(caretaker) {}

  /// Returns whether the node has data that are damaged, incomplete, deleted or outdated.
  [[nodiscard]] bool is_impaired(NodeId id) const;
  /// Returns whether the disk shows a torn write that the node has not made up for.
  [[nodiscard]] bool suspects_loss(NodeId id) const { return cluster_.can_salvage() && survey(id).loss.is_suspected; }
  /// Returns those of `nodes` that are not impaired.
  [[nodiscard]] std::set<NodeId> sound_of(std::span<const NodeId> nodes) const;
  /// Returns those of `nodes` that can vote while the others repair their data.
  [[nodiscard]] std::set<NodeId> able_of(std::span<const NodeId> nodes) const;
  /// Returns the running nodes outside `nodes` that have a newer log than node `id`. After a torn write, it waits for
  /// them even if they cannot receive anything, until an administrator stops them.
  [[nodiscard]] std::vector<NodeId> awaited_outsiders(NodeId id, const std::set<NodeId>& nodes) const;
  /// Returns whether these nodes can make progress in whichever configuration is in force, and complete each change
  /// that has been asked for.
  [[nodiscard]] bool can_decide(const std::set<NodeId>& nodes) const;
  /// Returns whether the cluster needs a voter that has lost both superblocks: one by damage, and the other by a later
  /// power failure. That counts as a lost disk, so the cluster must wait for an administrator.
  [[nodiscard]] bool needs_lost_superblocks() const { return needs_old_disk_of(without_superblocks_); }
  /// The same if a write error has struck the voter between its last start and the loss.
  [[nodiscard]] bool needs_superblocks_lost_by_write_error() const { return needs_old_disk_of(lost_by_write_error_); }
  [[nodiscard]] const std::set<NodeId>& without_superblocks() const { return without_superblocks_; }

  /// Returns whether the cluster must recover by itself from this damage.
  [[nodiscard]] bool can_corrupt(NodeId id, std::span<const Corruption> corruptions) const;
  /// Returns whether the storage promises it, and no fault has damaged or replaced the data since the node last found
  /// them intact.
  [[nodiscard]] bool must_survive_garbling(NodeId id) const;
  [[nodiscard]] bool can_lose_disk(NodeId id) const;
  [[nodiscard]] bool can_swap_disk(NodeId id) const;
  [[nodiscard]] bool can_change_to(const Membership& goal) const;
  /// Returns nullopt if the disk is damaged, or lacks the newest members.
  [[nodiscard]] std::optional<Backup> back_up(NodeId id) const;
  /// Returns whether all other members have seen a later start of the node, and the cluster survives without its disk.
  [[nodiscard]] bool can_restore(NodeId id, const Backup& backup) const;

  // Watcher: follows the memos.
  void on_recovered(NodeId id, const std::optional<RecoveredState>& state) override {
    if (state && state->memo.empty() && !memo_of(id).empty()) {
      without_superblocks_.insert(id);
      if (failing_writes_.contains(id)) lost_by_write_error_.insert(id);
    }
    memos_[id] = state ? state->memo : "";
    torn_.erase(id);
    failing_writes_.erase(id);
    failing_syncs_.erase(id);
  }
  void on_written(NodeId id, const WriteBatch&, std::error_code error) override {
    if (error) failing_syncs_.erase(id);
  }
  void on_fault(const FaultNote& note) override {
    if (note.kind == "disk.torn_write") torn_.insert(note.node);
    if (note.kind == "disk.write_error") failing_writes_.insert(note.node);
    if (note.kind == "disk.sync_error") failing_syncs_.insert(note.node);
  }
  void on_memo_written(NodeId id, std::string_view memo) override { memos_[id] = memo; }
  void on_disk_lost(NodeId id) override { memos_.erase(id); }
  void on_disk_swapped(NodeId id) override { memos_.erase(id); }
  void on_disk_restored(NodeId id) override { memos_.erase(id); }

 private:
  [[nodiscard]] const DiskShadow& shadow_of(NodeId id) const;
  [[nodiscard]] std::string memo_of(NodeId id) const;
  [[nodiscard]] DiskSurvey survey(NodeId id, std::span<const Corruption> corruptions = {}) const;
  [[nodiscard]] bool needs_old_disk_of(const std::set<NodeId>& nodes) const;
  [[nodiscard]] bool has_old_copy() const;
  /// Returns whether no change of members is in progress or asked for.
  [[nodiscard]] bool are_members_settled() const;
  /// Returns whether the nodes without damage, apart from `id`, can elect a leader that has all committed entries.
  [[nodiscard]] bool can_do_without(NodeId id) const;
  /// Returns whether the whole log of `id` is on a quorum of other nodes.
  [[nodiscard]] bool is_log_on_others(NodeId id) const;
  /// Returns whether the voters can piece their logs together without a leader, if the disk of `id` becomes `after`.
  [[nodiscard]] bool can_piece_together(NodeId id, const DiskSurvey& after) const;
  [[nodiscard]] bool is_on_minority(LogId entry) const;

  const Ledger& ledger_;
  const Caretaker& caretaker_;
  std::map<NodeId, std::string> memos_;
  std::set<NodeId> without_superblocks_;
  std::set<NodeId> lost_by_write_error_;
  std::set<NodeId> failing_writes_;
  std::set<NodeId> torn_;           // their last crash tore a write, which can be that of a memo beside an idle log
  std::set<NodeId> failing_syncs_;  // the error may strike a start, which then writes the last write again
};

}  // namespace libraft::testkit
