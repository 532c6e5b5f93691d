// The messages of the Raft protocol.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>
#include <libraft/types.hpp>
#include <libraft/versions.hpp>

#include <array>
#include <cstdint>
#include <optional>
#include <variant>

namespace libraft {

/// @addtogroup drive_the_core
/// @{

/// The sender and the receiver of a message. A node refuses a message for another cluster, group or node.
struct Routing {
  ClusterId cluster;             ///< the cluster
  GroupId group;                 ///< the Raft group within the cluster
  NodeId from;                   ///< the sender
  NodeId to;                     ///< the receiver
  Incarnation from_incarnation;  ///< the incarnation of the sender's storage
  Incarnation to_incarnation;    ///< the incarnation of the receiver's storage; zero if the sender does not know it
  Incarnation founder = {};      ///< Configuration::founder of the sender; zero if unknown
  /// Identifies the connection on which a request arrived, for transports that must send the reply over the same one.
  ///
  /// The receiving transport sets it on a request, and the core copies it into the reply. It is not part of the encoded
  /// message.
  std::uint64_t exchange = 0;
  /// The cluster version whose kinds and fields the message may use; zero stands for that of the sender's cluster. The
  /// receiving node sets it on a request, and copies it into the reply. Transports neither see nor carry it.
  std::uint32_t version = 0;

  friend bool operator==(const Routing&, const Routing&) = default;
};

/// Asks whether the receiver would vote for the sender in `term` (Ongaro's thesis, §9.6). The receiver does not
/// change its state.
struct PreVote {
  Term term;   ///< the term of the planned election, one higher than the term of the sender
  LogId last;  ///< the last entry of the sender's log

  friend bool operator==(const PreVote&, const PreVote&) = default;
};
/// Answers a PreVote.
struct PreVoteReply {
  Term term;             ///< the term of the replying node
  Term proposed;         ///< the term of the PreVote
  bool granted = false;  ///< true if the node would vote for the sender
  bool removed = false;  ///< true if the cluster has removed the node that asked

  friend bool operator==(const PreVoteReply&, const PreVoteReply&) = default;
};

/// Asks for a vote in `term` (§3.4).
struct RequestVote {
  Term term;   ///< the term of the candidate
  LogId last;  ///< the last entry of the candidate's log (§3.6.1)
  /// True if the leader asked for this election (§3.10). The receiver then votes even if it recently heard from a
  /// leader.
  bool leadership_transfer = false;

  friend bool operator==(const RequestVote&, const RequestVote&) = default;
};
/// Answers a RequestVote.
struct RequestVoteReply {
  Term term;             ///< the term of the replying node
  bool granted = false;  ///< true if the node voted for the candidate; the vote is durable
  bool removed = false;  ///< true if the cluster has removed the node that asked

  friend bool operator==(const RequestVoteReply&, const RequestVoteReply&) = default;
};

/// Replicates entries to a follower (§3.5). Without entries, it is a heartbeat.
struct AppendEntries {
  Term term;        ///< the term of the leader
  LogId previous;   ///< the entry before `entries`; the receiver accepts the message only if its log contains it
  Entries entries;  ///< the entries after `previous`; may be empty
  LogIndex commit;  ///< the last entry that the receiver may treat as committed
  /// The number of the newest read round; zero if there was none. In a read round, a majority confirms that the leader
  /// still leads, so that it can answer linearizable reads (§6.4).
  std::uint64_t read_sequence = 0;

  friend bool operator==(const AppendEntries&, const AppendEntries&) = default;
};

/// Why a follower that is not impaired should not lead, or become a voter.
struct Readiness {
  bool is_applying = false;  ///< its state machine is far behind its log
  bool is_stopping = false;  ///< it has begun to stop
  bool is_loading = false;   ///< it has yet to restore a snapshot, or to apply the log with which it has joined

  friend bool operator==(const Readiness&, const Readiness&) = default;
};
/// The options of a follower that decide how often it must hear its leader.
struct FollowerTimers {
  Duration election_timeout = {};    ///< zero if unknown
  Duration heartbeat_interval = {};  ///< zero if unknown
  bool may_quiesce = true;           ///< false if the follower needs heartbeats in an idle group too

  friend bool operator==(const FollowerTimers&, const FollowerTimers&) = default;
};
/// The facts that a follower tells its leader about itself.
struct Announcement {
  MemberVersions versions;                   ///< the versions that it supports and allows
  Impairment impairment = Impairment::none;  ///< why it cannot do its job
  Readiness readiness = {};                  ///< whether it could serve
  FollowerTimers timers = {};                ///< its timers

  friend bool operator==(const Announcement&, const Announcement&) = default;
};
/// Answers an AppendEntries. A transport must carry all fields, whether the reply accepts or refuses.
struct AppendEntriesReply {
  Term term;              ///< the term of the replying node
  bool accepted = false;  ///< true if the log contained `previous` and the entries are durable
  LogIndex match;         ///< if accepted: up to this entry, the log is durable and known to equal that of the leader
  LogIndex rejected;      ///< if refused: `previous.index` of the request
  LogId hint;             ///< if refused: the newest entry that both logs may have in common
  std::uint64_t read_sequence = 0;                ///< copied from the request; zero if the request had an older term
  std::optional<Announcement> announcement = {};  ///< of the replying node; from cluster version 10 on

