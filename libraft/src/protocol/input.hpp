// Input: all that can happen to the protocol of a node. New kinds may be added.
#pragma once

#include "codec/rpc.hpp"
#include "core/input.hpp"
#include "protocol/recovery/actions.hpp"

#include <libraft/components.hpp>
#include <libraft/options.hpp>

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

/// Sends commands to the leader. Each has its envelope. An empty batch is a poll.
struct ForwardBatch {
  NodeId leader;
  std::uint64_t number = 0;
  std::vector<Bytes> entries;
};
/// Answers AppendBatch.
struct BatchAppended {
  Routing sender;
  std::uint64_t number = 0;
  std::error_code error;
};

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

/// A user wants a comparison. Verified repeats the number. A second one with that number replaces the deadline.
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

using Input = std::variant<Event, Tick, Flush, ForwardBatch, BatchAppended, PeerLost, AddressGiven, ChangeWanted,
                           VerifyWanted, CheckpointTaken, PlainSnapshotSaved, AllowedHistory, SnapshotFound, Supplied>;

}  // namespace libraft::protocol
