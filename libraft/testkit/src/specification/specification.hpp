// Specification: a second, simple implementation of Raft, which runs beside a core and checks each of its steps.
//
// It was written from Ongaro's thesis and the public headers, and shares no code with the core. So a misunderstanding
// goes unnoticed only if it was made twice. The specification has its own state, computes the result of each event, and
// compares it with that of the core. Where Raft leaves a choice (when a timer fires, how entries are batched, which
// requests are refused at a limit), it accepts every allowed choice of the core.
#pragma once

#include "core/input.hpp"
#include "node/inspection.hpp"
#include "specification/specified_log.hpp"
#include "specification/specified_loss.hpp"
#include "specification/specified_members.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>
#include <libraft/storage.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace libraft::testkit {

using node::CoreStep;

/// Checks the steps of one node, from one start to its end.
class Specification {
 public:
  /// `begin` is the status of the core before its first step.
  Specification(const CoreOptions& options, const CoreStart& start, const CoreStatus& begin);

  /// Checks a step. Returns nullopt if the specification allows it, and otherwise the reason why not. After a wrong
  /// step, the answer stays the same.
  [[nodiscard]] std::optional<std::string> judge(const CoreStep& step);

 private:
  enum class Verdict { no, yes, free };  ///< must not, must, may
  /// The replies to a candidate. A vote that arrives after a refusal by the same voter, or a pre-vote from an earlier
  /// round for the same term, can be counted or ignored.
  struct Tally {
    std::set<NodeDisk> refused;
    std::set<NodeDisk> counted;
    std::set<NodeDisk> given;  ///< also those that can be ignored

    void add(const NodeDisk& voter, bool is_granted) {
      if (!is_granted) {
        refused.insert(voter);
      } else {
        given.insert(voter);
        if (refused.count(voter) == 0) counted.insert(voter);
      }
    }
  };
  struct Candidacy {
    Tally pre_votes;
    Tally votes;
    bool is_transfer = false;  ///< a leader asked for this election (§3.10)
  };
  /// A disk of another member, as the leader knows it.
  struct Disk {
    LogIndex match;
    std::uint64_t read_acknowledged = 0;
    std::uint64_t matched_before{};  ///< the newest read_sequence sent when `match` grew
    std::uint64_t first_sequence{};  ///< acknowledgements with a smaller read_sequence are from before a loss
  };
  /// Another member, as the leader knows it.
  struct Follower {
    std::map<Incarnation, Disk> disks;  ///< that have answered
    LogIndex first_round;               ///< the end of the log when the leader began to send to it (§4.2.1)
    bool is_saturated = false;          ///< the transport has no room, and no heartbeat left since it said so
    LogIndex sent;                      ///< the last entry sent; zero once the leader has a reason to go back
  };
  struct Leadership {
    std::map<NodeId, Follower> followers;
    LogIndex term_start;              ///< the index of the first entry of its term
    std::uint64_t read_sequence = 0;  ///< the newest one sent
    bool was_impaired = false;        ///< for too long, so it may hand over without a request
    bool is_founding = false;         ///< the entry at `term_start` waits for the versions of the members
  };
  /// A read that waits (§6.4). It ends when its leader or the term changes.
  struct Read {
    LogIndex floor;               ///< the commit index of the leader when the read was requested
    std::uint64_t sent_before{};  ///< the newest read_sequence that was sent before
    Term term;
    std::optional<NodeId> leader;
    std::size_t asked_before{};  ///< on a follower: the number of ReadIndex requests that began before
  };
  /// A read of a follower, for which a ReadIndex asked this leader.
  struct ForwardedRead {
    Routing route;
    std::uint64_t number{};
    Read read;
  };
  /// A change of members that waits until its first step is in the log (§4.3).
  struct Change {
    ChangeRequested asked;
    bool is_replaced = false;  ///< another change was requested later
  };
  /// A transfer that waits (§3.10).
  struct Transfer {
    std::optional<NodeId> target;
    bool is_asked = false;  ///< the target was told to campaign
  };
  /// A snapshot that arrives in parts (figure 5.3).
  struct Receiving {
    SnapshotMeta meta;
    Term term;                   ///< the term of the leader that sends it
    std::uint64_t end = 0;       ///< how many bytes are stored
    std::uint64_t received = 0;  ///< how many bytes are stored or being stored
    std::deque<Routing> routes;  ///< the routes of the parts that are being stored, for the replies
    bool has_failed = false;     ///< a part was not stored, so those after it are not stored either
  };
  /// The results of the current step so far.
  struct Turn {
    const Message* request = nullptr;       ///< the request that came in this step, if any
    std::optional<Routing> chunk_route;     ///< the route of the chunk that was stored in this step
    LogId chunk_last;                       ///< the last entry of its snapshot
    const ReadIndexReply* index = nullptr;  ///< the answer of the leader that came in this step, if it confirms a read
    bool is_reply_needless = false;         ///< a group may fall asleep without it
    bool is_ignorable = false;              ///< the message may stay without a reply
    bool is_foreign = false;                ///< the message came from another cluster
    bool is_stored = false;                 ///< the part is being stored, so its reply comes later
    Verdict grant = Verdict::no;            ///< whether the node grants the requested vote or pre-vote
    Verdict removed = Verdict::no;          ///< whether the node tells the sender that it is removed
    bool accepts = false;                   ///< whether the node accepts the AppendEntries of this step
    HardState hard_state;                   ///< term and vote before the step
    PersistId of_term;                      ///< the write that contains this term
    std::optional<LogIndex> cut;            ///< the first entry that was removed from the log
    std::uint64_t appended = 0;             ///< the number of new entries at the end of the log
    std::span<const Entry> entries;         ///< of the AppendEntries; the last `appended` ones are new
    std::span<const Bytes> commands;        ///< of the proposal
    LogId configuration_at;                 ///< the newest configuration before the step
    bool has_configuration = false;         ///< the last new entry is a configuration of this leader
    bool is_installed = false;              ///< a snapshot has replaced the log
  };

