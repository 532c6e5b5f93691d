// Envelope: the head of a submitted command in the log. docs/internals/formats.md has the grammar.
//
// A submitted command is an ordinary command that begins with a magic number. node/state/replay_rules.hpp says from
// which entry on that holds in old data.
#pragma once

#include "protocol/sessions/owner.hpp"

#include <libraft/bytes.hpp>
#include <libraft/components.hpp>
#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <cstring>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <system_error>

namespace libraft::protocol {

inline constexpr std::string_view kEnvelopeMagic = "\xffsub";
inline constexpr std::uint64_t kSessionsMax = 1u << 20;
/// Precedes the key if the envelope has Stamp::forgets_clients.
inline constexpr std::string_view kForgetMark = "\1\3";
/// Precedes the key if the envelope has Stamp::releases_sessions.
inline constexpr std::string_view kReleaseMark = "\1\7";
/// Follows the magic number if the envelope has a time, and precedes that.
inline constexpr std::string_view kTimeMark = "\1\4";
/// What the time adds to an envelope, and what an envelope without a session adds to a command.
inline constexpr std::size_t kTimeBytes = kTimeMark.size() + sizeof(std::uint64_t);
inline constexpr std::size_t kEscapeBytes = kEnvelopeMagic.size() + 1;

/// Identifies one call of submit(), and says how the session table treats it.
struct Stamp {
  std::uint64_t origin = 0;        ///< a random number of the core that took the call
  std::uint64_t ticket = 0;        ///< numbers the calls of the origin; those without a client count from 1
  std::uint64_t oldest_open = 0;   ///< all lower tickets have ended, so nobody waits for them
  LogIndex since;                  ///< see SubmitOptions::since
  std::uint64_t sessions_max = 0;  ///< see NodeOptions::sessions_max
  std::uint64_t sequence = 0;      ///< the number of the request in its session; without a client, the ticket
  bool forgets_clients = false;    ///< the request clears the filter of expired clients, and has no command
  /// Zero unless the client is ordered or routed. It then needs no results up to `sequence` - `window`.
  std::uint64_t window = 0;
  bool is_routed = false;          ///< a router has named the command, which may run in any order
  bool releases_sessions = false;  ///< the request has a Release in place of a command

  /// True unless the request is for the sessions themselves.
  [[nodiscard]] bool has_command() const { return !forgets_clients && !releases_sessions; }
};

struct Envelope {
  /// The key of the session: its kind, and the client or the origin. Empty if the envelope only gives a proposed
  /// command its time, or protects one that begins with the magic number. It refers to the entry.
  std::string_view session;
  Stamp stamp;
  Bytes command;
  WallTime time = {};  ///< of the leader; zero if it stamps no commands

  /// True if the caller has named the client, so that any node may repeat the request.
  [[nodiscard]] bool has_client() const { return session.starts_with(kClientSession); }
  [[nodiscard]] bool is_ordered() const { return session.starts_with(kOrderedSession); }
  /// True if the sequence number is that of the caller, and not the ticket.
  [[nodiscard]] bool is_named() const { return has_client() || is_ordered() || stamp.is_routed; }
  /// Returns the highest sequence number whose result nobody waits for, as far as the envelope tells.
  [[nodiscard]] std::uint64_t acknowledged() const {
    return stamp.window != 0 ? stamp.sequence - stamp.window : is_named() ? 0 : stamp.oldest_open - 1;
  }
};

/// The result of a command, for the core whose origin its envelope names.
struct Settled {
  bool has_client = false;
  std::uint64_t ticket = 0;  ///< that of the envelope
  std::error_code error;
  Applied result;
};

[[nodiscard]] inline bool has_envelope(std::string_view entry) {
  // Unlike starts_with(), this compiles to one comparison. It runs for each entry.
  return entry.size() >= kEnvelopeMagic.size() &&
         std::memcmp(entry.data(), kEnvelopeMagic.data(), kEnvelopeMagic.size()) == 0;
}

/// Appends the entry of a submitted command to `out`. `client` may be empty. The key then has `core`, which is the id
/// of a SessionName, or else the origin.
void append_envelope(const Stamp& stamp, std::string_view client, std::string_view command, std::string& out,
                     std::string_view core = {});
/// Returns the entry of a proposed command that begins with the magic number.
[[nodiscard]] Bytes escaped(const Bytes& command);
/// Gives each entry an envelope with `time`, which is not zero. Those that begin with the magic number have one
/// without.
void add_time(WallTime time, std::span<Bytes> entries);
/// Fills a blank `envelope` in place, for the path that each command takes. Returns false if the entry is malformed.
[[nodiscard]] bool read_envelope(const Bytes& entry, Envelope& envelope);
/// Returns nullopt if the entry is malformed. Exported for the checks of the testkit.
[[nodiscard]] LIBRAFT_EXPORT std::optional<Envelope> open_envelope(const Bytes& entry);

}  // namespace libraft::protocol
