// Call: a command, a query or a read of the feed. It has this form in a node, in a router, and between hosts.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <system_error>
#include <utility>

namespace libraft::node {

struct Call {
  enum class Kind : std::uint8_t {
    locate,  ///< asks whether the replica serves. The result has its commit index
    submit,
    query,
    local_query,
    bounded_query,
    /// Reads the feed from `since` on. The result has the next index, and the commands as its reply. If that index is
    /// zero, the reader is up to date.
    feed,
    ordered,  ///< a command of an OrderedClient
    routed,   ///< a command in a session of the router
    release,  ///< has a protocol::Release as its data
    forget,   ///< see protocol::Stamp::forgets_clients. No router sends it
  };

  std::uint64_t id = 0;       ///< the answer repeats it
  std::uint32_t attempt = 0;  ///< likewise
  GroupId group = {};
  Kind kind = Kind::locate;
  bool may_relay = false;  ///< a host whose replica does not serve asks the other hosts
  Duration timeout = {};
  std::string client = {};  ///< these three are those of SubmitOptions
  std::uint64_t sequence = 0;
  LogIndex since = {};
  Bytes data = {};        ///< the command or the query
  Duration max_age = {};  ///< of a bounded query
  /// These two are those of FeedOptions. Until its turn, a query of an ordered client has its own timeout here.
  Duration wait = {};
  std::size_t bytes_max = 0;
  std::uint32_t window = 0;  ///< see protocol::Stamp

  /// Returns true if a replica without a leader may be able to answer.
  [[nodiscard]] bool accepts_stale_state() const {
    return kind == Kind::local_query || kind == Kind::bounded_query || kind == Kind::feed;
  }
  /// Returns true if its sender bounds such calls, and would only repeat one that a full queue refuses.
  [[nodiscard]] bool waits_for_room() const { return kind == Kind::ordered || kind == Kind::release; }
  /// Returns the size of a command with its envelope. Only a part of a SessionName counts, so that it takes no room
  /// from the command. The rest fits, because the other numbers stay far below their 64 bits.
  [[nodiscard]] std::size_t entry_bytes() const {
    const std::size_t id_bytes = kind == Kind::ordered ? 16 : kind == Kind::routed ? 10 : client.size();
    return data.size() + (client.empty() ? id_bytes : std::min(id_bytes, client.size())) +
           SubmitOptions::kOverheadBytes;
  }
};

/// What an open call takes besides its data.
inline constexpr std::size_t kCallOverheadBytes = 512;

[[nodiscard]] inline bool is_command(Call::Kind kind) {
  return kind == Call::Kind::submit || kind >= Call::Kind::ordered;
}

[[nodiscard]] inline Call command_call(GroupId group, Bytes&& command, SubmitOptions&& options) {
  return {.group = group,
          .kind = Call::Kind::submit,
          .timeout = options.timeout,
          .client = std::move(options.client),
          .sequence = options.sequence,
          .since = options.since,
          .data = std::move(command)};
}

[[nodiscard]] inline Call query_call(GroupId group, std::string&& request, const ReadOptions& options) {
  Call::Kind kind = options.consistency == Consistency::local ? Call::Kind::local_query : Call::Kind::query;
  if (options.max_age != Duration::zero()) kind = Call::Kind::bounded_query;
  return {.group = group,
          .kind = kind,
          .timeout = options.timeout,
          .data = Bytes(std::move(request)),
          .max_age = options.max_age};
}

/// Returns true if a command has a client and a sequence number, or neither.
[[nodiscard]] inline bool has_valid_name(const Call& command) {
  return command.client.empty() == (command.sequence == 0) && command.window <= command.sequence &&
         command.client.size() <= SubmitOptions::kClientBytesMax;
}

/// Returns true if the attempt had no effect, and the same replica may do better after a pause.
[[nodiscard]] inline bool is_transient(std::error_code error) {
  return error == errc::overloaded || error == condition::redirect || error == errc::not_caught_up;
}

/// Returns true if each copy of a command gets this error.
[[nodiscard]] inline bool is_about_command(std::error_code error) {
  return error == errc::sequence_reused || error == errc::command_too_large || error == errc::invalid_argument;
}

/// `now` + `timeout`, or kNever if the sum is out of range.
[[nodiscard]] inline TimePoint deadline_after(TimePoint now, Duration timeout) {
  return timeout >= kNever - now ? kNever : now + timeout;
}

}  // namespace libraft::node
