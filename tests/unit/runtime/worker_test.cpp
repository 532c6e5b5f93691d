// The loop of a host.
#include "threads/worker.hpp"

#include "support/catch.hpp"
#include "support/latch.hpp"

#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace libraft::threads::worker_test {

/// Takes functions instead of calls.
class Doer final : public Worker::Actor {
 public:
  explicit Doer(Worker& worker) : worker_(worker) {}
  ~Doer() override { finish(); }
  Doer(const Doer&) = delete;
  Doer& operator=(const Doer&) = delete;

  [[nodiscard]] Worker::Call call(std::function<void()> function) {
    const std::lock_guard lock(mutex_);
    return {this, [](Actor&, void* kept) { (*static_cast<std::function<void()>*>(kept))(); },
            &functions_.emplace_back(std::move(function))};
  }
  void post(std::function<void()> function) { worker_.post(call(std::move(function))); }
  void finish() {
    while (!worker_.wait_for_calls(*this)) worker_.wait_for_jobs(*this);
  }

 private:
  Worker& worker_;
  std::mutex mutex_;
  std::list<std::function<void()>> functions_;
};

struct OneWorker {
  Worker worker{std::make_shared<ThreadPool>(ThreadPool::Options())};
};

TEST_CASE_METHOD(OneWorker, "the timers of a worker end in the order of their last deadlines") {
  struct Alarm final : Job {
    void run() noexcept override { ring(); }
    std::function<void()> ring;
    TimerQueue::Timer timer;
  };
  std::vector<Alarm> alarms(4);
  std::string order;
  test::Latch rung(2);
  Doer doer(worker);
  doer.post([&] {
    const TimePoint now(worker.now().time_since_epoch());
    for (std::size_t i = 0; i < alarms.size(); ++i) {
      alarms[i].ring = [&, i] {
        order += std::to_string(i);
        rung.count_down();
      };
      worker.timers().arm(alarms[i].timer, now + std::chrono::milliseconds(i), alarms[i]);
    }
    worker.timers().arm(alarms[0].timer, now + std::chrono::milliseconds(5), alarms[0]);
    worker.timers().arm(alarms[1].timer, kNever, alarms[1]);
    worker.timers().cancel(alarms[2].timer);
  });
  rung.wait();
  doer.finish();
  CHECK(order == "30");
}

TEST_CASE_METHOD(OneWorker, "a call that is posted in order does not overtake one from another thread") {
  std::string order;
  Doer first(worker);
  Doer doer(worker);
  first.post([&] {
    std::thread([&] { worker.post_in_order(doer.call([&] { order += "1"; })); }).join();
    worker.post_in_order(doer.call([&] { order += "2"; }));
  });
  first.finish();
  doer.finish();
  CHECK(order == "12");
}

TEST_CASE_METHOD(OneWorker, "the calls of an actor share a visit, and a busy actor lets the others have theirs") {
  std::string order;
  Doer first(worker);
  Doer second(worker);
  Doer starter(worker);
  std::function<void()> again = [&] {
    order += 'r';
    if (order.size() < 9) first.post(again);
  };
  starter.post([&] {
    first.post([&] { order += 'a'; });
    second.post([&] { order += 'B'; });
    first.post(again);
  });
  starter.finish();
  first.finish();
  second.finish();
  CHECK(order == "arrrrBrrr");
}

TEST_CASE_METHOD(OneWorker, "the calls of each thread keep their order") {
  constexpr std::size_t kThreads = 4;
  constexpr int kCalls = 2000;
  std::vector<int> next(kThreads);
  int misplaced = 0;
  Doer actor(worker);
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (std::size_t thread = 0; thread < kThreads; ++thread) {
    threads.emplace_back([&, thread] {
      for (int i = 0; i < kCalls; ++i) actor.post([&, thread, i] { misplaced += next[thread]++ == i ? 0 : 1; });
    });
  }
  for (std::thread& thread : threads) thread.join();
  actor.finish();
  CHECK(misplaced == 0);
  CHECK(next == std::vector<int>(kThreads, kCalls));
}

TEST_CASE_METHOD(OneWorker, "short jobs that block hold up neither the calls nor the jobs behind them") {
  constexpr int kBlocked = 5;
  test::Latch is_over(1);
  test::Latch has_passed(1);
  int ended = 0;
  Doer actor(worker);
  actor.post([&] {
    for (int i = 0; i < kBlocked; ++i)
      worker.run_short({actor.call([&] { is_over.wait(); }), actor.call([&] { ++ended; })});
    worker.run_short({actor.call([] {}), actor.call([&] { has_passed.count_down(); })});
  });
  has_passed.wait();
  CHECK_FALSE(worker.wait_for_calls(actor));
  CHECK(ended == 0);
  is_over.count_down();
  actor.finish();
  CHECK(ended == kBlocked);
}

TEST_CASE_METHOD(OneWorker, "a call that throws costs no other call, and an actor that has ended gets none") {
  std::string order;
  test::Latch is_over(1);
  Doer actor(worker);
  actor.post([] { throw std::runtime_error("a bug"); });
  actor.post([&] {
    order += 'a';
    worker.run_long({actor.call([&] { is_over.wait(); }), actor.call([&] { order += 'd'; })});
    actor.post([&] { order += 'b'; });
    Worker::end(actor);
  });
  CHECK_FALSE(worker.wait_for_calls(actor));
  is_over.count_down();
  actor.finish();
  CHECK(order == "a");
}

}  // namespace libraft::threads::worker_test
