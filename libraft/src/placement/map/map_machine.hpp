// The state machine of the placement group, and the way in which other threads read its map.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <libraft/export.hpp>
#include <libraft/state_machine.hpp>

#include <functional>
#include <memory>
#include <mutex>

namespace libraft::placement {

/// Thread-safe.
class LIBRAFT_EXPORT SharedMap {
 public:
  /// `on_changed` runs after each change, on the thread of the state machine.
  explicit SharedMap(std::function<void()> on_changed) : on_changed_(std::move(on_changed)) {}

  /// Returns a copy, which all callers share until the next change.
  [[nodiscard]] std::shared_ptr<const ClusterMap> copy() const;
  /// Returns what `look` makes of the map, without a copy. It must be short.
  template <class Look>
  [[nodiscard]] auto read(const Look& look) const {
    const std::lock_guard lock(mutex_);
    return look(map_);
  }
  void change(const std::function<void(ClusterMap&)>& work);

 private:
  const std::function<void()> on_changed_;
  mutable std::mutex mutex_;
  // By mutex_:
  ClusterMap map_;
  mutable std::shared_ptr<const ClusterMap> copy_;  // null after a change
};

/// Returns a state machine that empties `map`, and then keeps it up to date.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<StateMachine> map_machine(std::shared_ptr<SharedMap> map);

}  // namespace libraft::placement
