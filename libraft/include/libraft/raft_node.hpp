// RaftNode: a member of a Raft cluster inside your program. Most users need this class and state_machine.hpp.
#pragma once

#include <libraft/backup.hpp>
#include <libraft/components.hpp>
#include <libraft/detail/completion.hpp>
#include <libraft/detail/initiation.hpp>
#include <libraft/export.hpp>
#include <libraft/feed.hpp>
#include <libraft/leader_job.hpp>
#include <libraft/options.hpp>
#include <libraft/ordered_client.hpp>
#include <libraft/result.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/async_result.hpp>
#if __has_include(<libraft/detail/asio_version.hpp>)  // the build makes this file
#include <libraft/detail/asio_version.hpp>
#endif

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

namespace libraft {

/// @cond
namespace detail {
struct NodeFactory;
}  // namespace detail
/// @endcond

/// @addtogroup run_a_node
/// @{

/// The Asio executors that a node runs on. Use it to choose the threads yourself.
///
/// A node divides its work into five lanes, one for each field below. A lane runs its jobs one after the other. Lanes
/// without an executor run on a few threads that all nodes of the process share. Several lanes may share an executor,
/// even if they belong to different nodes.
///
/// Keep the executors running for as long as the node exists. On their threads, do not call blocking functions of the
/// node, such as submit(), and do not wait for its futures. The node may need these threads to answer.
struct Executors {
  asio::any_io_executor protocol = {};    ///< the protocol, and handlers without an executor; never blocks
  asio::any_io_executor storage = {};     ///< writes the log; blocks on the disk
  asio::any_io_executor reads = {};       ///< reads old entries and snapshots for followers; blocks on the disk
  asio::any_io_executor apply = {};       ///< runs the state machine
  asio::any_io_executor background = {};  ///< saves and receives snapshots; blocks on the disk

  /// Runs all lanes on `executor`, usually a thread pool. A write to disk occupies one of its threads.
  [[nodiscard]] static Executors all_on(const asio::any_io_executor& executor) {
    return {executor, executor, executor, executor, executor};
  }
};

/// A member of a Raft cluster, inside your program.
///
/// Start one with start_node() on each machine. A command that you submit on any member is made durable by a majority,
/// and executed exactly once by the state machine of every member. To wire the components yourself, use create().
///
/// ```cpp
/// auto node = libraft::start_node({.id = id, .folder = folder, .members = members}, std::make_unique<Bank>()).value();
/// libraft::Result<libraft::Applied> done = node->submit("transfer alice bob 5");
/// libraft::Result<libraft::Applied> balance = node->query("bob", {.timeout = std::chrono::seconds(1)});
/// ```
///
/// **Blocking and asynchronous calls.** Each request has two forms. `submit(...)` waits in the calling thread.
/// `async_submit(..., token)` returns immediately and accepts any Asio completion token: a callback, `use_future`,
/// `use_awaitable`, `deferred`, or one of these with `bind_executor`.
///
/// **Completion handlers.** A handler is called exactly once, and never inside the call that started the request. It
/// runs on its associated executor. If this executor belongs to a thread pool or an `io_context`, destroy the node
/// before the pool or the context. A handler without an executor runs on the protocol lane (see Executors). It must
/// return quickly, because the whole protocol waits for it. The allocator of a handler is called in the thread that
/// starts the request, and where the handler runs.
///
/// **Errors.** A request has one of three results: it succeeded, it was certainly not done, or its outcome is unknown.
/// Compare the error code with libraft::condition to find out which. Requests to a failed node end with
/// `errc::node_failed`. Requests to a node that has not been started, or is stopped, end with `errc::stopped`. Each
/// request except start() ends within its timeout. A terminal cancellation, as by `asio::cancel_after`, ends the wait
/// with `asio::error::operation_aborted`. It frees its place, but a command or a change may still take effect.
///
/// **Thread safety.** Any thread may call any function at any time. But destroy the node only after all other calls
/// have returned. Do not use the blocking calls in the state machine, the storage, the transport or the observer of the
/// node, or in a handler without an executor. There, a blocking call could wait for itself. So it does nothing and
/// returns `errc::would_deadlock`.
///
/// The embedding guide (docs/using/embedding.md) shows a whole program. Section numbers such as §3.10 refer to the
/// thesis of Diego Ongaro, "Consensus: Bridging Theory and Practice".
class LIBRAFT_EXPORT RaftNode {
 public:
  /// The type of the protocol lane's executor.
  using executor_type = asio::any_io_executor;

