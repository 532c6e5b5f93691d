// The options of a node: every interval and limit, with its unit, its default, and the reason for the default.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/divergence.hpp>
#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The options of the Raft protocol. They are part of NodeOptions, and the defaults suit most clusters.
///
/// Give all members the same `election_timeout`, `heartbeat_interval`, `pre_vote`, `check_quorum` and
/// `command_bytes_max`. A difference does not affect safety, but it can cause needless elections, or commands that only
/// some members accept. The leader names it in Status::option_differences, and uses the shortest heartbeat interval.
/// The other options may differ between members.
///
/// Section numbers such as §3.4 refer to the thesis of Diego Ongaro, "Consensus: Bridging Theory and Practice".
struct CoreOptions {
  /// How long a follower waits for its leader before it starts an election. The actual time is a random value between
  /// one and two times this option (§3.4).
  ///
  /// With 1 s, neither a few lost heartbeats nor a disk that stalls for half a second causes an election.
  Duration election_timeout = std::chrono::milliseconds(1000);
  /// The longest time between two messages from the leader to a follower.
  Duration heartbeat_interval = std::chrono::milliseconds(100);
  /// Before an election, a node asks the other members whether they would vote for it (§9.6). A node that returns from
  /// a network partition then does not disturb the leader.
  bool pre_vote = true;
  /// Makes a leader step down if it does not hear from a majority for one election timeout (§6.2).
  bool check_quorum = true;

  /// The maximum size in bytes of the log entries in one message to a follower. A single entry is sent even if it is
  /// larger.
  ///
  /// 1 MiB is large enough that the cost of each message hardly matters. If the transport has
  /// only one connection to each node, a heartbeat may have to wait for such a message, but not for long.
  std::size_t append_bytes_max = 1u << 20;
  /// The maximum number of entries in one AppendEntries message. It limits the time that a follower needs to process
  /// one message.
  std::size_t append_entries_max = 4096;
  /// The maximum size in bytes of the entries in flight to one follower. It protects slow followers.
  std::size_t in_flight_bytes_max = 16u << 20;

  /// The maximum size of a command in bytes. The transport must be able to carry it in one message.
  std::size_t command_bytes_max = 1u << 20;
  /// The maximum size in bytes of the commands in progress on the leader. Beyond it, proposals end with
  /// `errc::overloaded`. On a slow link or disk, the leader admits only what it completes in about two seconds.
  std::size_t uncommitted_bytes_max = 64u << 20;
  /// The newest entries stay in memory for followers and the state machine, up to this size in bytes. The node reads
  /// older entries from the storage. Entries that are applied and that no follower needs use at most a
  /// sixteenth of this size.
  std::size_t entry_cache_bytes = 16u << 20;

  /// Takes a snapshot when the log has grown by this many entries since the last one. Zero disables this trigger.
  std::uint64_t snapshot_after_entries = 0;
  /// Takes a snapshot when the log has grown by this many bytes since the last one. Zero disables this trigger.
  std::uint64_t snapshot_after_bytes = 64u << 20;
  /// The next snapshot waits until the new part of the log is this many times as large as the last snapshot. After a
  /// snapshot of 100 MiB, for example, the default waits for 400 MiB of log. Snapshots of up to 64 KiB cost little, so
  /// they do not delay `snapshot_after_entries`.
  ///
  /// After a larger snapshot, each voter waits for a different share of its size in addition, so that the members do
  /// not all take their snapshots at the same time.
  std::uint64_t snapshot_growth_factor = 4;
  /// The number of entries that stay in the log although the newest snapshot covers them. A follower that is a little
  /// late then needs entries instead of a whole snapshot.
  std::uint64_t trailing_entries = 10000;
  /// If a follower is more than `trailing_entries` behind but still responds, the leader keeps up to this many entries
  /// for it. A running snapshot transfer overrides this limit: the entries after that snapshot stay, up to
  /// `trailing_bytes_max`.
  std::uint64_t trailing_entries_for_followers_max = 100000;
  /// The maximum size in bytes of the entries that stay in the log although the newest snapshot covers them. It limits
  /// both `trailing_entries` and `trailing_entries_for_followers_max`.
  ///
  /// With 256 MiB, large commands cannot fill the disk. A follower that is further behind gets a snapshot.
  std::uint64_t trailing_bytes_max = 256u << 20;
  /// The maximum number of messages with snapshot data in flight to one follower. The follower keeps at most this many
  /// in memory until they are stored.
  ///
  /// The leader begins with 4, and sends more while the link keeps up and they fit into `in_flight_bytes_max`. With 64,
  /// a link with a round trip of 20 ms can carry 800 MB/s.
  std::size_t snapshot_chunks_in_flight_max = 64;
  /// The maximum speed, in bytes per second, at which a leader sends a snapshot to one follower. Zero means no limit.
  ///
  /// Set it if snapshots would take bandwidth or disk time that your service needs.
  std::uint64_t snapshot_bytes_per_second_max = 0;

