// A cluster of Cores without threads, files or sockets. Tests deliver, drop or repeat each message, and complete each
// write. The cluster checks the safety rules of Raft after every move, with the members that the nodes have then.
#pragma once

#include "base/limits.hpp"
#include "core/marks.hpp"
#include "core/members.hpp"
#include "node/inspection.hpp"
#include "support/core_disk.hpp"

#include <libraft/core.hpp>

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::test {

struct CoreNode {
  NodeId id;
  Configuration genesis;     ///< the members from which it starts; empty if it waits to become one
  Incarnation incarnation;   ///< of its disk; zero until replace_disk()
  std::optional<Core> core;  ///< nullopt: crashed
  CoreDisk disk;
  std::optional<CoreDisk> undamaged;  ///< the disk before damage(), until the node has made up for it
  std::deque<PersistBatch> writes;    ///< handed out, not durable
  PersistId persisted;
  std::vector<Outgoing> held;                        ///< messages that wait for a write
  std::deque<std::function<Event(CoreNode&)>> jobs;  ///< of the state machine and the disk, in order
  std::string state;                                 ///< of the machine: a running digest of the commands
  LogIndex applied;
  Term acknowledged_in;   ///< the term of the newest acknowledgement that left this node
  LogIndex acknowledged;  ///< and what it says is durable here
  std::string incoming;   ///< a snapshot on its way in
  /// The snapshot that was read last. It stays readable when a newer one is published.
  std::pair<SnapshotMeta, std::string> sending;
  std::optional<ProposalOutcome> proposal;
  std::vector<ReadOutcome> reads;
  std::vector<TransferOutcome> transfers;
  std::vector<ChangeOutcome> changes;
  std::vector<PeerRefused> refusals;
  std::vector<EntriesLost> losses;         ///< that this node has noticed, its own or a follower's
  std::vector<NodeId> given_up;            ///< see Effects::voters_given_up
  std::map<RequestId, LogIndex> asked_at;  ///< what was committed anywhere when a read was asked for
  bool holds_writes = false;               ///< settling leaves its writes where they are
  bool holds_jobs = false;                 ///< and its jobs
  bool cluster_exists = false;             ///< for its next start
  bool bootstraps_with_majority = true;    ///< most tests are about later elections, and begin with empty logs
  bool stores_founder = false;             ///< on its disk, as soon as it is committed
};

/// What a disk knows about entries that it has lost.
enum class Evidence { certain, suspected };

class CoreCluster {
 public:
  CoreCluster(std::size_t voters, const base::CoreSettings& options, std::uint64_t seed);
  /// Adds a node that waits to become a member. It has the next id.
  CoreNode& add_node();
  /// Starts a second incarnation of `node` beside it, with an empty disk. Messages for the id reach both. Call it after
  /// add_node().
  CoreNode& add_twin(const CoreNode& node);

  [[nodiscard]] CoreNode& node(std::uint64_t id) { return nodes_.at(NodeId{id}); }
  [[nodiscard]] std::deque<Message>& network() { return network_; }
  [[nodiscard]] TimePoint now() const { return now_; }

  // One move each.
  void step(CoreNode& node, const Event& event);
  /// Delivers the oldest message that is under way, or drops it where its receiver is down.
  void deliver(std::size_t position);
  void drop(std::size_t position) { network_.erase(network_.begin() + static_cast<std::ptrdiff_t>(position)); }
  void duplicate(std::size_t position) { network_.push_back(network_[position]); }
  /// The oldest writes of the node become durable, and are reported together.
  void persist(CoreNode& node, std::size_t count = 1);
  /// The node crashes in its oldest write, of which only a beginning is on disk: so many parts, in the order hard
  /// state, truncation, entry by entry.
  void crash_in_write(CoreNode& node, std::size_t parts);
  /// The oldest job (apply, snapshot, log read) is done.
  void run_job(CoreNode& node);
  /// The oldest job fails: a snapshot or a chunk was not saved, entries were not read.
  void fail_job(CoreNode& node, std::error_code error);
  void crash(CoreNode& node);
  void restart(CoreNode& node);
  /// The node restarts, and its disk has lost all entries after `kept`. Term and vote stay. If a snapshot covers
  /// `kept`, the log is lost as a whole, with the snapshot. Does nothing and returns false unless a majority without
  /// this node has all that would be lost: Raft is not safe otherwise.
  bool lose_entries(CoreNode& node, LogIndex kept);
  /// The node restarts, and its disk has lost all entries after `kept`, which no snapshot covers. The disk reports a
  /// certain loss or only a suspicion. Raft stays safe, even if a majority needed these entries.
  void damage(CoreNode& node, LogIndex kept, Evidence evidence);
  /// The same. Does nothing and returns false unless the others can elect a leader without the node.
  bool damage_minority(CoreNode& node, LogIndex kept, Evidence evidence);
  /// The node restarts with an empty disk, which has an incarnation of its own.
  void replace_disk(CoreNode& node);
  /// The same. Does nothing and returns false unless the cluster has recorded the old disk, as Raft is not safe
  /// otherwise, and can elect a leader without it.
  bool lose_disk(CoreNode& node);
  /// The same, but the new incarnation keeps the log, the term and the vote.
  bool renew_incarnation(CoreNode& node);
  /// Moves time to the node's deadline and tells it.
  void time_out(CoreNode& node);
  /// Time passes, and nobody is told.
  void pass_time(Duration duration) { now_ += duration; }

  // Many moves.
  /// Delivers, persists and applies until nothing is left to do. Time stands still.
  void settle();
  /// Lets time pass by `duration`, settling at each deadline.
  void run_for(Duration duration);
  /// Runs until some node leads and its term's no-op is committed; false when none does in 60 s of virtual time.
  bool elect();
  [[nodiscard]] CoreNode* leader();
  [[nodiscard]] std::vector<CoreNode*> nodes();
  /// Which messages get through while settling; all by default.
  std::function<bool(const Message&)> passes;
  /// Which of two incarnations gets a message; both if it is empty.
  std::function<bool(const Message&, const CoreNode&)> reaches;
  /// Which messages stay under way while settling; none by default.
  std::function<bool(const Message&)> holds;
  /// Called after each restart of a node, and after each step before its effects are carried out. May be empty.
  std::function<void(const CoreNode&, const CoreStart&)> on_restart;
  std::function<void(const CoreNode&, const node::CoreStep&)> on_step;

  [[nodiscard]] const std::map<LogIndex, LogId>& committed() const { return committed_; }
  using MarkCounts = std::array<std::uint64_t, core::kMarkCount>;
  /// How often each mark was hit, by those that crashed too.
  [[nodiscard]] MarkCounts marks() const;

 private:
  /// What an entry's id stands for, everywhere and for ever.
  struct Appended {
    LogId previous;
    Bytes data;
  };

  void carry_out(CoreNode& node, Effects& effects, LogIndex last_before);
  static void note_status(CoreNode& node, const CoreStatus& status);
  void note_outcomes(CoreNode& node, const Effects& effects);
  void queue_reads(CoreNode& node, const Effects& effects);
  void queue_machine_jobs(CoreNode& node, const Effects& effects);
  void queue_snapshot_writes(CoreNode& node, const Effects& effects);
  void write(CoreNode& node, const PersistBatch& batch);
  void release(CoreNode& node);
  void note_said(const Message& message);
  bool settle_network();
  [[nodiscard]] std::size_t holders(const std::vector<Peer>& voters, NodeId without, LogId entry) const;
  [[nodiscard]] std::optional<LogId> end_of(LogId at) const;
  [[nodiscard]] bool is_safe_without(const CoreNode& node, LogIndex kept, LogIndex index) const;
  [[nodiscard]] bool has_damage() const;
  [[nodiscard]] bool is_recorded(const CoreNode& node) const;
  [[nodiscard]] bool can_elect_without(const CoreNode& node) const;
  [[nodiscard]] bool has_entry(const Peer& peer, LogId entry) const;
  [[nodiscard]] bool is_on_majority(const std::vector<Peer>& voters, LogId entry) const;
  void check_promise(CoreNode& node, const Message& message) const;
  void check_match(const CoreNode& node, const AppendEntriesReply& reply) const;
  void check_acknowledged(const CoreNode& node) const;
  void check_new_leader(const CoreNode& node) const;
  void check_repeatable(Core copy, const Event& event, const CoreNode& node, const Effects& effects) const;
  void check_matching(LogId previous, const std::vector<Entry>& entries);
  void check_commit(const CoreNode& node, LogIndex last_before);
  void check_read(const CoreNode& node, const ReadOutcome& read) const;
  void apply(CoreNode& node, const Entries& entries);

  base::CoreSettings options_;
  std::uint64_t seed_;
  MarkCounts marks_of_the_dead_{};
  TimePoint now_{};
  std::uint64_t steps_ = 0;
  std::map<NodeId, CoreNode> nodes_;
  std::deque<Message> network_;
  std::uint64_t disks_ = 0;  ///< made by replace_disk()
  std::map<core::Disk, CoreDisk> lost_disks_;
  std::map<LogId, Configuration> configurations_;  ///< that were ever in force on some node; the first has the id zero
  std::map<Term, core::Disk> leaders_;             ///< iS1: one for each term, for ever
  std::map<LogIndex, LogId> committed_;            ///< iS4: what was committed, for ever
  std::map<LogIndex, std::string> applied_;        ///< iS7: the state after each index
  std::map<LogId, Appended> appended_;             ///< iS3: what each entry is and follows
  std::map<Term, std::map<LogIndex, Term>> said_;  ///< iD3: of its log, by each term's leader
};

/// Returns the reply with the versions of a core of this cluster, unless it has others.
[[nodiscard]] AppendEntriesReply announced(AppendEntriesReply reply);
/// This message from one node arrives at another.
[[nodiscard]] Event received(std::uint64_t sender, std::uint64_t receiver, MessageBody body);
/// A command whose text tells its index and term.
[[nodiscard]] Entry entry(std::uint64_t index, std::uint64_t term);
/// A log of these terms, from index 1 on.
[[nodiscard]] std::vector<Entry> log_of(const std::vector<std::uint64_t>& terms);
[[nodiscard]] CoreNode& other_than(CoreCluster& cluster, const CoreNode& node);

}  // namespace libraft::test
