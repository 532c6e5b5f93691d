// LocalGroups: opens the data of a host, and starts and stops the nodes on them. It never takes data away.
#pragma once

#include "host/data/replica_records.hpp"
#include "host/data/replica_store.hpp"
#include "host/failures.hpp"
#include "host/group_log.hpp"
#include "host/group_table.hpp"
#include "host/process.hpp"
#include "host/start_window.hpp"
#include "node/budget/shared_budget.hpp"
#include "placement/agent.hpp"
#include "task/task.hpp"

#include <libraft/export.hpp>
#include <libraft/group_host.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::hosting {

template <class T>
using Task = task::Task<T>;

/// Returns options that neither hand over nor wait for requests.
[[nodiscard]] LIBRAFT_EXPORT StopOptions stop_at_once();

/// Invariant: a node leaves the table only after a stop of it has completed.
///
/// Thread-safe after open(). A task that takes groups waits until no other one works on any of them.
class LIBRAFT_EXPORT LocalGroups {
 public:
  using Groups = std::span<const GroupId>;

  /// `process` outlives this object.
  LocalGroups(HostSetup given, Process& of_host);
  LocalGroups(const LocalGroups&) = delete;
  LocalGroups& operator=(const LocalGroups&) = delete;

  /// Opens the data and the port.
  [[nodiscard]] Expected<> open();
  /// Returns the groups that the log has, and that no record holds back.
  [[nodiscard]] std::vector<GroupId> stored_groups();
  /// Starts those.
  [[nodiscard]] Task<Expected<>> start_stored();
  /// Returns true until the last of them has ended its start.
  [[nodiscard]] bool is_loading() const { return is_opening_ || window_->is_starting(*stored_); }
  [[nodiscard]] std::size_t started() const { return window_->started(); }
  /// Refuses further tasks, and waits for those that work on groups.
  [[nodiscard]] Task<task::Done> close();
  /// Call it after close().
  [[nodiscard]] Task<Expected<>> stop(StopOptions options);
  /// Stops all groups, and keeps their data.
  [[nodiscard]] Task<Expected<>> stop_groups();
  /// Starts the groups that stop_groups() has stopped.
  [[nodiscard]] Task<Expected<>> resume_groups();

  [[nodiscard]] Task<Expected<>> create(std::vector<GroupId> groups, CreateOptions options);
  [[nodiscard]] Task<Expected<>> create_placed(std::vector<placement::NewReplica> replicas);
  /// Fails if one of the groups would get invalid options when the placement creates it here.
  [[nodiscard]] Task<Expected<>> check_options(std::vector<GroupId> groups);
  /// Checks the change, keeps it for the groups that start later, and calls `apply` for each replica.
  [[nodiscard]] Expected<> set_options(const LiveOptions& change, const std::function<void(const Replica&)>& apply);
  void prefer(GroupId group, NodeId leader, const std::vector<NodeId>& in_maintenance);
  /// Returns true if any stored group will start with NodeOptions::hold_versions.
  [[nodiscard]] bool holds_versions();
  [[nodiscard]] bool is_closed() const { return is_closed_; }
  /// Says that the host runs the placement group.
  void note_placement() { is_placed_ = true; }
  [[nodiscard]] bool is_placed() const { return is_placed_; }

  // For a caller that has claimed the groups.

  [[nodiscard]] Expected<> reserve(Groups groups);
  /// `placed` is empty, or has one element for each of `groups`.
  [[nodiscard]] Task<Expected<>> start_new(Groups groups, std::span<const placement::NewReplica> placed);
  /// Stops their nodes, and lets go of those that have stopped.
  [[nodiscard]] Task<Expected<>> stop_nodes(Groups groups, StopOptions options);
  /// Refuses a group with a free place if a durable state is in the way.
  [[nodiscard]] Expected<> make_parts(GroupId group, const placement::NewReplica* placed, Process::Parts& parts,
                                      bool& has_own_preference);

  [[nodiscard]] std::shared_ptr<Logger> logger_of(GroupId group) const { return lines_->logger_of(group); }
  void log(LogLevel level, std::string_view line) const { hosting::log(setup, level, line); }
  /// Returns node::Setup::on_change of a group.
  [[nodiscard]] std::function<void()> watcher_of(GroupId group) const;

  const HostSetup setup;
  Process& process;
  const std::shared_ptr<GroupTable> table = std::make_shared<GroupTable>(setup.budget);
  const std::shared_ptr<node::SharedBudget> budget;
  ReplicaStore store{setup, process};
  ReplicaRecords records{setup, process, store};
  /// See placement::Placer::known_cluster_version(). Set it before a group starts, if the host may have a placement.
  std::function<std::uint32_t(const Configuration& first)> known_cluster_version;

 private:
  using Batch = std::shared_ptr<StartWindow::Batch>;

  /// Claims the groups, and notes that those of `existing` must not be bootstrapped. `placed` is as for start_new().
  [[nodiscard]] Task<Expected<>> create(std::vector<GroupId> groups, Groups existing,
                                        std::span<const placement::NewReplica> placed);
  /// Makes the node of `group`, and begins to start it when the window has room.
  [[nodiscard]] Task<Expected<>> start(GroupId group, Batch batch, const placement::NewReplica* placed);

  const std::shared_ptr<GroupLog> lines_ = std::make_shared<GroupLog>(setup.logger);
  const std::shared_ptr<StartWindow> window_ = std::make_shared<StartWindow>(setup.budget, process);
  const Batch stored_ = window_->begin_batch();
  std::atomic<bool> is_opening_ = true;  // the groups that start have data
  std::atomic<bool> is_closed_ = false;
  std::atomic<bool> is_placed_ = false;
  std::atomic<bool> are_groups_stopped_ = false;
  std::mutex options_mutex_;     // a new node is in the table before a change that it lacks looks there
  LiveOptions changed_options_;  // by options_mutex_
};

}  // namespace libraft::hosting