  // Events: specification_events.cpp.
  void take(const CoreStep&, const TimeAdvanced&);
  void take(const CoreStep&, const MessageReceived&);
  void take(const CoreStep&, const Persisted&);
  void take(const CoreStep&, const LogRead&) {}
  void take(const CoreStep&, const EntriesApplied&);
  void take(const CoreStep&, const Propose&);
  void take(const CoreStep&, const ReadIndexRequested&);
  void take(const CoreStep&, const TransferRequested&);
  void take(const CoreStep&, const ChangeRequested&);
  void take(const CoreStep&, const SnapshotRequested&) {}
  void take(const CoreStep&, const SnapshotSaved&);
  void take(const CoreStep&, const SnapshotChunkStored&);
  void take(const CoreStep&, const SnapshotSendFailed&) {}
  void take(const CoreStep&, const PeerChanged& change);
  void take(const CoreStep&, const StepDownRequested&);
  void take(const CoreStep&, const core::PassiveEvent auto&) {}
  void install(const CoreStep&, const Receiving&);

  // Received messages: specification_received.cpp.
  void receive(const CoreStep&, const Routing&, const PreVote&);
  void receive(const CoreStep&, const Routing&, const PreVoteReply&);
  void receive(const CoreStep&, const Routing&, const RequestVote&);
  void receive(const CoreStep&, const Routing&, const RequestVoteReply&);
  void receive(const CoreStep&, const Routing&, const AppendEntries&);
  void receive(const CoreStep&, const Routing&, const AppendEntriesReply&);
  void receive(const CoreStep&, const Routing&, const InstallSnapshot&);
  void receive(const CoreStep&, const Routing&, const InstallSnapshotReply&);
  void receive(const CoreStep&, const Routing&, const TimeoutNow&);
  void receive(const CoreStep&, const Routing&, const TimeoutNowReply&);
  void receive(const CoreStep&, const Routing&, const ReadIndex&);
  void receive(const CoreStep&, const Routing&, const ReadIndexReply&);
  void receive(const CoreStep&, const Routing&,
               const detail::OneOf<ProbeRequest, ProbeReply, RpcRequest, RpcReply> auto&) {}
  void merge(const AppendEntries&);
  Disk* know_disk(const NodeDisk& sender);
  void match(Disk&, LogIndex index);
  void know_committed(const CoreStep&, LogId last);
  bool follow(NodeId leader);

  // Clusters, incarnations and lost entries: specification_identity.cpp.
  [[nodiscard]] static Incarnation founder_named(const Message&);
  [[nodiscard]] bool is_foreign(const Message&) const;
  [[nodiscard]] bool is_foreign(const SnapshotMeta&) const;
  [[nodiscard]] bool follows_founding(LogId) const;
  [[nodiscard]] bool is_misdirected(const Message&) const;
  void learn_of_cluster(const Message&);
  [[nodiscard]] bool is_behind_tombstone(const CoreStep&, LogId last) const;
  [[nodiscard]] bool is_vote_of_cluster(const Routing&) const;
  [[nodiscard]] bool would_found_again() const;
  void judge_identity(const CoreStatus& after);

