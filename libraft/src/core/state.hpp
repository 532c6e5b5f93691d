// The whole state of a Core: plain data, grouped by owner. Role, term and vote change in role_transition.cpp only.
#pragma once

#include "base/limits.hpp"
#include "base/memory/boxed.hpp"
#include "base/memory/queue.hpp"
#include "core/configuration_history.hpp"
#include "core/input.hpp"
#include "core/log.hpp"
#include "core/marks.hpp"
#include "core/progress_tracker.hpp"
#include "core/vote_tally.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <variant>
#include <vector>

namespace libraft::core {

/// Counts the bytes of entries that are not applied yet, for the bounds on them.
class UnappliedBytes {
 public:
  /// Adds the entries up to `last` that were not added before.
  void add(LogIndex last, std::size_t bytes) {
    runs_.push_back({last, bytes});
    bytes_ += bytes;
  }
  /// Entries up to `applied` no longer count.
  void release(LogIndex applied) {
    while (!runs_.empty() && runs_.front().last <= applied) {
      bytes_ -= runs_.front().bytes;
      runs_.pop_front();
    }
  }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] std::size_t count() const { return runs_.size(); }

  friend bool operator==(const UnappliedBytes&, const UnappliedBytes&) = default;

 private:
  struct Run {
    LogIndex last;
    std::size_t bytes = 0;
    friend bool operator==(const Run&, const Run&) = default;
  };
  base::Queue<Run> runs_;
  std::size_t bytes_ = 0;
};

/// Linearizable reads that the leader has to confirm (§6.4). Those that arrive while a request is under way share the
/// next one.
struct ForwardedReads {
  std::vector<RequestId> waiting;  ///< for the next request
  std::vector<RequestId> asked;    ///< wait for the reply to `number`
  std::uint64_t number = 0;        ///< of the newest request; random, so that no late reply fits
  TimePoint asked_at;
  friend bool operator==(const ForwardedReads&, const ForwardedReads&) = default;
};

/// Follows the leader of the term, if it is known.
struct Follower {
  std::optional<NodeId> leader;
  ForwardedReads reads;                                  ///< empty unless the leader is known
  Incarnation leader_incarnation = {};                   ///< zero if unknown
  Incarnation leader_founder = {};                       ///< the founder that the leader names; zero if unknown
  bool is_needed_as_candidate = false;                   ///< a learner that has refused a candidate; see note_refusal()
  std::optional<std::uint64_t> acknowledged_round = {};  ///< of the last append, if it had entries; see quiescence.hpp
  friend bool operator==(const Follower&, const Follower&) = default;
};

/// Asks whether it could win an election (thesis §9.6). Its term does not change.
struct PreCandidate {
  VoteTally tally;
  friend bool operator==(const PreCandidate&, const PreCandidate&) = default;
};

/// Campaigns. Its own vote counts once `vote_write` is durable.
struct Candidate {
  VoteTally tally;
  PersistId vote_write;
  friend bool operator==(const Candidate&, const Candidate&) = default;
};

/// A linearizable read that waits for its confirmation (§6.4).
struct WaitingRead {
  RequestId id;                    ///< of this node's user
  std::optional<Routing> forward;  ///< or the route of a ReadIndex, whose reply waits
  std::uint64_t number = 0;        ///< and its number
  std::uint64_t sequence = 0;      ///< the round that confirms it; zero: no round yet
  LogIndex index;                  ///< the commit index when the round began
  TimePoint round_at = {};         ///< when the round began
  friend bool operator==(const WaitingRead&, const WaitingRead&) = default;
};

/// A transfer of leadership to `target` (§3.10).
struct Transfer {
  RequestId id;  ///< zero: nobody waits for the outcome, because the leader hands over by itself
  NodeId target;
  TimePoint deadline;
  std::optional<TimePoint> asked_at;  ///< when the last TimeoutNow was sent
  friend bool operator==(const Transfer&, const Transfer&) = default;
};

/// The leader of `term` has asked this node to take over, and its state machine has not caught up yet.
struct Takeover {
  Term term;
  LogId last;       ///< a later entry shows that the leader has given up
  TimePoint since;  ///< the first request
  TimePoint until;  ///< the leader asks again while it waits
  /// The newest request came soon after the first, so the leader may still commit `last`.
  bool expects_commit = true;
  friend bool operator==(const Takeover&, const Takeover&) = default;
};

