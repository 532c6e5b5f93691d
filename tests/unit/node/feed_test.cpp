// RaftNode::read_commands and RaftNode::hold_log.
#include "node_world.hpp"
#include "protocol/envelope.hpp"
#include "storage/forwarding_storage.hpp"
#include "support/catch.hpp"
#include "wal_world.hpp"

namespace libraft::test::feed {
namespace {

using Texts = std::vector<std::string>;

auto holding(std::uint64_t bytes_max, std::size_t cache_bytes = 0) {
  return [=](NodeOptions& options) {
    options.core.trailing_entries = 0;
    options.core.held_bytes_max = bytes_max;
    options.core.entry_cache_bytes = cache_bytes;
  };
}

Future<CommandBatch> read_from(NodeWorld& world, Member& member, LogIndex from, std::size_t bytes_max = 1u << 20) {
  FeedOptions options;
  options.bytes_max = bytes_max;
  auto [done, outcome] = make_request<CommandBatch>();
  member.node->read_commands(from, options, std::move(done));
  world.run();
  return outcome;
}

/// Begins to wait for the next command of `member`.
Future<CommandBatch> await_next(Member& member, Duration wait = 1s) {
  FeedOptions options;
  options.wait = wait;
  auto [done, outcome] = make_request<CommandBatch>();
  member.node->read_commands(next(member.status().applied), options, std::move(done));
  return outcome;
}

/// Reads in a loop, as an asynchronous reader does.
struct Follower {
  void go_on(Member& member) {
    auto done = [this, &member](std::error_code result, const CommandBatch& batch) {
      error = result;
      if (error) return;
      ++batches;
      for (const CommittedCommand& each : batch.commands) text += each.command.view();
      from = batch.next;
      go_on(member);
    };
    member.node->read_commands(from, {}, detail::make_completion<std::error_code, CommandBatch>(std::move(done)));
  }

  LogIndex from;
  std::string text = {};
  int batches = 0;
  std::error_code error = {};
};

struct CountedReads final : storage::TransparentStorage {
  CountedReads(std::unique_ptr<Storage> below, int& counter) : TransparentStorage(std::move(below)), reads(counter) {}
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override {
    ++reads;
    return TransparentStorage::read(first, last, bytes_max);
  }
  int& reads;
};

Texts texts_of(const Future<CommandBatch>& batch) {
  REQUIRE(batch->is_done());
  Texts texts;
  for (const CommittedCommand& each : batch->value.commands) texts.emplace_back(each.command.view());
  return texts;
}

LogIndex submit_as(NodeWorld& world, Member& member, const std::string& command, std::uint64_t sequence) {
  SubmitOptions options;
  options.client = "client";
  options.sequence = sequence;
  world.run();  // the node may be starting
  const auto done = member.submit(command, options);
  REQUIRE(world.run_until([&] { return done->is_done(); }));
  return done->value.index;
}

void compact(NodeWorld& world, Member& member) {
  const auto snapshot = member.snapshot();
  REQUIRE(world.run_until([&] { return snapshot->is_done(); }));
}

}  // namespace

TEST_CASE("each member delivers the commands without the heads of sessions and without repeats") {
  NodeWorld world(3, holding(0, GENERATE(0U, 1U << 20)));
  world.create_and_start_all();
  Member& leader = world.elect();
  const std::string ambiguous = std::string(protocol::kEnvelopeMagic) + "x";
  submit_as(world, leader, "a", 1);
  submit_as(world, leader, "a", 1);
  leader.propose(ambiguous);
  leader.node->forget_expired_clients(1s, make_request<Applied>().first);
  const LogIndex last = submit_as(world, leader, "b", 2);
  world.pass(1s);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    const auto batch = read_from(world, world[id], {});
    CHECK(texts_of(batch) == Texts{"a", ambiguous, "b"});
    CHECK(batch->value.commands.back().id.index == last);
    CHECK(batch->value.next == next(last));
  }
}

