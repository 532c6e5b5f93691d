// Status and Metrics: what a node reports about itself.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/divergence.hpp>
#include <libraft/error.hpp>
#include <libraft/export.hpp>
#include <libraft/options.hpp>
#include <libraft/transport.hpp>
#include <libraft/types.hpp>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The role of a node in its term (Ongaro's thesis, §3.3 and §9.6).
enum class Role { follower, pre_candidate, candidate, leader };
/// Returns the name of the role, such as "follower" or "pre-candidate".
[[nodiscard]] LIBRAFT_EXPORT std::string_view to_string(Role role);

/// The state of a node in its life cycle.
enum class NodeState {
  created,   ///< not started yet
  starting,  ///< reading its storage
  running,   ///< taking part in the cluster
  stopping,  ///< completing its requests before it stops
  stopped,   ///< stopped; it cannot be started again
  failed,    ///< failed for the reason in `Status::failure`: repair the cause, then create a new node on the same data
};
/// Returns the name of the state, such as "running".
[[nodiscard]] LIBRAFT_EXPORT std::string_view to_string(NodeState state);

/// How a leader replicates its log to one follower.
enum class ProgressState {
  probe,      ///< searches for the last entry on which both logs agree, with one message at a time
  replicate,  ///< sends entries as fast as the limits allow
  snapshot,   ///< sends a snapshot, because the log no longer has the entries that the follower needs
};
/// Returns the name of the state, such as "replicate".
[[nodiscard]] LIBRAFT_EXPORT std::string_view to_string(ProgressState state);

/// Returns the name of the impairment, such as "stalled_disk".
[[nodiscard]] LIBRAFT_EXPORT std::string_view to_string(Impairment impairment);

/// Whether a leader can count on a follower. If several reasons apply, it is the last one of this list.
///
/// Transfers of leadership, priorities, changes of members and may_fail() all go by it.
enum class Availability {
  available,    ///< it keeps up, and could lead
  relayed,      ///< it answers only through another member, so it fails with that one
  applying,     ///< it has the log, but its state machine is far behind
  catching_up,  ///< it lacks entries, or its new disk does not count yet
  impaired,     ///< see PeerProgress::impairment
  too_old,      ///< its release cannot read the log
  stopping,     ///< it has begun to stop
  silent,       ///< it has not answered within the last election timeout
};
/// Returns the name of the availability, such as "catching_up".
[[nodiscard]] LIBRAFT_EXPORT std::string_view to_string(Availability availability);

/// The space on the volume of a storage.
struct DiskSpace {
  std::uint64_t free_bytes = 0;     ///< as Storage::free_bytes last reported it; 0 while a write waits for space
  std::uint64_t reserve_bytes = 0;  ///< the room that the node wants for its next snapshot, and some slack
  std::uint64_t data_bytes = 0;     ///< the size of the log and the newest snapshot, without a DurableState
  bool is_low = false;              ///< true if even after a snapshot, less than twice the reserve would be free
  bool lacks_inodes = false;        ///< see Storage::lacks_inodes

  friend bool operator==(const DiskSpace&, const DiskSpace&) = default;
};

/// How far long work is. The name of the field that has this type tells the unit.
struct WorkProgress {
  std::uint64_t done = 0;   ///< so far
  std::uint64_t total = 0;  ///< in all; zero if unknown

  friend bool operator==(const WorkProgress&, const WorkProgress&) = default;
};

/// The progress of one follower, as its leader sees it.
struct PeerProgress {
  NodeId id;                                   ///< the follower
  ProgressState state = ProgressState::probe;  ///< how the leader replicates to it
  LogIndex match;                              ///< the last entry that is known to be durable on the follower
  LogIndex next;                               ///< the next entry to send
  bool is_active = false;                      ///< true if the follower answered within the last election timeout
  /// The time since the follower last answered. If it has never answered this leader, the time since the election.
  Duration silent_for{};
  /// Identifies the disk that the follower uses now; zero if unknown. A follower with a new disk does not count for a
  /// majority until it has all data.
  Incarnation disk = {};
  /// How long the follower took to acknowledge recent log entries, including the time to write them to its disk. Zero
  /// if unknown.
  Duration round_trip = {};
  /// The versions that the follower announced last; nullopt if it has not answered this leader.
  std::optional<MemberVersions> versions = {};
  /// The impairment that the follower announced last, or Impairment::stalled_replication if it answers but has
  /// acknowledged none of its missing entries for a while.
  Impairment impairment = Impairment::none;
  /// True if the follower lacks entries that the leader had two election timeouts ago.
  bool is_behind = false;
  Availability availability = Availability::silent;  ///< whether the leader can count on the follower
  NodeId relayed_by = {};                            ///< the member that passes its messages on; mostly zero
  Duration election_timeout = {};                    ///< that of the follower; zero if unknown
  Duration heartbeat_interval = {};                  ///< that of the follower; zero if unknown
  WorkProgress snapshot_bytes = {};                  ///< what the follower has stored in the state `snapshot`

