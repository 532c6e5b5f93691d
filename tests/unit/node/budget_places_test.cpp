// The places that the nodes of a host share for elections, for restores, and for the snapshots of repairs.
#include "filtered_transport.hpp"
#include "node/budget/shared_budget.hpp"
#include "wal_world.hpp"

#include <functional>
#include <memory>
#include <optional>

namespace libraft::test::places {
namespace {

using HeldPlace = std::optional<node::Permit>;

void ask_for(node::PermitPool& places, HeldPlace& ticket) {
  ticket.emplace(&places).acquire();
}

std::shared_ptr<node::SharedBudget> small_budget() {
  return std::make_shared<node::SharedBudget>(node::SharedBudget::Limits{1, 1u << 20, 1, 1, 1});
}

/// Node 1 leads. Each node is on a host of its own, which has one place of each kind.
struct HostedGroup {
  HostedGroup() {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      budgets.push_back(small_budget());
      start(id);
    }
    world.pass(1s);
    world.write({"first", "second"});
    REQUIRE(world[1].leads());
  }

  void start(std::uint64_t id) {
    world[id].setup.sharing = node::sharing_of(budgets.at(id - 1));
    world.create_and_start(world[id]);
  }
  node::SharedBudget& host(std::uint64_t id) { return *budgets.at(id - 1); }

  /// Lets node 3 receive a snapshot while another group restores one.
  void install_beside_other_restore() {
    world[3].crash();
    world.write({"third"});
    world.take_snapshots();
    ask_for(host(3).restores, other);
    start(3);
    REQUIRE(world.run_until([&] { return host(3).restores.is_contended(); }));
  }
  /// Lets nodes 2 and 3 wait for their campaigns. Node 2 sends only the messages that pass the filter.
  void lose_leader_without_places(const std::function<bool(const Message&)>& passes) {
    world[2].crash();
    world[2].wrap_transport = [passes](std::unique_ptr<Transport> below) {
      return std::make_unique<FilteredTransport>(
          std::move(below), [passes](const Message& message, const std::string&) { return passes(message); });
    };
    start(2);
    world.pass(1s);
    ask_for(host(2).elections, other);
    ask_for(host(3).elections, another);
    world[1].crash();
    world.pass(10s);
  }
  /// Restarts node 3 with a damaged snapshot. Only node 1 is up.
  void damage_snapshot() {
    world.take_snapshots();
    world[2].crash();
    world[3].crash();
    world.flip(world[3], "snapshot", "first");
    start(3);
  }

  std::vector<std::shared_ptr<node::SharedBudget>> budgets;
  WalWorld world{3, [](base::NodeSettings& options) {
                   options.preferred_leader = NodeId{1};
                   options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
                   options.snapshot_chunk_bytes = 4;
                 }};
  HeldPlace other;
  HeldPlace another;
};

}  // namespace

// Elections.

TEST_CASE_METHOD(HostedGroup, "a node campaigns only with a place, and votes and follows while it waits") {
  ask_for(host(2).elections, other);
  ask_for(host(3).elections, another);
  const Term term = world[1].status().term;
  world[1].crash();
  world.pass(10s);
  for (const std::uint64_t id : {2U, 3U}) {
    CHECK(world[id].status().role == Role::follower);
    CHECK(world[id].status().term == term);
    CHECK(world[id].runtime->deadline() > world[id].runtime->now());
  }
  another.reset();
  world.run();  // no time passes
  CHECK(world[3].leads());
  CHECK(world[2].status().leader == NodeId{3});
  CHECK_FALSE(host(2).elections.is_contended());
  CHECK(host(3).elections.counts().granted == 0);
}

TEST_CASE_METHOD(HostedGroup, "a node that hears its leader again leaves the queue for campaigns") {
  ask_for(host(3).elections, other);
  world.network.disconnect(NodeId{3});
  REQUIRE(world.run_until([&] { return host(3).elections.is_contended(); }));
  world.network.reconnect(NodeId{3});
  world.pass(1s);
  CHECK_FALSE(host(3).elections.is_contended());
}