TEST_CASE("a batch of the feed keeps its bound, but has at least one entry") {
  NodeWorld world(1, holding(0, GENERATE(0U, 1U << 20)));
  world.create_and_start_all();
  Member& node = world.elect();
  const auto first = node.propose(std::string(100, 'a'));
  for (const char c : {'b', 'c'}) node.propose(std::string(100, c));
  world.pass(1s);
  CHECK(texts_of(read_from(world, node, first->value.index, 0)).size() == 1);
  CHECK(texts_of(read_from(world, node, first->value.index, 300)).size() == 2);
}

TEST_CASE(
    "a reader of the feed waits for the next command, gets an empty batch after its wait, and ends with the node") {
  NodeWorld world(1, holding(0));
  world.create_and_start_all();
  Member& node = world.elect();
  world.pass(1s);
  const LogIndex from = next(node.status().applied);
  const auto idle = read_from(world, node, from);
  world.pass(990ms);
  CHECK(idle->calls == 0);
  world.pass(10ms);
  CHECK((texts_of(idle).empty() && idle->value.next == from));
  const auto waiting = read_from(world, node, from);
  node.propose("a");
  world.run();
  CHECK(texts_of(waiting) == Texts{"a"});
  const auto last = read_from(world, node, waiting->value.next);
  const auto stop = node.stop();
  world.run();
  CHECK((stop->is_done() && last->error == errc::stopped));
}

TEST_CASE("a reader whose storage does not answer gets a timeout, and delays no commit") {
  NodeWorld world(1, holding(0, 1U << 20));
  world.create_and_start_all();
  Member& node = world.elect();
  submit_as(world, node, "a", 1);
  node.crash();
  world.create_and_start(node);
  submit_as(world, node, "b", 2);
  node.runtime->block(Lane::reads, true);
  const auto stuck = read_from(world, node, {1});
  submit_as(world, node, "c", 3);
  world.pass(node.options.disk_stall_max);
  CHECK(stuck->error == errc::timeout);
}

TEST_CASE("a held log outlives snapshots and restarts, with its repeats and its versions") {
  NodeWorld world(1, holding(1U << 20));
  world.create_and_start_all();
  Member& node = world.elect();
  submit_as(world, node, "a", 1);
  submit_as(world, node, "a", 1);
  node.crash();
  node.options.state_machine_version = 4;
  world.create_and_start(node);
  world.pass(3s);
  const LogIndex second = submit_as(world, node, "b", 2);
  for (std::uint64_t sequence = 3; sequence <= 4; ++sequence) {
    compact(world, node);
    node.crash();
    world.create_and_start(node);
    submit_as(world, node, "c", sequence);
  }
  const auto batch = read_from(world, node, {1});
  REQUIRE(texts_of(batch) == Texts{"a", "b", "c", "c"});
  CHECK(batch->value.commands[0].state_machine_version == 0);
  CHECK(batch->value.commands[1].state_machine_version == 4);
  node.node->hold_log(second);
  compact(world, node);
  CHECK(read_from(world, node, previous(second))->error == errc::compacted);
  CHECK(texts_of(read_from(world, node, second)) == Texts{"b", "c", "c"});
}

TEST_CASE("without a hold, the feed begins after the snapshot from which the node has started") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& node = world.elect();
  const LogIndex first = submit_as(world, node, "a", 1);
  compact(world, node);
  CHECK(texts_of(read_from(world, node, first)) == Texts{"a"});
  node.crash();
  world.create_and_start(node);
  submit_as(world, node, "b", 2);
  CHECK(read_from(world, node, first)->error == errc::compacted);
  CHECK(texts_of(read_from(world, node, next(first))) == Texts{"b"});
}