  /// How long a node that found a torn write (LogLoss::is_suspected) withholds its vote for voters that are away. It
  /// votes earlier once a leader has checked its log, or all other voters have shown theirs. By default, it waits until
  /// a person calls RaftNode::accept_loss. **With a finite time, a timer can give up an acknowledged write.**
  ///
  /// The time runs only while a quorum answers, and never against a newer log of a voter that is present.
  Duration torn_write_patience = Duration::max();
  /// A leader steps down if its entries come no closer to a majority for this long, although enough other voters
  /// answer to elect a successor. It then does not campaign for the same time. `Duration::max()` disables this.
  ///
  /// 10 s are enough for a full message on a link of 1 Mbit/s. The node waits at least four election timeouts.
  Duration commit_stall_max = std::chrono::seconds(10);
  /// Behind a snapshot of more than 64 KiB, one entry stays in the log for each this many bytes of the snapshot, if
  /// that is more than `trailing_entries`. These entries take at most half the size of the snapshot, and at most
  /// `trailing_bytes_max`. Zero disables this.
  ///
  /// Set it if the size of your state varies widely: the more a snapshot costs to send, the longer a follower may be
  /// away without needing one.
  std::uint64_t snapshot_bytes_per_trailing_entry = 0;
  /// The maximum size in bytes of the entries that stay in the log for a reader of the feed, although the newest
  /// snapshot covers them. With zero, RaftNode::hold_log returns an error.
  ///
  /// Each entry counts with its charged_bytes(). Padding does not count, so the files can be larger.
  ///
  /// If the volume runs short of space, the node removes these entries too.
  std::uint64_t held_bytes_max = 0;

  friend bool operator==(const CoreOptions&, const CoreOptions&) = default;
};

/// Tells a new node how to ask a running cluster to add it; see NodeOptions::join.
struct Joining {
  Peer through = {};             ///< any member of the cluster
  std::string own_address = {};  ///< the address at which the members reach the new node
};

/// The options of a node. Set at least `id`, and `bootstrap` on the first members of a cluster.
struct NodeOptions {
  /// The id of the cluster, the same on all nodes. If you run several clusters, give each its own id: a node refuses
  /// messages and data of other clusters.
  ClusterId cluster = {};
  GroupId group = {};  ///< the Raft group: one of several independent logs in a cluster; zero if there is only one
  NodeId id = {};      ///< this node; not zero, and never reused for another node
  /// The members of a new cluster, with their addresses. List the same members on each node.
  ///
  /// Leave it out for a new node that joins a running cluster. The node learns the members from the leader when it has
  /// been added.
  ///
  /// After the first start, the node takes the members from its storage. To change them, call
  /// RaftNode::async_change_membership().
  ///
  /// The node reaches each peer at the address given here, so the addresses may differ between nodes, as with NAT or
  /// proxies. The stored address wins for a member that is not listed here, and for one that a change has moved.
  std::optional<Configuration> bootstrap = {};

  CoreOptions core = {};  ///< the options of the protocol

  /// The maximum number of messages that the node has received but not handled yet. Beyond it, the node drops messages.
  ///
  /// The same number limits the unfinished calls of your program, such as RaftNode::propose. Further calls end with
  /// `errc::overloaded`.
  std::size_t inbox_messages_max = 65536;
  /// The maximum size in bytes of the messages that the node has received but not handled yet.
  std::size_t inbox_bytes_max = 64u << 20;
  /// If one write to its disk or one read takes longer than this, a leader gives way, and the node does not campaign
  /// until the call returns. After half of the time, `Status::impairment` reports it.
  Duration disk_stall_max = std::chrono::seconds(10);
  /// How long the disk may stay full before the node fails with `errc::no_space`.
  ///
  /// By default, the node never fails for this reason. It keeps room for its next snapshot, refuses commands with
  /// `errc::no_space` when nothing else is left, and resumes by itself. With a limit, it accepts commands until the
  /// disk is full, and then steps down.
  Duration no_space_max = Duration::max();