TEST_CASE_METHOD(HostedGroup, "a pre-candidate with a place ignores a rival, so that the two do not split the vote") {
  // As if its pre-votes were still under way.
  lose_leader_without_places([](const Message& message) { return !std::holds_alternative<PreVote>(message.body); });
  other.reset();
  world.run();
  another.reset();
  world.run();
  CHECK(world[2].status().role == Role::pre_candidate);
  CHECK(world[3].status().role == Role::pre_candidate);
  CHECK(world.run_until([&] { return world[3].leads(); }));
}

TEST_CASE_METHOD(HostedGroup, "a node that has granted a pre-vote lets the other one campaign first, but only once") {
  int grants = 0;
  // As if its grants were still under way.
  lose_leader_without_places([&grants](const Message& message) {
    const auto* const reply = std::get_if<PreVoteReply>(&message.body);
    if (reply == nullptr || !reply->granted) return true;
    ++grants;
    return false;
  });
  another.reset();
  const int asked = GENERATE(1, 5);
  REQUIRE(world.run_until([&] { return grants == asked; }, 20s));
  other.reset();
  world.run();
  if (asked == 1) {
    world.pass(100ms);
    CHECK(world[2].status().role == Role::follower);
    CHECK(host(2).elections.counts().granted == 0);
    CHECK(world[2].runtime->deadline() > world[2].runtime->now());
    world.pass(30ms);
  }
  CHECK(world[2].leads());
  world[2].crash();  // its filter refers to `grants`
}

TEST_CASE_METHOD(HostedGroup, "a campaign that cannot win ends its turn soon, and a first one goes before the next") {
  world[1].crash();
  world[2].crash();
  REQUIRE(world.run_until([&] { return world[3].status().role == Role::pre_candidate; }));
  ask_for(host(3).elections, other);
  world.pass(100ms);
  CHECK_FALSE(other->is_granted());
  world.pass(30ms);
  REQUIRE(other->is_granted());

  REQUIRE(world.run_until([&] { return host(3).elections.is_contended(); }));
  HostedGroup orphaned;
  orphaned.world[3].crash();
  orphaned.budgets.back() = budgets.back();
  orphaned.start(3);
  REQUIRE(orphaned.world.run_until([&] { return orphaned.world[3].status().leader.has_value(); }));
  ask_for(orphaned.host(2).elections, orphaned.other);
  orphaned.world[1].crash();
  REQUIRE(orphaned.world.run_until([&] { return host(3).elections.counts().waiting == 2; }));
  other.reset();
  orphaned.world.run();
  CHECK(orphaned.world[3].leads());
}

TEST_CASE_METHOD(HostedGroup, "a transfer of leadership needs no place") {
  ask_for(host(2).elections, other);
  const auto done = world[1].transfer(NodeId{2}, 1s);
  world.run();
  CHECK(done->is_done());
  CHECK(world[2].leads());
}

TEST_CASE_METHOD(HostedGroup, "a node that stops while it waits for its campaign leaves the queue") {
  ask_for(host(3).elections, other);
  world[1].crash();
  world[2].crash();
  REQUIRE(world.run_until([&] { return host(3).elections.is_contended(); }));
  const auto stopped = world[3].stop();
  world.run();
  CHECK(stopped->is_done());
  CHECK_FALSE(host(3).elections.is_contended());
}

// Restores.

TEST_CASE_METHOD(HostedGroup, "a follower restores a snapshot only with a place, and takes entries meanwhile") {
  const Term term = world[1].status().term;
  install_beside_other_restore();
  world[2].crash();
  world.write({"fourth"});
  world.pass(30s);
  CHECK(world[3].machine->restores == 0);
  CHECK(world[3].status().impairment == Impairment::stalled_state_machine);
  CHECK(world[3].logger->count("restores_max") == 1);
  other.reset();
  CHECK(world.all_reach({"first", "second", "third", "fourth"}));
  CHECK(host(3).restores.counts().granted == 0);
  world.pass(1s);
  CHECK(world[1].status().progress.back().impairment == Impairment::none);
  CHECK(world[3].status().term == term);
}

