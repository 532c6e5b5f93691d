// ParkedRequests: holds requests while the node has no core.
#pragma once

#include "node/request.hpp"

#include <cstddef>
#include <map>
#include <vector>

namespace libraft::node {

/// Protocol lane only. A request that needs a leader ends at once, so that its caller can try another node. The others
/// wait for the next core, until their deadlines. A reader of the feed may have none, so it is sent away earlier.
class ParkedRequests {
 public:
  explicit ParkedRequests(std::size_t count_max) : count_max_(count_max) {}

  void take(Request&& request, TimePoint now, Duration election_timeout);
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const { return parked_.empty() ? kNever : parked_.begin()->first; }
  void drop_cancelled();
  [[nodiscard]] std::size_t size() const { return parked_.size(); }
  /// Removes and returns all requests.
  [[nodiscard]] std::vector<Request> release();

 private:
  const std::size_t count_max_;
  std::multimap<TimePoint, Request> parked_;
};

}  // namespace libraft::node