/// Whether the oldest uncommitted entry comes closer to a majority.
struct CommitWatch {
  std::uint64_t position = 0;  ///< the commit index plus Progress::position() of each voter
  TimePoint moved_at;          ///< the last heartbeat at which `position` had changed, or no entry waited
  friend bool operator==(const CommitWatch&, const CommitWatch&) = default;
};

/// See admission.hpp.
struct Admission {
  TimePoint since;                   ///< the beginning of the present interval
  std::size_t backlog = 0;           ///< the bytes of the proposals in progress at that time
  std::size_t admitted = 0;          ///< since then
  std::size_t bytes_max = SIZE_MAX;  ///< of the proposals in progress, besides CoreOptions::uncommitted_bytes_max
  friend bool operator==(const Admission&, const Admission&) = default;
};

/// The leader of a new cluster asks the members for their versions, which its first entry needs.
struct Founding {
  Configuration first;   ///< that entry, without the versions
  TimePoint wait_until;  ///< for silent members
  friend bool operator==(const Founding&, const Founding&) = default;
};

struct Leader {
  ProgressTracker followers;
  LogIndex term_start;              ///< the no-op that began this term
  base::Queue<WaitingRead> reads;   ///< ascending by round; those without one come last
  TimePoint next_round_at;          ///< while a round is in flight, the next one begins no earlier
  std::uint64_t read_sequence = 0;  ///< of the newest read round; rises within a term
  std::optional<Transfer> transfer;
  base::Queue<ChangeRequested> changes;  ///< of the members; each waits until the configuration before it is committed
  UnappliedBytes proposals;              ///< not applied or not on this disk yet
  CommitWatch commit_watch;
  TimePoint next_offer;              ///< an impaired leader begins no transfer earlier
  std::optional<Founding> founding;  ///< exactly while the log is empty
  Admission admission = {};
  TimePoint handover_at = kNever;  ///< to a voter of a higher rank, if one stays fit; on the clock of the driver
  friend bool operator==(const Leader&, const Leader&) = default;
};

using RoleState = std::variant<Follower, PreCandidate, Candidate, Leader>;

/// The deadlines of the node, in the time of the protocol.
struct Timers {
  TimePoint now;                 ///< of the step
  TimePoint election = kNever;   ///< not on a leader
  TimePoint heartbeat = kNever;  ///< on a leader
  TimePoint quorum = kNever;     ///< on a leader: steps down unless a quorum answers by then
  TimePoint news = kNever;       ///< on a leader: tells idle followers what is committed
  TimePoint leader_heard;        ///< when the last message from the leader of the term arrived
  bool has_heard_leader = false;
  unsigned hurried_rounds = 0;  ///< how many pre-votes can still follow soon, because the leader's connection was lost
  TimePoint leader_lost;        ///< when the connection of a leader was lost last,
  Term lost_term;               ///< and its term
  TimePoint last_words_until;   ///< see is_last_word()
  TimePoint snapshot_retry;     ///< no snapshot is taken earlier; on the clock of the driver, like the next
  TimePoint install_retry;      ///< and none is accepted earlier, because the disk was full
  TimePoint rest_until;         ///< the node does not campaign earlier, because its entries did not come through
  TimePoint timeout_lowered = TimePoint::min();  ///< when election_timeout last fell; earlier silence does not count
  friend bool operator==(const Timers&, const Timers&) = default;
};

struct RandomState {
  std::uint64_t state = 0;
  friend bool operator==(const RandomState&, const RandomState&) = default;
};

struct Counters {
  PersistId last_write;
  PersistId persisted;  ///< the newest write known to be durable
  RequestId last_request;
  friend bool operator==(const Counters&, const Counters&) = default;
};

/// A snapshot that arrives from a leader. It outlives the leader: the next one can send the remaining parts.
struct IncomingSnapshot {
  SnapshotMeta meta;
  std::uint64_t stored = 0;      ///< the parts up to here are stored
  std::uint64_t received = 0;    ///< and the parts up to here are stored or being stored
  base::Queue<Routing> storing;  ///< the requests whose parts are being stored; their replies come afterwards
  bool has_failed = false;       ///< a part could not be stored; the snapshot is given up when `storing` is empty
  friend bool operator==(const IncomingSnapshot&, const IncomingSnapshot&) = default;
};

