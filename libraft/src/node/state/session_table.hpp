// SessionTable: decides whether a submitted command is executed (Ongaro's thesis, §6.3).
#pragma once

#include "codec/reader.hpp"
#include "codec/writer.hpp"
#include "node/state/recently_used.hpp"
#include "node/state/session_owners.hpp"
#include "protocol/envelope.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::node {

enum class Verdict : std::uint8_t {
  execute,  ///< the request is certainly new
  repeat,   ///< it was executed
  unknown,  ///< it may have been executed, so it is refused
  early,    ///< it is new, but its client is ordered, and its predecessor was not executed
};

/// Invariant: the table depends on the log alone, and neither on options nor on replies. So all nodes decide alike.
///
/// The least recently used session expires. The thesis then refuses its client, which works because clients register.
/// Ours do not, so a request without a session is executed only if one of two things proves that it is new: a Bloom
/// filter of all expired clients lacks its client, or it began after the last use of each expired session.
/// An operator can clear the filter, and so gives up the first proof for the clients that have expired until then.
/// Ordered clients always have the second proof, so they do not fill the filter.
///
/// The sessions that the library has named are usually released long before they would expire.
class SessionTable {
 public:
  /// Judges the request of the entry `at`, and notes its execution. For `has_owners`, see ReplayRules.
  [[nodiscard]] Verdict admit(const protocol::Envelope& envelope, LogIndex at, bool has_owners = false);
  [[nodiscard]] bool has_released() const { return !released_.empty(); }
  /// Returns the beginnings of the keys whose sessions were released since the last call.
  [[nodiscard]] std::vector<std::string> take_released() { return std::exchange(released_, {}); }

  [[nodiscard]] bool empty() const { return sessions_.size() == 0 && owners_.empty(); }
  [[nodiscard]] std::size_t size() const { return sessions_.size(); }
  /// Returns about how much memory the table takes.
  [[nodiscard]] std::size_t bytes() const { return sessions_bytes_ + filter_bytes(); }
  [[nodiscard]] std::size_t filter_bytes() const { return filter_.size() * sizeof(filter_[0]); }
  /// Returns the Stamp::sessions_max with which sessions like the present ones, and their filter, fit into `room`.
  [[nodiscard]] std::size_t sessions_within(std::size_t room) const;
  /// See Metrics::session_filter_fill_ppm.
  [[nodiscard]] std::uint64_t filter_fill_ppm() const {
    return filter_.empty() ? 0 : filter_ones_ * 1'000'000 / (filter_.size() * 64);
  }
  void write(codec::Writer& out) const;
  /// Reads into an empty table. Errors are in `in`, whose rest begins with SessionOwners::kMark if `has_owners`.
  void read(codec::Reader& in, bool has_owners = false);

  /// Bounds the size of a session. Beyond it, the oldest gap and all below it become unknown.
  static constexpr std::size_t kRunsMax = 64;

 private:
  struct Run {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };
  struct Session {
    LogIndex used_at;
    LogIndex forgotten;       ///< an expired session of this client may have executed requests up to this entry
    std::uint64_t floor = 0;  ///< nothing is known about the sequence numbers up to this one
    std::vector<Run> runs;    ///< the executed sequence numbers, ascending and not adjacent
    bool has_client = false;

    [[nodiscard]] Verdict judge(const protocol::Stamp& stamp);
  };

  [[nodiscard]] static std::size_t bytes_of_session(std::string_view key, const Session& session);
  /// Returns null if the request may be one of a session that is gone.
  [[nodiscard]] Session* begin_session(const protocol::Envelope& envelope, LogIndex at, bool has_owners);
  void release(const protocol::Release& release, LogIndex at);
  void drop(std::string prefix);
  void drop_ended_starts();
  void expire_oldest(std::uint64_t sessions_max);
  [[nodiscard]] bool may_have_expired(std::string_view key) const;

  RecentlyUsed<Session> sessions_;
  std::size_t sessions_bytes_ = 0;
  SessionOwners owners_;
  std::vector<std::string> released_;
  LogIndex expired_upto_;              // the last use of the session that expired last
  std::vector<std::uint64_t> filter_;  // empty until the first client expires
  std::uint64_t filter_ones_ = 0;      // the number of its set bits
};

}  // namespace libraft::node
