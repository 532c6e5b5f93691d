// RaftNode::read_commands and RaftNode::hold_log.
#include "node_world.hpp"
#include "protocol/envelope.hpp"
#include "support/catch.hpp"

namespace libraft::test::feed {
namespace {

using Texts = std::vector<std::string>;

auto holding(std::uint64_t bytes_max, std::size_t cache_bytes = 0) {
  return [=](NodeOptions& options) {
    options.founds_with_newest_versions = true;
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
  NodeWorld world(1, [](NodeOptions& options) { options.founds_with_newest_versions = true; });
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

}  // namespace libraft::test::feed
