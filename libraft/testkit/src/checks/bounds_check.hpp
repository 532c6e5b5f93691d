// BoundsCheck: checks that every queue stays within its bound, and that no node is busy without a reason.
//
//   iB1  all queues of the core and of the node around it
//   iB3  snapshots are taken when they are due, and the log behind them is shortened
//   iB5  the size of messages
//   iB6  how often a node asks for pre-votes
//   iB9  the entries in flight to a relayed follower
//   iL7  the number of steps and messages of the cluster in a second of virtual time
#pragma once

#include "checks/ledger.hpp"
#include "core/state.hpp"

#include <libraft/options.hpp>

#include <deque>
#include <map>
#include <set>

namespace libraft::testkit {

class BoundsCheck final : public Check {
 public:
  /// `events_per_second_max` bounds the steps and messages of all nodes in a second of virtual time.
  BoundsCheck(Ledger& ledger, std::uint64_t events_per_second_max)
      : Check(ledger), events_per_second_max_(events_per_second_max) {}

  void on_time(TimePoint now) override;
  void on_started(NodeId node, std::uint64_t life) override;
  void on_core_ended(NodeId node) override;
  void on_stepped(NodeId node, const Core& core) override;
  void on_gauges(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) override;
  void on_published(NodeId node, const SnapshotMeta& meta, const WriteBatch& batch, std::error_code error) override;
  void on_sent(const Message& message) override;

  /// Returns whether each node of an idle cluster has the snapshot that its options ask for. If `is_late`, a missing
  /// snapshot is a violation.
  bool judge_snapshots_taken(bool is_late);

 private:
  void judge_pre_vote(NodeId node, Term term, const CoreOptions& options);
  void judge_leader(NodeId node, const core::State& state);
  void judge_relayed(NodeId node, const core::State& state);
  void judge_apply(NodeId node, const core::State& state);
  void note_options(NodeId node, const core::State& state);
  void note_transfers(NodeId node, const core::State& state);
  void judge_requests(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges);
  void judge_storage(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges);
  void judge_machine(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges);
  void judge_snapshots(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges);
  [[nodiscard]] std::size_t entry_bytes_max(const CoreOptions& options) const;
  void judge(NodeId node, std::string_view what, std::size_t value, std::size_t max);
  void count();

  const std::uint64_t events_per_second_max_;
  TimePoint now_;
  /// When a node has asked for pre-votes for a term, in the last election timeout.
  struct Asked {
    Term term;
    std::deque<TimePoint> at;
  };
  std::map<NodeId, Asked> pre_votes_;
  std::map<NodeId, TimePoint> stepped_at_;  // on the clock of that node, which may drift
  std::int64_t second_ = 0;
  std::uint64_t events_ = 0;  // in this second
  std::map<NodeId, base::CoreSettings> options_;
  std::map<NodeId, LogIndex> held_from_;  // by the reader of the feed
  std::set<NodeId> sending_;              ///< leaders with a follower that receives a snapshot
  /// By leader: the next entry for each follower that was relayed at its last step.
  std::map<NodeId, std::map<NodeId, LogIndex>> relayed_;
  /// While a disk does not respond, the leader of each new term may fill another window.
  struct Terms {
    Term now;
    Term calm;  ///< the last term in which nothing waited for the disk
    std::size_t nodes = 1;
    std::size_t calm_starts = 0;  // `starts_` when no read waited
  };
  std::map<NodeId, Terms> terms_;
  std::size_t starts_ = 0;  // of all nodes
};

}  // namespace libraft::testkit
