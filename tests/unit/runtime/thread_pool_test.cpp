#include "threads/thread_pool.hpp"

#include "support/catch.hpp"
#include "support/latch.hpp"
#include "threads/backlog.hpp"

#include <asio/post.hpp>

#include <chrono>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace libraft::threads {
namespace {

TEST_CASE("as many functions run at once as threads may be active") {
  constexpr int kActive = 16;
  test::Latch all_run(kActive);
  test::Latch all_ended(kActive);
  ThreadPool pool({.active_max = kActive});
  for (int i = 0; i < kActive; ++i) {
    pool.schedule(pool.executor(), [&] {
      all_run.arrive_and_wait();
      all_ended.count_down();
    });
  }
  all_ended.wait();
  CHECK(pool.active_threads() >= kActive);
}

TEST_CASE("other work goes on, however many functions block") {
  const auto pool = ThreadPool::shared();
  constexpr int kBlocked = 20;
  test::Latch all_block(kBlocked);
  test::Latch is_over(1);
  test::Latch all_ended(kBlocked);
  for (int i = 0; i < kBlocked; ++i) {
    asio::post(pool->executor(), [&] {
      {
        const ThreadPool::Blocking blocking;
        all_block.count_down();
        is_over.wait();
      }
      all_ended.count_down();
    });
  }
  all_block.wait();
  for (int i = 0; i < 100; ++i) {
    std::promise<bool> ran;
    asio::post(pool->executor(), [&] { ran.set_value(ThreadPool::must_not_block()); });
    CHECK(ran.get_future().get());
  }
  is_over.count_down();
  all_ended.wait();
  // Now many threads have nothing to do. New work still finds one.
  for (int i = 0; i < 100; ++i) {
    std::promise<void> ran;
    asio::post(pool->executor(), [&] { ran.set_value(); });
    ran.get_future().wait();
  }
}

TEST_CASE("a function for another pool wakes a thread of that pool") {
  test::Latch has_run(1);
  test::Latch is_blocked(1);
  ThreadPool other({.relief_delay_max = std::chrono::hours(1)});
  ThreadPool pool({});
  other.schedule(other.executor(), [&] {
    const ThreadPool::Blocking blocking(Relief::after_delay);
    is_blocked.count_down();
    has_run.wait();
  });
  is_blocked.wait();
  pool.schedule(pool.executor(), [&] { other.schedule(other.executor(), [&] { has_run.count_down(); }); });
  has_run.wait();
  CHECK_FALSE(ThreadPool::must_not_block());
}

TEST_CASE("all parts of a process share one pool, which ends with the last of them") {
  std::weak_ptr<ThreadPool> watched;
  {
    const auto first = ThreadPool::shared();
    const auto second = ThreadPool::shared();
    CHECK(first == second);
    watched = first;
  }
  CHECK(watched.expired());
  CHECK(ThreadPool::shared() != nullptr);
  CHECK_FALSE(ThreadPool::must_not_block());
}

TEST_CASE("a backlog counts for as long as the last function has waited") {
  using std::chrono::milliseconds;
  constexpr Backlog::Clock::time_point kNow{milliseconds(100)};
  Backlog backlog;
  CHECK(backlog.at(kNow) == milliseconds(0));
  backlog.note(kNow - milliseconds(6), kNow);
  CHECK(backlog.at(kNow + milliseconds(5)) == milliseconds(6));
  CHECK(backlog.at(kNow + milliseconds(6)) == milliseconds(0));
}

struct Lines final : Logger {
  [[nodiscard]] bool is_enabled(LogLevel) const noexcept override { return true; }
  void log(LogLevel, std::string_view line) noexcept override { lines.emplace_back(line); }
  std::vector<std::string> lines;  // read after the threads have ended
};

TEST_CASE("an exception is logged, and the thread continues") {
  const auto log = std::make_shared<Lines>();
  {
    const auto pool = ThreadPool::shared();
    pool->report_to(log);
    pool->report_to(std::make_shared<Lines>());  // gone
    asio::post(pool->executor(), [] { throw std::runtime_error("too much"); });
    std::promise<void> ran;
    asio::post(pool->executor(), [&] { ran.set_value(); });
    ran.get_future().wait();
  }  // the threads have ended
  CHECK(log->lines == std::vector<std::string>{"an exception was not caught: too much"});
}

}  // namespace
}  // namespace libraft::threads
