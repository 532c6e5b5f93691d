// How the parts of a snapshot travel: several at a time, continued after an interruption, and no faster than allowed.
#include "support/catch.hpp"
#include "support/core_cluster.hpp"

#include <libraft/error.hpp>

#include <string>
#include <vector>

using namespace libraft;
using namespace libraft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

/// A follower that gets a snapshot of nine bytes in parts of three.
struct Receiver {
  Receiver() {
    meta.last = {{30}, {1}};
    meta.size = 9;
    meta.configuration.value.voters = {{{1}, ""}, {{2}, ""}, {{3}, ""}};
  }

  /// Returns true if the part is stored. Otherwise, there is a reply.
  bool receive(std::uint64_t term, std::uint64_t offset) {
    core.step(now, received(2, 1, InstallSnapshot{{term}, meta, offset, Bytes("abc")}), effects);
    return effects.snapshot_store.has_value();
  }
  void store(std::uint64_t next_offset, std::error_code error = {}) {
    core.step(now, SnapshotChunkStored{error, meta.last, next_offset}, effects);
  }
  /// Returns the position in the only reply of the last step.
  std::uint64_t next_offset() {
    REQUIRE(effects.messages.size() == 1);
    const auto& reply = std::get<InstallSnapshotReply>(effects.messages[0].message.body);
    CHECK(reply.installed == (reply.next_offset == meta.size));
    return reply.next_offset;
  }

  static CoreStart empty() {
    RecoveredState state;
    state.identity.node = {1};
    return {state, {}, false, 1, {}};
  }

  Core core{{}, empty()};
  TimePoint now{};
  SnapshotMeta meta;
  Effects effects;
};

/// A leader that sends a snapshot to a follower. No part arrives, and the test plays the follower.
struct Transfer {
  explicit Transfer(base::CoreSettings options) : cluster(3, prepared(options), 1) {
    REQUIRE(cluster.elect());
    leader = cluster.leader();
    behind = &other_than(cluster, *leader);
    cluster.crash(*behind);
    write(12);
    cluster.passes = [](const Message& message) { return !std::holds_alternative<InstallSnapshot>(message.body); };
    cluster.on_step = [this](const CoreNode& node, const node::CoreStep& step) {
      if (&node != leader) return;
      for (const SendSnapshotChunk& chunk : step.effects.snapshot_sends) sent.push_back(chunk.offset);
    };
    cluster.restart(*behind);
    for (int i = 0; i < 50 && sent.empty(); ++i) cluster.run_for(milliseconds(20));
    REQUIRE(sent == std::vector<std::uint64_t>{0});
    last = leader->core->status().snapshot;
    sent.clear();
  }
  static base::CoreSettings prepared(base::CoreSettings options) {
    options.snapshot_after_entries = 5;
    options.trailing_entries = 0;
    options.snapshot_chunk_bytes = 1;
    return options;
  }
  void write(int count) {
    for (int i = 0; i < count; ++i) {
      cluster.step(*leader, Propose{{Bytes("x")}, std::nullopt});
      cluster.run_for(milliseconds(200));
    }
  }
  /// Returns the positions of the parts that the leader sends after the reply "continue at `next_offset`".
  std::vector<std::uint64_t> parts_after(std::uint64_t next_offset) {
    sent.clear();
    const Term term = leader->core->status().term;
    cluster.step(*leader,
                 received(behind->id.value, leader->id.value, InstallSnapshotReply{term, last, false, next_offset}));
    return sent;
  }

  CoreCluster cluster;
  CoreNode* leader = nullptr;
  CoreNode* behind = nullptr;
  LogId last;
  std::vector<std::uint64_t> sent;
};

using Parts = std::vector<std::uint64_t>;

}  // namespace

TEST_CASE("a follower accepts the next parts of a snapshot while it stores one, and answers each") {
  Receiver follower;
  CHECK(follower.receive(1, 0));
  CHECK(follower.effects.messages.empty());
  CHECK(follower.receive(1, 3));
  CHECK_FALSE(follower.receive(1, 3));
  CHECK(follower.next_offset() == 0);
  follower.store(3);
  CHECK(follower.next_offset() == 3);
  CHECK(follower.receive(1, 6));
  follower.store(6);
  CHECK(follower.next_offset() == 6);
  follower.store(9);
  CHECK(follower.next_offset() == 9);
  CHECK(follower.effects.persist);
}

TEST_CASE("a follower that is short of space does not move the start of its log while an install may follow") {
  Receiver node;
  const auto step = [&node](const Event& event) { node.core.step(node.now, event, node.effects); };
  const auto persist = [&] { step(Persisted{node.effects.persist.value().id}); };
  step(received(2, 1, AppendEntries{{1}, {}, Entries(log_of({1, 1, 1})), {3}}));
  persist();
  step(EntriesApplied{{3}});
  step(SnapshotRequested{});
  step(SnapshotSaved{{}, {{{3}, {1}}, node.meta.configuration, 1}});
  persist();
  REQUIRE(node.receive(1, 0));

  node.core.set_health({.trailing_bytes_max = 0});
  step(TimeAdvanced{});
  CHECK_FALSE(node.effects.persist);
  node.store(3);
  REQUIRE(node.effects.persist);
  CHECK(node.effects.persist->new_start == LogId{{3}, {1}});
}

