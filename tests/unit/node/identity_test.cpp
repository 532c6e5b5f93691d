// Whole nodes that start with empty storages, or with old copies of their data.
#include "filtered_transport.hpp"
#include "wal_world.hpp"

namespace libraft::test {
namespace {

/// Node 1 begins alone and commits "old". An operator forces the growth to three, as releases before 0.14.0 allowed it.
void grow_from_one(NodeWorld& world) {
  world.create_and_start_all();
  world.elect().propose("old");
  world.start_newcomer(2);
  world.start_newcomer(3);
  const auto changed = world[1].change({1, 2, 3}, {.allow_silent_majority = true});
  REQUIRE(world.run_until([&] { return changed->is_done(); }));
  world.pass(1s);
}

/// Node 1 loses its disk, and starts where it hears nobody.
void wipe_and_isolate_first(NodeWorld& world) {
  world[1].crash();
  world[1].lose_disk();
  world.network.disconnect(NodeId{1});
  world.create_and_start(world[1]);
  world.pass(5s);
}

void restart_sole_voter(NodeWorld& world, Member& member, bool from_snapshot) {
  if (from_snapshot) {
    const auto taken = member.snapshot();
    REQUIRE(world.run_until([&] { return taken->is_done(); }));
  }
  member.crash();
  world.create_and_start(member);
  REQUIRE(world.run_until([&] { return member.leads(); }));
}

bool has_old_data(const Member& member) {
  return member.machine->commands == std::vector<std::string>{"old"} && member.status().abstention.empty();
}

/// Keeps `transports` at those of the three members, so that a test can send in their names.
void collect_transports(WalWorld& world, std::map<NodeId, Transport*>& transports) {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    world[id].wrap_transport = [&transports, id](std::unique_ptr<Transport> transport) {
      transports[{id}] = transport.get();
      return transport;
    };
  }
}

}  // namespace

TEST_CASE("a node warns if its options would found a cluster without the present majority") {
  NodeWorld world(1);
  grow_from_one(world);
  CHECK(mentions(world[1].status().founding_risk, "the only first voter"));
  CHECK(world[2].status().founding_risk.empty());
  world[1].crash();
  world.create_and_start(world[1]);
  world.run();
  CHECK(world[1].logger->count("would bootstrap a second cluster") == 2);
  world[1].crash();
  world[1].options.cluster_exists = true;
  world.create_and_start(world[1]);
  world.run();
  CHECK(world[1].status().founding_risk.empty());

  NodeWorld unchanged(3);
  unchanged.create_and_start_all();
  CHECK(unchanged.elect().status().founding_risk.empty());
}

TEST_CASE("a node that is told that its cluster exists never founds one") {
  NodeWorld world(1);
  grow_from_one(world);
  world[1].options.cluster_exists = true;
  wipe_and_isolate_first(world);
  CHECK(world[1].status().term == Term{});
  CHECK(mentions(world[1].status().abstention, "exists already"));
  world.network.reconnect_all();
  CHECK(world.run_until([&] { return has_old_data(world[1]); }));
}

TEST_CASE("a second cluster that has acknowledged nothing dissolves into the older one") {
  NodeWorld world(1);
  grow_from_one(world);
  wipe_and_isolate_first(world);
  REQUIRE(world[1].leads());
  world.network.reconnect_all();
  CHECK(world.run_until([&] { return !world[1].leads(); }, 500ms));
  CHECK(world.run_until([&] { return has_old_data(world[1]); }));
  CHECK(world[1].status().configuration == world[2].status().configuration);
}

TEST_CASE("a second cluster dissolves if its uncommitted first entry has the same id as that of the older one") {
  NodeWorld world(2);
  world.create_and_start_all();
  Member& founder = world.elect();
  const LogId first{{1}, founder.status().term};
  founder.propose("old");
  for (std::uint64_t id = 3; id <= 5; ++id) world.start_newcomer(id);
  const auto changed = founder.change({1, 2, 3, 4, 5}, {.allow_silent_majority = true});
  REQUIRE(world.run_until([&] { return changed->is_done(); }));
  world.pass(1s);
  for (std::uint64_t id = 1; id <= 2; ++id) {
    world[id].crash();
    world[id].lose_disk();
  }
  world.pass(5s);

  const auto is_inside = [](const Message& message) {
    return (message.route.from.value <= 2) == (message.route.to.value <= 2);
  };
  world.network.drop_if([&](const Message& message) {
    return !is_inside(message) ||
           (message.route.from.value <= 2 && std::holds_alternative<AppendEntriesReply>(message.body));
  });
  for (std::uint64_t id = 1; id <= 2; ++id) world.create_and_start(world[id]);
  REQUIRE(world.run_until([&] { return world[1].status().log_last == first && world[2].status().log_last == first; }));
  world.network.drop_if([&](const Message& message) { return is_inside(message) && message.route.from.value <= 2; });
  CHECK(world.run_until([&] { return has_old_data(world[1]) && has_old_data(world[2]); }));
}

