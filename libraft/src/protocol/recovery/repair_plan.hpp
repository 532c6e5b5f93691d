// RepairPlan: decides what a damaged storage lacks, and what the answers of the peers allow.
//
// The rules follow Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage" (FAST 2018), §3.4: a damaged
// entry is fetched if anybody has it, dropped if it is certainly not committed, and waited for otherwise. Unlike there,
// no leader is needed, because the id of an entry identifies its content on every node (thesis §3.5).
#pragma once

#include "codec/rpc.hpp"

#include <libraft/salvage.hpp>

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

namespace libraft::protocol {

/// Invariant: the entries after the snapshot and before missing() are readable or fetched.
class RepairPlan {
 public:
  /// An offer without its entries.
  struct Answer {
    Incarnation incarnation;
    rpc::Holding holding = rpc::Holding::lacks;
    Term leads_in;
    friend bool operator==(const Answer&, const Answer&) = default;
  };
  using Answers = std::map<NodeId, Answer>;

  /// `applied` is the last entry that the state machine has applied.
  RepairPlan(const Damage& damage, LogIndex applied);

  [[nodiscard]] const RecoveredState& stored() const { return stored_; }
  /// The snapshot that the repaired storage will have.
  [[nodiscard]] const std::optional<SnapshotMeta>& snapshot() const { return snapshot_; }
  /// nullopt goes back to the snapshot of the storage.
  void use_snapshot(const std::optional<SnapshotMeta>& meta);

  /// Returns the first entries that are needed and not at hand, or nullopt if the repair is complete.
  [[nodiscard]] std::optional<rpc::EntriesWanted> missing() const;
  /// Returns true if the state machine has applied the first of them.
  [[nodiscard]] bool is_missing_applied() const;
  /// Takes the entries that continue the log at missing(). Returns their number.
  std::size_t take(const Entries& entries);
  [[nodiscard]] const std::map<LogIndex, Entry>& fetched() const { return fetched_; }
  [[nodiscard]] std::size_t fetched_bytes() const { return fetched_bytes_; }

  /// Returns true if a leader has answered that lacks the missing entry. It was then never committed (§3.6.3).
  [[nodiscard]] bool is_refuted_by_leader(const Answers& answers) const;
  /// Returns true if all voters have answered, none can read the missing entry, and no majority ever had it.
  [[nodiscard]] bool was_on_minority(const Answers& answers) const;

  /// The members as far as they are known.
  [[nodiscard]] const ConfigurationAt& members() const { return configurations_.rbegin()->second; }
  /// Returns the voters of each configuration under which a damaged entry may have been appended.
  [[nodiscard]] std::vector<Peer> voters_of_damage() const;
  /// The repaired log starts after this entry.
  [[nodiscard]] LogId start() const;
  /// It ends with this entry, which is the one before missing() unless the repair is complete.
  [[nodiscard]] LogIndex end() const;
  /// Returns the loss that remains if the log is cut at missing(), and the entries from there on may be committed.
  [[nodiscard]] LogLoss loss_after_cut() const;

  friend bool operator==(const RepairPlan&, const RepairPlan&) = default;

 private:
  [[nodiscard]] LogId covered() const { return snapshot_ ? snapshot_->last : LogId{}; }
  /// Returns true if the log ends before the snapshot or contradicts it (figure 5.3).
  [[nodiscard]] bool is_log_replaced() const;
  [[nodiscard]] bool may_be_uncommitted() const;

  RecoveredState stored_;
  LogIndex applied_;
  std::optional<SnapshotMeta> snapshot_;
  std::map<LogIndex, ConfigurationAt> configurations_;  // never empty
  std::map<LogIndex, Entry> fetched_;
  std::vector<IndexRange> holes_;  // unreadable or compacted, and not fetched; ascending
  std::size_t fetched_bytes_ = 0;
};

}  // namespace libraft::protocol