  friend bool operator==(const AppendEntriesReply&, const AppendEntriesReply&) = default;
};

/// Describes a snapshot. Two snapshots with equal descriptions contain the same bytes.
struct SnapshotMeta {
  LogId last;                             ///< the last entry that the snapshot covers
  ConfigurationAt configuration;          ///< the members at `last`
  std::uint64_t size = 0;                 ///< the size of the data in bytes
  std::array<std::uint64_t, 2> digest{};  ///< the XXH3-128 hash of the data (low half, high half)

  friend bool operator==(const SnapshotMeta&, const SnapshotMeta&) = default;
};

/// Sends one part of a snapshot to a follower (figure 5.3).
struct InstallSnapshot {
  Term term;                 ///< the term of the leader
  SnapshotMeta meta;         ///< describes the whole snapshot and identifies the transfer
  std::uint64_t offset = 0;  ///< the position of `data` in bytes; the last part ends at `meta.size`
  Bytes data;                ///< the data; only the last part may be shorter than the others

  friend bool operator==(const InstallSnapshot&, const InstallSnapshot&) = default;
};
/// Answers an InstallSnapshot.
struct InstallSnapshotReply {
  Term term;                      ///< the term of the replying node
  LogId last;                     ///< `meta.last` of the request
  bool installed = false;         ///< true if the node has stored the whole snapshot, or does not need it any more
  std::uint64_t next_offset = 0;  ///< if not installed: the position from which the leader should continue

  friend bool operator==(const InstallSnapshotReply&, const InstallSnapshotReply&) = default;
};

/// Tells a follower to start an election at once, because the leader hands leadership over (§3.10).
struct TimeoutNow {
  Term term;  ///< the term of the leader

  friend bool operator==(const TimeoutNow&, const TimeoutNow&) = default;
};
/// Confirms that a TimeoutNow arrived.
struct TimeoutNowReply {
  Term term;  ///< the term of the replying node

  friend bool operator==(const TimeoutNowReply&, const TimeoutNowReply&) = default;
};

/// Asks the leader for a read index (§6.4), so that a follower can answer linearizable reads.
struct ReadIndex {
  Term term;                 ///< the term of the leader
  std::uint64_t number = 0;  ///< a random number that identifies the request

  friend bool operator==(const ReadIndex&, const ReadIndex&) = default;
};
/// Answers a ReadIndex.
struct ReadIndexReply {
  Term term;                 ///< the term of the replying node
  std::uint64_t number = 0;  ///< the number of the request
  bool confirmed = false;    ///< true if the node has confirmed that it leads
  LogIndex index;            ///< if confirmed: the reader must first apply this entry

  friend bool operator==(const ReadIndexReply&, const ReadIndexReply&) = default;
};

/// Only asks for a reply. It wakes a quiescent node, and tests a link or an address. From cluster version 10 on.
struct ProbeRequest {
  friend bool operator==(const ProbeRequest&, const ProbeRequest&) = default;
};
/// Answers a ProbeRequest. Its route tells an empty node whether the cluster exists.
struct ProbeReply {
  Term term;  ///< the term of the replying node, which the receiver does not take over

  friend bool operator==(const ProbeReply&, const ProbeReply&) = default;
};

/// Who serves an auxiliary RPC.
enum class RpcService : std::uint8_t {
  node,  ///< the RaftNode in Routing::to
  host,  ///< the GroupHost in Routing::to
};
/// An auxiliary RPC, such as a forwarded command. Message::note has its kind and its fields. From cluster version 10
/// on.
struct RpcRequest {
  RpcService service = RpcService::node;  ///< who serves it

  friend bool operator==(const RpcRequest&, const RpcRequest&) = default;
};
/// Answers an RpcRequest. Message::note has the answer.
struct RpcReply {
  RpcService service = RpcService::node;  ///< that of the request

  friend bool operator==(const RpcReply&, const RpcReply&) = default;
};

/// The content of a message: a request or a reply. Each request is followed by its reply, and later releases append
/// further pairs.
using MessageBody = std::variant<PreVote, PreVoteReply, RequestVote, RequestVoteReply, AppendEntries,
                                 AppendEntriesReply, InstallSnapshot, InstallSnapshotReply, TimeoutNow, TimeoutNowReply,
                                 ReadIndex, ReadIndexReply, ProbeRequest, ProbeReply, RpcRequest, RpcReply>;

/// A message from one node to another.
///
/// A node answers each request with at most one reply. Messages can be lost, repeated and reordered; the protocol
/// handles that.
struct Message {
  Routing route;     ///< the sender and the receiver
  MessageBody body;  ///< the content
  /// An auxiliary RPC, which is opaque to transports and to the core. It is the content of an RpcRequest or RpcReply,
  /// or is attached to another message. It can be as large as the entries of a message.
  Bytes note = {};
  /// True for an AppendEntries without entries that asks whether the earlier ones have arrived. A transport sends it
  /// behind them. If it overtakes them, the leader sends them again. It is not part of the encoded message.
  bool follows_entries = false;

  friend bool operator==(const Message&, const Message&) = default;
};

/// Returns true for a request and false for a reply.
[[nodiscard]] inline bool is_request(const MessageBody& body) {
  return body.index() % 2 == 0;
}
/// Returns the term in a message. For a PreVote, this is the term of the planned election. Returns zero for a kind
/// without a term.
[[nodiscard]] inline Term term_of(const MessageBody& body) {
  return std::visit(
      [](const auto& alternative) {
        if constexpr (requires { alternative.term; }) {
          return alternative.term;
        } else {
          return Term{};
        }
      },
      body);
}

/// @}

}  // namespace libraft
