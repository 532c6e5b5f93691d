// When the only active thread of the pool blocks, another one must take over as soon as there is work for it.
#include "threads/thread_pool.hpp"
#include "threads/worker.hpp"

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
    while (pool.active_threads() > 1) std::this_thread::yield();  // the second thread begins to rest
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

/// Its long job blocks until a function of the pool has run.
struct WaitingActor final : Worker::Actor {
  ~WaitingActor() override = default;

  std::promise<void> other_has_run;
  std::promise<void> done;
};

TEST_CASE("a long job of a worker does not hold up what its turn has scheduled after it") {
  const auto pool = std::make_shared<ThreadPool>(ThreadPool::Options{.active_max = 1, .relief_delay_max = 24h});
  Worker worker(pool);
  WaitingActor actor;
  while (pool->active_threads() > 1) std::this_thread::yield();
  const auto wait = [](Worker::Actor& self, void*) {
    static_cast<WaitingActor&>(self).other_has_run.get_future().wait();
  };
  const auto end = [](Worker::Actor& self, void*) { static_cast<WaitingActor&>(self).done.set_value(); };
  // A chain of one link runs while the job yields. A long one needs the other thread.
  std::function<void(int)> chain = [&](int links) {
    if (links == 0) return actor.other_has_run.set_value();
    pool->schedule(pool->executor(), [&chain, links] { chain(links - 1); });
  };
  const int links = GENERATE(1, 20);
  pool->schedule(worker.executor(), [&] {
    worker.run_long({{&actor, wait}, {&actor, end}});
    chain(links);
  });
  CHECK(actor.done.get_future().wait_for(60s) == std::future_status::ready);
  CHECK(worker.wait_for_calls(actor));
}

}  // namespace
}  // namespace libraft::threads
