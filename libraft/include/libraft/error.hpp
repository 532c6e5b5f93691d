// The errors of the library, and what each means for the caller.
#pragma once

#include <libraft/export.hpp>

#include <stdexcept>
#include <string>
#include <system_error>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The errors that libraft reports, as values of std::error_code. The numbers are stable.
///
/// To decide what to do after an error, compare the error code with libraft::condition.
enum class errc {
  // No command was executed, and none will be.
  not_leader = 1,            ///< another node leads, or none does; `RaftNode::leader()` may name the leader
  overloaded = 2,            ///< a queue of the node is full; nothing was appended
  command_too_large = 3,     ///< the command exceeds `CoreOptions::command_bytes_max` or the limit of the transport
  proposal_dropped = 4,      ///< a new leader replaced the log entry of the command; it will never be applied
  stopped = 5,               ///< the node is not running: not started yet, stopping, or stopped
  node_failed = 6,           ///< the node has failed; `Status::failure` says why
  transfer_in_progress = 7,  ///< the leader is handing leadership over; nothing was appended
  would_deadlock = 8,        ///< a blocking function was called on a lane of the node; nothing was done
  invalid_argument = 9,      ///< the request is invalid
  cancelled = 10,            ///< SnapshotTask::save was asked to stop, or a change of members was cancelled
  wrong_term = 11,           ///< the current term is not `ProposeOptions::only_in_term`; nothing was appended
  transfer_failed = 12,      ///< leadership was not handed over in time
  not_caught_up = 13,        ///< this node did not get an entry, or pass a command on, in time; nothing changed
  membership_changed = 14,  ///< the members are not those that the caller expected, or another change replaced this one
  no_majority = 15,         ///< after this change, too few voters would answer; nothing was changed
  no_leader = 16,           ///< this node knows no leader; nothing was done
  cluster_too_old = 17,     ///< the cluster has not reached the version that the request needs; nothing was done
  sequence_reused = 18,     ///< another command was executed with this client and sequence number
  invalid_since = 19,       ///< the cluster has not committed `SubmitOptions::since` yet; nothing was appended
  unknown_group = 30,       ///< the hosts have no such group; the error also equals `invalid_argument`
  earlier_command_failed = 31,  ///< this OrderedClient has ended; nothing was done
  unsafe_growth = 32,           ///< the first voters need `NodeOptions::cluster_exists` first; nothing was changed
  // The outcome is unknown.
  timeout = 20,          ///< the request did not complete in time; a proposed command may still be executed
  leadership_lost = 21,  ///< the command was appended, but this node lost its leadership before it was committed
  interrupted = 22,      ///< the command was appended, but the node stopped or failed before it was committed
  session_expired = 23,  ///< the cluster has forgotten whether it executed this request, so it refused it this time
  reply_expired = 24,    ///< a command with this sequence number was executed, but this node no longer has its reply
  out_of_order = 25,     ///< a command has overtaken an earlier one; OrderedClient repeats it and does not report this
  // Storage.
  no_space = 40,             ///< the device is full; nothing of the write or the command was kept, so retry later
  io_error = 41,             ///< the device failed; the storage instance cannot be used any more
  corrupt_data = 42,         ///< stored data is damaged
  locked = 43,               ///< another process or instance uses the same data
  not_formatted = 44,        ///< the storage was used before it was formatted
  already_formatted = 45,    ///< the storage already contains data and cannot be formatted
  identity_mismatch = 46,    ///< the data belongs to another node, group or cluster
  compacted = 47,            ///< the requested entries were removed because a snapshot covers them
  unavailable = 48,          ///< the requested entries are beyond the end of the log
  snapshot_stale = 49,       ///< the newest snapshot already covers the same entries or more
  no_snapshot = 50,          ///< there is no snapshot yet, or the state machine takes none
  unsupported_version = 51,  ///< the data or the cluster has a version that this node does not support
  // State machine.
  state_machine_failed = 60,  ///< the state machine returned an error or threw an exception
  state_machine_ahead = 61,   ///< the state machine has stored more entries than the log contains
  bad_query = 62,             ///< the state machine does not support the query
  diverged = 63,              ///< the replica of this node differs from that of the majority
  // Messages and options.
  malformed = 80,           ///< the bytes are not a valid message, entry or snapshot
  unknown_kind = 81,        ///< a message or an entry has a kind that this release does not know
  message_too_large = 82,   ///< the data exceeds a limit that the caller or an option sets
  invalid_options = 83,     ///< the options are invalid; `validate` says why
  invariant_violated = 84,  ///< the node found a bug in libraft or damaged memory, and stopped to protect the data
};

