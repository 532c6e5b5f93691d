// The queue that passes work between threads.
#include "base/mailbox.hpp"

#include "support/catch.hpp"

#include <atomic>
#include <memory>
#include <numeric>
#include <thread>
#include <vector>

namespace libraft::test {
namespace {

/// Only counts what is posted.
struct PostCounter final : Runtime, Job {
  [[nodiscard]] TimePoint now() const noexcept override { return {}; }
  void post(Job&) override { ++posts; }
  void submit(Lane, Job&) override {}
  void arm(TimePoint, Job&) override {}
  void run() noexcept override {}
  int posts = 0;
};

}  // namespace

TEST_CASE("a mailbox loses no item, keeps the order of a thread, and wakes its taker once for each turn") {
  base::Mailbox<int> mailbox;
  std::vector<int> expected(20000);
  std::iota(expected.begin(), expected.end(), 0);
  std::atomic<int> wake_ups = 0;
  std::thread other([&] {
    for (const int value : expected) {
      if (mailbox.put(int{value}).begins_turn) ++wake_ups;
    }
  });
  std::vector<int> taken;
  int turns = 0;
  while (taken.size() < expected.size()) {
    while (wake_ups == turns) std::this_thread::yield();
    ++turns;
    std::vector<int> batch;
    mailbox.take(batch);
    taken.insert(taken.end(), batch.begin(), batch.end());
  }
  other.join();
  CHECK(taken == expected);
  CHECK(wake_ups == turns);
}

TEST_CASE("the turn of a mailbox goes on while items arrive within it") {
  base::Mailbox<int> mailbox;
  std::vector<int> first;
  std::vector<int> second;
  CHECK(mailbox.put(1).begins_turn);
  mailbox.take_within_turn(first);
  CHECK(!mailbox.put(2).begins_turn);
  CHECK(!mailbox.end_turn());
  mailbox.take_within_turn(second);
  CHECK(mailbox.end_turn());
  CHECK(mailbox.put(3).begins_turn);
  CHECK(first == std::vector{1});
  CHECK(second == std::vector{2});
}

TEST_CASE("a closed mailbox hands over what waits, leaves new items to their owner, and posts nothing") {
  PostCounter counter;
  base::Mailbox<std::unique_ptr<int>> mailbox(counter, counter);
  CHECK(mailbox.put(std::make_unique<int>(1)).is_accepted);
  CHECK(mailbox.put_last(std::make_unique<int>(2)).is_accepted);
  std::vector<std::unique_ptr<int>> taken;
  mailbox.take(taken);
  CHECK(taken.size() == 2);
  auto late = std::make_unique<int>(3);
  CHECK(!mailbox.try_put(late, 0).is_accepted);
  CHECK(late != nullptr);
  CHECK(counter.posts == 1);
}

}  // namespace libraft::test
