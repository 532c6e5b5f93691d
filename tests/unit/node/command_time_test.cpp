// The time of commands: the stamps of the leader, and their correction.
#include "node_world.hpp"
#include "protocol/envelope.hpp"
#include "support/catch.hpp"

namespace libraft::test::command_time {
namespace {

void stamp(NodeOptions& options) {
  options.stamps_commands = true;
  options.core.held_bytes_max = 1u << 20;
}

std::error_code error_of(NodeWorld& world, const Future<Applied>& future) {
  REQUIRE(world.run_until([&] { return future->calls > 0; }));
  world.pass(300ms);
  return future->error;
}

std::map<std::string, WallTime> times_in_feed(NodeWorld& world, Member& member) {
  std::map<std::string, WallTime> times;
  for (LogIndex from{1}; from <= member.status().applied;) {
    auto read = make_request<CommandBatch>();
    member.node->read_commands(from, {}, std::move(read.first));
    REQUIRE(world.run_until([&] { return read.second->is_done(); }));
    for (const CommittedCommand& each : read.second->value.commands)
      times[std::string(each.command.view())] = each.time.value_or(WallTime{});
    from = read.second->value.next;
  }
  return times;
}

}  // namespace

TEST_CASE("a time and an ordered client have the documented bytes") {
  using namespace std::string_literals;
  std::string ordered;
  protocol::append_envelope({2, 9, 7, {5}, 100, 3, false, 2}, "id", "up", ordered);
  std::vector<Bytes> entries{Bytes("up"), Bytes(ordered)};
  protocol::add_time(WallTime(258us), entries);
  CHECK(entries[0].view() == "\xffsub\1\4\2\1\0\0\0\0\0\0\0up"s);
  CHECK(entries[1].view() == "\xffsub\1\4\2\1\0\0\0\0\0\0\3\5id\2\0\0\0\0\0\0\0\3\2\11\2\5dup"s);
  for (const Bytes& entry : entries) {
    const protocol::Envelope envelope = protocol::open_envelope(entry).value_or(protocol::Envelope{});
    CHECK(envelope.time == WallTime(258us));
    CHECK(envelope.command.view() == "up");
    for (std::size_t size = 0; size < entry.size() - 2; ++size)
      CHECK_FALSE(protocol::open_envelope(entry.slice(0, size)));
  }
}

TEST_CASE("commands have the time of their leader, also before the last first member has started") {
  NodeWorld world(3, stamp);
  world.bootstrap_with_majority();
  for (const std::uint64_t id : {1u, 2u}) world.create_and_start(world[id]);
  Member& leader = world.elect();
  world.pass(1s);
  Member& follower = world.follower_of(leader);
  follower.runtime->wall_start += 1h;
  const WallTime now = leader.runtime->wall_time();
  const std::string like_envelope = "\xffsub\1\4";
  leader.propose(like_envelope);
  leader.propose("");
  CHECK_FALSE(error_of(world, follower.submit("submitted")));
  world.create_and_start(world[3]);
  world.pass(2s);
  const std::map<std::string, WallTime> times = leader.machine->times;
  REQUIRE(times.size() == 3);
  CHECK(times.at(like_envelope) == now);
  CHECK(std::chrono::abs(times.at("submitted") - now) <= 10ms);
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(world[id].machine->times == times);
  CHECK(times_in_feed(world, follower) == times);
}

TEST_CASE("the time stands still after a clock was ahead, across snapshots and restarts, and in the feed") {
  NodeWorld world(1, stamp);
  Member& member = world[1];
  const auto restart = [&] {
    member.snapshot();
    world.pass(1s);
    member.crash();
    world.create_and_start(member);
    world.elect();
  };
  world.create_and_start_all();
  world.elect().runtime->wall_start += 1h;
  CHECK_FALSE(error_of(world, member.propose("a")));
  const WallTime ahead = member.machine->times.at("a");
  const bool stamps = member.options.stamps_commands = GENERATE(true, false);
  restart();
  CHECK_FALSE(error_of(world, member.propose("b")));
  using Times = std::map<std::string, WallTime>;
  CHECK(member.machine->times == (stamps ? Times{{"b", ahead}} : Times{}));
  member.options.stamps_commands = true;
  restart();
  member.runtime->wall_start += 2h;
  CHECK_FALSE(error_of(world, member.submit("c")));
  const WallTime later = member.machine->times.at("c");
  CHECK(later > ahead + 1h);
  CHECK(times_in_feed(world, member) == std::map<std::string, WallTime>{{"a", ahead}, {"b", ahead}, {"c", later}});
}

TEST_CASE("a state machine that asks for the time without the option fails its node, also after earlier stamps") {
  NodeWorld world(1);
  Member& member = world[1];
  const auto start = [&](bool stamps) {
    member.crash();
    member.options.stamps_commands = stamps;
    world.create_and_start(member);
    member.machine->needs_time = true;
    world.elect();
  };
  if (GENERATE(false, true)) {
    start(true);
    CHECK_FALSE(error_of(world, member.propose("stamped")));
  }
  start(false);
  CHECK(error_of(world, GENERATE(false, true) ? member.submit("a") : member.propose("a")));
  const Failure failure = member.status().failure.value_or(Failure{});
  CHECK(failure.error == errc::state_machine_failed);
  CHECK_THAT(failure.reason, contains_text("Set NodeOptions::stamps_commands"));
  start(true);
  CHECK_FALSE(error_of(world, member.propose("b")));
  CHECK(member.machine->times.contains("b"));
}

TEST_CASE("the feed gives no time to a command from before the first stamp") {
  NodeWorld world(1);
  world.create_and_start_all();
  CHECK_FALSE(error_of(world, world.elect().submit("a")));
  auto read = make_request<CommandBatch>();
  world[1].node->read_commands({1}, {}, std::move(read.first));
  REQUIRE(world.run_until([&] { return read.second->is_done(); }));
  CHECK_FALSE(read.second->value.commands.at(0).time.has_value());
}

TEST_CASE("the time counts toward the size of a command") {
  NodeWorld world(1, stamp);
  world[1].options.core.command_bytes_max = 100;
  world.create_and_start_all();
  Member& leader = world.elect();
  CHECK_FALSE(error_of(world, leader.propose(std::string(85, 'x'))));
  CHECK(error_of(world, leader.propose(std::string(86, 'x'))) == errc::command_too_large);
  CHECK_FALSE(error_of(world, leader.submit(std::string(100 - SubmitOptions::kOverheadBytes, 'x'))));
}

}  // namespace libraft::test::command_time
