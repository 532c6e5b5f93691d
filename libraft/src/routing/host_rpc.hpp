// What hosts tell each other beside the messages of their groups. docs/internals/formats.md has the grammar.
#pragma once

#include "node/calls/call.hpp"

#include <libraft/components.hpp>
#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/feed.hpp>
#include <libraft/message.hpp>
#include <libraft/result.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <system_error>
#include <variant>
#include <vector>

namespace libraft::host_rpc {

/// Asks a host to make a request on its replica of `group`.
using Call = node::Call;

struct Answer {
  std::uint64_t id = 0;
  std::uint32_t attempt = 0;
  Call::Kind kind = Call::Kind::locate;
  bool is_absent = false;  ///< the host has no replica, and has done nothing
  bool is_relayed = false;
  NodeId leader;          ///< zero if unknown
  std::error_code error;  ///< on the wire, one that is neither of libraft nor of the system becomes errc::bad_query
  Applied result;
  std::uint32_t cluster_version = 0;  ///< of the group; only in the answer to `locate`
};

struct Calls {
  std::uint32_t router = 0;  ///< of the sender; the answers repeat it
  std::vector<Call> calls;
};

struct Answers {
  std::uint32_t router = 0;
  std::vector<Answer> answers;
};

/// Asks a host what has become of calls that it has not answered. It follows them on the same connection.
struct Poll {
  std::uint32_t router = 0;
  std::uint64_t time = 0;  ///< of the sender; the result repeats it
  std::vector<std::uint64_t> calls;
};

/// Leaves out the calls that the host has, but that another one may answer sooner.
struct PollResult {
  std::uint32_t router = 0;
  std::uint64_t time = 0;
  std::vector<std::uint64_t> waiting;
  std::vector<std::uint64_t> lost;  ///< the call or its answer
};

/// Tells a host about the placement group, which it may not run yet. A request gets one back.
struct Hello {
  std::vector<NodeId> founders;  ///< ascending; empty unless the sender is founding the group
  LogIndex commit;               ///< of the group on the sender; not zero once it is founded
  bool is_removed = false;       ///< the cluster has removed the receiver
  bool is_missed = false;        ///< the sender cannot connect to the receiver
};

/// Describes the placement of the sender to a host that has another one. The route names its founder.
struct Standing {
  std::vector<Incarnation> ancestors;  ///< the histories that it has replaced
  bool is_live = false;                ///< it has a leader
  bool is_empty = false;               ///< the sender has no entry of it yet
  bool lists_receiver = false;
  Incarnation recorded;  ///< the disk of the receiver in its configuration, or zero
  Incarnation disk;      ///< of the sender
};

/// Asks a host for its replicas, and whether they have a quorum.
struct SurveyWanted {
  std::uint64_t id = 0;         ///< the answer repeats it
  GroupId first;                ///< lower ones are left out
  std::vector<GroupId> groups;  ///< ascending; empty means all
};

/// One replica in a Survey.
struct Surveyed {
  enum class Condition : std::uint8_t {
    intact,
    damaged,     ///< it may lack some of the entries up to `last`
    starting,    ///< its log is unknown so far
    unreadable,  ///< its log is unknown, because of `problem`
    set_aside,
    forked,   ///< it is set aside, and may have entries that its group has not committed
    deleted,  ///< it is no replica, but says that the user has deleted this history; from cluster version 10 on
  };

  GroupId group;
  Condition condition = Condition::intact;
  Incarnation founder = {};
  LogId last = {};
  bool knows_leader = false;
  bool has_quorum = false;
  Duration election_timeout{};
  std::string problem = {};  ///< why its log is unknown, or why a recovery from it would fail; mostly empty
};

/// Answers SurveyWanted.
struct Survey {
  std::uint64_t id = 0;
  GroupId next;                    ///< the first group of the next part; zero after the last one
  std::vector<NodeId> reachable;   ///< by the sender
  std::vector<Surveyed> replicas;  ///< of the placement group too
};

/// Asks a host to become the only voter of groups that no placement decides about, or of the placement group.
struct RecoveryWanted {
  struct Group {
    GroupId group;
    Incarnation parent;
    Incarnation founder;  ///< a child of `parent`; see base/descent.hpp
  };
  std::uint64_t id = 0;  ///< the answer repeats it
  std::vector<Group> groups;
};

/// Answers RecoveryWanted.
struct RecoveryResult {
  std::uint64_t id = 0;
  std::error_code error;
  std::string reason;
};

/// As a reply to Hello, it is empty, and asks a host for which the map has no address. That host answers by a request.
struct Address {
  std::string address;
};

/// The position of an alternative is its kind on the wire.
using Body = std::variant<Calls, Answers, Hello, Standing, SurveyWanted, Survey, RecoveryWanted, RecoveryResult, Poll,
                          PollResult, Address>;

[[nodiscard]] inline bool is_of_recovery(const Body& body) {
  return std::holds_alternative<SurveyWanted>(body) || std::holds_alternative<Survey>(body) ||
         std::holds_alternative<RecoveryWanted>(body) || std::holds_alternative<RecoveryResult>(body);
}

/// Returns true if the message carries one of these, and is not for the placement group.
[[nodiscard]] LIBRAFT_EXPORT bool is_carrier(const Message& message);
[[nodiscard]] LIBRAFT_EXPORT Message pack(const Routing& route, const Body& body, bool is_request);
[[nodiscard]] LIBRAFT_EXPORT Result<Body> unpack(const Message& carrier);

/// The reply to a read of the feed. It is empty if there are no commands.
[[nodiscard]] Bytes encode_feed(const std::vector<CommittedCommand>& commands);
[[nodiscard]] Result<std::vector<CommittedCommand>> decode_feed(const Bytes& reply);

}  // namespace libraft::host_rpc
