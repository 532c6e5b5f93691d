// The padding of a log counts toward its bounds.
#include "wal_world.hpp"

namespace libraft::test {

TEST_CASE("the log on disk stays within its bounds with one small command in flight") {
  static constexpr std::uint64_t kNewBytes = 128u << 10;
  static constexpr std::uint64_t kTrailingBytes = 64u << 10;
  // The first and the last file are in use only in part, and each file ends with a page of end markers.
  constexpr std::uint64_t kBytesMax = (kNewBytes + kTrailingBytes) * 8 / 7 + 3 * (32u << 10);
  WalWorld world(1, [](NodeOptions& options) {
    options.core.snapshot_after_bytes = kNewBytes;
    options.core.trailing_bytes_max = options.core.append_bytes_max = kTrailingBytes;
  });
  auto& leader = world.start();
  std::uint64_t most = 0;
  for (int i = 0; i < 300; ++i) {
    const auto done = leader.propose("c");
    REQUIRE(world.run_until([&] { return done->calls == 1; }));
    REQUIRE(done->is_done());
    std::uint64_t bytes = 0;
    for (const std::string& path : world.disk(leader).paths()) {
      if (path.ends_with(".wal")) bytes += world.disk(leader).contents(path)->size();
    }
    most = std::max(most, bytes);
  }
  CHECK(most >= kNewBytes);
  CHECK(most <= kBytesMax);
}

}  // namespace libraft::test
