#include "host/threads/worker_runtime.hpp"

#include "node/node.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <utility>

namespace libraft::hosting {

WorkerRuntime::WorkerRuntime(std::shared_ptr<threads::Worker> worker, std::shared_ptr<DiskWorkers::Client> disk,
                             std::shared_ptr<DiskWorkers::Client> background)
    : NodeRuntime(std::move(worker), true), disk_(std::move(disk)), background_(std::move(background)) {}

/// Timers that end together share a wake-up and their packets. So each may be late by a small part of its length.
void WorkerRuntime::arm(TimePoint deadline, Job& job) {
  constexpr int kLengthPerSlack = 128;
  constexpr Duration kSlackMax = std::chrono::seconds(1);
  const TimePoint time = now();
  if (deadline > time && deadline < kNever - kSlackMax) {
    const Duration slack = std::clamp((deadline - time) / kLengthPerSlack, Duration(1), kSlackMax);
    const Duration grid(std::bit_floor(static_cast<std::uint64_t>(slack.count())));
    deadline += grid - Duration(1) - (deadline.time_since_epoch() - Duration(1)) % grid;
  }
  NodeRuntime::arm(deadline, job);
}

bool WorkerRuntime::hand_over(Lane lane, const threads::Worker::Job& job) {
  if (lane != Lane::apply) DiskWorkers::post(lane == Lane::background ? background_ : disk_, worker_->prepare(job));
  return lane != Lane::apply;
}

void WorkerRuntime::prefetch() const {
  platform::prefetch_whole(*this);
  if (node_ != nullptr) node_->prefetch();
}

void WorkerRuntime::on_backlog(threads::Worker::Clock::duration waited) {
  if (node_ != nullptr) node_->on_backlog(waited);
}

}  // namespace libraft::hosting
