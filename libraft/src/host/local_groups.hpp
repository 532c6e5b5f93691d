// LocalGroups: opens the data of a host, and creates, removes and stops the nodes on them.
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
#include <map>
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
  /// `process` outlives this object.
  LocalGroups(HostSetup given, Process& of_host);
  LocalGroups(const LocalGroups&) = delete;
  LocalGroups& operator=(const LocalGroups&) = delete;

  // local_groups.cpp: the start and the end, new groups, and options.

  /// Opens the data and the port.
  [[nodiscard]] Expected<> open();
  /// Returns the groups that the log has, and that no record holds back.
  [[nodiscard]] std::vector<GroupId> stored_groups() const;
  /// Starts those.
  [[nodiscard]] Task<Expected<>> start_stored();
  /// See placement::Host::loaded().
  [[nodiscard]] std::optional<std::size_t> loaded() const;
  /// Refuses further tasks, and waits for those that work on groups.
  [[nodiscard]] Task<task::Done> close();
  /// Call it after close().
  [[nodiscard]] Task<Expected<>> stop(StopOptions options);
  /// Stops all groups, and keeps their data.
  [[nodiscard]] Task<Expected<>> stop_groups();
  /// Starts the groups that stop_groups() has stopped.
  [[nodiscard]] Task<Expected<>> resume_groups();

  [[nodiscard]] Task<Expected<>> create(std::vector<GroupId> groups, CreateOptions options);
  [[nodiscard]] Task<Expected<>> create_placed(std::span<const placement::NewReplica> replicas);
  /// Fails if one of the groups would get invalid options when the placement creates it here.
  [[nodiscard]] Task<Expected<>> check_options(std::vector<GroupId> groups);
  /// Checks the change, keeps it for the groups that start later, and calls `apply` for each replica.
  [[nodiscard]] Expected<> set_options(const LiveOptions& change, const std::function<void(const Replica&)>& apply);
  void prefer(GroupId group, NodeId leader, const std::vector<NodeId>& in_maintenance);
  /// Returns true if any stored group will start with NodeOptions::hold_versions.
  [[nodiscard]] bool holds_versions() const;
  [[nodiscard]] bool is_closed() const { return is_closed_; }
  /// Says that the host runs the placement group.
  void note_placement() { is_placed_ = true; }

  // removals.cpp: everything that takes data away or replaces them.

  [[nodiscard]] Task<Expected<>> remove(std::vector<GroupId> groups);
  /// Keeps in `removals` those that are complete. Also settles what earlier ones have left.
  [[nodiscard]] Task<Expected<>> remove_placed(std::vector<placement::Removal>& removals);
  /// Makes this host the only voter of a history with this founder, unless it has that already. Otherwise
  /// `branch` receives where that history begins. See node::Provenance for `is_unverified`.
  [[nodiscard]] Task<Expected<>> recover(GroupId group, Incarnation founder, placement::Branch& branch,
                                         bool is_unverified = false);
  /// Unless `is_restored` accepts the founder of the stored replica, sets that aside and lets `write` fill the storage.
  /// Then starts the group.
  [[nodiscard]] Task<Expected<>> restore(GroupId group, const std::function<bool(Incarnation)>& is_restored,
                                         const std::function<Expected<>(Storage&)>& write);
  enum class Discard : std::uint8_t { unless_needed, forced };
  [[nodiscard]] Task<Expected<>> discard(std::string id, Discard mode);
  /// See GroupHost::back_up_set_aside.
  [[nodiscard]] Task<Expected<Backup>> back_up(std::string id);

  [[nodiscard]] std::shared_ptr<Logger> logger_of(GroupId group) const { return lines_->logger_of(group); }
  void log(LogLevel level, std::string_view line) const;

  const HostSetup setup;
  Process& process;
  const std::shared_ptr<GroupTable> table = std::make_shared<GroupTable>(setup.budget);
  const std::shared_ptr<node::SharedBudget> budget;
  ReplicaStore store{setup, process};
  ReplicaRecords records{setup, process, store};
  /// See placement::Placer::known_cluster_version(). Set it before a group starts, if the host may have a placement.
  std::function<std::uint32_t(const Configuration& first)> known_cluster_version;

 private:
  using Groups = std::span<const GroupId>;
  using Batch = std::shared_ptr<StartWindow::Batch>;

  [[nodiscard]] Expected<> reserve(Groups groups);
  /// `placed` is empty, or has one element for each of `groups`.
  [[nodiscard]] Task<Expected<>> start_new(Groups groups, std::span<const placement::NewReplica> placed);
  /// Makes the node of `group`, and begins to start it when the window has room.
  [[nodiscard]] Task<Expected<>> start(GroupId group, Batch batch, const placement::NewReplica* placed);
  [[nodiscard]] Expected<> make_parts(GroupId group, const placement::NewReplica* placed, Process::Parts& parts,
                                      bool& has_own_preference);
  /// Stops nodes, and lets go of those that have stopped.
  [[nodiscard]] Task<Expected<>> drop(std::vector<Replica> replicas, StopOptions options);
  [[nodiscard]] std::vector<Replica> replicas_of(Groups groups) const;

  /// Stops the nodes of claimed groups, after it has noted that they exist.
  [[nodiscard]] Task<Expected<>> end_replicas(Groups groups, StopOptions options);
  [[nodiscard]] Task<Expected<>> delete_data(Groups groups);
  [[nodiscard]] Expected<> delete_state(GroupId group);
  [[nodiscard]] bool is_gone(GroupId group) const;
  /// Stops the node of a claimed group, and settles its data.
  [[nodiscard]] Task<Expected<>> clear_for_rewrite(GroupId group);
  /// Starts a claimed group whose only voter is this host.
  [[nodiscard]] Task<Expected<>> start_alone(GroupId group, bool is_unverified = false);

  const std::shared_ptr<GroupLog> lines_ = std::make_shared<GroupLog>(setup.logger);
  const std::shared_ptr<StartWindow> window_ = std::make_shared<StartWindow>(setup.budget, process);
  const Batch stored_ = window_->begin_batch();
  std::atomic<std::size_t> stored_count_ = 0;
  std::atomic<bool> is_placed_ = false;
  std::atomic<bool> are_groups_stopped_ = false;
  std::mutex options_mutex_;     // a new node is in the table before a change that it lacks looks there
  LiveOptions changed_options_;  // by options_mutex_
  std::mutex replays_mutex_;
  std::map<GroupId, std::weak_ptr<node::Node>> replays_;  // the nodes of back_up(); by replays_mutex_
  std::atomic<bool> is_closed_ = false;                   // changes under replays_mutex_
  bool is_opening_ = true;                                // the groups that start have data
};

}  // namespace libraft::hosting