  /// Creates a node. Call start() next. This is the advanced way; most services call start_node().
  ///
  /// Returns `errc::invalid_options` if `validate(options)` reports a problem or a required component is missing;
  /// `reason`, if given, then receives a sentence that names the problem. Returns an error of the system if the node
  /// cannot create its threads.
  [[nodiscard]] static Result<std::unique_ptr<RaftNode>> create(NodeOptions options, Components components,
                                                                Executors executors = {},
                                                                std::string* reason = nullptr);

  /// Stops the node immediately and waits until all of its work has ended. Call stop() first to stop it gracefully.
  ///
  /// Requests in flight end with `errc::interrupted` or `errc::stopped`. If you destroy the node on one of its lanes,
  /// or in a handler without an executor, the destructor cannot wait. It returns at once, and another thread finishes
  /// the work.
  ///
  /// If a call of the storage or the state machine has not returned after NodeOptions::close_timeout, the destructor
  /// destroys the transport and returns. Another thread destroys the other components when the call has returned, and
  /// the storage stays locked until then. Objects that these components refer to must live as long.
  ///
  /// If the protocol lane does not run, for example after `io_context::stop`, the destructor waits 5 s longer, logs an
  /// error and returns. The node then ends when that lane runs again. A node that has stopped needs no lane.
  ~RaftNode();
  RaftNode(const RaftNode&) = delete;
  RaftNode& operator=(const RaftNode&) = delete;

  /// @name Starting and stopping
  /// @{

  /// Opens the storage (and formats an empty one), restores the state machine, and joins the cluster.
  ///
  /// If a component fails, the node enters the state `failed`, and `Status::failure` says why. Returns
  /// `errc::invalid_argument` if the node was already started, and `errc::stopped` if it is stopped during the start.
  ///
  /// If the start needs space on a full disk, it waits for up to NodeOptions::no_space_max, and `Status::impairment`
  /// says so.
  ///
  /// Handler: `void(std::error_code)`
  template <class Token = detail::DefaultToken>
  auto async_start(Token&& token = {}) {
    return initiate<>([](RaftNode& node, Completion<> done) { node.begin_start(std::move(done)); },
                      std::forward<Token>(token));
  }
  /// Starts the node and waits until it runs. See async_start().
  [[nodiscard]] std::error_code start();

  /// Stops the node gracefully.
  ///
  /// The node refuses new requests, hands leadership over, lets requests in flight complete, and closes the storage.
  /// `options` limits the time for this. Stopping succeeds also if the node has failed or is already stopped. A stopped
  /// node cannot be started again: create a new one.
  ///
  /// Returns `errc::timeout` if the storage or the state machine is still busy NodeOptions::close_timeout after the
  /// timeouts of `options`. The node goes on stopping, and you can wait for it again or destroy it.
  ///
  /// Handler: `void(std::error_code)`
  template <class Token = detail::DefaultToken>
  auto async_stop(StopOptions options, Token&& token = {}) {
    return initiate<>([options](RaftNode& node, Completion<> done) { node.begin_stop(options, std::move(done)); },
                      std::forward<Token>(token));
  }
  /// Stops the node gracefully, with default options.
  template <detail::TokenInPlaceOf<StopOptions> Token = detail::DefaultToken>
  auto async_stop(Token&& token = {}) {
    return async_stop(StopOptions(), std::forward<Token>(token));
  }
  /// Stops the node gracefully and waits. See async_stop().
  [[nodiscard]] std::error_code stop(StopOptions options = {});

  /// @}
  /// @name Writing and reading
  /// @{