TEST_CASE("a second cluster that has acknowledged a write fails and keeps its data") {
  NodeWorld world(1);
  grow_from_one(world);
  wipe_and_isolate_first(world);
  const auto written = world[1].propose("new");
  world.run();
  REQUIRE(written->is_done());
  const Term term = world[2].status().term;
  world.network.reconnect_all();
  for (int start = 0; start < 2; ++start) {
    REQUIRE(world.run_until([&] { return world[1].status().state == NodeState::failed; }, 500ms));
    const Failure failure = world[1].status().failure.value_or(Failure{});
    CHECK(failure.error == errc::identity_mismatch);
    CHECK(mentions(failure.reason, fmt::format("its log ends with entry {}", written->value.index.value)));
    world[1].crash();
    world.network.disconnect(NodeId{1});
    world.create_and_start(world[1]);
  }
  CHECK(world[2].status().term == term);
  CHECK(has_old_data(world[2]));
}

TEST_CASE("a cluster that has shrunk to its founder does not give way to the wiped nodes that have left it") {
  const bool has_snapshot = GENERATE(false, true);
  CAPTURE(has_snapshot);
  NodeWorld world(3);
  world.create_and_start_all();
  Member& founder = world.elect();
  founder.propose("old");
  world.pass(1s);
  const auto changed = founder.change({founder.id.value});
  REQUIRE(world.run_until([&] { return changed->is_done(); }));
  restart_sole_voter(world, founder, has_snapshot);
  world.network.disconnect(founder.id);
  Member* wiped = nullptr;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    if (id == founder.id.value) continue;
    wiped = &world[id];
    wiped->crash();
    wiped->lose_disk();
    std::erase_if(wiped->options.bootstrap->voters, [&](const Peer& voter) { return voter.id == founder.id; });
  }
  for (std::uint64_t id = 1; id <= 3; ++id) {
    if (id != founder.id.value) world.create_and_start(world[id]);
  }
  REQUIRE(world.run_until([&] { return wiped->status().commit != LogIndex{}; }));
  world.network.reconnect(founder.id);
  world.pass(15s);
  CHECK(founder.status().role == Role::leader);
  CHECK(has_old_data(founder));
}

TEST_CASE("a new node that has begun alone and the cluster that waits for it name each other, and both go on") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  base::NodeSettings options = leader.options;
  options.bootstrap = Configuration{{{NodeId{4}, {}}}, {}, {}};
  Member& alone = world.add(NodeId{4}, options);
  world.create_and_start(alone);
  REQUIRE(world.run_until([&] { return alone.leads(); }));
  const auto proposed = alone.propose("own");
  REQUIRE(world.run_until([&] { return proposed->is_done(); }));
  restart_sole_voter(world, alone, GENERATE(false, true));

  leader.change({1, 2, 3, 4});
  REQUIRE(world.run_until([&] { return alone.status().stranger && leader.status().stranger; }));
  world.pass(20s);
  CHECK(alone.status().stranger == leader.options.id);
  CHECK(leader.status().stranger == NodeId{4});
  CHECK(alone.leads());
  CHECK(leader.leads());
}

