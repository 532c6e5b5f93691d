// RepairCheck: checks what nodes do with damaged, deleted and outdated data.
//
//   iD7   only a damaged storage is salvaged
//   iD9   a log that lost a committed entry says so, if it had the time to record its end
//   iD10  a rebuilt storage holds only true entries and snapshots
//   iD11  nothing is acknowledged into a deleted folder
//   iD12  no damaged snapshot is sent whole
//   iD13  a sector that a power failure garbles costs no acknowledged entry, and needs no repair
//   iS14  a node votes for no log that lacks a committed entry which its disk has acknowledged
//   iS15  an old copy of a disk does not vote, and only such a copy takes a new incarnation
//   iS23  the entry that a node has stored as committed, and would refuse to give up, is committed
//
// It must see each event before DiskCheck does, because it compares with the state before.
#pragma once

#include "base/digest.hpp"
#include "checks/ledger.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <utility>

namespace libraft::testkit {

class RepairCheck final : public Check {
 public:
  /// `is_patient`: CoreOptions::torn_write_patience does not run out, so a suspected loss protects like a certain one.
  RepairCheck(Ledger& ledger, bool is_patient) : Check(ledger), is_patient_(is_patient) {}

  void on_sealed(NodeId node) override { ledger_.disks[node].is_sealed = true; }
  void on_damaged(NodeId node) override;
  void on_garbled(NodeId node) override { garbled_.insert(node); }
  void on_folder_deleted(NodeId node) override { ledger_.disks[node].is_deleted = true; }
  /// The next core may have another incarnation.
  void allow_new_incarnation(NodeId node) { without_memo_.insert(node); }
  void on_salvaged(NodeId node, const Damage& damage) override;
  void on_rebuilt(NodeId node, const Rebuilt& contents, std::error_code error) override;
  void on_recovered(NodeId node, const std::optional<RecoveredState>& state) override;
  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override;
  void on_written(NodeId node, const WriteBatch& batch, std::error_code error) override;
  void on_published(NodeId node, const SnapshotMeta&, const WriteBatch& batch, std::error_code error) override;
  void on_sent(const Message& message) override;

 private:
  /// The chunks of a snapshot that a leader has sent to one follower, from the first one on and without a gap.
  struct Transfer {
    LogId last;
    std::uint64_t bytes = 0;
    base::Digest digest;
  };

  /// Returns the newest committed entry of `log`, or zero if its entries have none.
  [[nodiscard]] LogId newest_committed(const TermLog& log) const;
  /// Returns true once after a garbled sector, if no other fault has touched the data of the node.
  [[nodiscard]] bool take_garbling(NodeId node);
  void judge_vote(NodeId voter, NodeId candidate, Term term);
  void judge_chunk(const Routing& route, const InstallSnapshot& chunk);

  const bool is_patient_;
  std::map<std::pair<Term, NodeId>, LogId> candidates_;  // the end of the log with which each one asked for votes
  std::map<std::pair<NodeId, NodeId>, Transfer> transfers_;
  std::map<NodeId, bool> knows_handshakes_;  // its metadata prove that all members answer them
  std::set<NodeId> ever_damaged_;
  std::set<NodeId> garbled_;       // since the storage was last opened
  std::set<NodeId> without_memo_;  // damage and a crash have taken both marks, so the peers know later starts
};

}  // namespace libraft::testkit
