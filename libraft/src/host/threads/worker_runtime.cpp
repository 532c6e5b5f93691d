#include "host/threads/worker_runtime.hpp"

#include "node/node.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <utility>

namespace libraft::hosting {
namespace {

using threads::ThreadPool;
using threads::Worker;

/// The runtime whose job the calling thread runs.
thread_local const WorkerRuntime* runtime_of_job = nullptr;

/// A longer job of the state machine is worth waking another thread.
constexpr std::chrono::microseconds kLongJob{100};
/// A long job adds two to the slowness, and a short one takes one away. One alone may only have been preempted.
constexpr int kSlow = 3;
constexpr int kSlownessMax = 4;

}  // namespace

WorkerRuntime::WorkerRuntime(std::shared_ptr<Worker> worker, std::shared_ptr<DiskWorkers::Client> disk,
                             std::shared_ptr<DiskWorkers::Client> background)
    : worker_(std::move(worker)), disk_(std::move(disk)), background_(std::move(background)) {}

/// After abandon(), the worker may still have to drop the results of the last jobs.
WorkerRuntime::~WorkerRuntime() {
  shut_down();
}

template <auto kFunction>
Worker::Call WorkerRuntime::call_of(Job& job) {
  const auto function = [](Actor& self, void* argument) {
    (static_cast<WorkerRuntime&>(self).*kFunction)(*static_cast<Job*>(argument));
  };
  return {this, function, &job};
}

// The protocol lane.

void WorkerRuntime::post(Job& job) {
  worker_->post({this, [](Actor&, void* posted) { static_cast<Job*>(posted)->run(); }, &job});
}

void WorkerRuntime::push(detail::ReadyHandler& handler) {
  worker_->post_in_order(
      {this, [](Actor&, void* ready) { static_cast<detail::ReadyHandler*>(ready)->invoke(); }, &handler});
}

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
  if (may_arm_) worker_->timers().arm(timer_, deadline, job);
}

void WorkerRuntime::close_timer() {
  may_arm_ = false;
  worker_->timers().cancel(timer_);
}

void WorkerRuntime::prefetch() const {
  platform::prefetch_whole(*this);
  if (node_ != nullptr) node_->prefetch();
}

void WorkerRuntime::on_backlog(Worker::Clock::duration waited) {
  if (node_ != nullptr) node_->on_backlog(waited);
}

// The other lanes.

void WorkerRuntime::submit(Lane lane, Job& job) {
  running_[static_cast<std::size_t>(lane)] != nullptr ? queued_.push_back({lane, &job}) : start(lane, job);
}

void WorkerRuntime::start(Lane lane, Job& job) {
  running_[static_cast<std::size_t>(lane)] = &job;
  const Worker::Call done = call_of<&WorkerRuntime::on_done>(job);
  if (lane == Lane::apply) {
    const Worker::Job apply{call_of<&WorkerRuntime::run_apply>(job), done};
    return slowness_ >= kSlow ? worker_->run_long(apply) : worker_->run_short(apply);
  }
  DiskWorkers::post(lane == Lane::background ? background_ : disk_,
                    worker_->prepare({call_of<&WorkerRuntime::run>(job), done}));
}

void WorkerRuntime::run(Job& job) noexcept {
  runtime_of_job = this;
  job.run();
  runtime_of_job = nullptr;
}

void WorkerRuntime::run_apply(Job& job) noexcept {
  const auto begin = Worker::Clock::now();
  run(job);
  slowness_ = std::clamp(slowness_ + (Worker::Clock::now() - begin > kLongJob ? 2 : -1), 0, kSlownessMax);
}

void WorkerRuntime::on_done(Job& job) {
  const auto running = std::find(running_.begin(), running_.end(), &job);
  const auto lane = static_cast<Lane>(running - running_.begin());
  *running = nullptr;
  const auto next = std::find_if(queued_.begin(), queued_.end(), [lane](Queued each) { return each.lane == lane; });
  if (next != queued_.end()) {
    start(lane, *next->job);
    queued_.erase(next);
  }
  job.done();
}

// The end.

bool WorkerRuntime::is_needed_here() const {
  return ThreadPool::must_not_block() || runtime_of_job == this;
}

bool WorkerRuntime::is_any_needed_here() {
  return ThreadPool::must_not_block() || runtime_of_job != nullptr;
}

void WorkerRuntime::shut_down() {
  const ThreadPool::Blocking blocking;
  if (!std::exchange(is_timer_closed_, true)) {
    worker_->post({this, [](Actor& self, void*) { static_cast<WorkerRuntime&>(self).close_timer(); }});
  }
  while (!worker_->wait_for_calls(*this)) wait_for_lanes();
}

void WorkerRuntime::abandon() {
  const ThreadPool::Blocking blocking;
  is_timer_closed_ = true;
  worker_->post({this, [](Actor& actor, void*) {
                   auto& self = static_cast<WorkerRuntime&>(actor);
                   self.close_timer();
                   self.node_ = nullptr;
                   Worker::end(self);
                 }});
  static_cast<void>(worker_->wait_for_calls(*this));
}

}  // namespace libraft::hosting
