// Auxiliary RPCs: what nodes tell each other beside the messages of Raft. New kinds may be added.
// rpc_codec.hpp knows how they travel.
#pragma once

#include <libraft/divergence.hpp>
#include <libraft/entry.hpp>
#include <libraft/message.hpp>
#include <libraft/salvage.hpp>

#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace libraft::rpc {

/// Answers a request that the receiver cannot serve now, or does not understand.
struct Declined {
  friend bool operator==(const Declined&, const Declined&) = default;
};

// The handshake.

/// One start of a node. A copy of its data repeats the numbers of the original, but not the nonces.
struct Start {
  static constexpr std::size_t kCountMax = 32;

  std::uint64_t number = 0;
  std::uint64_t nonce = 0;

  friend bool operator==(const Start&, const Start&) = default;
};

/// The latest start of a peer that a node has seen.
struct SeenStart {
  static constexpr std::size_t kCountMax = 256;

  NodeId node;
  Incarnation incarnation;
  Start start;

  friend bool operator==(const SeenStart&, const SeenStart&) = default;
};

/// Lets the receiver recognize that its disk was rolled back, or that it belongs to the younger side of a split brain.
struct Handshake {
  std::vector<Start> starts;    ///< of the sender
  std::vector<SeenStart> seen;  ///< of the receiver, one for each of its incarnations
  bool is_member = false;       ///< the committed configuration of the sender lists the receiver
  Incarnation recorded;         ///< with this incarnation; zero if none is recorded

  friend bool operator==(const Handshake&, const Handshake&) = default;
};

// Repair.

/// Asks for entries. Two logs that contain `anchor` are equal up to it (§3.5), so any node can supply them.
/// With an empty range, it only shows where the log of a node under repair ends.
struct EntriesWanted {
  std::uint64_t round = 0;  ///< the offer repeats it
  LogId anchor;             ///< the first wanted entry, or a later one
  IndexRange range;

  friend bool operator==(const EntriesWanted&, const EntriesWanted&) = default;
};

/// What a node has of the first wanted entry (Alagappan et al., FAST 2018, §3.4).
enum class Holding : std::uint8_t {
  lacks,      ///< its log does not contain the anchor
  has,        ///< the offer contains the entry, unless it cannot be read at the moment
  damaged,    ///< its log has the entry unreadable, or may have lost it
  compacted,  ///< its log starts after the entry, so the entry at that index is committed
};

/// Answers EntriesWanted.
struct EntriesOffer {
  std::uint64_t round = 0;
  Holding holding = Holding::lacks;
  Term leads_in;                         ///< zero unless the sender is a leader
  std::optional<SnapshotMeta> snapshot;  ///< the one that the sender can supply
  Entries entries;                       ///< from the first wanted one on

  friend bool operator==(const EntriesOffer&, const EntriesOffer&) = default;
};

struct SnapshotWanted {
  SnapshotMeta meta;
  std::uint64_t offset = 0;

  friend bool operator==(const SnapshotWanted&, const SnapshotWanted&) = default;
};

/// Answers SnapshotWanted. A part without data before the end says that the transfer waits for a permit.
struct SnapshotPart {
  SnapshotWanted wanted;
  Bytes data;

  friend bool operator==(const SnapshotPart&, const SnapshotPart&) = default;
};

// Addresses and joining.

/// Asks which addresses the receiver uses.
struct AddressesWanted {
  friend bool operator==(const AddressesWanted&, const AddressesWanted&) = default;
};

/// Answers AddressesWanted.
struct AddressesInUse {
  std::vector<Peer> members;  ///< those that the options of the sender list

  friend bool operator==(const AddressesInUse&, const AddressesInUse&) = default;
};

/// Asks to be added as a voter.
struct JoinWanted {
  std::string address;

  friend bool operator==(const JoinWanted&, const JoinWanted&) = default;
};

/// Answers JoinWanted.
struct JoinReply {
  Peer leader;           ///< the node to ask instead; its id is zero if there is none
  std::string obstacle;  ///< why the change does not begin; may be empty

  friend bool operator==(const JoinReply&, const JoinReply&) = default;
};

// Forwarding.

/// Asks the leader to append submitted commands.
struct Forwarded {
  std::uint64_t batch = 0;     ///< the answer repeats it
  std::vector<Bytes> entries;  ///< each with its envelope

  friend bool operator==(const Forwarded&, const Forwarded&) = default;
};

/// Answers Forwarded.
struct ForwardResult {
  std::uint64_t batch = 0;
  bool is_appended = false;

  friend bool operator==(const ForwardResult&, const ForwardResult&) = default;
};

// The comparison of replicas.