  /// Has the cluster execute `command` exactly once, and completes when it is applied on this node. It works on every
  /// member.
  ///
  /// The node finds the leader, and retries over elections and lost messages until the timeout. Concurrent calls may be
  /// executed in any order. After `errc::timeout` or `errc::interrupted`, the outcome is unknown. To settle it, give
  /// the request a SubmitOptions::client and a sequence number, and repeat it on any node: the result is then that of
  /// the first execution. Another command with the same client and number gets `errc::sequence_reused`, and a
  /// SubmitOptions::since above the commit index gets `errc::invalid_since`. The guide is docs/using/sessions.md.
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token = detail::DefaultToken>
  auto async_submit(TextOrBytes command, SubmitOptions options, Token&& token = {}) {
    return initiate<Applied>(
        [command = std::move(command).to_bytes(), options = std::move(options)](RaftNode& node,
                                                                                Completion<Applied> done) mutable {
          node.begin_submit(std::move(command), std::move(options), std::move(done));
        },
        std::forward<Token>(token));
  }
  /// Submits `command`, with default options.
  template <detail::TokenInPlaceOf<SubmitOptions> Token = detail::DefaultToken>
  auto async_submit(TextOrBytes command, Token&& token = {}) {
    return async_submit(std::move(command), SubmitOptions(), std::forward<Token>(token));
  }
  /// Submits `command` and waits until it is applied on this node. See async_submit().
  [[nodiscard]] Result<Applied> submit(TextOrBytes command, SubmitOptions options = {});

  /// Returns a new client whose commands run in the order of its calls. Each of its calls ends within `timeout`.
  [[nodiscard]] OrderedClient ordered_client(Duration timeout = SubmitOptions().timeout);

  /// Replicates `command` and completes when it is applied on this node. This is the advanced way; most services call
  /// async_submit().
  ///
  /// On success, the command is durable on a majority of the voters, and `Applied` holds its place in the log and the
  /// reply of the state machine. Only the leader accepts proposals. Other nodes return `errc::not_leader`; ask leader()
  /// for the node to try instead. If the leader or a majority has run out of space, it returns `errc::no_space`.
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token = detail::DefaultToken>
  auto async_propose(TextOrBytes command, ProposeOptions options, Token&& token = {}) {
    return initiate<Applied>(
        [command = std::move(command).to_bytes(), options](RaftNode& node, Completion<Applied> done) mutable {
          node.begin_propose(std::move(command), options, std::move(done));
        },
        std::forward<Token>(token));
  }
  /// Replicates `command`, with default options.
  template <detail::TokenInPlaceOf<ProposeOptions> Token = detail::DefaultToken>
  auto async_propose(TextOrBytes command, Token&& token = {}) {
    return async_propose(std::move(command), ProposeOptions(), std::forward<Token>(token));
  }
  /// Replicates `command` and waits until it is applied on this node. See async_propose().
  [[nodiscard]] Result<Applied> propose(TextOrBytes command, ProposeOptions options = {});

  /// Prepares a linearizable read for programs that read their data directly, without StateMachine::query() (§6.4).
  ///
  /// When it completes, this node has applied every write that was acknowledged before the call, and you can read your
  /// data. The result is a log index. This node has applied at least the entries up to that index.
  ///
  /// To let the state machine answer the read, call async_query() instead.
  ///
  /// Handler: `void(std::error_code, LogIndex)`
  template <class Token = detail::DefaultToken>
  auto async_read_index(ReadOptions options, Token&& token = {}) {
    return initiate<LogIndex>(
        [options](RaftNode& node, Completion<LogIndex> done) { node.begin_read_index(options, std::move(done)); },
        std::forward<Token>(token));
  }
  /// Prepares a linearizable read, with default options.
  template <detail::TokenInPlaceOf<ReadOptions> Token = detail::DefaultToken>
  auto async_read_index(Token&& token = {}) {
    return async_read_index(ReadOptions(), std::forward<Token>(token));
  }
  /// Prepares a linearizable read and waits. See async_read_index().
  [[nodiscard]] Result<LogIndex> read_index(ReadOptions options = {});

