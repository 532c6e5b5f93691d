// SimulatedHost: runs the host that ships, with its LocalGroups and its HostCluster, on a simulated machine.
//
//   iG1  a log has no data of a replica that was removed from it
//   iG3  a log is salvaged only after damage to a segment
#pragma once

#include "host/cluster/host_cluster.hpp"
#include "placed/host/simulated_process.hpp"

#include <libraft/export.hpp>
#include <libraft/group_host.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

namespace libraft::testkit::placed {

class LIBRAFT_EXPORT SimulatedHost {
 public:
  /// `host` is the number of its machine; see Directory.
  SimulatedHost(Site& site, NodeId host);
  ~SimulatedHost();
  SimulatedHost(const SimulatedHost&) = delete;
  SimulatedHost& operator=(const SimulatedHost&) = delete;

  /// Uses `setup`.
  void start(Software software = Software::newest);
  /// Stops cleanly, which takes time.
  void stop();
  void crash(Unsynced unsynced = Unsynced::drawn);
  /// Ends a process that has lost its power, has stopped, or has failed to start. Call it after each event.
  void tend() {
    if (life_ && (has_ended_ || machine.disk.disk.has_lost_power())) crash();
    if (life_ && stage_.now() >= life_->operator_at) accept_losses();
  }

  /// Runs a task as a thread of the user does. The host must serve. A crash destroys the task, and `done`.
  template <class T, class OnDone>
  void call(task::Task<T> task, OnDone done) {
    auto end = [this, done = std::move(done)](const T& result) {
      --life_->calls;
      done(result);
    };
    ++life_->calls;
    life_->runner->spawn(std::move(task), std::move(end), [this] { on_thrown(); });
  }

  [[nodiscard]] NodeId id() const { return machine.id; }
  [[nodiscard]] bool is_up() const { return life_ != nullptr; }
  /// Returns true while a call() has not ended.
  [[nodiscard]] bool is_busy() const { return life_ && life_->calls != 0; }
  [[nodiscard]] std::uint64_t lives() const { return lives_; }
  /// These are null unless start_host would have returned, and nobody has called stop.
  [[nodiscard]] hosting::LocalGroups* local() const { return life_ && is_serving_ ? &life_->local : nullptr; }
  [[nodiscard]] hosting::HostCluster* cluster() const { return life_ && is_serving_ ? life_->cluster.get() : nullptr; }
  /// Returns true if it has a cluster(), and has not learned that it was removed.
  [[nodiscard]] bool is_member() const { return cluster() != nullptr && !cluster()->placer().is_removed(); }
  /// Returns the default if there is no node.
  [[nodiscard]] Status status(GroupId group) const;
  [[nodiscard]] LogIndex durable_index(GroupId group) const;
  /// Returns the founder of its placement group, or zero.
  [[nodiscard]] Incarnation placement() const { return founder_of({}); }

  /// Returns null while it is down.
  [[nodiscard]] SimulatedProcess* process() const { return life_ ? &life_->process : nullptr; }
  /// Returns null until a replica of the user has started.
  [[nodiscard]] SimulatedBudget* budget() const {
    return life_ && life_->process.budget ? &*life_->process.budget : nullptr;
  }
  /// Returns whether it serves, and all its logs have recorded their ends.
  [[nodiscard]] bool is_marked() const;
  /// Does nothing if there is no node.
  void visit(GroupId group, const std::function<void(node::Node&)>& use) const;

  /// Tells the checks that the disk has been replaced.
  void forget_replicas(bool with_placement);
  /// The operator tells the host to leave its placement.
  void give_way(Incarnation other);

  Machine machine;
  HostSetup setup;
  bool may_refuse_start = false;  ///< because of the setup or the disk

 private:
  struct Life {
    explicit Life(SimulatedHost& host);

    SimulatedProcess process;
    hosting::LocalGroups local;
    std::unique_ptr<hosting::HostCluster> cluster;
    std::unique_ptr<task::Runner> runner = std::make_unique<task::Runner>(process.add_runtime());
    std::size_t calls = 0;
    TimePoint operator_at;  ///< see accept_losses()
    bool has_stopped_serving = false;
    bool has_open_logs = false;
    std::set<GroupId> stopped;                     ///< groups whose data may be taken away next
    std::optional<Incarnation> placement_at_stop;  ///< the other groups outlast the placement group
  };

  [[nodiscard]] Incarnation founder_of(GroupId group) const;
  [[nodiscard]] Origin origin_of(GroupId group) const;
  [[nodiscard]] std::unique_ptr<StateMachine> make_machine(GroupId group);
  void on_started(const Expected<>& started);
  void on_thrown();
  /// Now and then, the operator gives up the voters for which a group waits after a torn write.
  void accept_losses();
  void after_job();
  void judge_opened_logs();
  /// Lets the callback of HostSetup that runs now take its time, or fail.
  void enter_callback();
  /// Tells the checks if a replica has been deleted or set aside. Returns true if its place is free.
  bool notice_if_gone(GroupId group);

  Stage& stage_;
  std::unique_ptr<Life> life_;
  Software software_ = Software::newest;
  std::uint64_t lives_ = 0;
  std::map<GroupId, Incarnation> removed_;  // the last replicas that the logs have surely removed
  std::map<GroupId, Incarnation> stored_;   // whose replicas have had a core, and were not found gone since
  bool is_serving_ = false;
  bool has_ended_ = false;
};

}  // namespace libraft::testkit::placed
