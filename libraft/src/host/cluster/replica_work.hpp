// ReplicaWork: runs the steps of the agent that may block, on a lane of their own. So the placement waits neither for a
// callback of the user nor for the disk, and the callbacks still run one at a time.
#pragma once

#include "host/removals.hpp"
#include "placement/backoff.hpp"
#include "placement/placer.hpp"
#include "task/task_group.hpp"

#include <libraft/export.hpp>

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace libraft::hosting {

/// Invariant: at most one step runs for each group. Thread-safe after use().
class LIBRAFT_EXPORT ReplicaWork {
 public:
  /// The host is stuck if the lane has not run for this many election timeouts of the placement group.
  static constexpr int kStuckTimeouts = 3;

  ReplicaWork(LocalGroups& local, Removals& removals)
      : local_(local), removals_(removals), lane_(local.process.add_runtime()) {}

  void use(const placement::Placer& placer) { placer_ = &placer; }
  /// Begins the steps that are due. A step that the rounds repeat runs again after a back-off.
  void begin(placement::Steps& steps);
  /// Waits for the steps that run, and drops their reports.
  [[nodiscard]] Task<task::Done> drain();
  /// Call it after LocalGroups::close().
  [[nodiscard]] Task<task::Done> close();
  /// Measures the volumes, which may block. From the first begin() on, the lane repeats that.
  void measure();
  [[nodiscard]] task::TaskGroup& lane() { return lane_; }

  // See placement::Host.
  [[nodiscard]] placement::Measurement measured() const;
  [[nodiscard]] std::string problem() const;
  [[nodiscard]] bool is_stuck() const;
  [[nodiscard]] bool is_creating() const;

 private:
  enum class Kind : std::uint8_t { removal, recovery, admission, discard, creation, settling };
  enum class Stage : std::uint8_t { idle, running, ended };  ///< a round may have looked before a step has `ended`
  struct Attempt {
    placement::Backoff backoff;
    Kind kind;
    Stage stage = Stage::idle;
    std::uint64_t round = 0;  ///< the last one that has wanted a step
    std::string problem = {};
  };

  // Call these with the lock.
  /// Returns those of `steps` that are due, and counts them as running.
  template <class Step, class GroupOf>
  [[nodiscard]] std::vector<Step> take_due(Kind kind, const std::vector<Step>& steps, GroupOf group_of);
  [[nodiscard]] bool is_due(Kind kind, GroupId group);
  /// Runs `task` for the groups that have become due since the last call, if there are any.
  void run(Task<Expected<>> task);
  void discard_redundant();

  [[nodiscard]] Task<Expected<>> unless_late(Task<Expected<>> task, TimePoint deadline);
  [[nodiscard]] Task<Expected<>> remove(std::vector<placement::Removal> removals);
  [[nodiscard]] Task<Expected<>> recover(std::pair<GroupId, Incarnation> recovery, bool is_unverified);
  [[nodiscard]] Task<Expected<>> admit(std::vector<GroupId> groups);
  [[nodiscard]] Task<task::Done> forget(std::vector<GroupId> groups, placement::GroupRanges all);
  [[nodiscard]] Task<task::Done> keep_measuring();

  LocalGroups& local_;
  Removals& removals_;
  const placement::Placer* placer_ = nullptr;
  const task::Future<task::Done> closed_;
  task::Signal ended_;
  std::atomic<TimePoint> alive_at_ = kNever;  // when the lane has last run
  mutable std::mutex mutex_;
  // By mutex_:
  std::map<GroupId, Attempt> attempts_;
  std::vector<GroupId> due_;  // see run()
  std::uint64_t round_ = 0;
  bool is_due_soon_ = false;
  std::vector<placement::Command> reports_;
  placement::Measurement measured_;
  bool needs_room_ = false;
  task::TaskGroup lane_;  // last, because its tasks use the rest
};

/// Returns placement::ReplicaFacts::kContained of a replica that is set aside.
[[nodiscard]] bool is_redundant(const SetAside::Item& item, const placement::ClusterMap& map);

}  // namespace libraft::hosting
