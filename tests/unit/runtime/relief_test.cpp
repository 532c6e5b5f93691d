// When the only active thread of the pool blocks, another one must take over as soon as there is work for it.
#include "threads/relief_policy.hpp"
#include "threads/thread_pool.hpp"

#include "support/catch.hpp"
#include "support/latch.hpp"

#include <asio/local/connect_pair.hpp>
#include <asio/local/stream_protocol.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <thread>

namespace libraft::threads {
namespace {

using namespace std::chrono_literals;

/// Functions that a thread calls before and inside its blocking section.
struct Hooks {
  std::function<void()> before = [] {};
  std::function<void()> inside = [] {};
};

/// A pool whose only active thread can be blocked until the test ends.
class StuckPool {
 public:
  /// By default, the delay is so long that only the event under test can wake a thread.
  explicit StuckPool(std::chrono::nanoseconds delay = 24h) : pool({.active_max = 1, .relief_delay_max = delay}) {}
  ~StuckPool() { end_.set_value(); }

  /// Returns when one more thread blocks.
  void block(Relief relief, const Hooks& hooks = {}) {
    while (pool.activity().active_threads > 1) std::this_thread::yield();  // the second thread begins to rest
    const auto blocks = std::make_shared<std::promise<void>>();
    pool.schedule(pool.executor(), [relief, hooks, blocks, ended = ended_] {
      hooks.before();
      const ThreadPool::Blocking blocking(relief);
      hooks.inside();
      blocks->set_value();
      ended.wait();
    });
    blocks->get_future().wait();
  }

  /// Returns a function for the pool. has_run() waits for it.
  [[nodiscard]] auto probe() {
    return [this](auto...) { run_.set_value(); };
  }
  [[nodiscard]] bool has_run(std::chrono::milliseconds patience = 60s) const {
    return ran_.wait_for(patience) == std::future_status::ready;
  }

 private:
  std::promise<void> run_;
  const std::future<void> ran_ = run_.get_future();
  std::promise<void> end_;
  const std::shared_future<void> ended_ = end_.get_future();

 public:
  ThreadPool pool;  // last, because its threads use the other members
};

#if defined(__linux__)
TEST_CASE("no thread wakes without a reason") {
  StuckPool stuck;
  stuck.block(GENERATE(Relief::on_input, Relief::after_delay));
  asio::post(stuck.pool.executor(), stuck.probe());
  CHECK_FALSE(stuck.has_run(20ms));
  stuck.pool.wake();
  CHECK(stuck.has_run());
}
#endif

TEST_CASE("work that was scheduled just before a long job does not wait for it") {
  StuckPool stuck;
  stuck.block(Relief::on_input, {.before = [&stuck] {
                std::thread([&] { stuck.pool.schedule(stuck.pool.executor(), stuck.probe()); }).join();
              }});
  CHECK(stuck.has_run());
}

TEST_CASE("scheduled work does not wait for a blocked thread") {
  StuckPool stuck;
  stuck.block(GENERATE(Relief::at_once, Relief::on_input, Relief::after_delay));
  stuck.pool.schedule(stuck.pool.executor(), stuck.probe());
  CHECK(stuck.has_run());
}

TEST_CASE("input on a watched socket does not wait for a blocked thread") {
  StuckPool stuck;
  asio::local::stream_protocol::socket reader(stuck.pool.executor());
  asio::local::stream_protocol::socket writer(stuck.pool.executor());
  asio::local::connect_pair(reader, writer);
  stuck.pool.watch(reader.native_handle());
  reader.async_wait(asio::socket_base::wait_read, stuck.probe());
  stuck.block(Relief::on_input);
  writer.write_some(asio::buffer("x", 1));
  CHECK(stuck.has_run());
}

TEST_CASE("a timer expires although the active thread stays blocked") {
  StuckPool stuck(ThreadPool::Options{}.relief_delay_max);
  stuck.block(GENERATE(Relief::on_input, Relief::after_delay));
  asio::steady_timer timer(stuck.pool.executor(), 0s);
  timer.async_wait(stuck.probe());
  CHECK(stuck.has_run());
}

TEST_CASE("unwatched work does not wait for a long job") {
  StuckPool stuck;
  const ThreadPool::Unwatched unwatched(stuck.pool);
  stuck.block(Relief::on_input);
  asio::post(stuck.pool.executor(), stuck.probe());
  CHECK(stuck.has_run());
}

TEST_CASE("a section inside another one ends the delay") {
  StuckPool stuck;
  stuck.block(Relief::after_delay, {.inside = [] { const ThreadPool::Blocking inner; }});
  asio::post(stuck.pool.executor(), stuck.probe());
  CHECK(stuck.has_run());
}

TEST_CASE("the delays of many blocked threads do not add up") {
  StuckPool stuck;
  // Leaves resting threads behind. Without them, the pool would start a thread for each section, without a delay.
  {
    constexpr int kThreads = 6;
    const auto all = std::make_shared<test::Latch>(kThreads + 1);
    const auto ended = std::make_shared<test::Latch>(kThreads);
    for (int i = 0; i < kThreads; ++i) {
      asio::post(stuck.pool.executor(), [all, ended] {
        {
          const ThreadPool::Blocking blocking;
          all->arrive_and_wait();
        }
        ended->count_down();
      });
    }
    all->arrive_and_wait();
    ended->wait();
  }
  for (int i = 0; i < 3; ++i) stuck.block(Relief::after_delay);
  asio::post(stuck.pool.executor(), stuck.probe());
  CHECK(stuck.has_run());
}

/// The policy of a lane whose last job took `took`, with a new job in the queue.
ReliefPolicy after_job(std::chrono::nanoseconds took) {
  ReliefPolicy policy;
  policy.on_finished(took);
  policy.on_scheduled({.active_threads = 1, .functions_run = 100});
  return policy;
}

TEST_CASE("a short job wakes no thread") {
  CHECK(after_job(1us).choose({.active_threads = 1, .functions_run = 101}) == Relief::after_delay);
}

TEST_CASE("a long job yields until no other function waits") {
  ReliefPolicy policy = after_job(1ms);
  CHECK(policy.choose({.active_threads = 1, .functions_run = 101}) == std::nullopt);
  CHECK(policy.choose({.active_threads = 1, .functions_run = 104}) == std::nullopt);
  CHECK(policy.choose({.active_threads = 1, .functions_run = 105}) == Relief::on_input);
}

TEST_CASE("a long job does not yield on a busy pool") {
  CHECK(after_job(1ms).choose({.active_threads = 1, .functions_run = 120}) == Relief::at_once);
  CHECK(after_job(1ms).choose({.active_threads = 2, .functions_run = 101}) == Relief::at_once);
}

TEST_CASE("one short job does not make a lane count as fast") {
  ReliefPolicy policy = after_job(1ms);
  policy.on_finished(1us);
  CHECK(policy.choose({.active_threads = 1, .functions_run = 101}) == std::nullopt);
}

}  // namespace
}  // namespace libraft::threads