  /// Passes `request` to StateMachine::query() and returns the answer.
  ///
  /// The read is linearizable unless `options` says otherwise. `Applied` holds the answer, and the index and term of
  /// the last entry that the state machine had applied when it answered. If the state machine throws, the node fails,
  /// and this call returns `errc::state_machine_failed`. Do not repeat it on another node.
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token = detail::DefaultToken>
  auto async_query(TextOrBytes request, ReadOptions options, Token&& token = {}) {
    return initiate<Applied>(
        [request = std::move(request).to_string(), options](RaftNode& node, Completion<Applied> done) mutable {
          node.begin_query(std::move(request), options, std::move(done));
        },
        std::forward<Token>(token));
  }
  /// Queries the state machine, with default options.
  template <detail::TokenInPlaceOf<ReadOptions> Token = detail::DefaultToken>
  auto async_query(TextOrBytes request, Token&& token = {}) {
    return async_query(std::move(request), ReadOptions(), std::forward<Token>(token));
  }
  /// Queries the state machine and waits for the answer. See async_query().
  [[nodiscard]] Result<Applied> query(TextOrBytes request, ReadOptions options = {});

  /// @}
  /// @name The feed of commands
  /// @{

  /// Returns the commands from the entry `from` on, exactly as StateMachine::apply() got them, and waits for new ones
  /// if there are none. It works on every member, and never delays a commit. The guide is docs/using/feed.md.
  ///
  /// Returns `errc::compacted` if this node can no longer deliver the entry `from`, and `errc::timeout` if the storage
  /// does not answer within NodeOptions::disk_stall_max. Returns `errc::not_caught_up` in place of an empty batch if
  /// this node is cut off, removed or behind for four election timeouts. Continue on another member then.
  ///
  /// Handler: `void(std::error_code, CommandBatch)`
  template <class Token = detail::DefaultToken>
  auto async_read_commands(LogIndex from, FeedOptions options, Token&& token = {}) {
    return initiate<CommandBatch>(
        [from, options](RaftNode& node, Completion<CommandBatch> done) {
          node.begin_read_commands(from, options, std::move(done));
        },
        std::forward<Token>(token));
  }
  /// Reads commands and waits for the result. See async_read_commands().
  [[nodiscard]] Result<CommandBatch> read_commands(LogIndex from, FeedOptions options = {});

  /// Keeps the entries from `from` on in the log of this node, up to CoreOptions::held_bytes_max, and releases the
  /// earlier ones. It returns immediately. After each start, the node holds its whole log until the first call.
  ///
  /// Returns `errc::invalid_options` if that option is zero. `reason`, if given, receives a sentence about the error.
  std::error_code hold_log(LogIndex from, std::string* reason = nullptr);

  /// @}
  /// @name Waiting for the cluster
  /// @{

  /// Completes when this node has applied the entry at `index`. The result is the index of the last applied entry,
  /// which may be higher than `index`.
  ///
  /// Returns `errc::not_caught_up` after `timeout`.
  ///
  /// Handler: `void(std::error_code, LogIndex)`
  template <class Token = detail::DefaultToken>
  auto async_wait_applied(LogIndex index, Duration timeout, Token&& token = {}) {
    return initiate<LogIndex>(
        [index, timeout](RaftNode& node, Completion<LogIndex> done) {
          node.begin_wait_applied(index, timeout, std::move(done));
        },
        std::forward<Token>(token));
  }
  /// Waits until this node has applied the entry at `index`. See async_wait_applied().
  [[nodiscard]] Result<LogIndex> wait_applied(LogIndex index, Duration timeout);

  /// Completes when this node knows the leader, which may be this node itself.
  ///
  /// Returns `errc::timeout` after `timeout`.
  ///
  /// Handler: `void(std::error_code, NodeId)`
  template <class Token = detail::DefaultToken>
  auto async_wait_leader(Duration timeout, Token&& token = {}) {
    return initiate<NodeId>(
        [timeout](RaftNode& node, Completion<NodeId> done) { node.begin_wait_leader(timeout, std::move(done)); },
        std::forward<Token>(token));
  }
  /// Waits until this node knows the leader. See async_wait_leader().
  [[nodiscard]] Result<NodeId> wait_leader(Duration timeout);

  /// Calls `work` on a thread of its own, once in each term in which this node leads and has applied all entries of
  /// earlier terms. Keep the result for as long as you want these calls, and destroy it before the node.
  ///
  /// ```cpp
  /// const libraft::LeaderJob job = node.while_leading([&](const libraft::Leadership& leadership) {
  ///   while (leadership.wait(std::chrono::seconds(1))) expire_leases(node, leadership.term());
  /// });
  /// ```
  ///
  /// `work` may block, and should return when the leadership has ended. If it throws, the node fails.
  [[nodiscard]] LeaderJob while_leading(std::function<void(const Leadership&)> work);

