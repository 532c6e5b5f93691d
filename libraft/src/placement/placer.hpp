// Placer: runs the placement on one host, in rounds. A round reads the map linearizably, and shows it to three owners:
// the Reconciler for the replicas of this host, the Leader for the cluster, and the Calls of users. It then commits
// their commands. Each change begins the next round, and no round waits for a callback of the user or for a replica.
#pragma once

#include "placement/discovery.hpp"
#include "placement/operations/calls.hpp"
#include "placement/operations/outlook.hpp"
#include "placement/planner/leader.hpp"
#include "placement/reconciler.hpp"
#include "routing/router.hpp"
#include "task/task_group.hpp"

#include <libraft/export.hpp>

#include <atomic>
#include <cstddef>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::placement {

/// Any thread may call the public functions. Each of them reads what is published, or spawns a task. All tasks run on
/// one lane, so the owners need no lock.
class LIBRAFT_EXPORT Placer {
 public:
  using Setup = PlacerSetup;
  using Met = Discovery::Met;

  /// `runtime` serves only the placer. The steps of its Life may block, and run among `host_tasks`.
  Placer(Setup setup, Runtime& runtime, task::TaskGroup& host_tasks, Host& host, routing::Channel& channel);
  Placer(const Placer&) = delete;
  Placer& operator=(const Placer&) = delete;

  /// Call it when the channel has started. The node of the placement group then runs, so that a host which needs long
  /// for its groups does not count as dead.
  void start();
  /// The host has made the nodes of its groups. No round touches them before.
  void on_groups_opened();
  /// A replica has changed.
  void wake() { context_.changed->notify(); }
  /// Runs an operation, or a LifeStep that recovers or gives way. Destroying the task drops the call.
  [[nodiscard]] task::Task<Expected<>> call(Calls::Request request, Duration timeout);
  /// Does the same outside of a task. `done` may run inside the call.
  void run(Calls::Request request, Duration timeout, std::function<void(Expected<>)> done);
  /// See Placement::give_way.
  void give_way(Incarnation other, Duration timeout, std::function<void(Expected<>)> done) {
    run(LifeStep{LifeStep::Kind::give_way, other}, timeout, std::move(done));
  }
  /// See GroupHost::hold_log.
  void hold_log(GroupId group, LogIndex from);
  /// Ends all calls, and refuses further ones.
  void close();
  /// Call it after close(), when the nodes have stopped.
  [[nodiscard]] task::Task<task::Done> join() { return tasks_.join(); }

  // From the channel.
  void take(const Routing& route, bool is_request, Discovery::Message message);
  void take(const routing::Hosts& hosts);

  [[nodiscard]] const SharedMap& map() const { return *context_.map; }
  [[nodiscard]] std::optional<Status> status_of(GroupId group) const { return context_.status_of(group); }
  [[nodiscard]] routing::Whereabouts whereabouts(GroupId group) const;
  /// Returns true if the map names no history of this new group yet. Its empty replica follows any leader that reaches
  /// it, even that of a stranger, and so must not serve.
  [[nodiscard]] bool is_founding(GroupId group) const;
  /// Returns the cluster version at which a group with these first members may begin without their answers.
  [[nodiscard]] std::uint32_t known_cluster_version(const Configuration& first) const;
  /// Returns true if the host has started empty, and has yet to create the replicas that the map lists for it.
  [[nodiscard]] bool lacks_groups() const { return is_in_use() && !has_synced_ && !context_.setup.has_groups; }
  [[nodiscard]] bool is_in_use() const { return discovery_.stage() != Life::Stage::unused; }
  [[nodiscard]] bool is_stopped() const { return discovery_.stage() == Life::Stage::stopped; }
  [[nodiscard]] bool is_removed() const { return discovery_.stage() == Life::Stage::removed; }
  [[nodiscard]] std::vector<Met> strangers() const { return discovery_.strangers(); }
  [[nodiscard]] std::vector<PlacementWork> work() const;
  /// Returns the election timeout of the placement group.
  [[nodiscard]] Duration timeout() const { return context_.timeout; }

 private:
  using End = task::Future<Expected<>>;

  void post(std::function<void()> work);
  void fail();
  void begin_call(Calls::Request request, Duration timeout, const End& end, std::function<void(Expected<>)> done);
  [[nodiscard]] task::Task<Expected<>> serve(Calls::Request request, Duration timeout, End end);
  [[nodiscard]] task::Task<task::Done> live();
  // These return the pause after which the next round begins at the latest.
  [[nodiscard]] task::Task<Duration> round();
  [[nodiscard]] task::Task<Duration> take_step(LifeStep step);
  [[nodiscard]] Duration decide(std::vector<Command>& commands);

  [[nodiscard]] task::Task<task::Done> commit(std::vector<Command> commands);
  void note_problem(std::string problem);

  const Context context_;
  task::TaskGroup& host_tasks_;
  Discovery discovery_{context_};
  Calls calls_{context_};
  Reconciler reconciler_;
  Leader leader_{context_};
  std::string problem_;  // that holds this host up

  // For other threads.
  std::atomic<bool> are_groups_open_ = false;
  std::atomic<bool> is_closed_ = false;
  std::atomic<bool> has_synced_ = false;       // the host has created all replicas that the map lists
  std::atomic<bool> may_be_founding_ = false;  // the last round has seen such a group; spares requests a look
  std::atomic<std::size_t> calls_open_ = 0;
  mutable std::mutex work_mutex_;
  std::vector<PlacementWork> work_;  // by work_mutex_

  task::TaskGroup tasks_;  // last, because its tasks use the rest
};

}  // namespace libraft::placement
