// How a router gathers commands.
#include "routing/command_queue.hpp"

#include "support/catch.hpp"

#include <string>

namespace libraft::routing {

TEST_CASE("routed commands leave by group, beginning with the oldest one") {
  CommandQueue queue;
  IncomingCall incoming;
  incoming.call.data = Bytes(std::string(2u << 20, 'x'));
  for (const std::uint64_t group : {9u, 3u, 9u}) {
    incoming.call.group = {group};
    ++incoming.call.id;
    queue.add(IncomingCall(incoming), TimePoint(Duration(incoming.call.id)));
  }
  CHECK(queue.is_full());
  const std::vector<IncomingCall> calls = queue.take();
  REQUIRE(calls.size() == 2);
  CHECK(calls[0].call.id == 1);
  CHECK(calls[1].call.id == 3);
  CHECK(queue.groups() == 1);
  CHECK(queue.since() == TimePoint(Duration(2)));
  CHECK_FALSE(queue.is_full());
}

TEST_CASE("commands stop lingering for a while if none of them meet") {
  LingerTrial trial;
  for (int i = 0; i < 1024; ++i) trial.note(i % 4 == 0 ? 2 : 1, true);
  CHECK_FALSE(trial.is_paused());
  for (int i = 0; i < 128; ++i) trial.note(1, true);
  CHECK(trial.is_paused());
  for (int i = 0; i < 256; ++i) trial.note(1, false);
  CHECK_FALSE(trial.is_paused());
}

}  // namespace libraft::routing
