// Changes of members and addresses that must not stop the cluster.
#include "core/members.hpp"
#include "filtered_transport.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <set>
#include <string>

using namespace libraft;
using namespace libraft::test;

namespace {

/// Requests arrive only at addresses that begin with `network`.
struct AddressedWorld : NodeWorld {
  AddressedWorld() : NodeWorld(3) {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      filter_by_address((*this)[id], [this](const Message& message, const std::string& address) {
        if (is_request(message.body)) called.insert(address);
        return !is_request(message.body) || address.starts_with(subnet);
      });
      give((*this)[id], "old-");
    }
    start();
  }
  void start() {
    create_and_start_all();
    elect();
    pass(2s);
  }
  static void give(Member& member, const std::string& prefix) {
    for (Peer& peer : member.options.bootstrap->voters) peer.address = prefix + std::to_string(peer.id.value);
  }
  static std::string stored(const Member& at, NodeId of) { return core::find(at.status().configuration, of)->address; }
  Future<void> move(NodeId id, const std::string& address) {
    Membership goal;
    goal.voters = elect().status().configuration.voters;
    for (Peer& voter : goal.voters) {
      if (voter.id == id) voter.address = address;
    }
    auto [done, outcome] = make_plain_request();
    elect().node->change_membership(std::move(goal), {}, std::move(done));
    pass(2s);
    return outcome;
  }

  /// Stops all nodes. Their data then stand for a copy, whose original keeps the old addresses.
  void copy() {
    subnet = "new-";
    for (std::uint64_t id = 1; id <= 3; ++id) {
      (*this)[id].crash();
      give((*this)[id], "new-");
    }
    called.clear();
  }
  [[nodiscard]] bool has_called_original() const {
    return std::ranges::any_of(called, [](const std::string& address) { return address.starts_with("old-"); });
  }

  std::string subnet = "old-";
  std::set<std::string> called;
};

std::vector<std::uint64_t> voters_of(const Member& member) {
  std::vector<std::uint64_t> ids;
  for (const Peer& voter : member.status().configuration.voters) ids.push_back(voter.id.value);
  std::sort(ids.begin(), ids.end());
  return ids;
}

}  // namespace

TEST_CASE("a wrong address is refused if the majority depends on it, and a right one is stored") {
  AddressedWorld world;
  Member& leader = world.elect();
  const Term term = leader.status().term;
  world.follower_of(leader).crash();
  world.pass(2s);
  const NodeId living = world.follower_of(leader).id;
  CHECK(world.move(living, "wrong")->error == errc::no_majority);
  CHECK(AddressedWorld::stored(leader, living) == "old-" + std::to_string(living.value));
  CHECK(world.move(living, "old-alias")->is_done());
  CHECK(AddressedWorld::stored(leader, living) == "old-alias");
  CHECK(leader.leads());
  CHECK(leader.status().term == term);
}

TEST_CASE("a leader lets its successor try its new address if the majority depends on it") {
  const std::string address = GENERATE("wrong", "old-alias");
  AddressedWorld world;
  const NodeId first = world.elect().id;
  world.follower_of(world.elect()).crash();
  world.pass(GENERATE(0s, 2s));
  CHECK(world.move(first, address)->error == errc::not_leader);
  REQUIRE(world.elect().id != first);
  const bool is_right = address != "wrong";
  CHECK(world.move(first, address)->error == (is_right ? std::error_code() : errc::no_majority));
  CHECK(AddressedWorld::stored(world.elect(), first) == (is_right ? address : "old-" + std::to_string(first.value)));
}

TEST_CASE("a voter that has only just died does not count for the majority without a moved one") {
  AddressedWorld world;
  Member& leader = world.elect();
  world.follower_of(leader).crash();
  CHECK(world.move(world.follower_of(leader).id, "wrong")->error == errc::no_majority);
  CHECK(leader.leads());
}

TEST_CASE("a member can get its next address in advance if the majority does not depend on it") {
  AddressedWorld world;
  Member& leader = world.elect();
  CHECK(world.move(world.follower_of(leader).id, "elsewhere")->is_done());
  AddressedWorld other;
  const NodeId first = other.elect().id;
  CHECK(other.move(first, "elsewhere")->is_done());
  CHECK(other.elect().id == first);
}

