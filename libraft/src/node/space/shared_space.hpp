// SharedSpace: the one reserve of disk space of all groups in a folder of a host.
//
// The rules are those of SpaceWatch, for the sums of all groups. Only a few snapshots are written at a time, and each
// frees its predecessor, so the reserve needs room for the largest ones only.
#pragma once

#include "node/space/space_watch.hpp"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

namespace libraft::node {

/// Invariant: `sum_` and `snapshots_` are made of the last reports of `shares_`. Thread-safe.
class SharedSpace {
 public:
  /// The part of one node. Each function updates `own` from the volume. Use it on the protocol lane of that node.
  class Share {
   public:
    /// Any thread calls `wake` when the node should call follow().
    Share(SharedSpace& space, GroupId group, const std::function<void()>& wake);
    ~Share();
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    void on_measured(std::uint64_t free_bytes, const SpaceUsage& usage, SpaceWatch& own);
    /// Returns true on one node if it is time for another measurement.
    [[nodiscard]] bool on_appended(std::uint64_t bytes, SpaceWatch& own);
    void follow(SpaceWatch& own) const;
    /// Returns true for one node in each `interval`. That one tends the log after its write.
    [[nodiscard]] bool claim_upkeep(TimePoint now, Duration interval);
    /// The log may be broken, so all nodes should tend it. Those that then fail too wake nobody again.
    void alert_all(TimePoint now);
    /// Returns true for one node. It goes on tending the log while it sleeps, and so measures the space for all.
    [[nodiscard]] bool tends_in_sleep() const { return space_.first_ == this; }
    [[nodiscard]] bool take_alert() { return is_alerted_.exchange(false); }

   private:
    friend SharedSpace;

    void alert() {
      is_alerted_ = true;
      wake_();
    }

    SharedSpace& space_;
    const GroupId group_;
    const std::function<void()>& wake_;
    SpaceUsage usage_;
    std::atomic<bool> is_alerted_ = false;
  };

  /// See HostBudget::snapshots_max.
  explicit SharedSpace(std::size_t snapshots_max) : snapshots_max_(snapshots_max) {}

  /// Returns the last measurement of any node, or nullopt if no node uses the folder.
  [[nodiscard]] std::optional<DiskSpace> space();
  /// Returns the last report of each node.
  [[nodiscard]] std::map<GroupId, SpaceUsage> usages();

 private:
  enum class Level { ample, short_of_space, exhausted };

  // Call these with the lock.
  void replace(SpaceUsage& old, const SpaceUsage& usage);
  /// Wakes all nodes if the level has changed, or if more of them may have to compact.
  void announce(bool has_log_grown);

  const std::size_t snapshots_max_;
  std::atomic<TimePoint> next_upkeep_{TimePoint::min()};
  std::atomic<const Share*> first_ = nullptr;  // of `shares_`; changes under the lock
  std::mutex mutex_;
  // By mutex_:
  std::vector<Share*> shares_;  // in an order that a simulation repeats
  SpaceUsage sum_;
  std::multiset<std::uint64_t, std::greater<>> snapshots_;  // their sizes, without zeros
  SpaceWatch volume_{Duration::zero()};
  TimePoint next_alert_ = TimePoint::min();
  Level level_ = Level::ample;
};

}  // namespace libraft::node
