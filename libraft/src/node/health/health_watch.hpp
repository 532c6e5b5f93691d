// HealthWatch: finds out whether the lanes and the volume let this node do its job.
#pragma once

#include "node/event_sink.hpp"
#include "node/reporter.hpp"
#include "node/space/space_watch.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>

#include <optional>

namespace libraft::node {

/// Protocol lane only.
class HealthWatch {
 public:
  HealthWatch(const NodeOptions& options, Reporter& reporter);

  void on_options_changed();
  void on_stop_begun() { is_stopping_ = true; }
  [[nodiscard]] SpaceWatch& space() { return space_; }
  [[nodiscard]] const SpaceWatch& space() const { return space_; }

  /// Returns true if health() has changed.
  [[nodiscard]] bool update(const Activity& lanes, TimePoint now);
  [[nodiscard]] const Health& health() const { return health_; }
  /// Returns Status::impairment, without the part that the core detects.
  [[nodiscard]] Impairment reported() const;
  /// Returns true if the state machine counts as stalled only because a restore waits for its permit.
  [[nodiscard]] bool waits_for_restore() const { return waits_for_restore_; }

 private:
  const NodeOptions& options_;
  Reporter& reporter_;
  SpaceWatch space_;
  std::optional<TimePoint> full_since_;
  Health health_;
  bool waits_for_restore_ = false;
  bool is_stopping_ = false;
};

/// Returns the usage of the storage of `core`, except SpaceUsage::unwritten.
[[nodiscard]] SpaceUsage usage_of(const Core& core);

}  // namespace libraft::node
