#include "runtime/single_runtime.hpp"

#include "node/node.hpp"

#include <asio/post.hpp>

#include <algorithm>
#include <thread>
#include <tuple>

namespace libraft::runtime {
namespace {

std::shared_ptr<threads::Worker> worker_on(const Executors& given, const std::shared_ptr<Logger>& logger) {
  const bool are_all_given = given.protocol && given.storage && given.reads && given.apply && given.background;
  const auto pool = are_all_given ? nullptr : threads::ThreadPool::shared();
  if (pool) pool->report_to(logger);
  return std::make_shared<threads::Worker>(pool, given.protocol);
}

}  // namespace

SingleRuntime::SingleRuntime(const Executors& executors, const std::shared_ptr<Logger>& logger)
    : NodeRuntime(worker_on(executors, logger), false),
      given_{executors.storage, executors.reads, executors.apply, executors.background} {}

void SingleRuntime::arm(TimePoint deadline, Job& job) {
  timer_job_ = &job;
  NodeRuntime::arm(deadline, *this);
}

void SingleRuntime::run() noexcept {
  const std::lock_guard lock(timer_mutex_);
  timer_job_->run();
}

const asio::any_io_executor& SingleRuntime::executor_for_user() {
  if (!worker_->is_on_given()) std::call_once(executor_shared_, [this] { work_of_user_.emplace(*worker_->pool()); });
  return executor();
}

void SingleRuntime::attach(node::Node& node, const std::shared_ptr<Logger>& logger) {
  worker_->watch(logger, "the protocol thread of this node",
                 [&node] { return node.state() != NodeState::created && node.state() != NodeState::stopped; });
}

/// An executor of the user may have other work, so it gets no pauses.
void SingleRuntime::pause(Duration time) {
  if (!given_[static_cast<std::size_t>(Lane::background)]) std::this_thread::sleep_for(time);
}

bool SingleRuntime::hand_over(Lane lane, const threads::Worker::Job& job) {
  const asio::any_io_executor& given = given_[static_cast<std::size_t>(lane)];
  if (given) asio::post(given, worker_->prepare(job));
  return static_cast<bool>(given);
}

/// A node that has stopped has no deadline, so only a job of the timer that still runs is left to wait for.
bool SingleRuntime::come_to_rest(Duration limit) {
  const threads::ThreadPool::Blocking blocking;
  is_timer_closed_ = true;
  { const std::lock_guard lock(timer_mutex_); }
  return worker_->wait_idle(this, limit);
}

void SingleRuntime::abandon() {
  NodeRuntime::abandon();
  worker_->close();
  // The user may now destroy the contexts of the executors. Strands and timers must not be destroyed after those.
  const auto is_given = [](const asio::any_io_executor& executor) { return static_cast<bool>(executor); };
  if (worker_->is_on_given() || std::ranges::any_of(given_, is_given))
    static_cast<void>(new std::tuple(worker_, given_));
}

}  // namespace libraft::runtime