  /// The newest version of your commands and snapshots that the state machine understands.
  ///
  /// Raise it in a release that adds a command. Propose that command only when `Status::versions` has reached the
  /// number. ApplyBatch::state_machine_version() tells the state machine which version is in force.
  std::uint32_t state_machine_version = 0;
  /// Keeps both versions of the cluster from rising while this node is a member. Set it during a rolling upgrade to
  /// try a release: each node can then return to the old one.
  bool hold_versions = false;

  /// Says that the cluster exists already. With an empty storage, the node then never bootstraps one, but waits for a
  /// leader. Without it, a cluster is bootstrapped when all voters of `bootstrap` are empty. So they need this option
  /// before they become a minority of a growing cluster; see `errc::unsafe_growth`.
  bool cluster_exists = false;
  /// The speed in bytes per second at which the node verifies its stored data in the background. Zero disables this.
  ///
  /// With 2 MiB/s, the disk hardly notices it, and a gigabyte takes nine minutes.
  std::uint64_t scrub_bytes_per_second = 2u << 20;
  /// The pause before each pass over the stored data. It keeps a small storage from being read all the time.
  Duration scrub_pause = std::chrono::seconds(10);

  /// If one call of the state machine takes longer than this, a leader hands over to a voter that is not stalled too,
  /// and the node does not campaign until the call returns. After half of the time, `Status::impairment` reports it.
  ///
  /// Raise it if `apply`, `query` or `restore` can need more than a few seconds. `Duration::max()` disables it.
  Duration apply_stall_max = std::chrono::seconds(10);
  /// How long RaftNode::stop() and the destructor wait for a storage or a state machine that does not return.
  /// `Duration::max()` means forever.
  Duration close_timeout = std::chrono::seconds(5);

  /// The number of sessions that the cluster keeps for RaftNode::submit, up to 2^20. Each client id is one, and so is
  /// each OrderedClient and each node. The value travels with each command, so all nodes expire the same sessions.
  std::size_t sessions_max = 65536;
  /// The size in bytes of the replies that this node keeps for repeated requests. They are part of its snapshots. 32
  /// MiB hold a few small replies for each session.
  ///
  /// Commands wait while the replies in flight would take more than a quarter of it. See docs/reference/rare_cases.md.
  std::size_t session_replies_bytes_max = 32u << 20;
  /// If the log is empty, the node asks this member to have it added as a voter. Leave out `bootstrap` then.
  std::optional<Joining> join = {};

  /// The pause between two comparisons of the replicas while this node leads; see docs/using/divergence.md. An idle
  /// cluster makes none. Each costs a few KiB for each member, so a second is cheap. `Duration::max()` leaves only
  /// RaftNode::verify.
  Duration compare_interval = std::chrono::seconds(1);
  /// What this node does if replies differ between members. Choose `ignore` if yours differ on purpose, for example
  /// because they name their node.
  OnDivergence on_different_replies = OnDivergence::stop;
  /// What this node does if StateMachine::replica_digest() differs between members.
  OnDivergence on_different_states = OnDivergence::stop;

  /// Lets an idle group sleep: its leader then sends a heartbeat only this often. Zero disables this. Use the same
  /// value on all members: a follower with zero keeps the group awake.
  ///
  /// A request wakes the group at once, and so does a transport that reports the leader as unreachable. If the leader
  /// ends unnoticed, an election follows after two of these intervals. See docs/using/quiescence.md.
  Duration sleep_interval = Duration::zero();
  /// The voter that should lead whenever it is healthy and has all entries. Use the same value on all members. It wins
  /// only among voters of equal priority (MemberAttributes::priority).
  ///
  /// Another leader hands over to it, also after RaftNode::transfer_leadership. See docs/using/leadership.md.
  std::optional<NodeId> preferred_leader = {};

  /// The leader stamps each command for AppliedCommand::time(), with a time that the wall clocks of a majority of the
  /// voters confirm. Use the same value on all members; see Status::option_differences and docs/using/time.md. Without
  /// it, a state machine that asks for the time fails its node.
  bool stamps_commands = false;
};

/// The options that can change while a node runs. Each field has the meaning of the option with the same name.
///
/// In RaftNode::set_options, a field without a value stays as it is. In Status::options, all fields have values.
struct LiveOptions {
  std::optional<Duration> election_timeout = {};                    ///< see CoreOptions
  std::optional<Duration> heartbeat_interval = {};                  ///< see CoreOptions
  std::optional<std::uint64_t> snapshot_after_entries = {};         ///< see CoreOptions
  std::optional<std::uint64_t> snapshot_after_bytes = {};           ///< see CoreOptions
  std::optional<std::uint64_t> snapshot_growth_factor = {};         ///< see CoreOptions
  std::optional<std::uint64_t> trailing_entries = {};               ///< see CoreOptions; counts from the next snapshot
  std::optional<std::uint64_t> trailing_bytes_max = {};             ///< see CoreOptions; counts from the next snapshot
  std::optional<std::uint64_t> snapshot_bytes_per_second_max = {};  ///< see CoreOptions
  std::optional<std::uint64_t> scrub_bytes_per_second = {};         ///< see NodeOptions

