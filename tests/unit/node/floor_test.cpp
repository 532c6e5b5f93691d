// How old data reach the oldest cluster version that runs, and how nodes of older releases are refused.
#include "codec/previous_wire.hpp"
#include "filtered_transport.hpp"
#include "node_world.hpp"
#include "protocol/envelope.hpp"
#include "support/catch.hpp"

#include <libraft/codec.hpp>

#include <algorithm>
#include <string>
#include <vector>

namespace libraft::test {
namespace {

/// Three nodes whose logs have a configuration of an old version and two commands. Node 3 lacks the last one.
struct OldData : NodeWorld {
  explicit OldData(std::uint32_t version, const std::string& first = "a") : NodeWorld(3) {
    Configuration members = *(*this)[1].options.bootstrap;
    for (Peer& peer : members.voters) peer.incarnation = {100 + peer.id.value};
    members.founder = {101};
    members.versions.cluster = version;
    std::string data;
    encode(members, data);
    std::vector<Entry> log{{{{1}, {1}}, EntryKind::configuration, Bytes(data)},
                           {{{2}, {1}}, EntryKind::command, Bytes(first)},
                           {{{3}, {1}}, EntryKind::command, Bytes("b")}};
    for (const std::uint64_t id : {1u, 2u, 3u}) {
      if (id == 3) log.pop_back();
      const Member& member = (*this)[id];
      const auto storage = memory_storage(member.disk);
      REQUIRE(storage->open());
      REQUIRE_FALSE(storage->format({member.options.cluster, {}, {id}, {100 + id}}, *member.options.bootstrap));
      REQUIRE_FALSE(storage->write({.hard_state = HardState{{1}, NodeId{1}}, .entries = log}));
    }
  }

  void start(std::uint64_t id) {
    (*this)[id].crash();
    create_and_start((*this)[id]);
    run();
  }
};

/// Node 1 of such a cluster, which the test plays. It answers each append as a node with this newest version does.
struct PlayedNode final : MessageSink {
  PlayedNode(NodeWorld& world, std::uint32_t newest) : version(newest), transport(world.network.endpoint({1})) {
    REQUIRE_FALSE(transport->start({{7}, {}, {1}, {101}}, *this));
    transport->set_peers(world[1].options.bootstrap->voters);
  }
  ~PlayedNode() { transport->stop(); }

  void send(NodeId to, MessageBody body) const {
    Message message{{}, std::move(body)};
    message.route.cluster = {7};
    message.route.from = {1};
    message.route.from_incarnation = message.route.founder = {101};
    message.route.to = to;
    codec::to_wire(version, message);
    transport->send({&message, 1});
  }
  void receive(std::span<Message> messages) override {
    received.insert(received.end(), messages.begin(), messages.end());
  }
  void peer_changed(NodeId /*peer*/, PeerEvent /*event*/) override {}

  /// Refuses the appends that have arrived. Returns how many entries they had.
  std::size_t answer() {
    std::size_t entries = 0;
    for (const Message& message : std::exchange(received, {})) {
      const auto* const append = std::get_if<AppendEntries>(&message.body);
      if (append == nullptr) continue;
      entries += append->entries.size();
      AppendEntriesReply reply{std::max(append->term, Term{1}), false, {}, append->previous.index, {}, 0};
      reply.announcement = Announcement{{{version, 0}, version}};
      send(message.route.from, reply);
    }
    return entries;
  }

  std::uint32_t version;
  std::unique_ptr<Transport> transport;
  std::vector<Message> received;
};

constexpr std::string_view kUpgradeStep = "Stop all nodes of that release, and upgrade them together";

}  // namespace

TEST_CASE("old data take each kind of write, although a member is down and another one holds the versions") {
  OldData world(GENERATE(2u, 3u, 4u, 5u, 6u, 7u, 8u));
  for (const std::uint64_t id : {1u, 3u}) {
    world[id].options.hold_versions = id == 3;
    world[id].options.stamps_commands = true;
    world.start(id);
  }
  const auto submitted = world[3].submit("c");
  REQUIRE(world.run_until([&] { return submitted->is_done(); }));
  const auto proposed = world.elect().propose("d");
  REQUIRE(world.run_until([&] { return proposed->is_done(); }));
  CHECK(world[1].status().versions == Versions{kOldestClusterVersion, 0});
  world.start(2);
  world.pass(3s);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    CHECK(world[id].machine->commands == std::vector<std::string>{"a", "b", "c", "d"});
    CHECK(world[id].machine->times.size() == 2);
    CHECK(world[id].logger->count("is refused") == 0);
  }
}

TEST_CASE("a command of old data that looks like an envelope stays as it is, before the rise and behind it") {
  std::string lookalike;
  protocol::append_envelope({1, 1, 1, {}, 1, 1}, "ann", "inner", lookalike);
  OldData world(4, lookalike);
  world.create_and_start_all();
  const auto proposed = world.elect().propose(lookalike);
  REQUIRE(world.run_until([&] { return proposed->is_done(); }));
  for (const std::uint64_t id : {1u, 2u, 3u}) world.start(id);
  world.pass(10s);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    CHECK(world[id].machine->commands == std::vector<std::string>{lookalike, "b", lookalike});
    CHECK(world[id].status().versions == Versions{kNewestClusterVersion, 0});
  }
}

TEST_CASE("a leader sends no entries to a follower of a release before the floor, and names the step") {
  OldData world(8);
  PlayedNode old(world, 8);
  for (const std::uint64_t id : {2u, 3u}) world.start(id);
  const Member& leader = world.elect();
  old.answer();
  world.run();
  old.received.clear();
  for (int round = 0; round < 30; ++round) {
    world.pass(100ms);
    CHECK(old.answer() == 0);
  }
  CHECK(leader.status().versions == Versions{kOldestClusterVersion, 0});
  CHECK(leader.logger->count(kUpgradeStep) == 1);
}

TEST_CASE("a follower takes no entries from a leader of a release before the floor, until that one is upgraded") {
  OldData world(8);
  const std::uint32_t release = GENERATE(2u, 8u, kOldestClusterVersion);
  const bool is_old = release < kOldestClusterVersion;
  PlayedNode leader(world, release);
  world.start(2);
  const auto exchange = [&](const Entries& entries) {
    leader.send({2}, AppendEntries{{1}, {{3}, {1}}, entries, {3}});
    world.pass(100ms);
    leader.answer();
    world.run();
  };
  const Entries fourth({{{{4}, {1}}, EntryKind::command, Bytes("c")}});
  exchange({});
  exchange(fourth);
  exchange(fourth);
  CHECK(world[2].status().log_last.index == LogIndex{is_old ? 3u : 4u});
  CHECK(world[2].logger->count(kUpgradeStep) == (is_old ? 1 : 0));

  leader.version = kNewestClusterVersion;
  exchange({});
  exchange(fourth);
  CHECK(world[2].status().log_last.index == LogIndex{4});
}

TEST_CASE("a submission on a follower is certainly not done while its leader stays below the floor") {
  OldData world(6);
  PlayedNode leader(world, kOldestClusterVersion);
  world.start(2);
  const auto submitted = world[2].submit("c", {.timeout = 500ms});
  for (int round = 0; round < 6; ++round) {
    leader.send({2}, AppendEntries{{1}, {{3}, {1}}, {}, {3}});
    world.pass(100ms);
  }
  CHECK(submitted->error == errc::cluster_too_old);
  CHECK(std::ranges::none_of(leader.received, carries<rpc::Forwarded>));
}

}  // namespace libraft::test