/// A snapshot that becomes the newest one when its write is durable.
struct PendingPublish {
  PersistId write;
  SnapshotMeta meta;
  std::optional<LogId> compact_to;  ///< then compact the log up to here; only for a snapshot of this node
  bool is_install = false;          ///< the snapshot is from a leader, so the state machine must be restored
  friend bool operator==(const PendingPublish&, const PendingPublish&) = default;
};

struct Snapshots {
  std::optional<SnapshotMeta> newest;  ///< durable
  base::Boxed<PendingPublish> publishing;
  base::Boxed<IncomingSnapshot> incoming;
  bool is_taking = false;    ///< a TakeSnapshot is in progress
  bool is_wanted = false;    ///< asked for by the user
  bool is_declined = false;  ///< the state machine had no snapshot for the last TakeSnapshot
  std::uint64_t cost = 0;    ///< see Core::set_snapshot_cost
  LogIndex held_from;        ///< see LogHeld

  /// A snapshot from the leader waits for its write. The state machine gets no entries until it has the snapshot.
  [[nodiscard]] bool is_installing() const { return publishing && publishing->is_install; }
  friend bool operator==(const Snapshots&, const Snapshots&) = default;
};

/// The state machine catches up with the commit index in rounds, as a new member does with the log (§4.2.1). The first
/// round covers the log that the node has started with, and is late from its beginning.
struct ApplyRound {
  LogIndex last;
  TimePoint late_at = TimePoint::min();  ///< kNever if there is nothing to apply
  bool follows_late_one = false;
  friend bool operator==(const ApplyRound&, const ApplyRound&) = default;
};

/// How far entries are committed and applied. Invariant: applied <= handed_out <= commit.
struct Applying {
  LogIndex commit;
  LogIndex handed_out;  ///< given to the state machine
  LogIndex applied;     ///< by the state machine
  bool durable_only = false;
  RequestId log_read;        ///< reads entries to apply from storage; zero: none
  UnappliedBytes unapplied;  ///< handed out and not applied
  ApplyRound round;          ///< stays empty without CoreStart::reports_readiness
  LogIndex first_commit;     ///< that a leader has sent with entries since the start; see is_loading()

  /// See Availability::applying.
  [[nodiscard]] bool is_behind(TimePoint now) const {
    return applied < round.last && (round.follows_late_one || now >= round.late_at);
  }
  friend bool operator==(const Applying&, const Applying&) = default;
};

/// A node has shown its log, so it is not away.
struct PresentLog {
  LogId last;
  Duration until{};  ///< when the node counts as away again; see Suspicion::waited
  friend bool operator==(const PresentLog&, const PresentLog&) = default;
};

/// A torn write may have destroyed acknowledged entries, and the node does not know up to which one.
struct Suspicion {
  Term term;     ///< at the start; the node has acknowledged nothing in a later one
  LogId needed;  ///< a log that is at least as new has each of those entries that is committed; only falls
  std::map<Disk, LogId> shown;           ///< the ends of the logs of other voters, in a later term
  std::set<NodeId> replaced;             ///< voters that answer with another disk, which has no newer log
  LogId named;                           ///< the newest entry that the leader of `term` has named
  std::optional<TimePoint> named_since;  ///< when it named the first one

  // See grace_period.hpp.
  Duration patience{};                    ///< the length of the grace period
  Duration waited{};                      ///< how long a quorum has answered
  Duration until{};                       ///< the node stops waiting when `waited` reaches this
  TimePoint answered = TimePoint::min();  ///< when a quorum last answered
  std::map<NodeId, TimePoint> heard;      ///< the last message of each voter
  std::map<Disk, PresentLog> present;     ///< the end of the patience does not give these logs up
  friend bool operator==(const Suspicion&, const Suspicion&) = default;
};

/// See quiescence.hpp. Invariant: the node is quiescent only while it has a `heartbeat`.
struct Quiescence {
  struct Heartbeat {
    TimePoint at;  ///< TimePoint::min() if the leader needs no replies to it
    LogIndex commit;
    friend bool operator==(const Heartbeat&, const Heartbeat&) = default;
  };
  std::optional<Heartbeat> heartbeat;  ///< the last one that was sent or received, unless something has happened since
  bool has_just_woken = false;         ///< a leader that has sent neither heartbeats nor entries since
  TimePoint probed_at = TimePoint::min();
  Duration lag{};  ///< of the time of the protocol behind the clock of the driver

