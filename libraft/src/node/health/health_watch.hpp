// HealthWatch: finds out whether the lanes and the volume let this node do its job, and logs each change.
#pragma once

#include "node/health/space_watch.hpp"
#include "node/reporter.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>

#include <optional>

namespace libraft::node {

/// When the current job of each lane was submitted; kNever for an idle lane.
struct LaneActivity {
  TimePoint write = kNever;
  TimePoint read = kNever;
  TimePoint apply = kNever;
  bool is_disk_full = false;        ///< a write waits for space
  bool is_restore_waiting = false;  ///< `apply` is when it began to wait for a place
};

/// Protocol lane only.
class HealthWatch {
 public:
  HealthWatch(const NodeOptions& options, Reporter& reporter);

  /// A snapshot usually frees space within this time. Until then, commands wait instead of being refused.
  [[nodiscard]] Duration space_patience() const { return 2 * options_.core.election_timeout; }
  [[nodiscard]] SpaceWatch& space() { return space_; }
  [[nodiscard]] const SpaceWatch& space() const { return space_; }

  /// Returns true if health() has changed.
  [[nodiscard]] bool update(const LaneActivity& lanes, TimePoint now);
  [[nodiscard]] const Health& health() const { return health_; }
  /// Returns Status::impairment, without the part that the core detects.
  [[nodiscard]] Impairment reported() const;

 private:
  void report(const Health& before, Impairment was_reported);

  const NodeOptions& options_;
  Reporter& reporter_;
  SpaceWatch space_;
  std::optional<TimePoint> full_since_;
  Health health_;
  bool is_restore_waiting_ = false;
};

/// Returns the usage of the storage of `core`, except SpaceUsage::unwritten.
[[nodiscard]] SpaceUsage usage_of(const Core& core);

}  // namespace libraft::node