  friend bool operator==(const PeerProgress&, const PeerProgress&) = default;
};

/// An option that must be equal on all members, and in which a follower differs from its leader.
struct OptionDifference {
  NodeId follower;           ///< the follower
  std::string option;        ///< the name of the option, such as "stamps_commands"
  std::string value;         ///< that of the follower, such as "true" or "100 ms"
  std::string leader_value;  ///< that of the leader

  friend bool operator==(const OptionDifference&, const OptionDifference&) = default;
};
/// Returns the end of a sentence about the follower: "has pre_vote = false, but its leader has true".
[[nodiscard]] LIBRAFT_EXPORT std::string to_string(const OptionDifference& difference);

/// The state of a node at one moment, as RaftNode::status returns it. All values are from the same moment.
struct Status {
  Identity identity;                     ///< the identity of this node; complete once the node runs
  NodeState state = NodeState::created;  ///< the state in the life cycle
  Role role = Role::follower;            ///< the role in `term`
  Term term;                             ///< the current term
  std::optional<NodeId> voted_for;       ///< the candidate that this node voted for in `term`
  std::optional<NodeId> leader;          ///< the leader of `term`, if this node knows it
  LogIndex commit;                       ///< the last entry that this node knows to be committed
  LogIndex applied;                      ///< the last entry that the state machine has applied
  LogId log_start;                       ///< the log starts after this entry; zero if nothing was ever removed
  LogId log_last;                        ///< the last entry of the log
  LogId snapshot;                        ///< the last entry that the newest snapshot covers; zero if there is none
  Configuration configuration;           ///< the members of the cluster, and the change in progress
  LogId configuration_at;                ///< the log entry with this configuration; zero for NodeOptions::bootstrap
  /// Members that this node looks for at their address in NodeOptions::bootstrap, because it differs from that in
  /// `configuration`. Each element contains the address in use, which may be none; see `address_mismatch`.
  std::vector<Peer> moved;
  bool is_removed = false;             ///< true if the node knows that the cluster has removed it
  std::vector<PeerProgress> progress;  ///< the followers, ascending by id; empty unless this node leads
  /// Members that have not answered for three election timeouts. The list is empty on a follower that knows its leader,
  /// because it does not wait for answers of other members.
  std::vector<NodeId> silent;
  std::optional<Failure> failure;    ///< the reason, if the node is in the state `failed`
  Versions versions = {};            ///< the versions of the cluster, as far as this node knows them to be committed
  MemberVersions own_versions = {};  ///< the versions that this node supports and allows
  std::string version_hold = {};     ///< why this node holds the versions back; empty if it does not
  /// A sentence about the damage that this node repairs, and what it waits for; empty if there is none. Meanwhile, the
  /// node neither votes nor serves requests.
  std::string repair = {};
  /// A sentence about why this node withholds votes or does not count for a majority; empty if it takes part fully.
  std::string abstention = {};
  /// A sentence that warns that the loss of half of the disks or fewer would bootstrap a second cluster, because this
  /// first voter of a grown cluster lacks NodeOptions::cluster_exists; mostly empty.
  std::string founding_risk = {};
  Impairment impairment = Impairment::none;  ///< why this node cannot do its job
  std::optional<DiskSpace> space = {};       ///< nullopt if the free space is unknown
  /// See Transport::certificate_expiry.
  std::optional<std::chrono::system_clock::time_point> certificate_expiry = {};
  /// The members whose replicas differ from others, as a leader last reported them.
  std::vector<Divergence> divergences = {};
  bool is_asleep = false;    ///< true while the node is idle and its timers rest; see NodeOptions::sleep_interval
  LiveOptions options = {};  ///< the values in force; see RaftNode::set_options
  /// True if the protocol lane has not run for 5 s: an observer or a handler blocks it, or its executor has stopped.
  /// The other values are then out of date.
  bool is_stuck = false;
  /// A node of another cluster with the same ClusterId, if one of the two clusters lists the node of the other. They
  /// refuse each other until one gives way; see DataFolder::give_way.
  std::optional<NodeId> stranger = {};
  /// How far the wall clock of this node is ahead of the rest of the cluster; negative if it is behind. It is zero
  /// while a majority of the voters agrees with it within 2 s, and without NodeOptions::stamps_commands.
  std::chrono::seconds clock_error = {};
  /// The voters whose logs this node needs to see after a torn write, while it knows no leader. Start them, or see
  /// RaftNode::accept_loss.
  std::vector<NodeId> awaited_voters = {};
  /// The options in which followers that answer differ from this node; empty unless it leads.
  std::vector<OptionDifference> option_differences = {};
  /// Sentences that say what to do, while the node runs at a new address that the cluster has not accepted. It may be a
  /// copy, so it calls no member at a stored address. Mostly empty.
  std::string address_mismatch = {};
  std::map<NodeId, Failure> link_errors = {};  ///< see Transport::link_errors
  /// The snapshot that this node saves now, or the checkpoint that it reads; mostly zero. The total of a snapshot is an
  /// estimate: the size of the last one that the node has saved since its start.
  WorkProgress saving_bytes = {};
};

