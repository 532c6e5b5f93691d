// LocalGroups: opens the parts that the groups of a host share, and creates, removes and stops the nodes on them.
#pragma once

#include "host/disk_workers.hpp"
#include "host/group_log.hpp"
#include "host/group_set.hpp"
#include "host/group_table.hpp"
#include "host/log_folders.hpp"
#include "host/log_watch.hpp"
#include "host/outcome.hpp"
#include "host/start_window.hpp"
#include "host/workers.hpp"
#include "node/budget/shared_budget.hpp"
#include "placement/agent.hpp"
#include "runtime/node_runtime.hpp"
#include "transport/tcp/shared/shared_tcp.hpp"

#include <libraft/group_host.hpp>

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace libraft::hosting {

/// Invariant: a node leaves the table only after a stop of it has completed.
///
/// Thread-safe after open(). A function that takes groups waits until no other call works on any of them.
class LocalGroups {
 public:
  /// Throws std::system_error if a thread cannot be created.
  explicit LocalGroups(HostSetup given);
  ~LocalGroups();
  LocalGroups(const LocalGroups&) = delete;
  LocalGroups& operator=(const LocalGroups&) = delete;

  /// Opens the log and the port.
  [[nodiscard]] Outcome open();
  /// Starts the groups that the log has.
  [[nodiscard]] Outcome start_stored();
  [[nodiscard]] Outcome stop(const StopOptions& options);

  // For the user.
  [[nodiscard]] Outcome create(std::vector<GroupId> groups, const CreateOptions& options);
  [[nodiscard]] Outcome remove(std::vector<GroupId> groups);
  [[nodiscard]] Outcome set_options(const LiveOptions& change);

  // For the placement; see placement::Host.
  [[nodiscard]] Outcome create_placed(std::span<const placement::NewReplica> replicas);
  [[nodiscard]] Outcome remove_placed(std::vector<GroupId>& groups);
  [[nodiscard]] bool is_declined(GroupId group) const;
  void prefer(GroupId group, NodeId leader);
  /// Stops all groups, and keeps their data.
  void retire();
  /// Says that the host runs the placement group.
  void note_placement() { is_placed_ = true; }
  /// Stops the node of `group` if there is one, lets `work` change its data in log(), and starts it.
  [[nodiscard]] Outcome rewrite(GroupId group, const std::function<Outcome()>& work);

  // Between open() and stop().
  [[nodiscard]] LogFolders& log() { return *log_; }
  [[nodiscard]] FileSystem& files() { return *files_; }
  [[nodiscard]] std::unique_ptr<Transport> transport() { return tcp_->transport_on(0); }

  [[nodiscard]] std::size_t workers() const { return workers_.all().size(); }
  /// Returns a runtime for work that belongs to no group of the user.
  [[nodiscard]] std::unique_ptr<runtime::NodeRuntime> runtime_on(std::size_t worker) const;
  [[nodiscard]] std::shared_ptr<Logger> logger_of(GroupId group) const { return lines_->logger_of(group); }
  void log(LogLevel level, std::string_view line) const;

  const HostSetup setup;
  const std::shared_ptr<GroupTable> table = std::make_shared<GroupTable>(setup.budget);
  const std::shared_ptr<node::SharedBudget> budget;
  LogWatch log_watch{setup.id, table, setup.logger};

 private:
  using Groups = std::span<const GroupId>;
  using Batch = std::shared_ptr<StartWindow::Batch>;

  [[nodiscard]] Outcome with_claim(std::vector<GroupId> groups, const std::function<Outcome(Groups)>& work);
  [[nodiscard]] Outcome open_log();
  [[nodiscard]] Outcome listen();
  [[nodiscard]] Outcome reserve(Groups groups);
  /// `placed` is empty, or has one element for each of `groups`.
  [[nodiscard]] Outcome start_new(Groups groups, std::span<const placement::NewReplica> placed);
  /// Makes the node of `group`, and begins to start it when the window has room.
  [[nodiscard]] Outcome start(GroupId group, const Batch& batch, const placement::NewReplica* placed);
  /// Keeps in `groups` those that have neither a node nor data.
  [[nodiscard]] Outcome erase(std::vector<GroupId>& groups);
  /// Stops nodes, and lets go of those that have stopped.
  [[nodiscard]] Outcome drop(std::vector<Replica> replicas, const StopOptions& options);
  [[nodiscard]] Outcome drop_ended(Groups groups);
  [[nodiscard]] Outcome note_founded(Groups groups);
  [[nodiscard]] Outcome delete_data(Groups groups);

  Workers workers_;
  const std::shared_ptr<DiskWorkers> disk_workers_;
  const std::shared_ptr<DiskWorkers::Client> disk_ = disk_workers_->client();
  const std::shared_ptr<GroupLog> lines_ = std::make_shared<GroupLog>(setup.logger);
  const std::shared_ptr<StartWindow> window_ = std::make_shared<StartWindow>(setup.budget);
  const std::shared_ptr<FileSystem> own_files_;
  FileSystem* files_ = nullptr;
  /// The groups that this host must never found, because they exist or have existed. A host that removes a group
  /// forgets its votes and entries. If a majority did so and created the group again, it would found a second one.
  std::optional<GroupSet> founded_;
  std::optional<GroupSet> declined_;  // the user has removed them, so the placement must not create them again
  std::atomic<bool> is_placed_ = false;
  std::mutex stop_mutex_;
  std::mutex options_mutex_;     // a new node is in the table before a change that it lacks looks there
  LiveOptions changed_options_;  // by options_mutex_
  // Between open() and stop(), only the holders of claims use these:
  bool is_opening_ = true;  // the groups that start have data
  std::unique_ptr<LogFolders> log_;
  std::unique_ptr<transport::ShardedTcp> tcp_;
};

}  // namespace libraft::hosting
