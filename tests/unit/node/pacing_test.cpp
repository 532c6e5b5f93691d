// The pauses of a snapshot.
#include "node/snapshot/pacing.hpp"

#include "support/catch.hpp"

#include <chrono>

namespace libraft::test::pacing {

using namespace std::chrono_literals;

constexpr std::uint64_t kSavedBytes = 100u << 20;

/// A node whose writes usually take a millisecond, and that has just begun a save.
struct PacedNode {
  PacedNode() {
    write(200, 1ms);
    pacing.begin_save();
  }
  void write(int count, Duration each, std::uint64_t bytes = 100) {
    for (int i = 0; i < count; ++i) {
      ++last.value;
      pacing.on_write(now, last, bytes);
      now += each;
      pacing.on_persisted(now, last);
    }
  }
  [[nodiscard]] Duration pause(std::uint64_t saved_bytes = kSavedBytes) const {
    return pacing.pause_after(now, 1ms, saved_bytes);
  }

  node::Pacing pacing;
  TimePoint now{1h};
  PersistId last;
};

TEST_CASE_METHOD(PacedNode,
                 "a save pauses longer while writes are slow, up to a limit, and shorter when they recover") {
  write(1, 1ms);
  const Duration first = pause();
  write(10, 2ms);
  CHECK(pause() > first);
  write(1000, 2ms);
  CHECK(pause() == 19ms);
  write(1000, 1ms);
  CHECK(pause() == 100us);
}

TEST_CASE_METHOD(PacedNode, "a save pauses longer while its pauses end late, although the writes are fast") {
  write(1000, 1ms);
  for (int i = 0; i < 100; ++i) pacing.on_paused(i % 2 == 0 ? 0ms : 2ms);
  CHECK(pause() == 39ms);
  for (int i = 0; i < 1000; ++i) pacing.on_paused(50us);
  CHECK(pause() == 100us);
}

TEST_CASE_METHOD(PacedNode, "a save makes no pause if it is small, if the log is idle, or if the log grows fast") {
  CHECK(pause() == 0ms);
  write(1, 2ms);
  REQUIRE(pause() > 0ms);
  CHECK(pause(1u << 19) == 0ms);
  now += 1s;
  CHECK(pause() == 0ms);
  write(1, 2ms, kSavedBytes / 6);
  CHECK(pause() > 0ms);
  write(1, 2ms, kSavedBytes / 6);
  CHECK(pause() == 0ms);
}

TEST_CASE_METHOD(PacedNode, "saves hurry until one has covered the entry that a request waits for") {
  pacing.hurry_from(now + 10ms, {7});
  write(1, 2ms);
  CHECK(pause() > 0ms);
  write(5, 2ms);
  CHECK(pause() == 0ms);
  pacing.end_save({6});
  pacing.begin_save();
  CHECK(pause() == 0ms);
  pacing.end_save({7});
  pacing.begin_save();
  CHECK(pause() > 0ms);
}

}  // namespace libraft::test::pacing