TEST_CASE("a snapshot continues under the next leader") {
  Receiver follower;
  CHECK(follower.receive(1, 0));
  follower.store(3);
  CHECK_FALSE(follower.receive(2, 0));
  CHECK(follower.next_offset() == 3);
  CHECK(follower.receive(2, 3));
}

TEST_CASE("a snapshot continues after the part that the storage had before a restart") {
  Receiver follower;
  CHECK(follower.receive(1, 0));
  follower.store(6);
  CHECK(follower.next_offset() == 6);
  CHECK(follower.receive(1, 6));
}

TEST_CASE("when a part cannot be stored, the snapshot starts over after the answers to all parts") {
  Receiver follower;
  CHECK(follower.receive(1, 0));
  CHECK(follower.receive(1, 3));
  follower.store(0, make_error_code(errc::corrupt_data));
  CHECK(follower.next_offset() == 0);
  CHECK_FALSE(follower.receive(1, 0));
  follower.store(0, make_error_code(errc::cancelled));
  CHECK(follower.next_offset() == 0);
  CHECK(follower.receive(1, 0));
}

TEST_CASE("a follower whose disk was full accepts no snapshot for a while") {
  Receiver follower;
  CHECK(follower.receive(1, 0));
  follower.store(0, make_error_code(errc::no_space));
  CHECK(follower.next_offset() == 0);
  follower.now += seconds(9);
  CHECK_FALSE(follower.receive(1, 0));
  CHECK(follower.next_offset() == 0);
  follower.now += seconds(1);
  CHECK(follower.receive(1, 0));
}

TEST_CASE("late and repeated replies do not repeat parts of a snapshot") {
  base::CoreSettings options;
  options.snapshot_chunks_in_flight_max = 1;
  Transfer transfer(options);
  CHECK(transfer.parts_after(2) == Parts{2});
  CHECK(transfer.parts_after(2).empty());
  CHECK(transfer.parts_after(1).empty());
  CHECK(transfer.parts_after(3) == Parts{3});
  CHECK(transfer.parts_after(2).empty());
}

TEST_CASE("a leader sends several parts at a time, once the follower has said where to continue") {
  base::CoreSettings options;
  options.snapshot_chunks_in_flight_max = 3;
  Transfer transfer(options);
  CHECK(transfer.parts_after(1) == Parts{1, 2, 3});
  CHECK(transfer.parts_after(2) == Parts{4});
  CHECK(transfer.parts_after(1).empty());
  CHECK(transfer.parts_after(4) == Parts{5, 6});
}

TEST_CASE("a leader repeats parts that overtook each other as soon as all of them are answered") {
  base::CoreSettings options;
  options.snapshot_chunks_in_flight_max = 3;
  Transfer transfer(options);
  REQUIRE(transfer.parts_after(1) == Parts{1, 2, 3});
  // The parts 3 and 2 arrive first, and are refused.
  CHECK(transfer.parts_after(1).empty());
  CHECK(transfer.parts_after(1).empty());
  CHECK(transfer.parts_after(2) == Parts{2});
}

TEST_CASE("a follower that has a part of the snapshot gets only the rest") {
  base::CoreSettings options;
  options.snapshot_chunks_in_flight_max = 2;
  Transfer transfer(options);
  CHECK(transfer.parts_after(5) == Parts{5, 6});
}

TEST_CASE("after a loss, the leader sends one part again and waits for the reply") {
  base::CoreSettings options;
  options.snapshot_chunks_in_flight_max = 3;
  Transfer transfer(options);
  CHECK(transfer.parts_after(1) == Parts{1, 2, 3});
  transfer.sent.clear();
  transfer.cluster.run_for(options.election_timeout * 3 / 4);
  CHECK(transfer.sent == Parts{1});
  CHECK(transfer.parts_after(0) == Parts{0, 1, 2});
}

TEST_CASE("a leader waits longer each time before it repeats a part, because the link may be slow") {
  Transfer transfer({});
  CHECK(transfer.parts_after(1) == Parts{1, 2, 3, 4});
  transfer.sent.clear();
  transfer.cluster.run_for(seconds(60));
  CHECK(transfer.sent == Parts(6, 1));  // after about 0.5, 1.5, 3.5, 7.5, 15.5 and 31.5 s
}