  /// @}
  /// @name Administration
  /// @{

  /// Hands leadership to `target`, or to the most up-to-date follower if there is no `target` (§3.10).
  ///
  /// Completes when another node is known to lead. The target takes over when it has the log and has applied it.
  /// Returns `errc::transfer_failed` if that takes longer than `timeout`. This node then continues to lead if it can.
  /// In rare cases, the target still takes over later.
  ///
  /// During the transfer, this node refuses proposals with `errc::transfer_in_progress`, so a long `timeout` costs
  /// availability.
  ///
  /// Handler: `void(std::error_code)`
  template <class Token = detail::DefaultToken>
  auto async_transfer_leadership(std::optional<NodeId> target, Duration timeout, Token&& token = {}) {
    return initiate<>(
        [target, timeout](RaftNode& node, Completion<> done) {
          node.begin_transfer_leadership(target, timeout, std::move(done));
        },
        std::forward<Token>(token));
  }
  /// Hands leadership over and waits. See async_transfer_leadership().
  [[nodiscard]] std::error_code transfer_leadership(std::optional<NodeId> target, Duration timeout);

  /// Changes the members of the cluster, and completes when it has exactly the members of `goal` (§4).
  ///
  /// Call it on the leader. Start the new members without NodeOptions::bootstrap; the change waits until they run. The
  /// cluster sends them its data, makes them voters when their state machines have caught up, and removes the members
  /// that are not in `goal`. Writes and reads go on meanwhile. A new member that does not answer holds up neither the
  /// other new ones nor the replacement of a dead voter.
  ///
  /// If the majority depends on a living voter whose address changes, the leader tries the new address first. It
  /// returns `errc::no_majority` if the voter does not answer there.
  ///
  /// ```cpp
  /// const libraft::Status seen = node.status();
  /// libraft::Membership goal{seen.configuration.voters, seen.configuration.learners};
  /// goal.voters.push_back({{4}, "node-4:9081"});
  /// if (auto error = node.change_membership(goal, {.only_after = seen.configuration_at})) return error;
  /// ```
  ///
  /// The change goes on if the leader fails, or if the call times out. To wait for it again, call the function with the
  /// same goal. To replace the change, call the function with another goal. The first call then ends with
  /// `errc::membership_changed`. To stop the change, call async_cancel_membership_change().
  ///
  /// Handler: `void(std::error_code)`
  template <class Token = detail::DefaultToken>
  auto async_change_membership(Membership goal, ChangeOptions options, Token&& token = {}) {
    return initiate<>(
        [goal = std::move(goal), options](RaftNode& node, Completion<> done) mutable {
          node.begin_change_membership(std::move(goal), options, std::move(done));
        },
        std::forward<Token>(token));
  }
  /// Changes the members of the cluster and waits. See async_change_membership().
  [[nodiscard]] std::error_code change_membership(Membership goal, ChangeOptions options = {});

  /// Cancels the change of members that is in progress, and completes when the members no longer change. Call it on
  /// the leader.
  ///
  /// Every voter stays a voter, and the learners that the change has added leave (Configuration::joiners). Steps that
  /// the change has taken remain: new addresses, and voters that have joined or left. Calls that wait for the change on
  /// this node end with `errc::cancelled`.
  ///
  /// Returns `errc::membership_changed` and cancels nothing if no change is in progress, if its last step has begun, or
  /// if the members have just changed. Look at status() then. ChangeOptions::allow_silent_majority has no effect.
  ///
  /// Handler: `void(std::error_code)`
  template <class Token = detail::DefaultToken>
  auto async_cancel_membership_change(ChangeOptions options, Token&& token = {}) {
    return initiate<>(
        [options](RaftNode& node, Completion<> done) { node.begin_cancel_membership_change(options, std::move(done)); },
        std::forward<Token>(token));
  }
  /// Cancels the change of members and waits. See async_cancel_membership_change().
  [[nodiscard]] std::error_code cancel_membership_change(ChangeOptions options = {});

