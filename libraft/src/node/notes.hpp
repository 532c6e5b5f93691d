// Notes: what nodes tell each other beside the protocol of the core, in Message::note. See docs/internals/formats.md.
#pragma once

#include "node/comparison.hpp"
#include "node/memo.hpp"

#include <libraft/effects.hpp>
#include <libraft/entry.hpp>
#include <libraft/export.hpp>
#include <libraft/message.hpp>
#include <libraft/result.hpp>
#include <libraft/salvage.hpp>

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace libraft::node {

/// Answers a note that the receiver cannot serve now, or does not understand.
struct Declined {
  friend bool operator==(const Declined&, const Declined&) = default;
};

/// Lets the receiver recognize an old copy of its data, and a cluster that is older than its own.
struct Greeting {
  std::vector<Start> starts;    ///< of the sender
  std::vector<SeenStart> seen;  ///< of the receiver, one for each of its incarnations
  bool is_member = false;       ///< the committed configuration of the sender lists the receiver
  Incarnation recorded;         ///< with this incarnation; zero if none is recorded

  friend bool operator==(const Greeting&, const Greeting&) = default;
};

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

/// Answers SnapshotWanted. A part without data before the end says that the transfer waits for a place.
struct SnapshotPart {
  SnapshotWanted wanted;
  Bytes data;

  friend bool operator==(const SnapshotPart&, const SnapshotPart&) = default;
};

/// Asks which addresses the receiver uses; see AddressPoll.
struct AddressesWanted {
  friend bool operator==(const AddressesWanted&, const AddressesWanted&) = default;
};

/// Answers AddressesWanted.
struct AddressesInUse {
  std::vector<Peer> members;  ///< see AddressBook::listed()

  friend bool operator==(const AddressesInUse&, const AddressesInUse&) = default;
};

/// Asks the leader to append submitted commands; see Submitter.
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

/// Asks to be added as a voter; see Joiner.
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

/// Identifies a round of the Comparer. Later rounds are greater.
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

/// The position of an alternative is its kind on the wire.
using Note =
    std::variant<Declined, Greeting, EntriesWanted, EntriesOffer, SnapshotWanted, SnapshotPart, AddressesWanted,
                 AddressesInUse, Forwarded, ForwardResult, JoinWanted, JoinReply, CheckpointWanted, CheckpointOffer>;

// Exported for the checks of the testkit.
[[nodiscard]] LIBRAFT_EXPORT Bytes encode_note(const Note& note);
[[nodiscard]] LIBRAFT_EXPORT Result<Note> decode_note(const Bytes& bytes);

/// Returns true for a message that only carries a note, and is not meant for the core.
[[nodiscard]] inline bool is_note_alone(const Message& message) {
  const bool is_carrier =
      std::holds_alternative<ReadIndex>(message.body) || std::holds_alternative<ReadIndexReply>(message.body);
  return is_carrier && term_of(message.body) == Term{} && !message.note.empty();
}
/// Returns a request that only carries `note`.
[[nodiscard]] Outgoing note_to(NodeId peer, Incarnation founder, const Note& note);
/// Returns the answer to the request with the route `request`.
[[nodiscard]] Outgoing answer_to(const Routing& request, Incarnation founder, const Note& note);

}  // namespace libraft::node