/// The meaning of an error for the caller. Compare a std::error_code with these values.
///
/// An error can match two conditions: each error that matches `redirect` or `node_failed` also matches `retry_safe`. So
/// compare with these two before `retry_safe`. Otherwise, you would send the request to the same node again, which
/// cannot execute it. An error about an invalid request matches none of the conditions.
///
/// ```cpp
/// if (error == libraft::condition::redirect) {
///   // Send the request to the leader.
/// } else if (error == libraft::condition::node_failed) {
///   // Send the request to another node, and repair this one.
/// } else if (error == libraft::condition::retry_safe) {
///   // It was certainly not done. Retry after a moment, here or on another node.
/// } else if (error == libraft::condition::outcome_unknown) {
///   // It may have been done, or may still be done later. Repeat it only if a second execution does no harm.
/// }
/// ```
enum class condition {
  retry_safe = 1,       ///< certainly not done, so a retry cannot do the request twice
  redirect = 2,         ///< this node is not the leader: send the request to the leader
  outcome_unknown = 3,  ///< the request may have been done, or may still be done later; also after a cancellation
  node_failed = 4,      ///< the node has failed and needs an operator; `Status::failure` says why
};

/// @}

/// Returns the category of `errc`, whose name is "libraft".
[[nodiscard]] LIBRAFT_EXPORT const std::error_category& raft_category() noexcept;
/// Returns the category of `condition`.
[[nodiscard]] LIBRAFT_EXPORT const std::error_category& condition_category() noexcept;
/// Converts an `errc` to std::error_code. The compiler calls it for you.
[[nodiscard]] LIBRAFT_EXPORT std::error_code make_error_code(errc) noexcept;
/// Converts a `condition` to std::error_condition. The compiler calls it for you.
[[nodiscard]] LIBRAFT_EXPORT std::error_condition make_error_condition(condition) noexcept;

/// An error with its reason, such as why a node has failed.
/// @ingroup run_a_node
struct Failure {
  std::error_code error;    ///< the error of the step that failed
  std::string reason = {};  ///< a sentence for the operator
};

/// Thrown by Core::step, which runs the protocol, if its state breaks an invariant. The cause is a bug or damaged
/// memory.
///
/// `what()` names the rule and its place in the source. Only users of Core see this exception. A RaftNode catches it
/// and fails with `errc::invariant_violated`.
/// @ingroup drive_the_core
class LIBRAFT_EXPORT InvariantViolation : public std::logic_error {
 public:
  using std::logic_error::logic_error;
};

}  // namespace libraft

template <>
struct std::is_error_code_enum<libraft::errc> : std::true_type {};
template <>
struct std::is_error_condition_enum<libraft::condition> : std::true_type {};

namespace libraft {

/// Returns true if `error` is `value`, or a special case of it: `errc::unknown_group` is one of
/// `errc::invalid_argument`.
[[nodiscard]] inline bool operator==(const std::error_code& error, errc value) noexcept {
  const auto is = [&error](errc code) { return error.value() == static_cast<int>(code); };
  return (is(value) || (value == errc::invalid_argument && is(errc::unknown_group))) &&
         error.category() == raft_category();
}

}  // namespace libraft
