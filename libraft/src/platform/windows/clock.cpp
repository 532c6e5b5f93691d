#include "platform/clock.hpp"

#include "platform/windows/win32.hpp"

#include <ctime>

namespace libraft::platform {

// The performance counter includes standby and hibernation; see "Acquiring high-resolution time stamps".
TimePoint boot_time() noexcept {
  LARGE_INTEGER ticks{};
  LARGE_INTEGER per_second{};
  ::QueryPerformanceCounter(&ticks);
  ::QueryPerformanceFrequency(&per_second);
  return TimePoint(
      std::chrono::seconds(ticks.QuadPart / per_second.QuadPart) +
      std::chrono::nanoseconds(ticks.QuadPart % per_second.QuadPart * 1'000'000'000 / per_second.QuadPart));
}

void load_time_zone() {
  ::_tzset();
}

std::chrono::seconds utc_offset(std::chrono::sys_seconds time) {
  const __time64_t seconds = time.time_since_epoch().count();
  std::tm local{};
  return std::chrono::seconds(::_localtime64_s(&local, &seconds) == 0 ? ::_mkgmtime64(&local) - seconds : 0);
}

}  // namespace libraft::platform