  /// Changes the priority or the metadata of a member, and completes when that is committed. Call it on the leader.
  ///
  /// Returns `errc::invalid_argument` if the node is no member or the metadata is too long. After `errc::timeout` or
  /// `errc::leadership_lost`, repeat the call.
  ///
  /// Handler: `void(std::error_code)`
  template <class Token = detail::DefaultToken>
  auto async_update_member(MemberUpdate update, Duration timeout, Token&& token = {}) {
    return initiate<>(
        [update = std::move(update), timeout](RaftNode& node, Completion<> done) mutable {
          node.begin_update_member(std::move(update), timeout, std::move(done));
        },
        std::forward<Token>(token));
  }
  /// Changes the attributes of a member and waits. See async_update_member().
  [[nodiscard]] std::error_code update_member(MemberUpdate update, Duration timeout = std::chrono::seconds(10));

  /// Changes options of this node until it stops. The guide is docs/operating/live_options.md.
  ///
  /// Returns `errc::invalid_options` and changes nothing if the result would be invalid. `reason`, unless it is null,
  /// then receives a sentence that names the problem. It must exist until the handler is called, so this call ignores
  /// a cancellation.
  ///
  /// Handler: `void(std::error_code)`
  template <class Token = detail::DefaultToken>
  auto async_set_options(LiveOptions change, std::string* reason, Token&& token = {}) {
    return initiate<>([change, reason](RaftNode& node,
                                       Completion<> done) { node.begin_set_options(change, reason, std::move(done)); },
                      std::forward<Token>(token), detail::Cancellation::is_ignored);
  }
  /// Changes options and waits until they are in force. See async_set_options().
  [[nodiscard]] std::error_code set_options(const LiveOptions& change, std::string* reason = nullptr);

  /// Gives up Status::awaited_voters once a quorum has answered for ten more election timeouts. **A write that only
  /// they have is then lost.** Returns immediately. It covers only a torn write that the node has already found.
  void accept_loss();

  /// Takes a snapshot and completes when it is durable. The result is the last entry that the snapshot covers.
  ///
  /// The snapshot covers at least everything that is applied at the time of the call. Returns `errc::no_snapshot` if
  /// nothing is applied yet, or if the state machine has no snapshots. Returns `errc::timeout` after `timeout`; the
  /// snapshot may still be taken later.
  ///
  /// Handler: `void(std::error_code, LogId)`
  template <class Token = detail::DefaultToken>
  auto async_snapshot(Duration timeout, Token&& token = {}) {
    return initiate<LogId>(
        [timeout](RaftNode& node, Completion<LogId> done) { node.begin_snapshot(timeout, std::move(done)); },
        std::forward<Token>(token));
  }
  /// Takes a snapshot and waits until it is durable. See async_snapshot().
  [[nodiscard]] Result<LogId> snapshot(Duration timeout);

  /// Makes a backup that contains every write that was acknowledged before the call. It works on any member, and the
  /// node keeps serving meanwhile. Read the bytes from the result, on any thread.
  ///
  /// The node catches up as for a linearizable read, and takes a snapshot. It returns the errors of
  /// async_read_index() and async_snapshot().
  ///
  /// Handler: `void(std::error_code, Backup)`
  template <class Token = detail::DefaultToken>
  auto async_backup(BackupOptions options, Token&& token = {}) {
    return initiate<Backup>(
        [options](RaftNode& node, Completion<Backup> done) { node.begin_backup(options, std::move(done)); },
        std::forward<Token>(token));
  }
  /// Makes a backup and waits until it can be read. See async_backup().
  [[nodiscard]] Result<Backup> backup(BackupOptions options = {});

  /// Compares the replicas of all members now, after every write that was acknowledged before the call. Call it on the
  /// leader. The members act on a difference as they do after a periodic comparison; see docs/using/divergence.md.
  ///
  /// A difference is a result, not an error, and so is a member that does not answer. Returns `errc::not_leader`,
  /// or `errc::timeout` after `timeout`.
  ///
  /// Handler: `void(std::error_code, Verification)`
  template <class Token = detail::DefaultToken>
  auto async_verify(Duration timeout, Token&& token = {}) {
    return initiate<Verification>(
        [timeout](RaftNode& node, Completion<Verification> done) { node.begin_verify(timeout, std::move(done)); },
        std::forward<Token>(token));
  }
  /// Compares the replicas and waits for the result. See async_verify().
  [[nodiscard]] Result<Verification> verify(Duration timeout);