  // Members: specification_members.cpp.
  void judge_refused(const CoreStep&);
  [[nodiscard]] bool knows_other_disk(const NodeDisk& sender) const;
  [[nodiscard]] bool has_answered(const NodeDisk&) const;
  [[nodiscard]] bool has_other_disk_with(const NodeDisk&, LogIndex) const;
  [[nodiscard]] Verdict removal_of(const NodeDisk& candidate, Term term, LogId last) const;
  [[nodiscard]] bool may_campaign() const;
  void judge_removed(bool is_removed);
  bool retire(const CoreStep&, Verdict is_asking);
  void update_followers();
  void append_configuration(const CoreStep&);
  void judge_founding(const Configuration& before, const Configuration& after);
  void judge_voters(const Configuration& before, const Configuration& after);
  void judge_disks(const std::vector<Peer>& before, const std::vector<Peer>& after);
  void judge_caught_up(const std::vector<Peer>& before, const std::vector<Peer>& after);
  void judge_attributes(const Configuration& before, const Configuration& after);
  void judge_update(const ChangeOutcome& outcome, const MemberUpdate& update);
  void judge_goal(const Configuration& before, const Configuration& after);
  void judge_change(const ChangeOutcome&);

  // Reads: specification_reads.cpp.
  void judge_reads(const CoreStep&);
  void judge_read(const CoreStep&, const ReadOutcome&);
  void judge_index(const Read&, LogIndex index, const NodeDisk& asker);

  // Roles: specification.cpp.
  void update_term(Term term);
  void campaign();
  void take_over(const CoreStep& step);
  void conclude_pre_vote(const CoreStep&);
  void conclude_election(const CoreStep&);
  [[nodiscard]] LogIndex quorum_match(bool with_all_disks) const;
  void advance_commit(const CoreStatus& after);
  void resign(const CoreStatus& after);
  void judge_role(const CoreStatus& after);
  void judge_log(const CoreStatus& after);

  // Effects: specification_effects.cpp.
  void judge_batch(const CoreStep&);
  void judge_publish(const CoreStep&, const SnapshotMeta&);
  void judge_cut(const PersistBatch&);
  void judge_new_start(const PersistBatch&);
  void judge_written(const Entries&);
  void judge_machine(const CoreStep&);
  void judge_taken(const TakeSnapshot&);
  void judge_outcomes(const CoreStep&);
  void judge_transfer(const CoreStep&, const TransferOutcome&);
  void judge_reading(const Effects&);
  void judge_loss(const CoreStep&);

  // Sent messages: specification_sent.cpp.
  void judge_messages(const Effects&);
  void judge_term(const Outgoing&);
  void judge_route(const Message&);
  bool is_reply_due(const Message&);
  static bool is_answer_to(const Routing& reply, const Routing& asked);
  void judge_sent(const Outgoing&, const PreVote&);
  void judge_sent(const Outgoing&, const PreVoteReply&);
  void judge_sent(const Outgoing&, const RequestVote&);
  void judge_sent(const Outgoing&, const RequestVoteReply&);
  void judge_sent(const Outgoing&, const AppendEntries&);
  void judge_sent(const Outgoing&, const AppendEntriesReply&);
  void judge_sent(const Outgoing&, const InstallSnapshot&);
  void judge_sent(const Outgoing&, const InstallSnapshotReply&);
  void judge_sent(const Outgoing&, const TimeoutNow&);
  void judge_sent(const Outgoing&, const TimeoutNowReply&) {}
  void judge_sent(const Outgoing&, const ReadIndex&);
  void judge_sent(const Outgoing&, const ReadIndexReply&);
  void judge_sent(const Outgoing&, const ProbeRequest&);
  void judge_sent(const Outgoing&, const ProbeReply&) {}
  void judge_sent(const Outgoing&, const detail::OneOf<RpcRequest, RpcReply> auto&) {
    must(false, "the core sends an auxiliary RPC");
  }
  void judge_removal(NodeId to, bool is_removed);
  void judge_rests(PersistId after, PersistId write, const char* what);

