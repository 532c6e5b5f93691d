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

  /// Returns the present version, which never changes.
  [[nodiscard]] std::shared_ptr<const ClusterMap> copy() const;
  /// Returns what `look` makes of the present version.
  template <class Look>
  [[nodiscard]] auto read(const Look& look) const {
    return look(*copy());
  }
  /// One thread at a time may call it. The readers do not wait for `work`.
  void change(const std::function<void(ClusterMap&)>& work);

 private:
  const std::function<void()> on_changed_;
  mutable std::mutex mutex_;
  std::shared_ptr<const ClusterMap> map_ = std::make_shared<const ClusterMap>();  // by mutex_
};

/// Returns a state machine that empties `map`, and then keeps it up to date.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<StateMachine> map_machine(std::shared_ptr<SharedMap> map);

}  // namespace libraft::placement