  /// Clears the filter of expired clients on all members, so that it no longer refuses new clients by mistake. It works
  /// on every member. The result names the entry that has cleared the filter.
  ///
  /// **If a client whose session expired before that entry repeats an old request, the cluster executes it again.**
  /// Live sessions are not affected. Returns the errors of async_submit(). The guide is docs/using/sessions.md.
  ///
  /// Handler: `void(std::error_code, Applied)`
  template <class Token = detail::DefaultToken>
  auto async_forget_expired_clients(Duration timeout, Token&& token = {}) {
    return initiate<Applied>(
        [timeout](RaftNode& node, Completion<Applied> done) {
          node.begin_forget_expired_clients(timeout, std::move(done));
        },
        std::forward<Token>(token));
  }
  /// Clears the filter of expired clients and waits. See async_forget_expired_clients().
  [[nodiscard]] Result<Applied> forget_expired_clients(Duration timeout);

  /// @}
  /// @name Observing the node
  /// These functions return immediately. Their result may be out of date by the time you use it.
  /// @{

  /// Returns the state of this node, such as its role, its term and its last log entry, and the members of the cluster.
  [[nodiscard]] Status status() const;
  /// Returns the counters of this node.
  [[nodiscard]] Metrics metrics() const;
  /// Returns Components::logger, which may be null.
  [[nodiscard]] std::shared_ptr<Logger> logger() const;
  /// Returns the current leader, or nullopt if this node does not know one.
  [[nodiscard]] std::optional<NodeId> leader() const;

  /// Returns the executor of the protocol lane, where handlers without an executor run. Never block it. Destroy
  /// timers and sockets that use it before the node.
  [[nodiscard]] executor_type get_executor() const;

  /// @}

 private:
  template <class... Results>
  using Completion = detail::Completion<std::error_code, Results...>;

  friend detail::NodeFactory;
  class Impl;
  explicit RaftNode(std::unique_ptr<Impl> impl);

  template <class... Results, class Begin, class Token>
  auto initiate(Begin begin, Token&& token, detail::Cancellation cancellation = detail::Cancellation::ends_wait) {
    return detail::initiate<Results...>(
        [this] { return &handler_queue(); },
        [this, begin = std::move(begin)](Completion<Results...> done) mutable { begin(*this, std::move(done)); },
        std::forward<Token>(token), cancellation);
  }

  void begin_start(Completion<> done);
  void begin_stop(StopOptions options, Completion<> done);
  void begin_submit(Bytes command, SubmitOptions options, Completion<Applied> done);
  void begin_propose(Bytes command, ProposeOptions options, Completion<Applied> done);
  void begin_read_index(ReadOptions options, Completion<LogIndex> done);
  void begin_query(std::string request, ReadOptions options, Completion<Applied> done);
  void begin_read_commands(LogIndex from, FeedOptions options, Completion<CommandBatch> done);
  void begin_wait_applied(LogIndex index, Duration timeout, Completion<LogIndex> done);
  void begin_wait_leader(Duration timeout, Completion<NodeId> done);
  void begin_transfer_leadership(std::optional<NodeId> target, Duration timeout, Completion<> done);
  void begin_change_membership(Membership goal, ChangeOptions options, Completion<> done);
  void begin_cancel_membership_change(ChangeOptions options, Completion<> done);
  void begin_update_member(MemberUpdate update, Duration timeout, Completion<> done);
  void begin_set_options(const LiveOptions& change, std::string* reason, Completion<> done);
  void begin_snapshot(Duration timeout, Completion<LogId> done);
  void begin_backup(BackupOptions options, Completion<Backup> done);
  void begin_verify(Duration timeout, Completion<Verification> done);
  void begin_forget_expired_clients(Duration timeout, Completion<Applied> done);
  [[nodiscard]] detail::HandlerQueue& handler_queue();

  std::unique_ptr<Impl> impl_;
};

/// @}

}  // namespace libraft
