// No timed wait depends on the wall clock. This program can read that clock an hour ahead of the system's. A wait for a
// time of it then lasts an hour longer, as it does if the clock is set back just after the wait has begun.
#if defined(__linux__) && defined(__LP64__)
#include "platform/condition.hpp"
#include "support/catch.hpp"
#include "unit/runtime/node_fixture.hpp"

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>

#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <ctime>
#include <future>
#include <mutex>

namespace {
std::atomic<time_t> seconds_ahead = 0;
}  // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const auto result = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
  if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += seconds_ahead.load(std::memory_order_relaxed);
  return result;
}

namespace libraft::test::calls {
namespace {

using namespace std::chrono_literals;

struct ClockSetBack {
  ClockSetBack() {
    const auto before = std::chrono::system_clock::now();
    seconds_ahead = 3600;
    REQUIRE(std::chrono::system_clock::now() - before > 59min);
  }
  ~ClockSetBack() { seconds_ahead = 0; }
  ClockSetBack(const ClockSetBack&) = delete;
  ClockSetBack& operator=(const ClockSetBack&) = delete;
};

}  // namespace

TEST_CASE_METHOD(ClockSetBack, "a leader job goes on after the clock is set back") {
  Single single;
  const auto node = single.lead();
  std::promise<void> has_waited;
  const LeaderJob job = node->while_leading([&has_waited](const Leadership& leadership) {
    if (leadership.wait(1ms)) has_waited.set_value();
  });
  CHECK(platform::is_ready_within(has_waited.get_future(), kLong));
}

TEST_CASE_METHOD(ClockSetBack, "each kind of timed wait ends after the clock is set back") {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  platform::Condition condition;
  CHECK_FALSE(condition.timed_wait(lock, 1ms, [] { return false; }));
  CHECK_FALSE(condition.timed_wait(lock, std::chrono::steady_clock::now() + 1ms, [] { return false; }));

  std::promise<void> never;
  CHECK_FALSE(platform::is_ready_within(never.get_future(), 1ms));

  asio::io_context idle;  // without a socket or a timer, it waits on a condition variable
  const auto work = asio::make_work_guard(idle);
  CHECK(idle.run_one_for(1ms) == 0);
}

}  // namespace libraft::test::calls
#endif