TEST_CASE("a follower asks a stranger for its handshake, also after that one has declined another RPC") {
  NodeWorld world(3);
  world.create_and_start_all();
  world.elect();
  world.pass(1s);
  Member& stranger = world[3];
  stranger.crash();
  stranger.lose_disk();
  stranger.options.bootstrap = Configuration{{{stranger.id, {}}}, {}, {}};
  world.network.disconnect(stranger.id);
  world.create_and_start(stranger);
  REQUIRE(world.run_until([&] { return stranger.leads() && (world[1].leads() || world[2].leads()); }));
  Member& leader = world[world[1].leads() ? 1 : 2];
  Member& follower = world[3 - leader.id.value];
  stranger.propose("own");
  leader.propose("kept");
  REQUIRE(world.run_until([&] { return !follower.machine->commands.empty() && !stranger.machine->commands.empty(); }));
  leader.crash();
  follower.crash();
  world.create_and_start(follower);
  world.run();

  Transport* transport = nullptr;
  stranger.wrap_transport = [&transport](std::unique_ptr<Transport> made) {
    transport = made.get();
    return made;
  };
  stranger.crash();
  world.create_and_start(stranger);
  world.run();
  const Identity self = stranger.status().identity;
  std::vector<Message> declined{codec::pack({{}, rpc::Declined{}, false})};
  Routing& route = declined.front().route;
  route.cluster = self.cluster;
  route.from = self.node;
  route.from_incarnation = route.founder = self.incarnation;
  route.to = follower.id;
  transport->send(declined);

  CHECK(world.run_until([&] { return follower.status().stranger == stranger.id; }, 30s));
}

TEST_CASE("an old copy is recognized by a member that has seen a later start") {
  const int starts_of_copy = GENERATE(1, 3);
  WalWorld world(3);
  Member& leader = world.start();
  Member& copied = world.follower_of(leader);
  const Incarnation original = copied.status().identity.incarnation;
  copied.crash();
  Member& witness = world.follower_of(leader);
  const testkit::DiskImage copy = world.disk(copied).image();
  world.restart(copied);
  world.pass(1s);
  witness.crash();
  world.write({"kept"});
  world.stop_all();
  world.disk(copied).restore(copy);
  for (int start = 0; start < starts_of_copy; ++start) world.restart(copied);
  world.restart(witness);
  world.pass(60s);
  CHECK(world.leader() == nullptr);
  CHECK(copied.logger->count("runs on a rolled-back disk") == 1);
  const Incarnation renewed = copied.status().identity.incarnation;
  CHECK(renewed != original);

  world.restart(leader);
  CHECK(world.all_reach({"kept"}));
  CHECK(copied.node->metrics().repairs == 1);
  world.restart(copied);
  CHECK(copied.status().identity.incarnation == renewed);
  leader.crash();
  world.write({"more"});
}

TEST_CASE("after a restart, a node takes no entries from a leader that has not seen this start") {
  WalWorld world(3);
  Member& leader = world.start();
  Member& follower = world.follower_of(leader);
  world.network.drop_if([&](const Message& message) {
    return message.route.to == follower.id && !std::holds_alternative<AppendEntries>(message.body);
  });
  world.restart(follower);
  const LogId before = follower.status().log_last;
  world.write({"first"});
  CHECK(follower.status().log_last == before);
  world.network.drop_if({});
  CHECK(world.all_reach({"first"}));
}

TEST_CASE("a node asks its leader for the handshake again, also after the reply to another RPC") {
  WalWorld world(3);
  std::map<NodeId, Transport*> transports;
  collect_transports(world, transports);
  Member& leader = world.start();
  Member& follower = world.follower_of(leader);
  std::vector<Message> declined;
  bool answers = false;
  // The leader's own handshakes never arrive, as if it slept.
  world.network.drop_if([&](const Message& message) {
    if (carries<rpc::Relayed>(message)) return true;
    if (message.route.from != leader.id || message.route.to != follower.id) return false;
    if (!carries<rpc::Handshake>(message)) return false;
    if (is_request(message.body)) return true;
    declined = {codec::pack({message.route, rpc::Declined{}, false})};
    return !answers;
  });
  follower.options.core.election_timeout *= 100;  // a campaign would carry a handshake
  world.restart(follower);
  REQUIRE(world.run_until([&] { return !declined.empty(); }));
  std::vector<Message> reply = declined;
  transports.at(leader.id)->send(reply);
  world.write({"first"});
  answers = true;
  CHECK(world.all_reach({"first"}));
}

