#include "threads/thread_pool.hpp"

#include "support/catch.hpp"
#include "threads/follow_up.hpp"

#include <asio/post.hpp>

#include <functional>
#include <future>
#include <latch>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace libraft::threads {
namespace {

TEST_CASE("as many functions run at once as threads may be active") {
  constexpr int kActive = 16;
  std::latch all_run(kActive);
  std::latch all_ended(kActive);
  ThreadPool pool({.active_max = kActive});
  for (int i = 0; i < kActive; ++i) {
    pool.schedule(pool.executor(), [&] {
      all_run.arrive_and_wait();
      all_ended.count_down();
    });
  }
  all_ended.wait();
  CHECK(pool.activity().active_threads >= kActive);
}

TEST_CASE("other work goes on, however many functions block") {
  const auto pool = ThreadPool::shared();
  constexpr int kBlocked = 20;
  std::latch all_block(kBlocked);
  std::latch is_over(1);
  std::latch all_ended(kBlocked);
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

TEST_CASE("follow-ups pass the queue only when they are allowed, and only a few in a row") {
  const bool is_allowed = GENERATE(false, true);
  std::string order;
  std::promise<void> ended;
  std::function<void()> again;
  std::latch is_away(1);
  std::latch is_over(1);
  ThreadPool pool({});
  // Both threads of a new pool are active. One of them blocks, so that the order is certain.
  pool.schedule(pool.executor(), [&] {
    const ThreadPool::Blocking blocking;
    is_away.count_down();
    is_over.wait();
  });
  is_away.wait();
  const FollowUpExecutor executor(pool.executor());
  again = [&] {
    order += 'f';
    order.size() < 7 ? pool.schedule(executor, again) : ended.set_value();
  };
  pool.schedule(pool.executor(), [&] {
    if (is_allowed) FollowUp::allow();
    pool.schedule(pool.executor(), [&] { order += 'q'; });
    pool.schedule(executor, again);
  });
  ended.get_future().wait();
  is_over.count_down();
  CHECK(order == (is_allowed ? "ffffqff" : "qffffff"));
}

TEST_CASE("a follow-up that blocks does not hold back the functions that were deferred before it") {
  std::latch deferred_ran(1);
  std::promise<void> ended;
  ThreadPool pool({.active_max = GENERATE(1u, 2u)});
  pool.schedule(pool.executor(), [&] {
    FollowUp::allow();
    pool.schedule(pool.executor(), [&] { deferred_ran.count_down(); });
    pool.schedule(FollowUpExecutor(pool.executor()), [&] {
      const ThreadPool::Blocking blocking;
      deferred_ran.wait();
      ended.set_value();
    });
  });
  CHECK(ended.get_future().wait_for(std::chrono::seconds(30)) == std::future_status::ready);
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
