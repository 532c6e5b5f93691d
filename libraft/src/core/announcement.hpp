// How a follower tells its leader which versions it supports, whether it can serve, and which timers it has.
// docs/decisions/0022 says why it travels this way.
#pragma once

#include <libraft/export.hpp>
#include <libraft/message.hpp>
#include <libraft/status.hpp>
#include <libraft/versions.hpp>

namespace libraft::core {

/// Puts `versions` into the index that this reply does not use.
LIBRAFT_EXPORT void announce(const MemberVersions& versions, AppendEntriesReply& reply);
/// Returns the versions of the sender.
[[nodiscard]] LIBRAFT_EXPORT MemberVersions announcement_in(const AppendEntriesReply& reply);
/// Adds an impairment to the announcement in `reply`.
LIBRAFT_EXPORT void announce(Impairment impairment, AppendEntriesReply& reply);
[[nodiscard]] LIBRAFT_EXPORT Impairment impairment_in(const AppendEntriesReply& reply);

/// Why a follower that is not impaired should not lead, or get a vote.
struct Readiness {
  bool is_applying = false;  ///< see Availability::applying
  bool is_stopping = false;
  bool is_loading = false;  ///< see is_loading()
  friend bool operator==(const Readiness&, const Readiness&) = default;
};
void announce(const Readiness& readiness, AppendEntriesReply& reply);
[[nodiscard]] Readiness readiness_in(const AppendEntriesReply& reply);

/// The options of a follower that decide how often it must hear its leader. The durations are zero if unknown.
struct FollowerTimers {
  Duration election_timeout = {};
  Duration heartbeat_interval = {};
  bool may_quiesce = true;
  friend bool operator==(const FollowerTimers&, const FollowerTimers&) = default;
};
/// Puts `timers` into the hint of an acceptance, which does not need it.
void announce(const FollowerTimers& timers, AppendEntriesReply& acceptance);
[[nodiscard]] FollowerTimers timers_in(const AppendEntriesReply& acceptance);

}  // namespace libraft::core
