// Outages: which peers the shards of an endpoint cannot connect to.
#pragma once

#include <libraft/types.hpp>

#include <cstddef>
#include <map>
#include <mutex>
#include <utility>

namespace libraft::transport {

/// A peer may call on a shard that has no connection to it, and must still learn that this node is cut off.
/// Thread-safe.
class Outages {
 public:
  /// For each peer that the groups of a shard name: whether all of its addresses stay down.
  using Report = std::map<NodeId, bool>;

  void publish(std::size_t shard, Report report) {
    const std::lock_guard lock(mutex_);
    reports_[shard] = std::move(report);
  }

  /// One group with a wrong address does not count, as long as another address works.
  [[nodiscard]] bool is_cut_off_from(NodeId peer) const {
    const std::lock_guard lock(mutex_);
    bool is_known = false;
    for (const auto& [shard, report] : reports_) {
      const auto found = report.find(peer);
      if (found == report.end()) continue;
      if (!found->second) return false;
      is_known = true;
    }
    return is_known;
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::size_t, Report> reports_;  // by mutex_
};

}  // namespace libraft::transport
