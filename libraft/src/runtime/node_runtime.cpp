#include "runtime/node_runtime.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::runtime {
namespace {

using threads::ThreadPool;
using threads::Worker;

/// The runtime whose job the calling thread runs.
thread_local const NodeRuntime* runtime_of_job = nullptr;

/// During a longer job, other work is worth waking a thread.
constexpr std::chrono::microseconds kLongJob{100};
/// A long job adds two to the slowness, and a short one takes one away. One alone may only have been preempted.
constexpr int kSlow = 3;
constexpr int kSlownessMax = 4;

}  // namespace

// The protocol lane.

void NodeRuntime::post(Job& job) {
  worker_->post({this, [](Actor&, void* posted) { static_cast<Job*>(posted)->run(); }, &job});
}

void NodeRuntime::push(detail::ReadyHandler& handler) {
  worker_->post_in_order(
      {this, [](Actor&, void* ready) { static_cast<detail::ReadyHandler*>(ready)->invoke(); }, &handler});
}

void NodeRuntime::arm(TimePoint deadline, Job& job) {
  if (may_arm_) worker_->timers().arm(timer_, deadline, job);
}

void NodeRuntime::close_timer() {
  may_arm_ = false;
  worker_->timers().cancel(timer_);
}

// The other lanes.

template <auto kFunction>
Worker::Call NodeRuntime::call_of(Running& running) {
  const auto function = [](Actor& self, void* argument) {
    (static_cast<NodeRuntime&>(self).*kFunction)(*static_cast<Running*>(argument));
  };
  return {this, function, &running};
}

void NodeRuntime::submit(Lane lane, Job& job) {
  running_[static_cast<std::size_t>(lane)].job != nullptr ? queued_.push_back({lane, &job}) : start(lane, job);
}

void NodeRuntime::start(Lane lane, Job& job) {
  Running& running = running_[static_cast<std::size_t>(lane)];
  running.job = &job;
  const Worker::Job calls{call_of<&NodeRuntime::run>(running), call_of<&NodeRuntime::on_done>(running)};
  if (hand_over(lane, calls)) return;
  running.slowness >= kSlow || lane == Lane::background ? worker_->run_long(calls) : worker_->run_short(calls);
}

void NodeRuntime::run(Running& running) noexcept {
  const auto begin = Worker::Clock::now();
  const NodeRuntime* const outer = std::exchange(runtime_of_job, this);
  running.job->run();
  runtime_of_job = outer;
  const int change = Worker::Clock::now() - begin > kLongJob ? 2 : -1;
  running.slowness = static_cast<std::int8_t>(std::clamp(running.slowness + change, 0, kSlownessMax));
}

void NodeRuntime::on_done(Running& running) {
  Job& job = *std::exchange(running.job, nullptr);
  const auto lane = static_cast<Lane>(&running - running_.data());
  if (const auto next = std::ranges::find(queued_, lane, &Queued::lane); next != queued_.end()) {
    start(lane, *next->job);
    queued_.erase(next);
  }
  job.done();
}

// The end.

bool NodeRuntime::is_needed_here() const {
  return ThreadPool::must_not_block() || runtime_of_job == this || worker_->is_on_strand();
}

bool NodeRuntime::is_any_needed_here() {
  return ThreadPool::must_not_block() || (runtime_of_job != nullptr && runtime_of_job->is_of_host_);
}

bool NodeRuntime::wait_for_protocol(Duration /*limit*/) {
  static_cast<void>(worker_->wait_for_calls(*this));
  return true;
}

void NodeRuntime::shut_down() {
  const ThreadPool::Blocking blocking;
  if (!std::exchange(is_timer_closed_, true)) {
    worker_->post({this, [](Actor& self, void*) { static_cast<NodeRuntime&>(self).close_timer(); }});
  }
  while (!worker_->wait_for_calls(*this)) wait_for_lanes();
}

void NodeRuntime::abandon() {
  const ThreadPool::Blocking blocking;
  is_timer_closed_ = true;
  worker_->post({this, [](Actor& self, void*) {
                   static_cast<NodeRuntime&>(self).close_timer();
                   Worker::end(self);
                 }});
  static_cast<void>(worker_->wait_for_calls(*this));
}

}  // namespace libraft::runtime