TEST_CASE("an old copy neither votes nor wins by a message that is older than the start that it lacks") {
  const bool copy_campaigns = GENERATE(false, true);
  WalWorld world(3, [](NodeOptions& options) { options.core.pre_vote = false; });
  std::map<NodeId, Transport*> transports;
  collect_transports(world, transports);
  Member& leader = world.start();
  Member& copied = world[leader.id.value % 3 + 1];
  Member& peer = world[copied.id.value % 3 + 1];
  const testkit::DiskImage copy = world.disk(copied).image();
  const Term copied_term = copied.status().term;
  std::vector<Message> late;
  world.network.drop_if([&](const Message& message) {
    const bool is_of_election =
        std::holds_alternative<RequestVote>(message.body) || std::holds_alternative<RequestVoteReply>(message.body);
    if (is_of_election && message.route.from == peer.id && message.route.to == copied.id) late.push_back(message);
    return false;
  });
  leader.transfer(copy_campaigns ? copied.id : peer.id, 1s);
  world.pass(1s);
  world.network.drop_if({});
  REQUIRE(late.size() == 1);
  world.restart(copied);
  world.pass(1s);

  copied.crash();
  world.disk(copied).restore(copy);
  world.network.disconnect(copied.id);
  world.create_and_start(copied);
  world.run();
  if (copy_campaigns) REQUIRE(world.run_until([&] { return copied.status().term > copied_term; }));
  world.network.reconnect(copied.id);
  transports.at(peer.id)->send(late);
  world.network.disconnect(copied.id);
  world.run();
  CHECK(!copied.leads());
  CHECK(copied.status().term.value == copied_term.value + (copy_campaigns ? 1 : 0));
}

TEST_CASE("a restarted voter that can only answer requests for votes still elects a leader") {
  WalWorld world(3, [](NodeOptions& options) { options.core.pre_vote = false; });
  Member& leader = world.start();
  Member& voter = world[leader.id.value % 3 + 1];
  Member& candidate = world[voter.id.value % 3 + 1];
  world.network.drop_if([&](const Message& message) {
    return message.route.from == voter.id && !std::holds_alternative<RequestVoteReply>(message.body);
  });
  leader.crash();
  voter.options.core.pre_vote = true;  // so that its term stays behind
  world.restart(voter);
  CHECK(world.run_until([&] { return candidate.leads(); }));
}

TEST_CASE("a node that repairs its data still vetoes a founding") {
  WalWorld world(3);
  Member& survivor = world.start();
  world.write({"first-command", "kept"});
  world.stop_all();
  world.flip(survivor, ".wal", "first-command");
  for (std::uint64_t id = 1; id <= 3; ++id) {
    if (world[id].id != survivor.id) world.disk(world[id]).restore(testkit::FaultFileSystem().image());
    world.restart(world[id]);
  }
  world.pass(60s);
  CHECK(world.leader() == nullptr);
  CHECK(mentions(survivor.status().repair, "needs an intact copy"));
  CHECK(world.follower_of(survivor).status().log_last == LogId{});
  for (std::uint64_t id = 1; id <= 3; ++id) CHECK(world[id].logger->count("second cluster,") == 0);
}

TEST_CASE("a node that repairs its data exposes an old copy, and does not believe it") {
  WalWorld world(3);
  Member& witness = world.start();
  Member& copied = world.follower_of(witness);
  copied.crash();
  Member& behind = world.follower_of(witness);
  const testkit::DiskImage copy = world.disk(copied).image();
  behind.crash();  // so that only the witness sees the later start
  world.restart(copied);
  world.pass(1s);
  world.write({"first-command", "kept"});
  world.stop_all();
  world.flip(witness, ".wal", "first-command");
  world.disk(copied).restore(copy);
  for (Member* member : {&witness, &copied, &behind}) world.restart(*member);
  world.pass(60s);
  CHECK(world.leader() == nullptr);
  CHECK(copied.logger->count("runs on a rolled-back disk") == 1);
  CHECK(witness.logger->count("never committed") == 0);
  CHECK(mentions(witness.status().repair, "needs an intact copy"));
}

TEST_CASE("copies of all nodes from the same stop start as the cluster that they were") {
  WalWorld world(3);
  world.start();
  world.write({"kept"});
  world.stop_all();
  std::vector<testkit::DiskImage> copies;
  for (std::uint64_t id = 1; id <= 3; ++id) copies.push_back(world.disk(world[id]).image());
  world.start();
  world.write({"later"});
  world.stop_all();
  for (std::uint64_t id = 1; id <= 3; ++id) world.disk(world[id]).restore(copies[id - 1]);
  world.start();
  CHECK(world.all_reach({"kept"}));
  for (std::uint64_t id = 1; id <= 3; ++id) CHECK(world[id].node->metrics().damage_found == 0);
}

}  // namespace libraft::test
