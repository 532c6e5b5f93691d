// core/progress, core/inflight_window: what may be sent to a follower.
#include "core/progress.hpp"

#include "support/catch.hpp"

using namespace libraft;
using namespace libraft::core;

namespace {

base::CoreSettings options(std::size_t messages, std::size_t bytes = 1u << 20) {
  base::CoreSettings result;
  result.in_flight_messages_max = messages;
  result.in_flight_bytes_max = bytes;
  return result;
}

Progress replicating(std::uint64_t match) {
  Progress progress({match + 1}, {});
  progress.accepted({match}, {match});
  return progress;
}

}  // namespace

TEST_CASE("a probe sends one append and waits for the answer") {
  Progress progress({5}, {});
  REQUIRE(progress.state() == ProgressState::probe);
  CHECK(progress.can_send(options(8)));
  progress.sent({7}, 10);
  CHECK_FALSE(progress.can_send(options(8)));
  CHECK(progress.next() == LogIndex{5});
  CHECK(progress.accepted({7}, {7}));
  CHECK(progress.state() == ProgressState::replicate);
  CHECK(progress.match() == LogIndex{7});
  CHECK(progress.next() == LogIndex{8});
}

TEST_CASE("a probe is repeated only if the follower refuses a loss check") {
  Progress progress = replicating(4);
  for (std::uint64_t index = 5; index <= 8; ++index) progress.sent({index}, 10);
  REQUIRE(progress.refused({5}, {4}));
  progress.sent({6}, 10);
  CHECK_FALSE(progress.refused({7}, {4}));  // of an append from before
  progress.heartbeat_sent();
  CHECK_FALSE(progress.accepted({4}, {8}));  // the heartbeat has overtaken the probe
  CHECK_FALSE(progress.can_send(options(8)));
  CHECK(progress.refused({6}, {4}));
  CHECK(progress.next() == LogIndex{5});
  CHECK(progress.can_send(options(8)));
  progress.sent({5}, 10);
  CHECK(progress.accepted({5}, {8}));
  CHECK(progress.state() == ProgressState::replicate);
}

TEST_CASE("the window opens only when the probe is acknowledged") {
  Progress progress({5}, {});
  progress.sent({7}, 10);
  CHECK(progress.accepted({4}, {9}));
  CHECK_FALSE(progress.can_send(options(8)));
  CHECK(progress.accepted({7}, {9}));
  CHECK(progress.state() == ProgressState::replicate);
}

TEST_CASE("after a reported loss, the leader continues behind the entries that have arrived") {
  Progress progress = replicating(4);
  for (std::uint64_t index = 5; index <= 8; ++index) progress.sent({index}, 10);
  progress.loss_reported();
  CHECK(progress.accepted({5}, {8}));
  CHECK_FALSE(progress.can_send(options(8)));
  CHECK(progress.refused({8}, {6}));
  CHECK(progress.next() == LogIndex{7});
}

TEST_CASE("a follower that has everything gets appends without waiting for replies again") {
  Progress progress = replicating(4);
  progress.become_probe();
  CHECK_FALSE(progress.accepted({4}, {4}));
  CHECK(progress.state() == ProgressState::replicate);
}

TEST_CASE("appends do not wait for replies as far as the window allows") {
  Progress progress = replicating(4);
  progress.sent({5}, 10);
  progress.sent({6}, 10);
  CHECK(progress.next() == LogIndex{7});
  CHECK_FALSE(progress.can_send(options(2)));
  CHECK(progress.can_send(options(3)));
  CHECK_FALSE(progress.can_send(options(3, 20)));
  CHECK(progress.can_send(options(3, 21)));
  progress.accepted({5}, {5});
  CHECK(progress.can_send(options(2)));
}

TEST_CASE("a refusal moves next back, never below match") {
  Progress progress = replicating(4);
  progress.sent({9}, 10);
  CHECK(progress.refused({9}, {2}));
  CHECK(progress.state() == ProgressState::probe);
  CHECK(progress.next() == LogIndex{5});
}

TEST_CASE("a late refusal changes nothing") {
  Progress progress = replicating(4);
  CHECK_FALSE(progress.refused({4}, {0}));
  Progress probing({9}, {});
  CHECK_FALSE(probing.refused({5}, {1}));
  CHECK(probing.next() == LogIndex{9});
  CHECK(probing.refused({8}, {6}));
  CHECK(probing.next() == LogIndex{7});
}

TEST_CASE("a refusal always moves next, so that probing ends") {
  Progress probing({9}, {});
  CHECK(probing.refused({8}, {8}));
  CHECK(probing.next() == LogIndex{8});
}

TEST_CASE("match never falls") {
  Progress progress = replicating(7);
  CHECK_FALSE(progress.accepted({3}, {3}));
  CHECK(progress.match() == LogIndex{7});
}

TEST_CASE("a refusal proves a loss only if it echoes a round that began after the acknowledgement") {
  Progress progress = replicating(7);
  CHECK_FALSE(progress.is_loss_proven(9));  // nothing was suspected
  progress.suspect_loss(4);
  CHECK_FALSE(progress.is_loss_proven(3));
  CHECK(progress.is_loss_proven(4));
  progress.accepted({8}, {8});  // learned after the round began
  CHECK_FALSE(progress.is_loss_proven(4));
}

TEST_CASE("after a loss only new acknowledgements count") {
  Progress progress = replicating(7);
  progress.suspect_loss(4);
  progress.entries_lost({3}, 5);
  CHECK(progress.match() == LogIndex{});
  CHECK(progress.next() == LogIndex{4});
  CHECK(progress.state() == ProgressState::probe);
  CHECK_FALSE(progress.is_current(4));
  CHECK(progress.is_current(5));
}

TEST_CASE("a follower that gets a snapshot gets no entries until it has what the snapshot covers") {
  Progress progress({5}, {});
  SnapshotMeta meta;
  meta.last = {{20}, {3}};
  progress.become_snapshot(meta, {}, {});
  CHECK_FALSE(progress.can_send(options(8)));
  CHECK_FALSE(progress.refused({4}, {0}));
  progress.accepted({19}, {19});
  CHECK(progress.state() == ProgressState::snapshot);
  progress.accepted({20}, {20});
  CHECK(progress.state() == ProgressState::probe);
  CHECK(progress.next() == LogIndex{21});
}

TEST_CASE("appends are stalled if none arrives between two heartbeats") {
  Progress progress = replicating(4);
  CHECK_FALSE(progress.is_stalled());
  progress.sent({5}, 1);
  progress.sent({6}, 1);
  progress.accepted({5}, {5});
  CHECK_FALSE(progress.is_stalled());
  progress.heartbeat_sent();
  CHECK(progress.is_stalled());
}
