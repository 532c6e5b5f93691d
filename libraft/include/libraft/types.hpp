// The small types that everything else uses: ids, terms, log positions and time.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <functional>

/// Raft consensus, and everything that a service needs to embed it.
///
/// Section numbers such as §3.4 refer to the thesis of Diego Ongaro, "Consensus: Bridging Theory and Practice".
namespace libraft {

/// @addtogroup common_types
/// @{

/// A 64-bit number with a type of its own, so that a term cannot be passed where a log index belongs.
///
/// The default value is zero and means "none": node ids, terms and log indexes start at one.
template <class Tag>
struct Strong {
  std::uint64_t value = 0;  ///< the number; zero means "none"

  friend constexpr auto operator<=>(const Strong&, const Strong&) = default;
};

/// The id of a node.
using NodeId = Strong<struct NodeIdTag>;
/// The id of a cluster. Nodes refuse messages and data of other clusters.
using ClusterId = Strong<struct ClusterIdTag>;
/// The id of a Raft group. A cluster can run several groups, each with its own log. Use zero if there is only one.
using GroupId = Strong<struct GroupIdTag>;
/// A random number that a node chooses when it formats its storage. A node with a new disk has a new number.
using Incarnation = Strong<struct IncarnationTag>;
/// A term, the logical clock of Raft (thesis §3.1). Each term has at most one leader.
using Term = Strong<struct TermTag>;
/// The position of an entry in the log. The first entry has the index 1.
using LogIndex = Strong<struct LogIndexTag>;
/// The id of a write that the protocol (class Core) requests. The ids are consecutive. Users of RaftNode do not need
/// it.
using PersistId = Strong<struct PersistIdTag>;
/// The id of a request to the class Core, which answers it later. Users of RaftNode do not need it.
using RequestId = Strong<struct RequestIdTag>;

/// Returns the index after `index`.
constexpr LogIndex next(LogIndex index) {
  return {index.value + 1};
}
/// Returns the index before `index`, which must not be zero.
constexpr LogIndex previous(LogIndex index) {
  return {index.value - 1};
}

/// The position of a log entry and the term in which a leader created it.
///
/// If two logs contain an entry with the same LogId, both logs are equal up to that entry (Log Matching, thesis §3.5).
/// LogIds are ordered by term first and then by index. Elections compare logs in the same way (§3.6.1).
struct LogId {
  LogIndex index;  ///< the position; zero is the position before the first entry
  Term term;       ///< the term of the leader that created the entry

  friend constexpr bool operator==(const LogId&, const LogId&) = default;
  /// Compares by term first, then by index.
  friend constexpr std::strong_ordering operator<=>(const LogId& a, const LogId& b) {
    if (const auto by_term = a.term <=> b.term; by_term != 0) return by_term;
    return a.index <=> b.index;
  }
};

/// The reason why a running node cannot do its job.
enum class Impairment {
  none,                   ///< there is none
  stalled_disk,           ///< a call of the storage does not return; see NodeOptions::disk_stall_max
  stalled_state_machine,  ///< a call of the state machine does not return; see NodeOptions::apply_stall_max
  no_space,               ///< the volume has no room for more commands
  stalled_replication,    ///< heartbeats arrive, but entries do not; see CoreOptions::commit_stall_max
};

/// The clock type of all time points in the library. It is monotonic.
///
/// It has no `now()`. The protocol receives the time from outside, so that tests and simulations can repeat a run.
struct Clock {
  using duration = std::chrono::nanoseconds;          ///< the unit of time
  using rep = duration::rep;                          ///< the number type of `duration`
  using period = duration::period;                    ///< the period of `duration`
  using time_point = std::chrono::time_point<Clock>;  ///< a point in time
  static constexpr bool is_steady = true;             ///< the time never decreases
};
using TimePoint = Clock::time_point;  ///< a point in time; only differences are meaningful
using Duration = Clock::duration;     ///< a time span in nanoseconds

/// A reading of a wall clock, such as AppliedCommand::time(). It converts to `std::chrono::system_clock::time_point`.
using WallTime = std::chrono::time_point<std::chrono::system_clock, std::chrono::microseconds>;

/// A deadline that is never reached.
inline constexpr TimePoint kNever = TimePoint::max();

/// @}

}  // namespace libraft

/// Allows ids and indexes as keys of unordered containers.
template <class Tag>
struct std::hash<libraft::Strong<Tag>> {
  /// Returns the hash of the number.
  std::size_t operator()(const libraft::Strong<Tag>& number) const noexcept {
    return std::hash<std::uint64_t>{}(number.value);
  }
};
