// Request: a call of the node's API on its way to the protocol lane. One struct for each kind.
#pragma once

#include "node/calls/call.hpp"

#include <libraft/backup.hpp>
#include <libraft/bytes.hpp>
#include <libraft/components.hpp>
#include <libraft/core.hpp>
#include <libraft/detail/completion.hpp>
#include <libraft/divergence.hpp>
#include <libraft/error.hpp>
#include <libraft/export.hpp>
#include <libraft/feed.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <variant>

namespace libraft::node {

template <class... Args>
using Completion = detail::Completion<std::error_code, Args...>;

class ClientHandle;
class RequestShare;

/// Returns the bytes of a request to the budget of its host.
struct GiveBack {
  std::int64_t bytes;
  LIBRAFT_EXPORT void operator()(RequestShare* share) const;
};
using Charge = std::unique_ptr<RequestShare, GiveBack>;

/// Controls the node itself, as a start or a stop does. The protocol lane calls `done`, which does the work.
struct ControlRequest {
  Completion<> done;
};
struct FeedRequest {
  /// How many election timeouts a reader stays with a node that is out of touch. Enough for a split vote.
  static constexpr int kPatienceTimeouts = 4;

  LogIndex from;
  std::size_t bytes_max = 0;
  TimePoint deadline;  ///< of the wait for new entries
  Completion<CommandBatch> done;
  bool ends_behind_entries = false;  ///< see Node::read_entries()
};
/// A command, or any call of a router or of an ordered client.
struct CallRequest {
  Call call = {};
  Completion<Applied> done = {};  ///< empty if the request only closes `client`
  TimePoint begun_at = {};
  std::shared_ptr<ClientHandle> client = {};
  Charge charge = {};
  std::size_t bytes = 0;        ///< that `client` counts, or else the Callers
  bool exceeds_client = false;  ///< the bounds of `client` refuse it, so it has no data
};
struct ProposeRequest {
  Bytes command;
  std::optional<Term> only_in_term;
  TimePoint deadline;
  Completion<Applied> done;
  TimePoint begun_at = {};
};
struct ReadIndexRequest {
  Consistency consistency;
  TimePoint deadline;
  Completion<LogIndex> done;
  Duration max_age = {};  ///< weakens a linearizable read
};
struct QueryRequest {
  std::string query;
  Consistency consistency;
  TimePoint deadline;
  Completion<Applied> done;
  Duration max_age = {};  ///< weakens a linearizable read
};
struct WaitAppliedRequest {
  LogIndex index;
  TimePoint deadline;
  Completion<LogIndex> done;
};
struct WaitLeaderRequest {
  TimePoint deadline;
  Completion<NodeId> done;
};
struct TransferRequest {
  std::optional<NodeId> target;
  Duration timeout{};  ///< for the core, which refuses proposals meanwhile
  TimePoint deadline;
  Completion<> done;
};
struct ChangeRequest {
  Membership goal;
  std::optional<LogId> only_after;
  bool allow_silent_majority = false;
  TimePoint deadline;
  Completion<> done;
  bool is_cancellation = false;  ///< the protocol lane derives `goal` from the change in progress
};
struct UpdateRequest {
  MemberUpdate update;
  TimePoint deadline;
  Completion<> done;
};
struct SnapshotRequest {
  TimePoint deadline;
  Completion<LogId> done;
};
/// The last step of a backup: opens the newest snapshot.
struct BackupRequest {
  TimePoint deadline;
  Completion<Backup> done;
};
struct VerifyRequest {
  TimePoint deadline;
  Completion<Verification> done;
};

using Request = std::variant<ControlRequest, ProposeRequest, ReadIndexRequest, QueryRequest, WaitAppliedRequest,
                             WaitLeaderRequest, TransferRequest, ChangeRequest, SnapshotRequest, BackupRequest,
                             CallRequest, VerifyRequest, UpdateRequest, FeedRequest>;

template <class... Kinds>
[[nodiscard]] bool is_one_of(const Request& request) {
  return (std::holds_alternative<Kinds>(request) || ...);
}

[[nodiscard]] inline bool is_cancelled(const Request& request) {
  return std::visit([](const auto& any) { return any.done.is_cancelled(); }, request);
}

[[nodiscard]] inline TimePoint deadline_of(const Request& request) {
  const auto of = [](const auto& alternative) {
    if constexpr (requires { alternative.deadline; }) return alternative.deadline;
    return kNever;
  };
  return std::visit(of, request);
}

/// Returns ReadOptions::max_age, or zero for other requests than reads.
[[nodiscard]] inline Duration max_age_of(const Request& request) {
  if (const auto* read = std::get_if<ReadIndexRequest>(&request)) return read->max_age;
  const auto* const query = std::get_if<QueryRequest>(&request);
  return query == nullptr ? Duration::zero() : query->max_age;
}

/// Returns the error of a request that still waits at its deadline.
[[nodiscard]] inline errc late_error_of(const Request& request) {
  if (is_one_of<ReadIndexRequest, QueryRequest, WaitAppliedRequest, FeedRequest>(request)) return errc::not_caught_up;
  return is_one_of<TransferRequest>(request) ? errc::transfer_failed : errc::timeout;
}

/// Ends a request with an error, unless an exception has taken its completion away.
inline void end_with(Completion<>& done, std::error_code error) {
  if (done) done(error);
}
template <class Answer>
void end_with(Completion<Answer>& done, std::error_code error) {
  if (done) done(error, Answer{});
}
inline void end_with(Request& request, std::error_code error) {
  std::visit([&](auto& alternative) { end_with(alternative.done, error); }, request);
}

/// The bytes that a request uses of the inbox's bound.
[[nodiscard]] std::size_t charged_bytes(const Request& request);

/// A snapshot usually frees space within this time. Until then, commands wait instead of being refused.
[[nodiscard]] inline Duration space_wait_max(const NodeOptions& options) {
  return 2 * options.core.election_timeout;
}

/// Returns the consistency of the request for a read with these options.
[[nodiscard]] inline Consistency consistency_of(const ReadOptions& options) {
  return options.max_age == Duration::zero() ? options.consistency : Consistency::linearizable;
}

}  // namespace libraft::node