/// Returns how many more voters may stop or fail while the cluster keeps serving. Pass the status of the leader; for
/// any other, the result is zero.
///
/// The leader knows only its own connections. If two followers cannot reach each other, it does not notice.
[[nodiscard]] LIBRAFT_EXPORT std::size_t may_fail(const Status& leader);

/// Counts durations by their length.
struct Histogram {
  /// The upper limits of the ranges in `counts`.
  static constexpr std::array<Duration, 14> kLimits{
      std::chrono::microseconds(100), std::chrono::microseconds(250),  std::chrono::microseconds(500),
      std::chrono::milliseconds(1),   std::chrono::microseconds(2500), std::chrono::milliseconds(5),
      std::chrono::milliseconds(10),  std::chrono::milliseconds(25),   std::chrono::milliseconds(50),
      std::chrono::milliseconds(100), std::chrono::milliseconds(250),  std::chrono::milliseconds(500),
      std::chrono::seconds(1),        std::chrono::seconds(5)};

  std::array<std::uint64_t, kLimits.size() + 1> counts{};  ///< the last element counts all longer durations
  Duration sum{};                                          ///< the sum of all durations

  /// Adds a duration.
  void add(Duration duration) {
    std::size_t at = 0;
    while (at < kLimits.size() && duration > kLimits[at]) ++at;
    ++counts[at];
    sum += duration;
  }
};

/// Numbers about a node, as RaftNode::metrics returns them. All of them count from the creation of the
/// node, except `requests_waiting`, `session_filter_fill_ppm` and `sessions`, which are current values.
struct Metrics {
  std::uint64_t proposals = 0;            ///< commands appended to the log
  std::uint64_t proposals_refused = 0;    ///< commands refused, and therefore certainly not done
  std::uint64_t entries_applied = 0;      ///< entries applied, including those without a command
  std::uint64_t elections_started = 0;    ///< elections that this node started; pre-votes do not count
  std::uint64_t leader_changes = 0;       ///< how often this node learned of a new leader
  std::uint64_t messages_sent = 0;        ///< messages handed to the transport
  std::uint64_t messages_received = 0;    ///< messages received, including refused ones
  std::uint64_t messages_dropped = 0;     ///< messages dropped: a queue was full, or they were for another node
  std::uint64_t writes = 0;               ///< batches written to the storage
  std::uint64_t entries_written = 0;      ///< entries in those batches
  std::uint64_t entries_truncated = 0;    ///< entries replaced by those of a newer leader
  std::uint64_t snapshots_taken = 0;      ///< snapshots of this node's own state
  std::uint64_t snapshots_installed = 0;  ///< snapshots received from a leader
  std::uint64_t snapshots_sent = 0;       ///< snapshots sent completely to a follower
  std::uint64_t requests_waiting = 0;     ///< requests that have not completed yet
  Histogram commit_times;                 ///< how long commands took, from the proposal on this node until applied
  Histogram write_times;                  ///< how long the storage took to write a batch
  Histogram apply_times;                  ///< how long StateMachine::apply() took
  std::uint64_t damage_found = 0;         ///< how often stored data was found damaged, lost or outdated
  std::uint64_t repairs = 0;              ///< how often the node has completed a repair of it
  std::uint64_t bytes_scrubbed = 0;       ///< stored bytes verified in the background
  std::uint64_t comparisons = 0;          ///< how often this node has offered its replica for a comparison
  /// How often the node has gone on without entries that may have been committed. Its log has an error for each time.
  std::uint64_t possible_losses = 0;
  /// The share of set bits in the filter of expired clients, in millionths. For a host, it is that of the fullest
  /// filter. See RaftNode::async_forget_expired_clients().
  std::uint64_t session_filter_fill_ppm = 0;
  std::uint64_t log_lines_dropped = 0;  ///< see Logger::lines_dropped
  std::uint64_t sessions = 0;           ///< the sessions that this replica keeps; see NodeOptions::sessions_max
};

/// @}

}  // namespace libraft
