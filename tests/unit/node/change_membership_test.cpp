// Changes of the members, on whole nodes.
#include "node_world.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

#include <algorithm>

namespace libraft::test {
namespace {

std::vector<std::uint64_t> ids_of(const std::vector<Peer>& peers) {
  std::vector<std::uint64_t> ids;
  for (const Peer& peer : peers) ids.push_back(peer.id.value);
  std::sort(ids.begin(), ids.end());
  return ids;
}

std::vector<std::uint64_t> voters_at(const Member& member) {
  return ids_of(member.status().configuration.voters);
}

using Ids = std::vector<std::uint64_t>;

Future<void> cancel(Member& member, ChangeOptions options = {}) {
  auto [done, outcome] = make_plain_request();
  member.node->cancel_membership_change(options, std::move(done));
  return outcome;
}

/// Returns the leader, once the cluster has its newest version.
Member& settle(NodeWorld& world) {
  world.create_and_start_all();
  Member& leader = world.elect();
  world.pass(2s);
  return leader;
}

/// Returns the voters of `leader`, with `added` in the place of `leaving`.
Ids replacing(const Member& leader, const Member& leaving, Ids added) {
  for (const std::uint64_t id : voters_at(leader)) {
    if (id != leaving.id.value) added.push_back(id);
  }
  std::sort(added.begin(), added.end());
  return added;
}

}  // namespace

TEST_CASE("three nodes are replaced by three others, and nothing is lost") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& first = world.elect();
  const auto before = first.propose("before");
  REQUIRE(world.run_until([&] { return before->is_done(); }));
  for (const std::uint64_t id : {4u, 5u, 6u}) world.start_newcomer(id);
  const auto change = first.change({4, 5, 6});
  REQUIRE(world.run_until([&] { return change->calls == 1; }));
  CHECK(change->is_done());
  for (const std::uint64_t id : {1u, 2u, 3u}) world[id].crash();
  Member& next = world.elect();
  CHECK(next.id.value >= 4);
  const auto after = next.propose("after");
  REQUIRE(world.run_until([&] { return after->is_done(); }));
  CHECK(next.machine->commands == std::vector<std::string>{"before", "after"});
  CHECK(voters_at(next) == Ids{4, 5, 6});
  CHECK(next.status().configuration.outgoing_voters.empty());
}

TEST_CASE("a change waits for new members and goes on under the next leader") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  const auto change = leader.change({1, 2, 3, 4});
  world.pass(3s);
  CHECK(change->calls == 0);
  CHECK(ids_of(leader.status().configuration.learners) == Ids{4});
  const auto transfer = leader.transfer({}, 1s);
  REQUIRE(world.run_until([&] { return transfer->is_done(); }));
  world.start_newcomer(4);
  REQUIRE(world.run_until([&] { return change->calls == 1; }));
  CHECK(change->is_done());
  CHECK(voters_at(world[4]) == Ids{1, 2, 3, 4});
}

TEST_CASE("a change that takes too long ends with timeout, and can be repeated to wait for it") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  ChangeOptions options;
  options.timeout = 2s;
  const auto late = leader.change({1, 2, 3, 4}, options);
  REQUIRE(world.run_until([&] { return late->calls == 1; }));
  CHECK(late->error == errc::timeout);
  const auto again = leader.change({1, 2, 3, 4});
  world.start_newcomer(4);
  REQUIRE(world.run_until([&] { return again->calls == 1; }));
  CHECK(again->is_done());
}

TEST_CASE("a goal that is reached already is done at once") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  world.pass(1s);
  const auto change = leader.change({3, 1, 2});
  world.run();
  CHECK(change->is_done());
}

TEST_CASE("another goal replaces the one in progress, whose request ends with membership_changed") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  const auto first = leader.change({1, 2, 3, 4});
  world.pass(1s);
  const auto second = leader.change({1, 2, 3});
  REQUIRE(world.run_until([&] { return first->calls + second->calls == 2; }));
  CHECK(first->error == errc::membership_changed);
  CHECK(second->is_done());
  CHECK(leader.status().configuration.learners.empty());
  CHECK_FALSE(leader.status().configuration.goal);
}

