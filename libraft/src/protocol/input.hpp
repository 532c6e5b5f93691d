// Input: all that can happen to the protocol of a node. New kinds may be added.
#pragma once

#include "codec/rpc.hpp"
#include "core/input.hpp"
#include "protocol/recovery/actions.hpp"

#include <libraft/components.hpp>
#include <libraft/options.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <system_error>
#include <variant>
#include <vector>

namespace libraft::protocol {

/// Protocol::next_deadline() may have passed.
struct Tick {};
/// No other input waits. So what has gathered can leave.
struct Flush {};

// Forwarding.

/// One call of submit(). The calls have the tickets 1, 2, 3 and so on.
struct Submission {
  Bytes command;
  std::string client;
  std::uint64_t sequence = 0;
  LogIndex since;
  TimePoint deadline;
  bool forgets_clients = false;    ///< see Stamp::forgets_clients
  std::uint32_t window = 0;        ///< see Stamp::window
  bool is_routed = false;          ///< see Stamp::is_routed
  bool releases_sessions = false;  ///< see Stamp::releases_sessions

  /// With the envelope. Only a part of a SessionName counts, so that it takes no room from the command. The
  /// rest fits, because the other numbers stay far below their 64 bits.
  [[nodiscard]] std::size_t bytes() const {
    const std::size_t id_bytes =
        window == 0 ? client.size() : std::min<std::size_t>(client.size(), is_routed ? 10 : 16);
    return command.size() + id_bytes + SubmitOptions::kOverheadBytes;
  }
  /// True if its caller bounds such calls, and would only repeat one that a full queue refuses.
  [[nodiscard]] bool waits_for_room() const { return (window != 0 && !is_routed) || releases_sessions; }
};
struct Submitted {
  std::vector<Submission> calls;
};

struct BatchId {
  std::uint64_t number = 0;
  std::optional<Routing> sender;  ///< nullopt for this node
};
/// Answers AppendBatch.
struct BatchAppended {
  BatchId batch;
  std::error_code error;
};
/// Answers ReadCommit.
struct CommitRead {
  std::error_code error;
  LogIndex index;
};

/// The result of a call of submit() on this node.
struct Settled {
  bool has_client = false;
  std::uint64_t ticket = 0;  ///< that of the envelope
  std::error_code error;
  Applied result;
};
struct CommandsSettled {
  std::vector<Settled> results;
  std::size_t replies_bytes_max = 0;  ///< that the replica may keep now
};
/// A snapshot has replaced entries, so no Settled will come for them.
struct StateRestored {};

// Addresses.

/// A member does not answer.
struct PeerLost {
  NodeId peer;
  bool is_placed = false;  ///< see Node::follow_placement()
};
/// See Node::give_address().
struct AddressGiven {
  Peer member;
};
/// A user wants to change the members. ChangeJudged or ChangeHandedOver repeats the number.
struct ChangeWanted {
  std::uint64_t number = 0;
  Membership goal;
  TimePoint deadline;
  bool is_placed = false;  ///< the map of the hosts keeps the group from a second bootstrap
};

// The comparison of replicas.

/// A user wants a comparison. Verified repeats the number.
struct VerifyWanted {
  std::uint64_t number = 0;
  TimePoint deadline;
};
/// Answers TakeCheckpoint.
struct CheckpointTaken {
  rpc::RoundId round;
  /// Nullopt if the state machine has passed the entry. Its `replica` is the number of restores before the entry.
  std::optional<rpc::Checkpoint> checkpoint;
  Duration took{};
};

// The metadata, and peers under repair.

/// See Metadata::plain_snapshot.
struct PlainSnapshotSaved {
  std::uint64_t digest = 0;
};
/// The history that a node may join while it knows of no committed founder. The leader of a stranger may list a host
/// too. So the replica of a new group takes part in its founding, and otherwise waits until the placement names one.
struct AllowedHistory {
  std::optional<Incarnation> founder = Incarnation{};  ///< zero allows each one

  [[nodiscard]] bool has(Incarnation history) const { return founder == Incarnation{} || founder == history; }
  friend bool operator==(const AllowedHistory&, const AllowedHistory&) = default;
};
/// Answers FindSnapshot.
struct SnapshotFound {
  FindSnapshot result;
};
/// Answers SupplyEntries and SupplySnapshot.
struct Supplied {
  Routing route;
  rpc::Body reply;
};

using Input = std::variant<core::Input, Tick, Flush, Submitted, BatchAppended, CommitRead, CommandsSettled,
                           StateRestored, PeerLost, AddressGiven, ChangeWanted, VerifyWanted, CheckpointTaken,
                           PlainSnapshotSaved, AllowedHistory, SnapshotFound, Supplied>;

}  // namespace libraft::protocol
