#include "platform/condition.hpp"

#include <ctime>

namespace libraft::platform {

// None of these calls fails with valid arguments. macOS cannot choose the clock, but it can wait for a duration.
Condition::Condition() {
  pthread_condattr_t attributes;
  ::pthread_condattr_init(&attributes);
#if !defined(__APPLE__)
  ::pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
#endif
  ::pthread_cond_init(&condition_, &attributes);
  ::pthread_condattr_destroy(&attributes);
}

Condition::~Condition() {
  ::pthread_cond_destroy(&condition_);
}

void Condition::notify_one() noexcept {
  ::pthread_cond_signal(&condition_);
}

void Condition::notify_all() noexcept {
  ::pthread_cond_broadcast(&condition_);
}

void Condition::wait(Lock& lock) {
  ::pthread_cond_wait(&condition_, lock.mutex()->native_handle());
}

void Condition::wait_at_most(Lock& lock, std::chrono::nanoseconds duration) {
  timespec time{};
#if !defined(__APPLE__)
  ::clock_gettime(CLOCK_MONOTONIC, &time);
#endif
  duration += std::chrono::nanoseconds(time.tv_nsec);
  const auto seconds = std::chrono::floor<std::chrono::seconds>(duration);
  time.tv_sec += static_cast<time_t>(seconds.count());
  time.tv_nsec = static_cast<long>((duration - seconds).count());
#if defined(__APPLE__)
  ::pthread_cond_timedwait_relative_np(&condition_, lock.mutex()->native_handle(), &time);
#else
  ::pthread_cond_timedwait(&condition_, lock.mutex()->native_handle(), &time);
#endif
}

}  // namespace libraft::platform
