// Windows cannot wait with a std::mutex. So a waiter takes a second lock before it releases that mutex, and a
// notification takes the same lock. No notification is lost in between.
#include "platform/condition.hpp"

#include "platform/windows/win32.hpp"

namespace libraft::platform {
namespace {

static_assert(sizeof(SRWLOCK) == sizeof(void*) && sizeof(CONDITION_VARIABLE) == sizeof(void*));

void sleep_on(PCONDITION_VARIABLE condition, PSRWLOCK guard, Condition::Lock& lock, DWORD milliseconds) {
  ::AcquireSRWLockExclusive(guard);
  lock.unlock();
  ::SleepConditionVariableSRW(condition, guard, milliseconds, 0);
  ::ReleaseSRWLockExclusive(guard);
  lock.lock();
}

}  // namespace

Condition::Condition() = default;
Condition::~Condition() {}  // other systems have something to destroy

void Condition::notify_one() noexcept {
  ::AcquireSRWLockExclusive(reinterpret_cast<PSRWLOCK>(&guard_));
  ::WakeConditionVariable(reinterpret_cast<PCONDITION_VARIABLE>(&condition_));
  ::ReleaseSRWLockExclusive(reinterpret_cast<PSRWLOCK>(&guard_));
}

void Condition::notify_all() noexcept {
  ::AcquireSRWLockExclusive(reinterpret_cast<PSRWLOCK>(&guard_));
  ::WakeAllConditionVariable(reinterpret_cast<PCONDITION_VARIABLE>(&condition_));
  ::ReleaseSRWLockExclusive(reinterpret_cast<PSRWLOCK>(&guard_));
}

void Condition::wait(Lock& lock) {
  sleep_on(reinterpret_cast<PCONDITION_VARIABLE>(&condition_), reinterpret_cast<PSRWLOCK>(&guard_), lock, INFINITE);
}

void Condition::wait_at_most(Lock& lock, std::chrono::nanoseconds duration) {
  sleep_on(reinterpret_cast<PCONDITION_VARIABLE>(&condition_), reinterpret_cast<PSRWLOCK>(&guard_), lock,
           static_cast<DWORD>(std::chrono::ceil<std::chrono::milliseconds>(duration).count()));
}

}  // namespace libraft::platform
