// How the window of a snapshot transfer adapts to a link.
#include "core/snapshot_window.hpp"

#include "support/catch.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <limits>

namespace libraft::test {
namespace {

using core::SnapshotWindow;
using Seconds = std::chrono::duration<double>;

struct ModelLink {
  double bytes_per_second = 0;
  Seconds round_trip{};
};

struct WindowRun {
  double link_share = 0;  ///< the speed of the transfer, relative to that of the link
  Seconds longest_silence{};
  std::size_t most_parts = 0;
  std::uint64_t most_bytes = 0;
};

/// Sends `size` bytes over a link without loss, whose queue has no bound.
WindowRun run_window(SnapshotWindow& window, const base::CoreSettings& options, const ModelLink& link,
                     std::uint64_t size) {
  struct Part {
    std::uint64_t end;
    Seconds answered_at;
  };
  const auto time_point = [](Seconds time) { return TimePoint{} + std::chrono::duration_cast<Duration>(time); };
  WindowRun run;
  std::deque<Part> in_flight;
  Seconds now{};
  Seconds link_free_at{};
  for (std::uint64_t sent = 0, stored = 0; stored < size; in_flight.pop_front()) {
    while (sent < size && window.has_room(options, stored)) {
      const std::uint64_t bytes = std::min<std::uint64_t>(window.part_bytes(options), size - sent);
      REQUIRE(bytes <= options.snapshot_chunk_bytes);
      sent += bytes;
      window.sent(options, stored, sent, time_point(now));
      link_free_at = std::max(link_free_at, now) + Seconds(static_cast<double>(bytes) / link.bytes_per_second);
      in_flight.push_back({sent, link_free_at + link.round_trip});
    }
    run.most_parts = std::max(run.most_parts, in_flight.size());
    run.most_bytes = std::max(run.most_bytes, sent - stored);
    run.longest_silence = std::max(run.longest_silence, in_flight.front().answered_at - now);
    now = in_flight.front().answered_at;
    stored = in_flight.front().end;
    window.acknowledged(options, stored, time_point(now));
  }
  run.link_share = static_cast<double>(size) / now.count() / link.bytes_per_second;
  return run;
}

WindowRun run_window(const base::CoreSettings& options, const ModelLink& link, std::uint64_t size) {
  SnapshotWindow window(options);
  return run_window(window, options, link, size);
}

}  // namespace

TEST_CASE("a snapshot fills slow, fast and long links, and no part takes long enough to count as lost") {
  const base::CoreSettings options;
  for (const double mbit : {1, 2, 10, 100, 1000}) {
    for (const double round_trip : {0.0001, 0.02, 0.1}) {
      CAPTURE(mbit, round_trip);
      const ModelLink link{mbit * 1e6 / 8, Seconds(round_trip)};
      const WindowRun run = run_window(options, link, static_cast<std::uint64_t>(link.bytes_per_second * 20));
      CHECK(run.link_share > 0.9);
      CHECK(run.longest_silence < options.election_timeout / 2);
    }
  }
}

TEST_CASE("the window of a snapshot stays within the bounds on parts and bytes") {
  const ModelLink link{1e10, Seconds(0.02)};
  base::CoreSettings options;
  CHECK(run_window(options, link, 1u << 30).most_bytes == options.in_flight_bytes_max);
  options.snapshot_chunk_bytes = 1u << 20;
  CHECK(run_window(options, link, 1u << 30).most_bytes == options.in_flight_bytes_max);
  options.in_flight_bytes_max = 1;
  CHECK(run_window(options, link, 1u << 30).most_parts == 4);
  options.snapshot_chunks_in_flight_max = 1;
  const WindowRun single = run_window(options, link, 1u << 30);
  CHECK(single.most_parts == 1);
  CHECK(single.most_bytes == options.snapshot_chunk_bytes);
  options.snapshot_chunks_in_flight_max = std::numeric_limits<std::size_t>::max();
  options.snapshot_chunk_bytes = options.in_flight_bytes_max = std::numeric_limits<std::size_t>::max();
  CHECK(run_window(options, link, 1u << 30).most_parts > 0);
}

TEST_CASE("the window of a snapshot shrinks when its link becomes slow") {
  const base::CoreSettings options;
  SnapshotWindow window(options);
  const std::uint64_t first = window.bytes();
  std::uint64_t stored = 0;
  TimePoint now{};
  const auto round = [&](Duration round_trip) {
    std::uint64_t sent = stored;
    while (window.has_room(options, stored)) {
      sent += window.part_bytes(options);
      window.sent(options, stored, sent, now);
    }
    now += round_trip;
    stored = sent;
    window.acknowledged(options, stored, now);
    return window.bytes();
  };
  const std::chrono::milliseconds soon(1);
  CHECK(round(soon) == 4 * first);
  CHECK(round(soon) == 16 * first);
  CHECK(round(options.election_timeout / 3) == 8 * first);
  // A follower of an older release takes only four parts at a time, and refuses the others.
  window.lost(options);
  CHECK(window.bytes() == 4 * first);
  CHECK(round(soon) == 5 * first);
}

}  // namespace libraft::test