TEST_CASE("a hold ends at its bound") {
  NodeWorld world(1, holding(100'000));
  world.create_and_start_all();
  Member& node = world.elect();
  for (int i = 0; i < 20; ++i) node.propose(std::string(20'000, 'x'));
  world.pass(1s);
  compact(world, node);
  const Status status = node.status();
  CHECK(status.log_last.index.value - status.log_start.index.value == 4);
  CHECK(read_from(world, node, status.log_start.index)->error == errc::compacted);
}

TEST_CASE("an installed snapshot ends a waiting reader with compacted") {
  NodeWorld world(3, holding(0));
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& late = world.follower_of(leader);
  world.pass(1s);
  world.network.disconnect(late.id);
  submit_as(world, leader, "a", 1);
  world.pass(3s);
  compact(world, leader);
  const auto waiting = read_from(world, late, next(late.status().applied));
  world.network.reconnect(late.id);
  world.pass(900ms);
  CHECK(waiting->error == errc::compacted);
}

TEST_CASE("a reader on a member that is cut off gets an error instead of an empty batch, however long it waits") {
  NodeWorld world(3, holding(0));
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& member = GENERATE(true, false) ? leader : world.follower_of(leader);
  world.pass(1s);
  world.network.disconnect(member.id);
  const auto batch = await_next(member, GENERATE(Duration::zero(), Duration(1s), Duration::max()));
  world.pass(3s);
  CHECK(batch->calls == 0);
  world.pass(4s);
  CHECK(batch->error == errc::not_caught_up);
}

TEST_CASE("a reader on a member that was removed gets an error") {
  NodeWorld world(3, holding(0));
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& removed = world.follower_of(leader);
  world.pass(1s);
  const auto change = leader.change({leader.id.value, 6 - leader.id.value - removed.id.value});
  REQUIRE(world.run_until([&] { return change->is_done(); }));
  submit_as(world, leader, "a", 1);
  const auto batch = await_next(removed, GENERATE(Duration(1s), Duration::max()));
  world.pass(7s);
  CHECK(batch->error == errc::not_caught_up);
}

TEST_CASE("a reader with an endless wait gets an error from a node whose repair does not end") {
  WalWorld world(3, holding(0));
  world.create_and_start_all();
  world.write({"first", "second"});
  REQUIRE(world.all_reach({"first", "second"}));
  world.pass(5s);
  for (std::uint64_t id = 1; id <= 3; ++id) world[id].crash();
  world.flip(world[3], ".wal", "first");
  world.create_and_start(world[3]);
  REQUIRE(world.run_until([&] { return !world[3].status().repair.empty(); }));
  const auto batch = await_next(world[3], Duration::max());
  world.pass(5s);
  CHECK(batch->error == errc::not_caught_up);
}

TEST_CASE("entries without commands give a reader that is cut off no empty batch") {
  NodeWorld world(3, holding(0));
  world.create_and_start_all();
  Member& member = world.follower_of(world.elect());
  world.pass(1s);
  world.network.disconnect(member.id);
  const auto batch = read_from(world, member, {1});
  world.pass(7s);
  CHECK(batch->error == errc::not_caught_up);
}

TEST_CASE("a failover gives a reader no error") {
  NodeWorld world(3, holding(0));
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& member = world.follower_of(leader);
  world.pass(1s);
  leader.crash();
  const auto batch = await_next(member, Duration::zero());
  REQUIRE(world.run_until([&] { return batch->calls == 1; }));
  CHECK(texts_of(batch).empty());
  CHECK(batch->value.next == next(world.elect().status().commit));
}

TEST_CASE("readers wake a sleeping group only when a wait ends, and share the confirmation") {
  std::vector<Follower> readers(100);
  NodeWorld world(3, [](NodeOptions& options) {
    holding(0)(options);
    options.sleep_interval = 60s;
  });
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& member = GENERATE(true, false) ? leader : world.follower_of(leader);
  const auto messages = [&] {
    std::uint64_t sent = 0;
    for (std::uint64_t id = 1; id <= 3; ++id) sent += world[id].node->metrics().messages_sent;
    return sent;
  };
  world.pass(5s);
  const std::uint64_t before = messages();
  const auto patient = await_next(member, 10s);
  world.pass(9900ms);
  CHECK(messages() == before);
  world.pass(100ms);
  CHECK(texts_of(patient).empty());

  for (Follower& reader : readers) {
    reader.from = patient->value.next;
    reader.go_on(member);
    world.pass(10ms);
  }
  const std::uint64_t begun = messages();
  int asleep = 0;
  for (int i = 0; i < 500; ++i) {
    world.pass(10ms);
    asleep += leader.status().is_asleep ? 1 : 0;
  }
  CHECK(messages() - begun <= 100);  // half of those of a group that is awake
  CHECK(asleep >= 350);
  for (const Follower& reader : readers) CHECK((reader.batches >= 4 && !reader.error));
}

TEST_CASE("readers at the same position share one read of the storage") {
  int reads = 0;
  NodeWorld world(1, holding(0));
  world[1].wrap_storage = [&](std::unique_ptr<Storage> below) {
    return std::make_unique<CountedReads>(std::move(below), reads);
  };
  world.create_and_start_all();
  Member& node = world.elect();
  const LogIndex first = submit_as(world, node, "a", 1);
  reads = 0;
  node.runtime->block(Lane::reads, true);
  std::vector<Future<CommandBatch>> batches(20);
  for (auto& batch : batches) batch = read_from(world, node, first);
  node.runtime->block(Lane::reads, false);
  world.run();
  for (const auto& batch : batches) CHECK(texts_of(batch) == Texts{"a"});
  CHECK(reads == 1);
}

TEST_CASE("many readers get few large batches, and commits do not wait for them") {
  std::vector<Follower> readers(200);
  NodeWorld world(1, holding(0, 1U << 20));
  world.create_and_start_all();
  Member& node = world.elect();
  world.pass(1s);
  for (Follower& reader : readers) {
    reader.from = next(node.status().applied);
    reader.go_on(node);
  }
  const std::string all = "abcdefghijklmnopqrstuvwxyz";
  for (const char command : all) {
    const auto done = node.propose({command});
    world.run();
    REQUIRE(done->is_done());
  }
  CHECK(std::count_if(readers.begin(), readers.end(), [](const Follower& each) { return each.batches > 0; }) <= 51);
  world.pass(200ms);
  for (const Follower& reader : readers) CHECK((reader.text == all && reader.batches == 2));
}

TEST_CASE("padding does not count toward the bound of a hold") {
  WalWorld world(1, holding(50 * (100 + kEntryOverheadBytes)));
  Member& node = world.start();
  const LogIndex first = next(node.status().applied);
  node.node->hold_log(first);
  for (int i = 0; i < 50; ++i) {
    node.propose(std::string(100, 'x'));
    world.pass(10ms);
  }
  if (GENERATE(true, false)) {
    compact(world, node);
    CHECK(texts_of(read_from(world, node, first)).size() == 50);
  } else {
    for (int i = 0; i < 10; ++i) {
      node.propose(std::string(100, 'x'));
      world.pass(10ms);
    }
    compact(world, node);
    CHECK(read_from(world, node, first)->error == errc::compacted);
  }
}

TEST_CASE("a batch from the storage covers about its bound of the files, with their padding") {
  WalWorld world(1, holding(1u << 30));
  Member& node = world.start();
  const LogIndex first = next(node.status().applied);
  for (int i = 0; i < 400; ++i) {
    node.propose("x");
    world.pass(10ms);
  }
  const std::size_t commands = texts_of(read_from(world, node, first)).size();
  CHECK((commands > 128 && commands <= 256));  // each takes a page
}

TEST_CASE("large entries before a hold do not break it after a restart") {
  NodeWorld world(1, holding(10'000));
  world.create_and_start_all();
  Member& node = world.elect();
  submit_as(world, node, std::string(500'000, 'x'), 1);
  const LogIndex first = next(node.status().applied);
  for (int i = 0; i < 100; ++i) node.propose("small");
  world.pass(1s);
  node.crash();
  world.create_and_start(node);
  submit_as(world, node, "last", 2);
  compact(world, node);
  CHECK(texts_of(read_from(world, node, first)).size() == 101);
}

TEST_CASE("restarts do not let a reader that is gone hold more and more") {
  NodeWorld world(1, holding(1'000'000));
  world.create_and_start_all();
  Member& node = world.elect();
  for (std::uint64_t life = 1; life <= 10; ++life) {
    submit_as(world, node, std::string(400'000, 'x'), life);
    node.machine->commands.clear();
    compact(world, node);
    node.crash();
    world.create_and_start(node);
    world.pass(3s);
  }
  CHECK(texts_of(read_from(world, node, next(node.status().log_start.index), 16u << 20)).size() == 2);
}

}  // namespace libraft::test::feed