TEST_CASE_METHOD(HostedGroup, "the restore of a leader goes before those of followers") {
  ask_for(host(3).restores, another);
  install_beside_other_restore();
  world.network.disconnect(NodeId{2});
  world[1].propose("only on 1 and 3");
  world.pass(500ms);
  world[1].crash();
  world.network.reconnect(NodeId{2});
  REQUIRE(world.run_until([&] { return world[3].leads(); }, 5s));
  world.pass(200ms);
  another.reset();
  CHECK_FALSE(other->is_granted());
  world.run();
  CHECK(world[3].machine->restores == 1);
}

TEST_CASE_METHOD(HostedGroup, "a node restores the snapshot of a repair only with a place") {
  ask_for(host(3).restores, other);
  damage_snapshot();
  REQUIRE(world.run_until([&] { return world[3].node->metrics().repairs == 1; }));
  world.pass(5s);
  CHECK(world[3].machine->restores == 0);
  other.reset();
  CHECK(world.all_reach({"first", "second"}));
  CHECK(host(3).restores.counts().granted == 0);
}

TEST_CASE_METHOD(HostedGroup, "a node that waits for its restore stops at once") {
  if (GENERATE(true, false)) {
    install_beside_other_restore();
  } else {
    ask_for(host(3).restores, other);
    damage_snapshot();
    REQUIRE(world.run_until([&] { return host(3).restores.is_contended(); }));
  }
  const auto stopped = world[3].stop();
  world.run();  // no time passes
  CHECK(stopped->is_done());
  CHECK_FALSE(world[3].status().failure);
  CHECK_FALSE(host(3).restores.is_contended());
  CHECK(world[3].machine->restores == 0);
}

// Snapshots for repairs.

TEST_CASE_METHOD(HostedGroup, "a node supplies its snapshot only with a place, and the peer waits for that") {
  ask_for(host(1).transfers, other);
  damage_snapshot();
  world.pass(30s);
  CHECK(world[3].node->metrics().repairs == 0);
  CHECK(world[3].logger->count("fetching the snapshot") == 1);
  other.reset();
  world.run();  // no time passes
  CHECK(world[3].node->metrics().repairs == 1);
  CHECK(host(1).transfers.counts().granted == 0);
}

TEST_CASE_METHOD(HostedGroup, "a peer that repairs loses its place when it is gone or gets no part") {
  const bool is_gone = GENERATE(true, false);
  world[1].crash();
  filter(world[1], [](const Message& message) { return !carries<rpc::SnapshotPart>(message); });
  start(1);
  REQUIRE(world.all_reach({"first", "second"}));
  damage_snapshot();
  REQUIRE(world.run_until([&] { return host(1).transfers.counts().granted == 1; }));
  if (is_gone) world[3].crash();
  ask_for(host(1).transfers, other);
  world.pass(2s);
  CHECK_FALSE(other->is_granted());
  CHECK(world.run_until([&] { return other->is_granted(); }, 4s));
}

// Batches.

TEST_CASE("only a node with the budget of a host holds proposals longer after it has waited for a thread") {
  const bool is_hosted = GENERATE(true, false);
  NodeWorld world(3);
  for (std::uint64_t id = 1; is_hosted && id <= 3; ++id) world[id].setup.sharing = node::sharing_of(small_budget());
  world.create_and_start_all();
  Member& leader = world.elect();
  world.pass(1s);
  for (int i = 0; i < 2; ++i) world.follower_of(leader).crash();
  leader.propose("stays in flight");
  world.run();
  const LogIndex last = leader.status().log_last.index;
  leader.node->on_backlog(2ms);
  leader.propose("waits");
  world.run();
  world.pass(5ms);
  CHECK(leader.status().log_last.index == (is_hosted ? last : next(last)));
  world.pass(20ms);
  CHECK(leader.status().log_last.index == next(last));
}

}  // namespace libraft::test::places
