#include "threads/timer_queue.hpp"

#include <chrono>
#include <utility>

namespace libraft::threads {

TimerQueue::Timer::Timer() {
  Entries own;
  unused_ = own.extract(own.emplace(kNever, this));
}

void TimerQueue::arm(Timer& timer, TimePoint deadline, Job& job) {
  remove(timer);
  if (deadline == kNever) return;
  timer.job_ = &job;
  timer.unused_.key() = deadline;
  timer.place_ = armed_.insert(std::exchange(timer.unused_, {}));
  if (deadline < wait_ends_) wait();
}

void TimerQueue::cancel(Timer& timer) {
  remove(timer);
  if (armed_.empty()) system_timer_.cancel();
}

void TimerQueue::remove(Timer& timer) {
  if (timer.unused_.empty()) timer.unused_ = armed_.extract(timer.place_);
}

void TimerQueue::wait() {
  wait_ends_ = armed_.empty() ? kNever : armed_.begin()->first;
  if (wait_ends_ == kNever) return;
  system_timer_.expires_at(std::chrono::steady_clock::time_point(wait_ends_.time_since_epoch()));
  system_timer_.async_wait([weak = weak_from_this(), number = ++waits_](std::error_code) {
    if (const auto self = weak.lock(); self && number == self->waits_) self->on_wait_ended();
  });
}

void TimerQueue::on_wait_ended() {
  constexpr int kJobsMax = 64;  // then the sockets and the actors have their turn
  const TimePoint now(std::chrono::steady_clock::now().time_since_epoch());
  wait_ends_ = TimePoint::min();  // the jobs begin no wait
  for (int jobs = 0; jobs < kJobsMax && !armed_.empty() && armed_.begin()->first <= now; ++jobs) {
    Timer& timer = *armed_.begin()->second;
    remove(timer);
    timer.job_->run();
  }
  wait();
}

}  // namespace libraft::threads
