#include "platform/boot_clock.hpp"

#include <chrono>
#include <ctime>

namespace libraft::platform {

// On Linux, CLOCK_MONOTONIC stands still during a suspension; see clock_gettime(2). That of macOS does not.
TimePoint boot_time() noexcept {
  timespec time{};
#ifdef CLOCK_BOOTTIME
  ::clock_gettime(CLOCK_BOOTTIME, &time);
#else
  ::clock_gettime(CLOCK_MONOTONIC, &time);
#endif
  return TimePoint(std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec));
}

}  // namespace libraft::platform
