#include "host/threads/workers.hpp"

#include "platform/process.hpp"
#include "platform/processors.hpp"

#include <algorithm>
#include <utility>

namespace libraft::hosting {

Workers::Workers(const HostBudget& budget, const std::shared_ptr<Logger>& logger) {
  // A worker has seven descriptors, and all workers may take a quarter of those of the process.
  constexpr std::size_t kDescriptorsPerWorker = 28;
  const std::size_t fitting =
      std::min(platform::usable_processors() - 1, platform::usable_descriptors() / kDescriptorsPerWorker);
  const std::size_t wanted = budget.workers != 0 ? budget.workers : fitting;
  loads_.resize(std::clamp<std::size_t>(wanted, 1, budget.groups_max));
  while (workers_.size() < loads_.size()) {
    auto pool = std::make_shared<threads::ThreadPool>(
        threads::ThreadPool::Options{.name = "raft-w" + std::to_string(workers_.size() + 1)});
    pool->report_to(logger);
    workers_.push_back(std::make_shared<threads::Worker>(std::move(pool), backlog_));
    workers_.back()->watch(logger, "worker " + std::to_string(workers_.size()));
  }
}

std::size_t Workers::assign(GroupId group, bool is_meant_to_lead) {
  release(group);
  const std::lock_guard lock(mutex_);
  const auto weight = [is_meant_to_lead](const Load& load) {
    return std::pair(is_meant_to_lead ? load.leaders : load.groups - load.leaders, load.groups);
  };
  const auto least = std::min_element(loads_.begin(), loads_.end(),
                                      [&](const Load& a, const Load& b) { return weight(a) < weight(b); });
  ++least->groups;
  if (is_meant_to_lead) ++least->leaders;
  const auto worker = static_cast<std::size_t>(least - loads_.begin());
  assignments_[group] = {worker, is_meant_to_lead};
  return worker;
}

void Workers::release(GroupId group) {
  const std::lock_guard lock(mutex_);
  const auto found = assignments_.extract(group);
  if (!found) return;
  Load& load = loads_[found.mapped().worker];
  --load.groups;
  if (found.mapped().is_meant_to_lead) --load.leaders;
}

}  // namespace libraft::hosting
