// The state machine of the placement group, and the way in which other threads read its map.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <libraft/export.hpp>
#include <libraft/state_machine.hpp>

#include <cstdint>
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
  /// Empties the map, and returns the number of its new writer.
  [[nodiscard]] std::uint64_t reset();
  /// Does nothing if a newer writer exists.
  void publish(std::uint64_t writer, const ClusterMap& map);

 private:
  const std::function<void()> on_changed_;
  mutable std::mutex mutex_;
  std::shared_ptr<const ClusterMap> map_ = std::make_shared<const ClusterMap>();  // by mutex_
  std::uint64_t writer_ = 0;                                                      // by mutex_
};

/// Returns a state machine that empties `map`, and then keeps it up to date. Its predecessor may still run, and
/// take a snapshot, so each has a map of its own.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<StateMachine> map_machine(std::shared_ptr<SharedMap> map);

}  // namespace libraft::placement
