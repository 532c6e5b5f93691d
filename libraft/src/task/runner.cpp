#include "task/runner.hpp"

namespace libraft::task {

struct Runner::Shared {
  Shared(Runtime& of_runner, Job& job) : runtime(&of_runner), posted_job(job) {}

  /// Call it with the lock.
  void post() {
    if (runtime != nullptr && !std::exchange(is_posted, true)) runtime->post(posted_job);
  }

  std::mutex mutex;
  // By mutex:
  Runtime* runtime;  // null after the end of the runner
  Job& posted_job;
  bool is_posted = false;
  std::list<Task<Done>> added;
  std::vector<std::shared_ptr<Waiter>> ready;
  std::multimap<TimePoint, std::shared_ptr<Waiter>> timers;
};

void Runner::Waiter::wake() {
  const std::lock_guard lock(runner_->mutex);
  if (runner_->runtime == nullptr) return;
  runner_->ready.push_back(shared_from_this());
  runner_->post();
}

void Runner::Waiter::cancel() {
  task_ = nullptr;
  if (deadline_ == kNever) return;
  const std::lock_guard lock(runner_->mutex);
  auto [timer, end] = runner_->timers.equal_range(deadline_);
  while (timer != end && timer->second.get() != this) ++timer;
  if (timer != end) runner_->timers.erase(timer);
}

Runner::Runner(Runtime& runtime) : shared_(std::make_shared<Shared>(runtime, posted_job_)) {}

Runner::~Runner() {
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->runtime = nullptr;
    shared_->ready.clear();
    shared_->timers.clear();
    tasks_.splice(tasks_.end(), shared_->added);
  }
  tasks_.clear();
}

void Runner::add(Task<Done> task) {
  const std::lock_guard lock(shared_->mutex);
  shared_->added.push_back(std::move(task));
  shared_->post();
}

std::shared_ptr<Runner::Waiter> Runner::suspend(std::coroutine_handle<> task, Duration timeout) {
  auto waiter = std::make_shared<Waiter>(shared_, task);
  const std::lock_guard lock(shared_->mutex);
  const TimePoint now = shared_->runtime->now();
  if (timeout < kNever - std::max(now, TimePoint())) shared_->timers.emplace(waiter->deadline_ = now + timeout, waiter);
  return waiter;
}

void Runner::turn(const Job* cause) noexcept {
  Shared& shared = *shared_;
  std::unique_lock lock(shared.mutex);
  Runtime& runtime = *shared.runtime;
  if (cause == &posted_job_) shared.is_posted = false;
  if (cause == &steps_job_) is_stepping_ = false;
  if (is_stepping_) return;
  const TimePoint now = runtime.now();
  for (auto due = shared.timers.begin(); due != shared.timers.end() && due->first <= now;) {
    shared.ready.push_back(std::move(due->second));
    due = shared.timers.erase(due);
  }
  is_stepping_ = !shared.ready.empty() || !shared.added.empty();
  const TimePoint next = shared.timers.empty() ? kNever : shared.timers.begin()->first;
  lock.unlock();
  is_stepping_ ? runtime.submit(Lane::apply, steps_job_) : runtime.arm(next, timer_job_);
}

void Runner::run_steps() noexcept {
  std::list<Task<Done>> added;
  std::vector<std::shared_ptr<Waiter>> ready;
  {
    const std::lock_guard lock(shared_->mutex);
    added.swap(shared_->added);
    ready.swap(shared_->ready);
  }
  for (Task<Done>& task : added) task.begin(*this);
  tasks_.splice(tasks_.end(), added);
  for (const std::shared_ptr<Waiter>& waiter : ready) {
    if (const std::coroutine_handle<> task = std::exchange(waiter->task_, nullptr)) task.resume();
  }
  tasks_.remove_if([](const Task<Done>& task) { return task.is_done(); });
}

}  // namespace libraft::task
