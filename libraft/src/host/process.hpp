// Process: the clock, the threads and the network of a host. All else in host/ runs unchanged in the simulator.
#pragma once

#include "base/runtime.hpp"
#include "host/failures.hpp"
#include "host/group_table.hpp"
#include "node/setup.hpp"
#include "storage/shared/shared_log.hpp"

#include <libraft/components.hpp>
#include <libraft/options.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace libraft::hosting {

class LogFolders;

/// The maximum number of groups that open their storage and restore their state at the same time. With 128, many of
/// their writes and votes share a sync.
inline constexpr std::size_t kStartsMax = 128;

/// Thread-safe.
struct Process {
  /// What a node is made of. Without a transport, it is a replica of the user, and gets that of its group. Otherwise it
  /// belongs to the host itself, and takes nothing of the budget.
  struct Parts {
    NodeOptions options;
    Components components;
    /// No start waits for space, because its caller holds what a stop or the next start needs.
    node::Setup setup = {.detaches_start = true};
  };

  [[nodiscard]] virtual TimePoint now() const = 0;
  [[nodiscard]] virtual std::chrono::system_clock::time_point wall_time() const = 0;
  /// Returns a random number other than zero.
  [[nodiscard]] virtual std::uint64_t draw() = 0;

  /// Returns the options of the logs before HostSetup::adjust_log, with a file system.
  [[nodiscard]] virtual SharedLogOptions log_options() = 0;
  [[nodiscard]] virtual std::shared_ptr<storage::shared::HostedLog> make_log(std::string folder,
                                                                             const SharedLogOptions& options) = 0;
  /// Runs a call of a log that blocks, so that several of them can share a sync.
  virtual void call_log(std::function<void()> call) = 0;
  /// Watches the logs for stalls, until close().
  virtual void watch(std::shared_ptr<GroupTable> table, std::shared_ptr<const LogFolders> logs) = 0;

  [[nodiscard]] virtual Expected<> listen() = 0;
  /// Returns the transport between hosts.
  [[nodiscard]] virtual std::unique_ptr<Transport> transport() = 0;
  /// Connects to a host once. `done` gets errc::identity_mismatch if another one answers, and errc::timeout if none
  /// does. It may run on any thread, inside the call, or never.
  virtual void probe(const Peer& host, std::function<void(Expected<>)> done) = 0;

  [[nodiscard]] virtual Expected<Replica> make_node(Parts parts) = 0;
  /// The replica of the user has been asked to stop.
  virtual void on_stopping(GroupId group) = 0;
  virtual void on_stopped(GroupId group) = 0;
  virtual void adjust_placement(NodeOptions& /*options*/) {}
  [[nodiscard]] virtual std::size_t starts_max() const { return kStartsMax; }

  [[nodiscard]] virtual std::size_t workers() const = 0;
  /// Both runtimes live as long as the process.
  [[nodiscard]] virtual Runtime& router_runtime(std::size_t worker) = 0;
  [[nodiscard]] virtual Runtime& add_runtime() = 0;
  /// See Router::Setup::linger. Call it on the lane of that router.
  [[nodiscard]] virtual Duration linger(std::size_t worker, std::size_t groups) const = 0;

  /// Lets go of the port and the logs. No group of the user runs any more.
  virtual void close() = 0;
  /// Waits until the runtimes have run dry.
  virtual void drain() = 0;

 protected:
  ~Process() = default;
};

}  // namespace libraft::hosting
