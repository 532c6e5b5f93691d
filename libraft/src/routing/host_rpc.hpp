// What hosts tell each other beside the messages of their groups. docs/internals/formats.md has the grammar.
#pragma once

#include <libraft/components.hpp>
#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/message.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <string>
#include <system_error>
#include <variant>
#include <vector>

namespace libraft::host_rpc {

/// Asks a host to make a request on its replica of `group`.
struct Call {
  enum class Kind : std::uint8_t {
    locate,  ///< asks whether the replica serves, and for its commit index
    submit,
    query,
    local_query,
    bounded_query,
  };

  std::uint64_t id = 0;       ///< the answer repeats it
  std::uint32_t attempt = 0;  ///< likewise
  GroupId group;
  Kind kind = Kind::locate;
  bool may_relay = false;  ///< a host whose replica does not serve asks the other hosts
  Duration timeout{};
  std::string client;  ///< these three are those of SubmitOptions
  std::uint64_t sequence = 0;
  LogIndex since;
  Bytes data;             ///< the command or the query
  Duration max_age = {};  ///< of a bounded query

  /// Returns true if a replica without a leader may be able to answer.
  [[nodiscard]] bool accepts_stale_state() const { return kind == Kind::local_query || kind == Kind::bounded_query; }
};

struct Answer {
  std::uint64_t id = 0;
  std::uint32_t attempt = 0;
  Call::Kind kind = Call::Kind::locate;
  bool is_absent = false;  ///< the host has no replica, and has done nothing
  bool is_relayed = false;
  NodeId leader;          ///< zero if unknown
  std::error_code error;  ///< on the wire, one that is neither of libraft nor of the system becomes errc::bad_query
  Applied result;
};

struct Calls {
  std::uint32_t router = 0;  ///< of the sender; the answers repeat it
  std::vector<Call> calls;
};

struct Answers {
  std::uint32_t router = 0;
  std::vector<Answer> answers;
};

/// Tells a host about the placement group, which it may not run yet. A request gets one back.
struct Hello {
  std::vector<NodeId> founders;  ///< ascending; empty unless the sender is founding the group
  LogIndex commit;               ///< of the group on the sender; not zero once it is founded
  bool is_removed = false;       ///< the cluster has removed the receiver
  bool is_missed = false;        ///< the sender cannot connect to the receiver
};

/// The position of an alternative is its kind on the wire.
using Body = std::variant<Calls, Answers, Hello>;

/// Returns true if the message carries one of these, and is not for the placement group.
[[nodiscard]] LIBRAFT_EXPORT bool is_carrier(const Message& message);
[[nodiscard]] LIBRAFT_EXPORT Message pack(const Routing& route, const Body& body, bool is_request);
[[nodiscard]] LIBRAFT_EXPORT Result<Body> unpack(const Message& carrier);

}  // namespace libraft::host_rpc
