#include "node/health/round_trips.hpp"

#include "support/catch.hpp"

#include <chrono>
#include <utility>
#include <vector>

using namespace std::chrono_literals;

namespace libraft::test {
namespace {

struct RoundTripFixture {
  static TimePoint at(Duration time) { return TimePoint{} + time; }
  static Entries entries(std::uint64_t first, std::uint64_t last) {
    std::vector<Entry> made;
    for (std::uint64_t index = first; index <= last; ++index) made.push_back({{{index}, {7}}, {}, {}});
    return Entries(std::move(made));
  }

  void append(std::uint64_t first, std::uint64_t last, TimePoint now) {
    Message message;
    message.route.to = {2};
    message.body = AppendEntries{{7}, {{first - 1}, {7}}, entries(first, last), {}, {}};
    times.on_sent(message, now);
  }
  void heartbeat(std::uint64_t match, TimePoint now) { append(match + 1, match, now); }
  void acknowledge(std::uint64_t match, TimePoint now, std::uint64_t term = 7) {
    Message message;
    message.route.from = {2};
    message.body = AppendEntriesReply{{term}, true, {match}, {}, {}, {}};
    times.on_received(message, now);
  }

  node::RoundTrips times;
};

}  // namespace

TEST_CASE_METHOD(RoundTripFixture, "a round trip lasts until the entries are acknowledged") {
  CHECK(times.of({2}) == Duration{});
  append(1, 5, at(10ms));
  append(6, 9, at(11ms));
  acknowledge(4, at(12ms));  // for an earlier message
  CHECK(times.of({2}) == Duration{});
  acknowledge(5, at(13ms));
  CHECK(times.of({2}) == 3ms);
}

TEST_CASE_METHOD(RoundTripFixture, "heartbeats and repeated entries are not measured") {
  append(1, 5, at(10ms));
  acknowledge(5, at(12ms));
  heartbeat(5, at(20ms));
  append(4, 5, at(21ms));
  acknowledge(5, at(29ms));
  CHECK(times.of({2}) == 2ms);
}

TEST_CASE_METHOD(RoundTripFixture, "a lost message does not make the next round trip long") {
  append(1, 5, at(0ms));
  append(6, 9, at(60s));
  acknowledge(5, at(60s + 1ms));
  acknowledge(9, at(60s + 2ms));
  CHECK(times.of({2}) == 2ms);
}

TEST_CASE_METHOD(RoundTripFixture, "replies of another term are not measured") {
  append(1, 3, at(0ms));
  acknowledge(3, at(1ms), 6);
  CHECK(times.of({2}) == Duration{});
}

}  // namespace libraft::test
