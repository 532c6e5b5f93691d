#include "transport/tcp/shared/fair_queue.hpp"

#include "support/catch.hpp"

#include <map>
#include <string>
#include <vector>

namespace libraft::test::fair_queue {
namespace {

using transport::FairQueue;

constexpr std::size_t kMebibyte = 1u << 20;

/// Pushes a frame whose bytes all are the number of its group.
bool push(FairQueue& queue, GroupId group, std::size_t bytes) {
  const Bytes frame(std::string(bytes, static_cast<char>(group.value)));
  return queue.push(group, {&frame, 1});
}

int group_of(const std::vector<Bytes>& frame) {
  return frame.at(0).view().at(0);
}

}  // namespace

TEST_CASE("groups get equal numbers of bytes from a fair queue, whatever the size of their frames") {
  FairQueue queue(64 * kMebibyte);
  for (int i = 0; i < 8; ++i) REQUIRE(push(queue, {1}, kMebibyte));
  for (int i = 0; i < 1024; ++i) REQUIRE(push(queue, {2}, 8192));
  std::vector<GroupId> relieved;
  std::map<int, std::size_t> sent;
  while (sent[1] < 4 * kMebibyte) {
    const std::vector<Bytes> frame = queue.pop(relieved);
    sent[group_of(frame)] += frame.front().size();
  }
  CHECK(sent[2] > 4 * kMebibyte * 95 / 100);
  CHECK(sent[2] <= 4 * kMebibyte);
  CHECK(relieved.empty());
}

TEST_CASE("the frames of a group leave a fair queue whole and in order") {
  FairQueue queue(kMebibyte);
  const std::vector<Bytes> first{Bytes("head"), Bytes(std::string(100'000, 'x'))};
  const std::vector<Bytes> second{Bytes("small")};
  REQUIRE(queue.push({1}, first));
  REQUIRE(queue.push({1}, second));
  std::vector<GroupId> relieved;
  CHECK(queue.pop(relieved) == first);
  CHECK(queue.pop(relieved) == second);
  CHECK(queue.empty());
  CHECK(queue.pop(relieved).empty());
}

TEST_CASE("busy groups stay within the bound of a fair queue, and leave room for a quiet one") {
  constexpr std::size_t kFrameBytes = 100'000;
  FairQueue queue(4 * kMebibyte);
  std::size_t held = 0;
  for (std::uint64_t group = 1; group <= 100; ++group) {
    while (push(queue, {group}, kFrameBytes)) held += kFrameBytes;
  }
  CHECK(held > 3 * kMebibyte - kFrameBytes);
  CHECK(held <= 3 * kMebibyte + kFrameBytes);
  for (int i = 0; i < 10; ++i) CHECK(push(queue, {101}, 1000));
  for (std::uint64_t group = 102; push(queue, {group}, 1000); ++group) held += 1000;
  CHECK(held <= 4 * kMebibyte);
}

TEST_CASE("a fair queue takes one frame that is larger than its bound") {
  FairQueue queue(1000);
  CHECK(push(queue, {1}, 5000));
  CHECK_FALSE(push(queue, {2}, 5000));
}

TEST_CASE("a fair queue relieves each refused group once, also one without frames") {
  FairQueue queue(1000);
  REQUIRE(push(queue, {1}, 5000));
  REQUIRE_FALSE(push(queue, {1}, 5000));
  REQUIRE_FALSE(push(queue, {2}, 5000));
  REQUIRE_FALSE(push(queue, {2}, 5000));
  std::vector<GroupId> relieved;
  SECTION("in its turn") {
    while (!queue.empty()) static_cast<void>(queue.pop(relieved));
  }
  SECTION("when all frames are dropped") {
    queue.clear(relieved);
  }
  CHECK(relieved == std::vector<GroupId>{{1}, {2}});
  CHECK(push(queue, {2}, 5000));
}

}  // namespace libraft::test::fair_queue
