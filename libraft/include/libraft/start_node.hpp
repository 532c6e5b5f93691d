// start_node: a running node with a write-ahead log, TCP and a logger, in one call. Also loggers and stop
// signals for the program around it.
#pragma once

#include <libraft/export.hpp>
#include <libraft/logger.hpp>
#include <libraft/observer.hpp>
#include <libraft/raft_node.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>
#include <libraft/tls.hpp>
#include <libraft/transport.hpp>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// Describes a node for start_node(). Set the first three fields.
struct NodeSetup {
  NodeId id = {};           ///< this node; not zero, and never reused for another node
  std::string folder = {};  ///< the folder of its log and snapshots; it is created if it is missing
  /// The first voters of the cluster, with addresses such as "10.0.0.1:7000". With `join`, only this node.
  std::vector<Peer> members = {};
  std::optional<TlsFiles> tls = {};  ///< see TcpOptions::tls
  /// Any member of a running cluster. If `folder` is empty, the node asks that member to have it added as a voter.
  std::optional<Peer> join = {};
  bool cluster_exists = false;          ///< see NodeOptions::cluster_exists
  bool allow_insecure = false;          ///< see TcpOptions::allow_insecure
  std::string listen = {};              ///< see TcpOptions::listen; by default, the address of this node in `members`
  std::shared_ptr<Logger> logger = {};  ///< by default, default_logger()
  std::function<void(NodeOptions&)> adjust = {};  ///< changes any other option, such as the id of the cluster
  std::shared_ptr<Observer> observer = {};        ///< receives the events of the node
  /// Makes the storage in place of wal_storage(). `folder` is then not used.
  std::function<std::unique_ptr<Storage>()> make_storage = {};
  /// Makes the transport in place of tcp_transport(). `tls`, `allow_insecure` and `listen` are then not used.
  std::function<std::unique_ptr<Transport>()> make_transport = {};
  /// Runs in place of RaftNode::start, which it must call. Use it to open ports that answer while the node reads its
  /// data. If it returns an error, start_node() destroys the node, so first stop everything that uses the node.
  std::function<std::error_code(RaftNode&)> start = {};
};

/// The result of start_node(): a running node, or an error with its reason.
class [[nodiscard]] StartedNode : public Result<std::unique_ptr<RaftNode>> {
 public:
  /// Holds a running node.
  explicit StartedNode(std::unique_ptr<RaftNode> node) : Result(std::move(node)) {}
  /// Holds a failure.
  explicit StartedNode(Failure failure) : Result(failure.error, std::move(failure.reason)) {}

  /// Accesses the node, which must run.
  [[nodiscard]] RaftNode* operator->() const { return (**this).get(); }
};

/// Creates a node with wal_storage() and tcp_transport(), and starts it. It does not wait for the other members.
///
/// ```cpp
/// auto node = libraft::start_node({.id = id, .folder = folder, .members = members}, std::make_unique<Bank>()).value();
/// auto done = node->submit("transfer alice bob 5");
/// ```
///
/// For executors of your own, use RaftNode::create.
LIBRAFT_EXPORT StartedNode start_node(NodeSetup setup, std::unique_ptr<StateMachine> state_machine);

/// Returns a logger that writes the lines from `level` on to the standard error, each with the time in UTC. It never
/// blocks and never raises SIGPIPE, because one thread writes for all such loggers of the process.
///
/// If 8192 lines wait, it drops the oldest, and counts them in Logger::lines_dropped. Its destructor waits for the
/// waiting lines, unless the standard error has taken none for a second. A crash loses them.
[[nodiscard]] LIBRAFT_EXPORT std::shared_ptr<Logger> default_logger(LogLevel level = LogLevel::info);

/// Returns a logger that writes the same lines as default_logger(), but at once. So a crash loses none, and the node
/// blocks while nobody reads the standard error.
[[nodiscard]] LIBRAFT_EXPORT std::shared_ptr<Logger> stderr_logger(LogLevel level = LogLevel::info);

/// Returns a logger that works like default_logger(). Each line has the local time, the level and `name`:
///
///     2026-11-23T05:17:03.123+00:00 info n1 became leader in term 4
[[nodiscard]] LIBRAFT_EXPORT std::shared_ptr<Logger> background_logger(std::string name,
                                                                       LogLevel level = LogLevel::info);

/// Waits for SIGTERM and SIGINT, so that a service can stop its node gracefully. On Windows, it waits for Ctrl-C and
/// the other control events of the console.
///
/// Create it, or call hold(), before any other thread starts. A thread that has not inherited the blocked signals would
/// let them end the process. Use one such object in a process. The signals stay blocked after its end.
///
/// **Thread safety.** Any thread may wait.
class LIBRAFT_EXPORT StopSignals {
 public:
  /// Blocks both signals in this thread and in those that it starts. A signal then waits for a StopSignals.
  static void hold();
  /// Lets either signal end the process at once, with the status 128 plus its number. Unlike the default action, this
  /// also works in the first process of a container. Call it in the thread that has called hold().
  static void release();

  /// Calls hold(), and starts a thread that takes the first signal. If this object still exists `stop_max` after that
  /// signal, the thread calls `on_overdue`, which may end the process and must not throw.
  explicit StopSignals(Duration stop_max = {}, std::function<void()> on_overdue = {});
  ~StopSignals();
  StopSignals(const StopSignals&) = delete;
  StopSignals& operator=(const StopSignals&) = delete;

  /// Blocks until a signal has come.
  void wait() const;
  /// Blocks for at most `timeout`. Returns true if a signal has come, now or earlier.
  [[nodiscard]] bool wait_for(Duration timeout) const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

/// @}

}  // namespace libraft