TEST_CASE("a change for members that have changed since then is refused") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  world.pass(1s);
  ChangeOptions options;
  options.only_after = leader.status().configuration_at;
  const auto first = leader.change({1, 2}, options);
  REQUIRE(world.run_until([&] { return first->calls == 1; }));
  CHECK(first->is_done());
  const auto second = world.elect().change({1, 2, 3}, options);
  REQUIRE(world.run_until([&] { return second->calls == 1; }));
  CHECK(second->error == errc::membership_changed);
}

TEST_CASE("a goal without a majority that answers is refused, unless it is forced") {
  NodeWorld world(5);
  world.create_and_start_all();
  Member& leader = world.elect();
  Ids silent;
  for (std::uint64_t id = 1; id <= 5 && silent.size() < 2; ++id) {
    if (id != leader.id.value) silent.push_back(id);
  }
  for (const std::uint64_t id : silent) world[id].crash();
  world.pass(2s);
  const Ids goal{leader.id.value, silent[0], silent[1]};
  const auto refused = leader.change(goal);
  world.run();
  CHECK(refused->error == errc::no_majority);
  CHECK(refused->error == condition::retry_safe);
  ChangeOptions options;
  options.allow_silent_majority = true;
  const auto forced = leader.change(goal, options);
  world.pass(1s);
  CHECK(forced->calls == 0);
  for (const std::uint64_t id : silent) world.create_and_start(world[id]);
  REQUIRE(world.run_until([&] { return forced->calls == 1; }));
  CHECK(forced->is_done());
}

TEST_CASE("a node learns that it was removed, even if it was down, and stops campaigning") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& removed = world.follower_of(leader);
  world.pass(1s);
  removed.crash();
  Ids rest{1, 2, 3};
  std::erase(rest, removed.id.value);
  const auto change = leader.change(rest);
  REQUIRE(world.run_until([&] { return change->is_done(); }));
  const Term term = leader.status().term;
  world.create_and_start(removed);
  REQUIRE(world.run_until([&] { return removed.status().is_removed; }));
  world.pass(20s);
  CHECK(removed.status().role == Role::follower);
  CHECK(removed.logger->count("the cluster has removed this node") == 1);
  CHECK(leader.leads());
  CHECK(leader.status().term == term);
}

TEST_CASE("a member that lost its disk becomes a voter again with its new disk") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  const auto written = leader.propose("a");
  REQUIRE(world.run_until([&] { return written->is_done(); }));
  world.pass(1s);
  Member& lost = world.follower_of(leader);
  lost.crash();
  lost.lose_disk();
  world.create_and_start(lost);
  const auto disk_of = [&](const Member& at) {
    for (const Peer& peer : at.status().configuration.voters) {
      if (peer.id == lost.id) return peer.incarnation.value;
    }
    return std::uint64_t{0};
  };
  CHECK(disk_of(leader) == 100 + lost.id.value);
  REQUIRE(world.run_until([&] { return disk_of(lost) == 200 + lost.id.value; }));
  world.pass(1s);
  CHECK(lost.machine->commands == std::vector<std::string>{"a"});
  CHECK(leader.leads());
  CHECK(leader.status().configuration.outgoing_voters.empty());
}

TEST_CASE("a cancelled replacement keeps the old voter, drops the new node, and ends its request with cancelled") {
  NodeWorld world(GENERATE(3u, 5u));
  Member& leader = settle(world);
  const Configuration before = leader.status().configuration;
  const auto change = leader.change(replacing(leader, world.follower_of(leader), {9}));
  world.pass(10s);
  REQUIRE(leader.status().configuration.joiners == std::vector<NodeId>{{9}});
  const auto cancellation = cancel(leader);
  REQUIRE(world.run_until([&] { return change->calls + cancellation->calls == 2; }));
  CHECK(cancellation->is_done());
  CHECK(change->error == errc::cancelled);
  world.start_newcomer(9);
  world.pass(5s);
  const Configuration after = leader.status().configuration;
  CHECK(after.voters == before.voters);
  CHECK((after.learners.empty() && after.joiners.empty() && !after.goal));
}