TEST_CASE("a follower that has nothing of a snapshot yet gets the newest one") {
  Transfer transfer({});
  transfer.write(30);
  transfer.cluster.run_for(seconds(30));  // the parts are repeated, in vain
  transfer.cluster.passes = [](const Message&) { return true; };
  transfer.cluster.on_step = [&](const CoreNode&, const node::CoreStep& step) {
    for (const SendSnapshotChunk& chunk : step.effects.snapshot_sends) CHECK(chunk.meta.last > transfer.last);
  };
  transfer.cluster.run_for(seconds(40));
  CHECK(transfer.behind->state == transfer.leader->state);
}

TEST_CASE("a follower that refuses the end of a snapshot gets the newest one, because the other may be damaged") {
  base::CoreSettings options;
  options.snapshot_chunks_in_flight_max = 1;
  Transfer transfer(options);
  std::uint64_t size = 0;
  transfer.cluster.on_step = [&](const CoreNode&, const node::CoreStep& step) {
    for (const SendSnapshotChunk& chunk : step.effects.snapshot_sends) size = chunk.meta.size;
  };
  for (std::uint64_t at = 1; at == 1 || at < size; ++at) transfer.parts_after(at);
  transfer.write(30);
  LogId sent;
  transfer.cluster.on_step = [&](const CoreNode&, const node::CoreStep& step) {
    for (const SendSnapshotChunk& chunk : step.effects.snapshot_sends) sent = chunk.meta.last;
  };
  transfer.parts_after(0);
  transfer.cluster.run_for(seconds(1));
  CHECK(sent > transfer.last);
}

TEST_CASE("a snapshot is sent no faster than the options allow") {
  base::CoreSettings options;
  options.snapshot_chunks_in_flight_max = 4;
  options.snapshot_bytes_per_second_max = 20;  // a part every 50 ms
  Transfer transfer(options);
  transfer.cluster.run_for(milliseconds(50));
  CHECK(transfer.parts_after(1) == Parts{1});
  transfer.cluster.run_for(milliseconds(49));
  CHECK(transfer.sent == Parts{1});
  transfer.cluster.run_for(milliseconds(1));
  CHECK(transfer.sent == Parts{1, 2});
  transfer.cluster.run_for(milliseconds(200));
  CHECK(transfer.sent == Parts{1, 2, 3, 4});
}

TEST_CASE("the log after a snapshot that is being sent stays, however many entries it has") {
  base::CoreSettings options;
  options.trailing_entries_for_followers_max = 0;
  Transfer transfer(options);
  transfer.write(30);
  CHECK(transfer.leader->core->status().snapshot.index.value > transfer.last.index.value + 20);
  CHECK(transfer.leader->core->status().log_start == transfer.last);
  transfer.cluster.passes = [](const Message&) { return true; };
  transfer.cluster.run_for(seconds(5));
  CHECK(transfer.behind->state == transfer.leader->state);
}

TEST_CASE("the log after a snapshot that is being sent stays only within the limit in bytes") {
  base::CoreSettings options;
  options.append_bytes_max = 10000;
  options.trailing_bytes_max = 30000;
  Transfer transfer(options);
  CHECK(transfer.parts_after(1) == Parts{1, 2, 3, 4});
  for (int i = 0; i < 30; ++i) {
    transfer.cluster.step(*transfer.leader, Propose{{Bytes(std::string(5000, 'x'))}, std::nullopt});
    transfer.cluster.run_for(milliseconds(200));
  }
  const CoreStatus status = transfer.leader->core->status();
  CHECK(status.log_start.index > transfer.last.index);
  CHECK(status.snapshot.index.value - status.log_start.index.value <= 6);
  CHECK(status.snapshot.index.value - status.log_start.index.value >= 2);
}

TEST_CASE("a silent follower that needs a snapshot is sent nothing until it answers") {
  base::CoreSettings options;
  options.snapshot_after_entries = 5;
  options.trailing_entries = 0;
  CoreCluster cluster(3, options, 1);
  REQUIRE(cluster.elect());
  CoreNode& leader = *cluster.leader();
  CoreNode& behind = other_than(cluster, leader);
  cluster.crash(behind);
  for (int i = 0; i < 12; ++i) {
    cluster.step(leader, Propose{{Bytes("x")}, std::nullopt});
    cluster.run_for(milliseconds(200));
  }
  cluster.restart(behind);
  int chunks = 0;
  cluster.passes = [&](const Message& message) {
    const bool is_chunk = std::holds_alternative<InstallSnapshot>(message.body);
    chunks += is_chunk ? 1 : 0;
    return !is_chunk;
  };
  for (int i = 0; i < 50 && chunks == 0; ++i) cluster.run_for(milliseconds(20));
  REQUIRE(chunks == 1);
  cluster.crash(behind);
  cluster.run_for(seconds(60));
  CHECK(chunks <= 2);  // the follower may have answered a heartbeat after the first chunk
  cluster.passes = [](const Message&) { return true; };
  cluster.restart(behind);
  cluster.run_for(seconds(2));
  CHECK(behind.state == leader.state);
}
