// StartWindow: starts the groups of a host in waves, so that their elections do not overload the hosts.
#pragma once

#include "host/failures.hpp"
#include "host/process.hpp"
#include "node/node.hpp"
#include "task/future.hpp"

#include <libraft/group_host.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>

namespace libraft::hosting {

/// Invariant: at most Process::starts_max() nodes are starting, apart from those that have found the disk full.
/// Thread-safe.
///
/// A node also waits while HostBudget::elections_max others have no leader yet. But if the other hosts are down, no
/// wave would ever end. So once a node has found no leader in time, the present batches no longer wait for leaders.
/// The window holds no permit of the budget. A node takes one only for its campaign, as after a failure.
class StartWindow : public std::enable_shared_from_this<StartWindow> {
 public:
  /// The nodes of one call.
  struct Batch;

  StartWindow(const HostBudget& budget, const Process& process)
      : starts_max_(process.starts_max()), elections_max_(budget.elections_max) {}

  [[nodiscard]] std::shared_ptr<Batch> begin_batch();
  /// Waits for room, and begins to start `node`. Returns false after close(). Stop the node before you destroy it.
  [[nodiscard]] task::Task<bool> start(node::Node& node, Duration leader_patience, std::shared_ptr<Batch> batch);
  /// Waits until the nodes of `batch` have started. Returns the first failure.
  [[nodiscard]] task::Task<Expected<>> finish(const Batch& batch, Duration timeout, const Process& clock);
  [[nodiscard]] bool is_starting(const Batch& batch);
  /// Returns how many starts have succeeded.
  [[nodiscard]] std::size_t started() const { return started_; }
  /// Ends all waiting.
  void close();

 private:
  void on_started(const node::Node& node, std::error_code error, Batch& batch);
  void on_election_ended(std::error_code error);

  const std::size_t starts_max_;
  const std::size_t elections_max_;
  std::atomic<std::size_t> started_ = 0;
  std::mutex mutex_;
  task::Signal changed_;
  // Guarded by mutex_, like the batches:
  std::size_t starting_ = 0;
  std::size_t without_leader_ = 0;  // includes those that are starting
  std::uint64_t timeouts_ = 0;      // how many nodes have found no leader in time
  bool is_closed_ = false;
};

}  // namespace libraft::hosting