  [[nodiscard]] const Configuration& members() const { return members_.newest().value; }
  [[nodiscard]] NodeDisk self() const { return {self_.node, self_.incarnation}; }
  [[nodiscard]] const Configuration& committed_members() const { return members_.committed(commit_).value; }
  /// A bootstrap needs all first voters.
  [[nodiscard]] bool needs_all_votes() const { return !bootstraps_with_majority_ && log_.last().index == LogIndex{}; }
  [[nodiscard]] bool elects(const auto& has_voted) const;
  [[nodiscard]] bool awaits_cluster() const { return cluster_exists_ && log_.last().index == LogIndex{}; }
  [[nodiscard]] bool is_leaving() const { return !has_voter(committed_members(), self()); }
  /// Returns true if the leader may hand over although nobody asked for it.
  [[nodiscard]] bool may_give_way() const { return is_leaving() || leadership_.was_impaired; }
  /// Returns true if a disk or a state machine has been stalled for too long.
  [[nodiscard]] static bool is_stuck(const Health& health) {
    return health.is_lasting &&
           (health.impairment == Impairment::stalled_disk || health.impairment == Impairment::stalled_state_machine);
  }
  /// Returns true if the node leads, or has led until this step.
  [[nodiscard]] bool has_led() const {
    return role_ == Role::leader || (now_.role == Role::leader && now_.term == term_);
  }
  [[nodiscard]] bool has_committed_in_term() const { return log_.term_at(commit_) == term_; }
  /// Returns the highest value that a disk of this voter has reached, if the disk counts.
  template <class Value>
  [[nodiscard]] Value reached(const Peer& voter, Value Disk::*value) const {
    Value best{};
    const auto follower = leadership_.followers.find(voter.id);
    if (follower == leadership_.followers.end()) return best;
    for (const auto& [incarnation, disk] : follower->second.disks) {
      if (counts_for(voter, {voter.id, incarnation})) best = std::max(best, disk.*value);
    }
    return best;
  }
  /// Returns the same as CoreStatus::durable, which includes a snapshot that is being installed.
  [[nodiscard]] LogIndex durable() const { return std::max(disk_.durable(), log_.start().index); }
  [[nodiscard]] static bool is_same(const Bytes& a, const Bytes& b) {
    return (a.size() == b.size() && a.view().data() == b.view().data()) || a == b;
  }
  /// Stores `sentence` as the violation if `holds` is false and there is none yet. Returns `holds`.
  template <class... Values>
  bool must(bool holds, fmt::format_string<Values...> sentence, Values&&... values) {
    if (!holds && !violation_) violation_ = fmt::format(sentence, std::forward<Values>(values)...);
    return holds;
  }

  CoreOptions options_;
  bool applies_durable_only_;

  Identity self_;
  CoreStatus now_;  ///< after the last step
  Turn turn_;
  std::optional<std::string> violation_;

  Role role_ = Role::follower;
  Term term_;
  std::optional<NodeId> vote_;
  std::optional<NodeDisk> voted_for_;  ///< in this term and since the start, if it was another node
  std::optional<NodeId> leader_;
  Routing leader_route_;  ///< of the last message of the leader, if this node follows one
  std::optional<std::pair<Term, std::uint64_t>> acknowledged_round_;  ///< of the last append, if it had entries
  SpecifiedLog log_;
  SpecifiedMembers members_;
  SpecifiedLoss loss_;
  Incarnation founder_;  ///< known to be committed
  bool cluster_exists_;
  bool bootstraps_with_majority_;
  SpecifiedDisk disk_;
  LogIndex commit_;
  bool is_commit_late_ = false;  ///< a new configuration is in force, and the leader has not counted again
  LogIndex handed_out_;          ///< the last entry that the state machine was given
  LogIndex applied_;

  bool is_told_removed_ = false;  ///< by another node, and no leader has sent anything since

  std::optional<Term> asked_to_take_over_;  ///< by the leader of this term (§3.10)

  Candidacy candidacy_;    ///< of a pre-candidate or candidate
  Leadership leadership_;  ///< of a leader
  std::map<RequestId, Read> reads_;
  std::vector<ForwardedRead> forwarded_reads_;  ///< of a leader
  std::map<std::uint64_t, std::size_t> asked_;  ///< the ReadIndex requests of this term: their numbers and order
  std::map<RequestId, Transfer> transfers_;
  std::multimap<RequestId, Change> changes_;  // those of the node itself all have the id zero

  std::optional<LogId> taking_;  ///< the snapshot that this node is taking
  bool is_offered_ = false;      ///< a leader has offered a snapshot since then, so the node may drop its own
  std::optional<Receiving> receiving_;
};

}  // namespace libraft::testkit