TEST_CASE("another leader cancels a change after a restart, and keeps the learners that were there before") {
  NodeWorld world(3);
  Member& first = settle(world);
  auto [done, added] = make_plain_request();
  first.node->change_membership({first.status().configuration.voters, {{{4}, {}}}}, {}, std::move(done));
  world.pass(1s);
  REQUIRE(added->is_done());
  first.change({1, 2, 3, 4, 5});
  world.pass(1s);
  for (const std::uint64_t id : {1u, 2u, 3u}) world[id].crash();
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    if (id != first.id.value) world.create_and_start(world[id]);
  }
  Member& next = world.elect();
  const auto cancellation = cancel(next);
  REQUIRE(world.run_until([&] { return cancellation->is_done(); }));
  CHECK(voters_at(next) == Ids{1, 2, 3});
  CHECK(ids_of(next.status().configuration.learners) == Ids{4});
}

TEST_CASE("a cancellation keeps a voter that the change has promoted already") {
  NodeWorld world(3);
  Member& leader = settle(world);
  world.start_newcomer(4);
  leader.change(replacing(leader, world.follower_of(leader), {4, 5}));
  REQUIRE(world.run_until([&] { return voters_at(leader).size() == 4; }));
  world.pass(1s);
  const auto cancellation = cancel(leader);
  REQUIRE(world.run_until([&] { return cancellation->is_done(); }));
  CHECK(voters_at(leader) == Ids{1, 2, 3, 4});
  CHECK(leader.status().configuration.learners.empty());
}

TEST_CASE("a cancellation needs the leader, and the change that the caller has seen") {
  NodeWorld world(3);
  Member& leader = settle(world);
  const auto without_change = cancel(leader);
  ChangeOptions outdated;
  outdated.only_after = leader.status().configuration_at;
  world.run();
  CHECK(without_change->error == errc::membership_changed);
  const auto change = leader.change({1, 2, 3, 4});
  world.pass(1s);
  const auto of_another = cancel(leader, outdated);
  const auto at_follower = cancel(world.follower_of(leader));
  world.pass(1s);
  CHECK(of_another->error == errc::membership_changed);
  CHECK(at_follower->error == errc::not_leader);
  CHECK(change->calls == 0);
}

TEST_CASE("a cancellation comes too late for a change whose joint consensus has begun") {
  NodeWorld world(3);
  Member& leader = settle(world);
  Member& leaving = world.follower_of(leader);
  const Ids goal = replacing(leader, leaving, {});
  const auto change = leader.change(goal);
  while (leader.status().configuration.outgoing_voters.empty()) {
    REQUIRE(change->calls == 0);
    for (const std::uint64_t id : {1u, 2u, 3u}) {
      if (id != leader.id.value) world[id].runtime->run_all();
    }
    leader.runtime->run_all();
  }
  const auto cancellation = cancel(leader);
  leader.runtime->run_all();
  CHECK(cancellation->error == errc::membership_changed);
  REQUIRE(world.run_until([&] { return change->is_done(); }));
  CHECK(voters_at(leader) == goal);
}

TEST_CASE("a node that asks to join waits for a replacement to end, and takes the place of no voter") {
  NodeWorld world(3);
  Member& leader = settle(world);
  Member& leaving = world.follower_of(leader);
  leader.change(replacing(leader, leaving, {4}));
  leaving.crash();
  base::NodeSettings options = leader.options;
  options.bootstrap.reset();
  options.join = Joining{{leader.id, ""}, ""};
  world.create_and_start(world.add({5}, options));
  world.pass(20s);
  CHECK(voters_at(leader) == Ids{1, 2, 3});
  cancel(leader);
  CHECK(world.run_until([&] { return voters_at(leader) == Ids{1, 2, 3, 5}; }));
}

}  // namespace libraft::test