TEST_CASE("the cluster stores new addresses only if all members use them") {
  const bool is_agreed = GENERATE(true, false);
  AddressedWorld world;
  world.subnet = "new-";
  for (std::uint64_t id = 1; id <= 3; ++id) {
    world[id].crash();
    AddressedWorld::give(world[id], is_agreed || id != 3 ? "new-" : "new-proxy-");
  }
  world.start();
  world.pass(30s);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    CHECK(AddressedWorld::stored(world.elect(), {id}) == (is_agreed ? "new-" : "old-") + std::to_string(id));
  }
}

TEST_CASE("the cluster stores the new addresses of its running members although a voter stays down") {
  AddressedWorld world;
  world.subnet = "new-";
  for (std::uint64_t id = 1; id <= 3; ++id) {
    world[id].crash();
    AddressedWorld::give(world[id], "new-");
  }
  world.create_and_start(world[1]);
  world.create_and_start(world[2]);
  world.pass(5s);
  CHECK(AddressedWorld::stored(world.elect(), {1}) == "old-1");
  world.pass(30s);
  CHECK(AddressedWorld::stored(world.elect(), {1}) == "new-1");
  CHECK(AddressedWorld::stored(world.elect(), {2}) == "new-2");
  CHECK(AddressedWorld::stored(world.elect(), {3}) == "new-3");
}

TEST_CASE("a copy of one node calls no stored address, even a listed one, and says what it is") {
  AddressedWorld world;
  REQUIRE(world.move({2}, "old-alias")->is_done());
  world.copy();
  std::vector<Peer>& given = world[1].options.bootstrap->voters;
  given.at(2).address = "old-3";
  given.resize(GENERATE(1u, 2u, 3u));
  for (int start = 1; start <= 2; ++start) {
    world.create_and_start(world[1]);
    world.pass(30s);
    CHECK_FALSE(world.has_called_original());
    CHECK(world[1].status().address_mismatch.contains("or it is a copy"));
    world[1].crash();
  }
  CHECK(world[1].logger->count("kvserver --recover") > 0);
}

TEST_CASE("a copy with a majority forgets the addresses of the members that it does not list") {
  AddressedWorld world;
  world.copy();
  for (std::uint64_t id = 1; id <= 2; ++id) {
    world[id].options.bootstrap->voters.pop_back();
    world.create_and_start(world[id]);
  }
  world.pass(5s);
  const NodeId follower{3 - world.elect().id.value};
  CHECK(world.move(follower, "new-" + std::to_string(follower.value))->error == errc::invalid_argument);
  world.pass(30s);
  CHECK(AddressedWorld::stored(world.elect(), {1}) == "new-1");
  CHECK(AddressedWorld::stored(world.elect(), {3}).empty());
  CHECK(world[1].status().address_mismatch.empty());
  CHECK_FALSE(world.has_called_original());
}

TEST_CASE("a node that has moved alone takes part once an unmoved member has called it") {
  AddressedWorld world;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    world[id].crash();
    world[id].options.bootstrap->voters.at(0).address = "old-other";
  }
  world.create_and_start(world[1]);
  world.called.clear();
  world.pass(10s);
  CHECK_FALSE(world.has_called_original());
  world.create_and_start(world[2]);
  world.elect();
  CHECK(world[1].status().address_mismatch.empty());
}

TEST_CASE("a joiner that never answers holds up neither another one nor the replacement of a dead voter") {
  const bool is_dead = GENERATE(true, false);
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  world.pass(1s);
  Member& leaving = world.follower_of(leader);
  const std::uint64_t staying = 6 - leader.id.value - leaving.id.value;
  if (is_dead) leaving.crash();
  world.start_newcomer(5);
  const auto change = leader.change({leader.id.value, staying, 4, 5});
  world.pass(7s);
  std::vector<std::uint64_t> expected{1, 2, 3, 5};
  if (is_dead) std::erase(expected, leaving.id.value);
  CHECK(voters_of(leader) == expected);
  CHECK(change->calls == 0);
  world.start_newcomer(4);
  CHECK(world.run_until([&] { return change->is_done(); }));
}

TEST_CASE("a new member is not called silent before its time") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& leader = world.elect();
  world.pass(10s);
  leader.change({1, 2});
  world.pass(2s);
  CHECK(leader.logger->count("has not answered") == 0);
  world.pass(2s);
  CHECK(leader.logger->count("has not answered for 3 s") == 1);
}
