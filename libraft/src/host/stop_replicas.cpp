#include "host/stop_replicas.hpp"

#include <fmt/format.h>

#include <future>
#include <utility>

namespace libraft::hosting {

StopOptions stop_at_once() {
  StopOptions options;
  options.transfer_timeout = Duration::zero();
  options.drain_timeout = Duration::zero();
  return options;
}

std::optional<Failure> stop_replicas(std::vector<Replica>& replicas, const StopOptions& options) {
  std::vector<std::future<std::error_code>> results;
  results.reserve(replicas.size());
  for (const Replica& replica : replicas) {
    std::promise<std::error_code> result;
    results.push_back(result.get_future());
    replica.node->async_stop(options,
                             [done = std::move(result)](std::error_code error) mutable { done.set_value(error); });
    // A node ends on its background lane, which must not wait for the long snapshots of other groups.
    DiskWorkers::lift_limit(*replica.background);
  }
  std::optional<Failure> outcome;
  std::vector<Replica> stopped;
  for (std::size_t i = 0; i < replicas.size(); ++i) {
    if (const std::error_code error = results[i].get()) {
      if (outcome) continue;
      outcome = Failure{error, fmt::format("group {} cannot stop, because a call of its storage or state machine does "
                                           "not return",
                                           replicas[i].group.value)};
    } else {
      stopped.push_back(std::move(replicas[i]));
    }
  }
  replicas = std::move(stopped);
  return outcome;
}

}  // namespace libraft::hosting