/// What a state machine looked like after one entry.
struct Checkpoint {
  static constexpr std::size_t kReplySumsMax = 512;

  /// Changes when the state machine is rebuilt. A verdict on an earlier replica of the node says nothing about this
  /// one.
  std::uint64_t replica = 0;
  std::vector<std::uint64_t> reply_sums;  ///< see ReplyHistory::sums()
  std::optional<std::uint64_t> digest;
  std::uint32_t digest_version = 0;  ///< NodeOptions::state_machine_version, with which the digest may change
  Incarnation disk = {};             ///< of the node; the leader takes it from the route of the message

  friend bool operator==(const Checkpoint&, const Checkpoint&) = default;
};

struct Finding {
  Divergence divergence;
  std::uint64_t replica = 0;

  friend bool operator==(const Finding&, const Finding&) = default;
};

/// Identifies a round of comparisons. Later rounds are greater.
struct RoundId {
  Term term;
  std::uint64_t number = 0;

  friend auto operator<=>(const RoundId&, const RoundId&) = default;
};

/// Asks for a checkpoint of the replica, and tells the findings of the leader.
struct CheckpointWanted {
  RoundId round;
  LogIndex at;  ///< zero if none is wanted
  std::vector<Finding> findings;

  friend bool operator==(const CheckpointWanted&, const CheckpointWanted&) = default;
};

/// Answers CheckpointWanted.
struct CheckpointOffer {
  RoundId round;
  bool is_pending = false;               ///< the node has not reached the entry yet
  std::optional<Checkpoint> checkpoint;  ///< nullopt while it is pending, and if the node had passed the entry

  friend bool operator==(const CheckpointOffer&, const CheckpointOffer&) = default;
};

// Other ways than the usual ones.

/// Asks to pass a message on to its receiver, or hands it over. The reply is Declined, or a Relayed with the answer.
struct Relayed {
  Message message;

  friend bool operator==(const Relayed&, const Relayed&) = default;
};

/// Answers the Handshake of another cluster, from which that of the sender was recovered.
struct Recovered {
  LogIndex commit;  ///< of the sender

  friend bool operator==(const Recovered&, const Recovered&) = default;
};

// The clocks and options of the followers.

/// Attached to an AppendEntries.
struct ProfileWanted {
  TimePoint asked_at;                               ///< on a clock of the leader; the answer repeats it
  std::optional<std::chrono::seconds> clock_error;  ///< of the receiver; nullopt if the leader cannot tell yet

  friend bool operator==(const ProfileWanted&, const ProfileWanted&) = default;
};

/// Answers ProfileWanted, attached to the AppendEntriesReply.
struct Profile {
  static constexpr std::size_t kOptionsMax = 64;

  TimePoint asked_at;
  WallTime clock;
  std::vector<std::uint64_t> options;  ///< see protocol::shared_values()

  friend bool operator==(const Profile&, const Profile&) = default;
};

/// The position of an alternative is its kind on the wire.
using Body = std::variant<Declined, Handshake, EntriesWanted, EntriesOffer, SnapshotWanted, SnapshotPart,
                          AddressesWanted, AddressesInUse, Forwarded, ForwardResult, JoinWanted, JoinReply,
                          CheckpointWanted, CheckpointOffer, Relayed, Recovered, ProfileWanted, Profile>;

/// A request or a reply. Each request that is not attached gets exactly one reply.
struct Rpc {
  Routing route;
  Body body;
  bool is_request = true;
  bool is_attached = false;  ///< it came with a message of Raft, which has its own reply

  friend bool operator==(const Rpc&, const Rpc&) = default;
};

/// Returns the route of a request. The sender adds its own identity.
[[nodiscard]] inline Routing route_to(NodeId peer, Incarnation founder = {}) {
  Routing route;
  route.to = peer;
  route.founder = founder;
  return route;
}

/// Returns the route of the reply to a request.
[[nodiscard]] inline Routing route_back(const Routing& request, Incarnation founder) {
  Routing route = route_to(request.from, founder);
  route.to_incarnation = request.from_incarnation;
  route.exchange = request.exchange;
  route.version = request.version;
  return route;
}

[[nodiscard]] inline Rpc request_to(NodeId peer, Incarnation founder, Body body) {
  Rpc request{route_to(peer, founder), std::move(body)};
  // These must reach a node of another cluster too, which may have the previous release.
  if (std::holds_alternative<Handshake>(request.body) || std::holds_alternative<Recovered>(request.body))
    request.route.version = kOldestClusterVersion;
  return request;
}

[[nodiscard]] inline Rpc reply_to(const Routing& request, Incarnation founder, Body body) {
  return {route_back(request, founder), std::move(body), false};
}

}  // namespace libraft::rpc
