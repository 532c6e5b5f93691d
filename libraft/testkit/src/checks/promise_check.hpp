// PromiseCheck: checks that a node sends a promise only after the data behind it is durable.
//
//   iD1  the term of a message is durable (except for a pre-vote, which only proposes a term)
//   iD2  a vote is durable before it is sent, also a candidate's vote for itself
//   iD3  acknowledged entries are durable and equal the entries of the leader
//   iD4  an installed snapshot is durable
//   iR3  a quorum confirms each read round after the round began, and the leader has committed an entry of its term
//
// Every message is compared with the reports of the storage. For some messages, and for the first one after each
// recovery, the check opens a copy of the disk as a power failure would leave it (DurableView).
#pragma once

#include "checks/ledger.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

namespace libraft::testkit {

/// Shows what a power failure would leave.
struct DurableView {
  virtual ~DurableView() = default;
  /// Returns an unopened storage on a copy of the node's disk, with its durable data only. Null: the disk cannot be
  /// checked.
  [[nodiscard]] virtual std::unique_ptr<Storage> after_power_cut(NodeId node) = 0;
};

class PromiseCheck final : public Check {
 public:
  /// Checks the disk itself at one of `sample_every` messages of a node. Zero, or a null `view`: never.
  PromiseCheck(Ledger& ledger, DurableView* view, std::uint64_t sample_every)
      : Check(ledger), view_(view), sample_every_(sample_every) {}

  void on_recovered(NodeId node, const std::optional<RecoveredState>& state) override;
  void on_disk_lost(NodeId node) override { reads_[node] = {}; }
  void on_disk_restored(NodeId node) override;
  void on_stepped(NodeId node, const Core& core) override;
  void on_sent(const Message& message) override;

  /// Compares the disk itself with the reports of the storage.
  void judge_disk(NodeId node);
  [[nodiscard]] std::uint64_t disks_judged() const { return disks_judged_; }

 private:
  /// The read rounds of a leader.
  struct Reads {
    Term term;
    std::uint64_t newest = 0;   ///< the newest round
    std::uint64_t waiting = 0;  ///< the round that the first waiting read needs; zero: no read waits
    std::uint64_t first = 0;    ///< identifies that read
  };
  /// The newest read round in the messages of a node in a term.
  struct Echo {
    Term term;
    std::uint64_t round = 0;
    void raise(Term in, std::uint64_t to) {
      if (in > term) *this = {in, 0};
      if (in == term) round = std::max(round, to);
    }
  };
  /// The promises of one disk. A node with a new disk has promised nothing.
  struct Sender {
    Term voted_in;
    NodeId voted_for;
    Echo echo;  ///< the newest read round that it confirmed
  };

  void judge(const Routing& route, const RequestVote& body);
  void judge(const Routing& route, const RequestVoteReply& body);
  void judge(const Routing& route, const AppendEntriesReply& body);
  void judge_match(NodeId from, NodeId to, const AppendEntriesReply& body);
  void judge_round(const Routing& route, const AppendEntriesReply& body);
  void judge(const Routing& route, const InstallSnapshotReply& body);
  void judge_vote(const Routing& route, Term term, NodeId candidate);
  void judge_reads(NodeId leader, const Reads& before, const Reads& now);
  [[nodiscard]] bool has_confirmed(const Peer& voter, Term term, std::uint64_t round) const;
  void judge_recovered(NodeId node, const RecoveredState& found);
  void judge_entries(NodeId node, Storage& storage, const RecoveredState& found);
  void judge_snapshot(NodeId node, Storage& storage, const RecoveredState& found);

  DurableView* view_;
  const std::uint64_t sample_every_;
  std::uint64_t disks_judged_ = 0;
  std::map<std::pair<NodeId, Incarnation>, Sender> senders_;
  std::map<NodeId, Echo> asked_;  // the newest read round that each node sent as a leader
  std::map<NodeId, Reads> reads_;
  std::map<NodeId, std::uint64_t> until_sample_;  // messages until the next look at the disk
};

}  // namespace libraft::testkit
