// MemberAttributes: priorities and metadata.
#include "node_world.hpp"
#include "support/catch.hpp"

namespace libraft::test::priorities {
namespace {

/// The voters 1, 2, 3 and so on get these priorities.
auto with_priorities(const std::vector<std::uint32_t>& priorities, Duration sleep_interval = {}) {
  return [=](NodeOptions& options) {
    options.sleep_interval = sleep_interval;
    for (std::uint64_t id = 1; id <= priorities.size(); ++id) {
      options.bootstrap->attributes.push_back({{id}, priorities[id - 1]});
    }
  };
}

bool comes_to_lead(NodeWorld& world, std::uint64_t id, Duration limit) {
  return world.run_until([&] { return world[id].leads(); }, limit);
}

std::error_code update_on(NodeWorld& world, Member& member, const MemberUpdate& update) {
  auto [done, outcome] = make_plain_request();
  member.node->update_member(update, 5s, std::move(done));
  REQUIRE(world.run_until([&calls = outcome->calls] { return calls == 1; }));
  return outcome->error;
}

}  // namespace

TEST_CASE("the voter with the highest priority leads, and the next one wins the first election after it") {
  const bool is_noticed = GENERATE(false, true);
  NodeWorld world(4, with_priorities({1, 2, 4, 3}, GENERATE(Duration(0s), Duration(2s))));
  world.create_and_start_all();
  REQUIRE(comes_to_lead(world, 3, 10s));
  world.pass(1s);
  const Term term = world[3].status().term;
  is_noticed ? world[3].crash() : world.network.drop_if([](const Message& message) {
    return message.route.from == NodeId{3} || message.route.to == NodeId{3};
  });
  CHECK(comes_to_lead(world, 4, 6s));
  CHECK(world[4].status().term.value == term.value + 1);
}

TEST_CASE("two voters of high priority whose entries do not arrive leave leadership to the others") {
  NodeWorld world(5, with_priorities({3, GENERATE(2U, 3U), 1, 1, 1}));
  world.create_and_start_all();
  world.pass(10s);
  REQUIRE(world.elect().id <= NodeId{2});
  world.network.drop_if([](const Message& message) {
    const auto* const append = std::get_if<AppendEntries>(&message.body);
    return message.route.from <= NodeId{2} && append != nullptr && !append->entries.empty();
  });
  world.elect().propose("lost");
  world.pass(60s);
  Member& leader = world.elect();
  REQUIRE(leader.id > NodeId{2});
  CHECK_FALSE(world.run_until([&] { return !leader.leads(); }, 100s));
  const auto write = leader.propose("kept");
  REQUIRE(world.run_until([&] { return write->is_done(); }));
  CHECK(leader.machine->commands == std::vector<std::string>{"kept"});

  world.network.drop_if([](const Message&) { return false; });
  CHECK(world.run_until([&] { return world[1].leads() || world[2].leads(); }, 100s));
}

TEST_CASE("the attributes are part of the configuration, and survive snapshots, restarts and changes of members") {
  NodeWorld world(3, with_priorities({}));
  world.create_and_start_all();
  Member& leader = world.elect();
  world.pass(1s);
  const std::string text = "zone=\"a\"\n<b>\xff";
  REQUIRE_FALSE(update_on(world, leader, {.id = leader.id, .priority = 7}));
  REQUIRE_FALSE(update_on(world, leader, {.id = leader.id, .metadata = text}));
  world.start_newcomer(4);
  const auto change = leader.change({1, 2, 3, 4});
  REQUIRE(world.run_until([&] { return change->is_done(); }));
  REQUIRE_FALSE(update_on(world, leader, {{4}, 0, "far"}));
  const auto snapshot = leader.snapshot();
  REQUIRE(world.run_until([&] { return snapshot->is_done(); }));
  for (std::uint64_t id = 1; id <= 4; ++id) world[id].crash();
  world.create_and_start_all();
  REQUIRE(comes_to_lead(world, leader.id.value, 200ms));
  const std::vector<MemberAttributes> expected{{leader.id, 7, text}, {{4}, 0, "far"}};
  for (std::uint64_t id = 1; id <= 4; ++id) CHECK(world[id].status().configuration.attributes == expected);
  const auto removal = leader.change({1, 2, 3});
  REQUIRE(world.run_until([&] { return removal->is_done(); }));
  CHECK(attributes_of(leader.status().configuration, {4}) == MemberAttributes{{4}, 1, ""});
}

TEST_CASE("an update of a member is refused on a follower, for a stranger, and if it is too long") {
  const bool holds = GENERATE(false, true);
  NodeWorld world(3, [holds](NodeOptions& options) { options.hold_versions = holds; });
  world.create_and_start_all();
  Member& leader = world.elect();
  world.pass(1s);
  const std::string longest(MemberAttributes::kMetadataBytesMax, 'x');
  CHECK(update_on(world, world.follower_of(leader), {{1}, 2}) == errc::not_leader);
  CHECK(update_on(world, leader, {{9}, 2}) == errc::invalid_argument);
  CHECK(update_on(world, leader, {{1}, 2, longest + 'x'}) == errc::invalid_argument);
  CHECK(leader.status().configuration.attributes.empty());
  CHECK(update_on(world, leader, {{1}, 1, longest}) == std::error_code());
}

TEST_CASE("a deposed leader does not confirm an update, even one that would change nothing") {
  NodeWorld world(3, with_priorities({}));
  world.create_and_start_all();
  Member& leader = world.elect();
  world.pass(1s);
  world.network.disconnect(leader.id);
  CHECK(update_on(world, leader, {{1}, 1}) == condition::outcome_unknown);
}

TEST_CASE("priority zero keeps leadership away from the preferred leader, also after its restart") {
  NodeWorld world(3, [](NodeOptions& options) {
    with_priorities({})(options);
    options.preferred_leader = NodeId{2};
  });
  world.create_and_start_all();
  REQUIRE(comes_to_lead(world, 2, 1s));
  world.pass(1s);
  REQUIRE_FALSE(update_on(world, world[2], {{2}, 0}));
  world.pass(300ms);
  Member& other = world.elect();
  const Term term = other.status().term;
  CHECK(other.id != NodeId{2});
  world[2].crash();
  world.create_and_start(world[2]);
  world.pass(30s);
  CHECK((other.leads() && other.status().term == term));
  REQUIRE_FALSE(update_on(world, other, {{2}, 1}));
  CHECK(comes_to_lead(world, 2, 4s));
}

TEST_CASE(
    "a voter with priority zero is elected if only it has the newest entry, and leads until it has passed it on") {
  NodeWorld world(3, with_priorities({3, 2, 0}));
  world.create_and_start_all();
  REQUIRE(comes_to_lead(world, 1, 10s));
  world.pass(1s);
  world.network.disconnect(NodeId{2});
  const auto write = world[1].propose("only on 1 and 3");
  REQUIRE(world.run_until([&] { return write->is_done(); }));
  world[1].crash();
  world.network.reconnect(NodeId{2});
  REQUIRE(comes_to_lead(world, 3, 5s));
  CHECK(comes_to_lead(world, 2, 300ms));
  world.pass(100ms);
  CHECK(world[2].machine->commands == std::vector<std::string>{"only on 1 and 3"});
  CHECK(world[3].logger->count("handing over to node 2, which has a higher priority") == 1);
}

TEST_CASE("a voter with priority zero returns leadership at once, however often it is transferred there") {
  NodeWorld world(3, with_priorities({0, 2, 1}));
  world.create_and_start_all();
  for (int round = 0; round < 4; ++round) {
    REQUIRE(comes_to_lead(world, 2, round == 0 ? 10s : 300ms));
    world.pass(1s);
    world[2].transfer(NodeId{1}, 1s);
    REQUIRE(comes_to_lead(world, 1, 100ms));
  }
}

TEST_CASE("the wait for a handover falls with the election timeout") {
  NodeWorld world(3, with_priorities({2, 1, 1}));
  world.create_and_start_all();
  REQUIRE(comes_to_lead(world, 1, 10s));
  world[2].node->set_options({.election_timeout = 1h}, make_request<std::string>().first);
  world.pass(1s);
  world[1].transfer(NodeId{2}, 1s);
  world.pass(20s);
  REQUIRE(world[2].leads());
  world[2].node->set_options({.election_timeout = 1s}, make_request<std::string>().first);
  CHECK(comes_to_lead(world, 1, 7s));
}

TEST_CASE("a leader that stops hands over to the next priority, and does not get leadership back meanwhile") {
  NodeWorld world(3, with_priorities({3, 1, 2}));
  world.create_and_start_all();
  REQUIRE(comes_to_lead(world, 1, 10s));
  world.pass(1s);
  const auto transfer = world[1].transfer(std::nullopt, 1s);
  REQUIRE(world.run_until([&] { return transfer->is_done(); }));
  world.pass(2s);
  CHECK(world[3].leads());
}

TEST_CASE("the attributes in the options must be those of members, once, and within their limit") {
  NodeOptions options;
  options.id = {1};
  options.bootstrap.emplace().voters = {{{1}, "a"}};
  options.bootstrap->attributes = {{{1}, 3, "zone"}};
  CHECK(validate(options).empty());
  options.bootstrap->attributes =
      GENERATE(std::vector<MemberAttributes>{{{2}}}, std::vector<MemberAttributes>{{{1}}, {{1}}},
               std::vector<MemberAttributes>{{{1}, 1, std::string(1025, 'x')}});
  CHECK(validate(options).starts_with("bootstrap: the attributes of node "));
}

}  // namespace libraft::test::priorities