  friend bool operator==(const LiveOptions&, const LiveOptions&) = default;
};

/// Returns a sentence that describes the first invalid option, or an empty string if all options are valid.
[[nodiscard]] LIBRAFT_EXPORT std::string validate(const CoreOptions& options);
/// Returns a sentence that describes the first invalid option, including those of the protocol, or an empty string.
[[nodiscard]] LIBRAFT_EXPORT std::string validate(const NodeOptions& options);

/// The options of one RaftNode::propose.
struct ProposeOptions {
  /// After this time, the proposal ends with `errc::timeout`, and its outcome is unknown.
  Duration timeout = std::chrono::seconds(3);
  /// Appends the command only in this term. In any other term, the proposal ends with `errc::wrong_term`.
  std::optional<Term> only_in_term = {};
};

/// The options of one RaftNode::submit.
struct SubmitOptions {
  /// The maximum size of `client` in bytes.
  static constexpr std::size_t kClientBytesMax = 256;
  /// A command with its `client` must be this many bytes below CoreOptions::command_bytes_max.
  static constexpr std::size_t kOverheadBytes = 64;

  /// How long the node retries. 10 s outlast several elections with default options.
  Duration timeout = std::chrono::seconds(10);
  /// Names the caller, with any bytes. Together with `sequence`, it lets you repeat the call on any node.
  std::string client = {};
  /// The number of this request among those of `client`, from 1 on. Leave it zero without a `client`.
  std::uint64_t sequence = 0;
  /// Optional: a log index that was committed before the first attempt of this request, such as Applied::index of any
  /// earlier result. Pass the same one with each repeat. It lets the cluster accept a client whose session has expired.
  LogIndex since = {};
};

/// The options of RaftNode::change_membership.
struct ChangeOptions {
  /// After this time, the call ends with `errc::timeout`. The cluster continues with the change.
  Duration timeout = std::chrono::seconds(60);
  /// If you derived the new members from a Status, set this to its `configuration_at`. If the members have changed
  /// since then, the leader refuses the change with `errc::membership_changed`. Leave it out when you repeat a call
  /// that timed out, because that call may already have changed the members.
  std::optional<LogId> only_after = {};
  /// The leader refuses a change with `errc::no_majority` if half or more of the future voters do not answer, or if the
  /// change would make the cluster depend on a voter that is impaired, stopping, or relayed by a member that leaves.
  /// Set this to true to make such a change anyway, and also one that would end with `errc::unsafe_growth`.
  bool allow_silent_majority = false;
};

/// Which writes a read must see.
enum class Consistency {
  linearizable,  ///< every write that was acknowledged before the read began (thesis §6.4); needs a leader
  local,         ///< the writes that this node has applied; the answer may be stale
};

/// The options of one read, such as RaftNode::query.
struct ReadOptions {
  Consistency consistency = Consistency::linearizable;  ///< which writes the read must see
  Duration timeout = std::chrono::seconds(3);           ///< after this time, the read ends with `errc::not_caught_up`
  /// Unless it is zero, this replaces `consistency`: the read sees every write that was acknowledged at least this long
  /// before it began. The node answers by itself if it knows that its state is that recent, and otherwise makes a
  /// linearizable read. See docs/using/reads.md.
  Duration max_age = Duration::zero();
};

/// The options of RaftNode::backup.
struct BackupOptions {
  /// Which writes the backup must contain. A local one needs no leader, so it works after the loss of a majority.
  Consistency consistency = Consistency::linearizable;
  /// How long the node may take to catch up and to save a snapshot. Reading the backup has no limit.
  Duration timeout = std::chrono::minutes(10);
};

/// The options of RaftNode::stop.
struct StopOptions {
  /// How long a leader may take to hand leadership to another member. Zero skips this step.
  Duration transfer_timeout = std::chrono::milliseconds(1000);
  /// How long the requests in flight may then take to complete. After it, they end with `errc::interrupted`.
  Duration drain_timeout = std::chrono::milliseconds(1000);
};

/// @}

}  // namespace libraft
