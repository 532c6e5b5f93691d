// The containers that keep a node small.
#include "base/memory/boxed.hpp"
#include "base/memory/queue.hpp"
#include "support/catch.hpp"

#include <deque>
#include <memory>
#include <random>
#include <string>
#include <vector>

namespace libraft::base {

TEST_CASE("a queue behaves like a deque") {
  std::minstd_rand random(GENERATE(1u, 2u, 3u));
  Queue<std::string> queue;
  std::deque<std::string> model;
  for (int step = 0; step < 5000; ++step) {
    const bool grows = step / 500 % 2 == 0;
    const auto choice = random() % 10;
    if (model.empty() || choice < (grows ? 6u : 3u)) {
      queue.push_back(std::to_string(step));
      model.push_back(std::to_string(step));
    } else if (choice == 9) {
      queue.pop_back();
      model.pop_back();
    } else {
      queue.pop_front();
      model.pop_front();
    }
    if (step % 700 == 699) {
      const auto is_erased = [](const std::string& text) { return text.back() != '7'; };
      queue.erase_if(is_erased);
      std::erase_if(model, is_erased);
    }
    const Queue<std::string> copy = queue;
    REQUIRE(copy == queue);
    REQUIRE(queue.empty() == model.empty());
    REQUIRE(std::deque(queue.begin(), queue.end()) == model);
  }
}

TEST_CASE("a queue releases an element when it drops it") {
  const auto held = std::make_shared<int>();
  Queue<std::shared_ptr<int>> queue;
  queue.push_back(held);
  queue.push_back(nullptr);
  queue.pop_front();
  CHECK(held.use_count() == 1);
}

TEST_CASE("the next vector gets the memory of an emptied one, unless that is large") {
  struct Item {
    char byte = 0;
  };
  const std::size_t size = GENERATE(100u, 3u << 20);
  std::vector<Item> first;
  borrow(first).resize(size);
  recycle(first);
  CHECK(first.capacity() == 0);
  std::vector<Item> second;
  CHECK(borrow(second).empty());
  CHECK(second.capacity() == (size == 100 ? 100 : 0));
}

TEST_CASE("a thread keeps no more vectors than it has asked for") {
  struct Item {
    char byte = 0;
  };
  std::vector<Item> own;
  std::vector<Item> foreign(200);
  borrow(own).resize(100);
  recycle(own);
  recycle(foreign);
  CHECK(borrow(own).capacity() == 100);
  CHECK(borrow(foreign).capacity() == 0);
}

TEST_CASE("rare bursts do not make all spare vectors large") {
  struct Item {
    char byte = 0;
  };
  constexpr std::size_t kBurst = 1000;
  std::vector<std::vector<Item>> buffers(50);
  for (std::size_t round = 0; round < 10'000; ++round) {
    for (std::vector<Item>& buffer : buffers) borrow(buffer).resize(1);
    // The bursts come to each of the buffers in turn, twice.
    if (round % 100 == 0) buffers[round / 100 % buffers.size()].resize(kBurst);
    for (std::vector<Item>& buffer : buffers) recycle(buffer);
  }
  std::size_t kept = 0;
  std::size_t large = 0;
  for (std::vector<Item>& buffer : buffers) {
    kept += borrow(buffer).capacity() != 0 ? 1u : 0u;
    large += buffer.capacity() >= kBurst ? 1u : 0u;
  }
  CHECK(kept >= buffers.size() - 1);
  CHECK(large <= 2);
}

TEST_CASE("leases that overlap get objects of their own, and later ones find them cleared") {
  {
    const Lease<std::string> outer;
    const Lease<std::string> inner;
    *outer = std::string(100, 'o');
    CHECK((*inner).empty());
  }
  const Lease<std::string> later;
  CHECK((*later).empty());
  CHECK((*later).capacity() >= 100);
}

TEST_CASE("a copy of a boxed value is a value of its own") {
  Boxed<std::string> original;
  CHECK(original == Boxed<std::string>());
  original.emplace("a");
  Boxed<std::string> copy = original;
  CHECK(copy == original);
  *copy = "b";
  CHECK(*original == "a");
  CHECK(copy != original);
  copy.reset();
  CHECK(copy != original);
}

}  // namespace libraft::base
