// The budget that the nodes of a host share: bytes of requests, and places for sending snapshots.
#include "node/budget/shared_budget.hpp"
#include "filtered_transport.hpp"
#include "node/budget/request_share.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <deque>
#include <list>

namespace libraft::test::sharing {
namespace {

using Wish = node::PermitPool::Request;

/// The permit of another group, which has asked for it.
struct Ticket : node::Permit {
  Ticket(node::PermitPool& pool, const Wish& wish, std::function<void()> on_changed)
      : Permit(&pool, &listener), listener(std::move(on_changed)) {
    acquire(wish);
  }
  std::function<void()> listener;
};

constexpr Wish kUsual{.peer = NodeId{3}};

/// Each of 40 groups has 1000 bytes of its own, and the pool has 40 000.
std::shared_ptr<node::SharedBudget> small_budget() {
  return std::make_shared<node::SharedBudget>(node::SharedBudget::Limits{40, 80'000, 1, 8, 1});
}

std::string payload_charged_as(std::size_t bytes) {
  std::string payload(bytes - kEntryOverheadBytes, 'x');
  return payload;
}

/// A group whose requests never complete.
struct StuckGroup {
  explicit StuckGroup(node::SharedBudget& budget) : share(budget) {}

  bool accepts(std::size_t bytes) {
    node::Request request =
        node::ProposeRequest{Bytes(payload_charged_as(bytes)), {}, kNever, make_request<Applied>().first};
    if (!share.charge(request)) return false;
    held.push_back(std::move(request));
    return true;
  }
  /// Returns the bytes that it has accepted.
  std::size_t fill() {
    while (held.size() < 100 && accepts(1000)) {
    }
    return 1000 * held.size();
  }

  node::RequestShare share;
  std::vector<node::Request> held;
};

/// Node 1 leads and shares the budget. Node 3 is down, and needs a snapshot that takes 20 s to send.
struct LaggingGroup {
  explicit LaggingGroup(const std::shared_ptr<node::SharedBudget>& budget) {
    filter(leader, [this](const Message& message) {
      if (!std::holds_alternative<InstallSnapshot>(message.body)) return true;
      ++chunks;
      return !loses_chunks;
    });
    leader.setup.sharing = node::sharing_of(budget);
    for (std::uint64_t id = 1; id <= 3; ++id) world.create_and_start(world[id]);
    world.pass(1s);
    follower.crash();
    leader.propose(std::string(2000, 'x'));
    world.pass(2s);
    leader.snapshot();
    world.pass(100ms);
    REQUIRE(leader.leads());
    REQUIRE(leader.status().log_start.index == leader.status().applied);
  }

  [[nodiscard]] bool has_caught_up() const { return follower.machine->commands == leader.machine->commands; }

  /// Returns a command that commits only when node 3 has the snapshot.
  Future<Applied> need_follower() {
    world.create_and_start(follower);
    world.pass(500ms);
    world[2].crash();
    ProposeOptions patient;
    patient.timeout = 100s;
    return leader.propose("a", patient);
  }

  int chunks = 0;
  bool loses_chunks = false;
  NodeWorld world{3, [](base::NodeSettings& options) {
                    options.preferred_leader = NodeId{1};
                    options.sleep_interval = 60s;
                    options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
                    options.snapshot_chunk_bytes = 100;
                    options.core.snapshot_bytes_per_second_max = 100;
                  }};
  Member& leader = world[1];
  Member& follower = world[3];
};

}  // namespace

TEST_CASE("a stuck group takes a quarter of the pool, and many leave each other group its own bytes") {
  const auto budget = small_budget();
  std::deque<StuckGroup> groups;
  CHECK(groups.emplace_back(*budget).fill() == 1000 + 10'000);
  std::size_t bytes = 11'000;
  while (groups.size() < 39) bytes += groups.emplace_back(*budget).fill();
  CHECK(bytes == 39 * 1000 + 40'000);
  CHECK(groups.emplace_back(*budget).fill() == 1000);
  groups.clear();
  CHECK(budget->borrowed_bytes == 0);
}

TEST_CASE("a large request fits beside a stuck group, and one beyond the pool fits alone") {
  const auto budget = small_budget();
  StuckGroup stuck(*budget);
  StuckGroup other(*budget);
  stuck.fill();
  CHECK_FALSE(other.accepts(31'001));
  CHECK(other.accepts(31'000));
  stuck.held.clear();
  other.held.clear();
  CHECK(other.accepts(100'000));
  CHECK_FALSE(other.accepts(1000));
  CHECK(stuck.fill() == 1000);
}

TEST_CASE("a node refuses commands and queries beyond its share, until earlier ones have ended") {
  const auto budget = small_budget();
  NodeWorld world(1);
  Member& node = world[1];
  node.setup.sharing = node::sharing_of(budget);
  world.create_and_start(node);
  world.elect();
  world.pass(100ms);
  const int kind = GENERATE(0, 1, 2);
  const auto request = [&, payload = payload_charged_as(1000)] {
    return kind == 0 ? node.propose(payload) : kind == 1 ? node.submit(payload) : node.query(payload);
  };
  node.runtime->block(Lane::apply);
  std::vector<Future<Applied>> accepted(11);
  std::generate(accepted.begin(), accepted.end(), request);
  const auto refused = request();
  const auto without_payload = node.wait_leader(1s);
  world.run();
  CHECK(refused->error == errc::overloaded);
  CHECK(without_payload->is_done());
  node.runtime->block(Lane::apply, false);
  world.pass(100ms);
  CHECK(std::all_of(accepted.begin(), accepted.end(), [](const auto& each) { return each->is_done(); }));
  CHECK(budget->borrowed_bytes == 0);
  const auto later = request();
  world.pass(100ms);
  CHECK(later->is_done());
}

TEST_CASE("a free place goes to the peer that has the fewest, and then to the oldest ticket") {
  node::PermitPool places(2);
  std::string granted;
  std::map<char, Ticket> tickets;
  for (const char name : std::string("abcdXY")) {
    const Wish wish{.peer = NodeId{name >= 'a' ? 1U : 2U}};
    tickets.try_emplace(name, places, wish, [&granted, name] { granted += name; });
  }
  CHECK((tickets.at('a').is_granted() && tickets.at('b').is_granted()));
  CHECK(granted.empty());
  for (const char name : std::string("caXb")) tickets.erase(name);
  CHECK(granted == "XYd");
  CHECK_FALSE(places.is_contended());
}

TEST_CASE("each urgent ticket displaces the youngest one that gives way, and gets its place") {
  node::PermitPool places(4);
  std::string changed;
  std::map<char, Ticket> tickets;
  const auto add = [&](char name, const Wish& wish) {
    tickets.try_emplace(name, places, wish, [&changed, name] { changed += name; });
  };
  for (const char name : std::string("abc")) add(name, {.is_preemptible = true});
  add('d', {});
  add('e', {});
  tickets.at('c').set_urgent(true);
  add('X', {.is_urgent = true});
  CHECK(changed == "b");
  for (const char name : std::string("YZ")) add(name, {.is_urgent = true});
  CHECK(changed == "ba");
  CHECK((tickets.at('a').is_preempted() && !tickets.at('X').is_granted()));
  for (const char name : std::string("abdc")) tickets.erase(name);
  CHECK(changed == "baXYZe");
  CHECK(places.counts().granted == 4);
}

TEST_CASE("groups send their snapshots in turn, and the wait causes no election") {
  const auto budget = small_budget();
  LaggingGroup first(budget);
  LaggingGroup second(budget);
  const Term term = second.leader.status().term;
  first.world.create_and_start(first.follower);
  REQUIRE(first.world.run_until([&] { return first.chunks > 0; }));
  second.world.create_and_start(second.follower);
  second.world.pass(30s);
  CHECK(second.leader.status().progress.back().impairment == Impairment::none);
  second.leader.propose("meanwhile");
  second.world.pass(100ms);
  second.leader.snapshot();
  second.world.pass(100ms);
  REQUIRE(first.world.run_until([&] { return first.has_caught_up(); }, 30s));
  CHECK(second.chunks == 0);
  second.world.run();  // no time passes
  CHECK(second.chunks == 1);
  CHECK(second.world.run_until([&] { return second.has_caught_up(); }, 30s));
  CHECK(second.follower.machine->restores == 1);
  CHECK(second.follower.status().term == term);
}

TEST_CASE("a follower that is down or stores nothing gives its place up, and gets another later") {
  const auto budget = small_budget();
  LaggingGroup group(budget);
  group.world.create_and_start(group.follower);
  REQUIRE(group.world.run_until([&] { return group.chunks == 10; }));
  std::optional<Ticket> other(std::in_place, budget->transfers, kUsual, [] {});
  group.world.pass(4s);
  CHECK_FALSE(other->is_granted());
  const bool is_down = GENERATE(true, false);
  is_down ? group.follower.crash() : group.follower.runtime->block(Lane::background);
  CHECK(group.world.run_until([&] { return other->is_granted(); }, is_down ? 2s : 10s));
  is_down ? group.world.create_and_start(group.follower) : group.follower.runtime->block(Lane::background, false);
  const int chunks = group.chunks;
  group.world.pass(5s);
  CHECK(group.chunks == chunks);
  other.reset();
  // A follower that kept running has the first chunks.
  CHECK(group.world.run_until([&] { return group.has_caught_up(); }, is_down ? 30s : 10s));
}

TEST_CASE("a leader that ends gives its place up") {
  const auto budget = small_budget();
  LaggingGroup group(budget);
  group.world.create_and_start(group.follower);
  REQUIRE(group.world.run_until([&] { return group.chunks > 0; }));
  const Ticket other(budget->transfers, kUsual, [] {});
  SECTION("by a transfer") {
    group.leader.transfer(NodeId{2}, 1s);
  }
  SECTION("by a failure") {
    group.leader.node->abort({errc::state_machine_failed, "a bug"});
  }
  group.world.pass(200ms);
  CHECK(other.is_granted());
}

TEST_CASE("a group that cannot commit without a snapshot displaces another transfer, which continues later") {
  const auto budget = small_budget();
  LaggingGroup usual(budget);
  LaggingGroup needy(budget);
  usual.world.create_and_start(usual.follower);
  REQUIRE(usual.world.run_until([&] { return usual.chunks == 10; }));
  const Ticket earlier(budget->transfers, kUsual, [] {});
  const auto done = needy.need_follower();
  needy.world.pass(3s);
  CHECK(needy.chunks == 0);
  usual.world.run();
  CHECK(usual.leader.node->permits_held().transfers == 0);
  CHECK(needy.world.run_until([&] { return done->is_done(); }, 30s));
  CHECK_FALSE(earlier.is_granted());
  CHECK(usual.world.run_until([&] { return usual.has_caught_up(); }, 15s));
}

TEST_CASE("groups that cannot commit without their snapshots send them one after the other") {
  const auto budget = small_budget();
  LaggingGroup first(budget);
  LaggingGroup second(budget);
  const auto first_done = first.need_follower();
  first.world.pass(3s);
  const auto second_done = second.need_follower();
  second.world.pass(20s);
  CHECK(first.world.run_until([&] { return first_done->is_done(); }, 30s));
  CHECK(second.chunks == 0);
  CHECK(second.world.run_until([&] { return second_done->is_done(); }, 30s));
}

TEST_CASE("a leader that needs a snapshot to commit keeps its position when it is elected again") {
  const auto budget = small_budget();
  LaggingGroup group(budget);
  std::optional<Ticket> holder(std::in_place, budget->transfers, kUsual, [] {});
  group.need_follower();
  group.world.pass(3s);
  const Ticket later(budget->transfers, {.peer = NodeId{3}, .is_urgent = true}, [] {});
  group.world.network.disconnect(group.leader.id);
  REQUIRE(group.world.run_until([&] { return !group.leader.leads(); }));
  group.world.network.reconnect(group.leader.id);
  REQUIRE(group.world.run_until([&] { return budget->transfers.counts().waiting == 2; }));
  group.world.pass(3s);
  holder.reset();
  CHECK_FALSE(later.is_granted());
  CHECK(group.world.run_until([&] { return group.chunks > 0; }, 100ms));
}

TEST_CASE("a needed transfer that is stuck does not starve the others") {
  const auto budget = small_budget();
  LaggingGroup group(budget);
  group.loses_chunks = true;
  group.need_follower();
  REQUIRE(group.world.run_until([&] { return group.chunks > 0; }));
  group.world.pass(2s);
  const Ticket other(budget->transfers, {.peer = NodeId{3}, .is_preemptible = true}, [] {});
  REQUIRE(group.world.run_until([&] { return other.is_granted(); }));
  group.world.pass(2s);
  CHECK_FALSE(other.is_preempted());
  CHECK(group.world.run_until([&] { return other.is_preempted(); }, 2s));
}

}  // namespace libraft::test::sharing