  // On the clock of the driver:
  TimePoint since = kNever;                 ///< kNever while the node is awake
  TimePoint wake_at = kNever;               ///< likewise
  std::map<NodeId, TimePoint> unreachable;  ///< since when; a late heartbeat of one of these does not count

  [[nodiscard]] bool is_quiescent() const { return since != kNever; }
  friend bool operator==(const Quiescence&, const Quiescence&) = default;
};

/// See campaign_gate.hpp.
struct CampaignGate {
  enum class Phase {
    idle,
    yielding,     ///< to a node whose pre-vote it has granted
    waiting,      ///< for a permit
    permitted,    ///< the next TimeAdvanced begins the campaign
    campaigning,  ///< with a permit
  };
  Phase phase = Phase::idle;
  TimePoint until = kNever;                       ///< the end of `yielding` or `campaigning`
  TimePoint election;                             ///< the election timer when the node began to yield or to wait
  TimePoint yielded_election = TimePoint::min();  ///< the last election timer that a pre-vote has delayed

  /// The election timer does not count meanwhile.
  [[nodiscard]] bool is_closed() const { return phase == Phase::yielding || phase == Phase::waiting; }
  friend bool operator==(const CampaignGate&, const CampaignGate&) = default;
};

/// See preferred_leader.hpp. The times are on the clock of the driver.
struct Preference {
  std::optional<Term> first_term;            ///< the term at the start, while this node may still campaign early
  int wait_timeouts = 0;                     ///< before the next transfer
  TimePoint forgiven_at = TimePoint::min();  ///< when the earlier transfers no longer count
  TimePoint without_entry_since = kNever;    ///< a node of a higher rank leads, but no entry of its term has arrived
  Term taken_over_in;                        ///< the last term that this node has begun because its leader asked
  std::map<NodeId, TimePoint> distrusted_until;  ///< of former leaders whose entries did not arrive, also this node
  friend bool operator==(const Preference&, const Preference&) = default;
};

struct State {
  State(const base::CoreSettings& settings, const CoreStart& start);

  base::CoreSettings options;
  // See CoreStart.
  Duration quiescence_interval;
  std::optional<NodeId> preferred_leader;
  bool gates_campaigns;
  bool reports_readiness;
  bool omits_replies;
  bool shares_log;
  LogId stored_commit;

  NodeId self;
  Incarnation incarnation;
  MemberVersions versions;                         ///< of this node
  Versions known_versions;                         ///< CoreStart::known_cluster_version and state_machine_floor
  std::vector<MemberAttributes> first_attributes;  ///< see CoreStart
  ConfigurationHistory configurations;
  bool is_removed = false;         ///< another node said that the cluster has removed this one
  bool has_reported_loss = false;  ///< of entries that this node had acknowledged
  Incarnation founder;             ///< known to be committed before this step; zero if there is none
  bool cluster_exists = false;     ///< matters only while the log is empty
  bool bootstraps_with_majority;   ///< see CoreStart
  LogId lost_last;                 ///< the log once ended here, and has not caught up; otherwise zero
  Tombstone tombstone;             ///< of the replica that the host had before; mostly zero
  base::Boxed<Suspicion> suspicion;
  Health health;

  Term term;
  std::optional<NodeId> vote;
  /// The incarnation of the other node that got the vote. It is not stored, so nobody gets that vote after a restart.
  std::optional<Incarnation> vote_incarnation;
  PersistId term_write;  ///< the newest write that changed term or vote
  RoleState role;
  base::Boxed<Takeover> takeover;
  std::vector<Detour> detours;  ///< of the members that are relayed; mostly empty

  Log log;
  Applying applying;
  Snapshots snapshots;
  Timers timers;
  Quiescence quiescence;
  CampaignGate gate;
  Preference preference;
  RandomState random;
  Counters counters;
  Marks marks;

  [[nodiscard]] Disk disk() const { return {self, incarnation}; }
  [[nodiscard]] LogLoss loss() const { return {lost_last, suspicion.has_value()}; }
  [[nodiscard]] bool may_quiesce() const { return quiescence_interval != Duration::zero(); }
  /// The configuration in force.
  [[nodiscard]] const Configuration& configuration() const { return configurations.newest().value; }

  friend bool operator==(const State&, const State&) = default;
};

/// The state of a core, for the core itself, for tests and for the checks of the testkit. The node uses queries.hpp.
[[nodiscard]] inline const State& state_of(const Core& core) {
  return *core.state_;
}

}  // namespace libraft::core
