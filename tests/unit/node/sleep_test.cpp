// Idle groups that sleep, and all the ways in which they must wake.
#include "codec/rpc_codec.hpp"
#include "node_world.hpp"
#include "storage/forwarding_storage.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <cstdint>
#include <vector>

namespace libraft::test::sleeping {
namespace {

/// As on hosts, sleep counts as less than two heartbeat intervals, after which a follower would be silent.
void keep_quiet(NodeOptions& options) {
  options.compare_interval = Duration::max();
  options.core.heartbeat_interval = 150ms;
}

/// Three nodes that have elected a leader and have fallen asleep.
struct Sleepers {
  explicit Sleepers(std::uint64_t voters = 3, bool are_hosted = false, void (*adjust)(NodeOptions&) = nullptr)
      : world(voters,
              [adjust](NodeOptions& options) {
                if (adjust != nullptr) adjust(options);
                options.sleep_interval = 60s;
              }),
        size(voters) {
    for (std::uint64_t id = 1; id <= size; ++id) {
      const node::SharedBudget::Limits limits{1, 1u << 20, 1, 1, 1};
      if (are_hosted) world[id].setup.sharing = node::sharing_of(std::make_shared<node::SharedBudget>(limits));
      world.create_and_start(world[id]);
    }
    leader = &world.elect();
    REQUIRE(fall_asleep());
    world.pass(3s);  // the maintenance after the election wakes the group for its first comparison
    term = leader->status().term;
  }

  [[nodiscard]] bool are_asleep() {
    for (std::uint64_t id = 1; id <= size; ++id) {
      if (world[id].node && !world[id].status().is_asleep) return false;
    }
    return true;
  }
  [[nodiscard]] bool fall_asleep(Duration limit = 1s) {
    return world.run_until([this] { return are_asleep(); }, limit);
  }
  [[nodiscard]] bool elect_another(Duration limit) {
    return world.run_until([this] { return world.leader() != nullptr && world.leader()->status().term > term; }, limit);
  }
  [[nodiscard]] std::uint64_t messages() {
    std::uint64_t sent = 0;
    for (std::uint64_t id = 1; id <= size; ++id) sent += world[id].node ? world[id].node->metrics().messages_sent : 0;
    return sent;
  }
  [[nodiscard]] Member& follower() { return world.follower_of(*leader); }

  NodeWorld world;
  std::uint64_t size;
  Member* leader = nullptr;
  Term term;
};

/// The test's end of a transport.
struct Wire {
  MessageSink* sink = nullptr;
  std::vector<Message> sent;
};

class WireTransport final : public Transport {
 public:
  explicit WireTransport(Wire& wire) : wire_(wire) {}
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] TransportLimits limits() const override { return {}; }
  std::error_code start(const Identity& /*self*/, MessageSink& sink) override {
    wire_.sink = &sink;
    return {};
  }
  void set_peers(std::span<const Peer> /*peers*/) override {}
  void send(std::span<Message> messages) override {
    wire_.sent.insert(wire_.sent.end(), messages.begin(), messages.end());
  }
  void stop() noexcept override {}

 private:
  Wire& wire_;
};

/// A follower of node 1 that hears only what the test says.
struct Puppet {
  explicit Puppet(std::uint64_t id = 2) : node(world[id]) {
    world.create_and_start_all();
    world.pass(2s);
    REQUIRE(world[1].leads());
    last = world[1].status().log_last;
    node.crash();
    node.wrap_transport = [this](const std::unique_ptr<Transport>&) { return std::make_unique<WireTransport>(wire); };
    world.create_and_start(node);
    REQUIRE(world.run_until([this] { return wire.sent.size() == 2; }, 200ms));
    // After a restart, a node follows only members that have seen this start.
    for (const Message& request : std::exchange(wire.sent, {})) {
      const auto own = std::get<rpc::Handshake>(codec::unpack(request).rpc.body);
      const rpc::Handshake seen{{}, {{node.id, request.route.from_incarnation, own.starts.back()}}, true, {}};
      receive(request.route.to, RpcReply{}, codec::pack(rpc::reply_to({}, {}, seen)).note);
    }
  }
  void receive(NodeId from, MessageBody body, Bytes note = {}) {
    Message message{{node.options.cluster, {}, from, node.id, world[from.value].status().identity.incarnation, {}},
                    std::move(body),
                    std::move(note)};
    wire.sink->receive({&message, 1});
    world.run();
  }
  [[nodiscard]] bool sleeps_after_heartbeats() {
    for (int i = 0; i < 2; ++i) receive(NodeId{1}, AppendEntries{last.term, last, {}, last.index});
    return node.status().is_asleep;
  }

  Wire wire;
  NodeWorld world{3, [](NodeOptions& options) {
                    options.sleep_interval = 60s;
                    options.preferred_leader = NodeId{1};
                  }};
  Member& node;
  LogId last;
};

}  // namespace

TEST_CASE("an idle group exchanges one heartbeat in each sleep interval, and keeps its leader") {
  Sleepers group;
  group.world.pass(70s);  // for the comparison of the replicas
  const std::uint64_t before = group.messages();
  group.world.pass(600s);
  CHECK(group.messages() - before == 10 * 4);
  CHECK(group.leader->leads());
  CHECK(group.leader->status().term == group.term);
  CHECK(group.leader->status().silent.empty());
  CHECK(group.leader->logger->count("has not answered") == 0);
}

TEST_CASE("a lone command takes six messages on hosts, and eight where a transport may wait for replies") {
  const bool are_hosted = GENERATE(false, true);
  Sleepers group(3, are_hosted, keep_quiet);
  for (int round = 0; round < 30; ++round) {
    const std::uint64_t before = group.messages();
    group.follower().runtime->block(Lane::storage);
    const auto write = group.leader->submit("a");
    group.world.run();
    group.leader->runtime->advance_to(group.leader->runtime->now());  // timers that are due at once
    group.world.run();
    group.follower().runtime->block(Lane::storage, false);
    group.world.run();
    group.world.pass(20ms);
    REQUIRE(write->is_done());
    CHECK(group.follower().status().applied == write->value.index);
    CHECK(group.are_asleep());
    group.world.pass(10s);
    CHECK(group.messages() - before == (are_hosted ? 6 : 8));
  }
  CHECK(group.leader->status().term == group.term);
  CHECK(may_fail(group.leader->status()) == 1);
}

TEST_CASE("a follower that misses the announcement of a commit wakes its leader") {
  Sleepers group(3, true, keep_quiet);
  group.world.network.drop_if([](const Message& message) {
    const auto* const append = std::get_if<AppendEntries>(&message.body);
    return append != nullptr && append->entries.empty();
  });
  const auto write = group.leader->propose("a");
  group.world.run();
  group.world.pass(20ms);
  REQUIRE(group.leader->status().is_asleep);
  REQUIRE(group.follower().status().applied < write->value.index);
  group.world.network.drop_if([](const Message&) { return false; });
  group.world.pass(300ms);
  CHECK(group.follower().status().applied == write->value.index);
  CHECK(group.fall_asleep());
}

TEST_CASE("a read just after a lone command waits for no heartbeat") {
  Sleepers group(3, true, keep_quiet);
  const auto write = group.leader->propose("a");
  group.world.run();
  REQUIRE(write->is_done());
  const auto read = (GENERATE(false, true) ? group.follower() : *group.leader).query("all");
  group.world.run();
  CHECK(read->is_done());
}

TEST_CASE("all nodes that sleep on a shared log fail when one of them finds it broken") {
  struct Breaking final : storage::ForwardingStorage {
    Breaking(std::unique_ptr<Storage> inner, const std::error_code& result)
        : ForwardingStorage(std::move(inner)), error(result) {}
    std::error_code tend() override { return error; }
    const std::error_code& error;
  };
  std::error_code error;
  NodeWorld world(3, [](NodeOptions& options) { options.sleep_interval = 60s; });
  const auto budget = std::make_shared<node::SharedBudget>(node::SharedBudget::Limits{3, 1u << 20, 3, 3, 3});
  const auto space = std::make_shared<node::SharedSpace>(1);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    world[id].options.bootstrap->voters = {{{id}, "alone"}};
    world[id].wrap_storage = [&error](std::unique_ptr<Storage> inner) {
      return std::make_unique<Breaking>(std::move(inner), error);
    };
    world[id].setup.sharing = node::sharing_of(budget, space);
    world.create_and_start(world[id]);
  }
  world.pass(10s);
  REQUIRE(world[3].status().is_asleep);
  error = errc::io_error;
  world[1].propose("a");
  world.pass(2s);
  for (std::uint64_t id = 1; id <= 3; ++id) CHECK(world[id].status().state == NodeState::failed);
}

TEST_CASE("a single node sleeps too") {
  Sleepers group(1);
  group.world.pass(100s);
  const auto done = group.leader->propose("a");
  group.world.run();
  CHECK(done->is_done());
  CHECK(group.fall_asleep());
}

TEST_CASE("each kind of request is served at once by a group that sleeps") {
  Sleepers group;
  const auto serves = [&group](const auto& begin) {
    group.world.pass(20s);
    REQUIRE(group.are_asleep());
    const auto outcome = begin();
    return group.world.run_until([&] { return outcome->is_done(); }, 200ms);
  };
  CHECK(serves([&] { return group.leader->propose("a"); }));
  CHECK(serves([&] { return group.follower().submit("b"); }));
  CHECK(serves([&] { return group.leader->query(""); }));
  CHECK(serves([&] { return group.follower().query(""); }));
  CHECK(serves([&] { return group.follower().snapshot(); }));
  CHECK(serves([&] { return group.leader->verify(); }));
  CHECK(group.follower().machine->commands == std::vector<std::string>{"a", "b"});
  CHECK(group.leader->status().term == group.term);
  CHECK(serves([&] { return group.leader->transfer(group.follower().id, 1s); }));
  CHECK(group.fall_asleep());
}

TEST_CASE("a local read and a wait wake nobody, and the wait still times out") {
  Sleepers group;
  const std::uint64_t before = group.messages();
  const auto read = group.follower().query("", Consistency::local);
  const auto wait = group.follower().wait_applied(LogIndex{99}, 2s);
  group.world.pass(2s);
  CHECK(read->is_done());
  CHECK(wait->calls == 1);
  CHECK(group.messages() == before);
}

TEST_CASE("followers that sleep elect a leader at once when the connection to theirs closes, also repeatedly") {
  Sleepers group;
  for (int round = 0; round < 4; ++round) {
    group.leader->crash();
    REQUIRE(group.elect_another(200ms));
    group.world.create_and_start(*group.leader);
    group.leader = group.world.leader();
    group.term = group.leader->status().term;
    REQUIRE(group.fall_asleep(2s));
    group.world.pass(1s);
  }
}

TEST_CASE("a group whose leader is cut off unnoticed elects another after two sleep intervals") {
  Sleepers group;
  group.world.network.disconnect(group.leader->id);
  CHECK(group.elect_another(125s));
  CHECK_FALSE(group.leader->leads());
}

TEST_CASE("a request on a follower replaces a leader that was cut off unnoticed") {
  Sleepers group;
  group.world.network.disconnect(group.leader->id);
  const auto done = group.follower().submit("a");
  CHECK(group.world.run_until([&] { return done->is_done(); }, 5s));
}

TEST_CASE("a leader that fails wakes its followers, although its transport goes on") {
  Sleepers group;
  group.leader->node->abort({errc::io_error, "broken"});
  CHECK(group.elect_another(3s));
}

TEST_CASE("a leader whose disk hangs does not sleep, and is replaced") {
  Sleepers group;
  group.leader->runtime->block(Lane::storage);
  group.leader->propose("a");
  CHECK(group.elect_another(15s));
}

TEST_CASE("a late heartbeat of a leader that is gone does not send its followers back to sleep") {
  Puppet puppet;
  CHECK(puppet.sleeps_after_heartbeats());
  puppet.wire.sink->peer_changed(NodeId{1}, PeerEvent::unreachable);
  CHECK_FALSE(puppet.sleeps_after_heartbeats());
  puppet.wire.sink->peer_changed(NodeId{1}, PeerEvent::reachable);
  puppet.world.run();
  CHECK(puppet.sleeps_after_heartbeats());
}

TEST_CASE("a follower sleeps again when its leader answers, although no report says that it is reachable") {
  Puppet puppet;
  puppet.wire.sink->peer_changed(NodeId{1}, PeerEvent::unreachable);
  const PreVoteReply answer{puppet.last.term, Term{}};
  puppet.receive(NodeId{1}, answer);
  CHECK_FALSE(puppet.sleeps_after_heartbeats());
  puppet.world.pass(2 * puppet.node.options.core.election_timeout);
  CHECK_FALSE(puppet.sleeps_after_heartbeats());
  puppet.receive(NodeId{1}, answer);
  CHECK(puppet.sleeps_after_heartbeats());
}

TEST_CASE("of two followers whose pre-votes cross after the loss of their leader, only the second grants one") {
  const bool is_first = GENERATE(true, false);
  Puppet puppet(is_first ? 2 : 3);
  REQUIRE(puppet.sleeps_after_heartbeats());
  puppet.wire.sink->peer_changed(NodeId{1}, PeerEvent::unreachable);
  REQUIRE(puppet.world.run_until([&] { return puppet.node.status().role == Role::pre_candidate; }, 100ms));
  const auto grants = [&] {
    const Status status = puppet.node.status();
    puppet.wire.sent.clear();
    puppet.receive(NodeId{is_first ? 3U : 2U}, PreVote{Term{status.term.value + 1}, status.log_last});
    return std::any_of(puppet.wire.sent.begin(), puppet.wire.sent.end(), [](const Message& message) {
      const auto* const reply = std::get_if<PreVoteReply>(&message.body);
      return reply != nullptr && reply->granted;
    });
  };
  CHECK(grants() != is_first);
  puppet.world.pass(600ms);
  CHECK(grants());
}

TEST_CASE("a pre-candidate does not ignore a rival with a newer log") {
  Puppet puppet;
  REQUIRE(puppet.sleeps_after_heartbeats());
  puppet.wire.sink->peer_changed(NodeId{1}, PeerEvent::unreachable);
  REQUIRE(puppet.world.run_until([&] { return puppet.node.status().role == Role::pre_candidate; }, 100ms));
  puppet.wire.sent.clear();
  puppet.receive(NodeId{3}, PreVote{Term{puppet.last.term.value + 1}, {next(puppet.last.index), puppet.last.term}});
  CHECK(std::any_of(puppet.wire.sent.begin(), puppet.wire.sent.end(), [](const Message& message) {
    const auto* const reply = std::get_if<PreVoteReply>(&message.body);
    return reply != nullptr && reply->granted;
  }));
}

TEST_CASE("a leader that sleeps notices within two election timeouts that a follower is gone") {
  Sleepers group;
  Member& gone = group.follower();
  gone.crash();
  group.world.pass(500ms);
  CHECK(group.are_asleep());
  group.world.pass(1600ms);
  for (const PeerProgress& follower : group.leader->status().progress)
    CHECK(follower.is_active == (follower.id != gone.id));
  CHECK(group.are_asleep());
}

TEST_CASE("a group sleeps while a member is down, and that member catches up when it returns") {
  Sleepers group;
  Member& away = group.follower();
  away.crash();
  const auto done = group.leader->propose("a");
  group.world.run();
  REQUIRE(group.fall_asleep(2s));
  CHECK(done->is_done());
  group.world.pass(200s);
  CHECK(group.are_asleep());
  group.world.create_and_start(away);
  CHECK(group.world.run_until([&] { return away.machine->commands.size() == 1; }, 500ms));
  CHECK(away.status().leader == group.leader->id);
  CHECK(group.fall_asleep());
  CHECK(group.leader->status().term == group.term);
}

TEST_CASE("a follower that missed the last heartbeat wakes its leader instead of starting an election") {
  Sleepers group;
  Member& follower = group.follower();
  group.world.network.disconnect({group.leader->id, follower.id});
  const auto read = follower.read_index();
  group.world.pass(300ms);
  group.world.network.reconnect_all();
  CHECK(group.fall_asleep());
  CHECK(read->is_done());
  CHECK(group.leader->status().term == group.term);
}

TEST_CASE("a follower that wakes by itself gets a heartbeat, and never loses its leader") {
  Sleepers group;
  Member& follower = group.follower();
  const auto saved = follower.snapshot();
  CHECK_FALSE(group.world.run_until([&] { return !follower.status().leader; }, 5s));
  CHECK(saved->is_done());
  CHECK(group.are_asleep());
}

TEST_CASE("a leader that sleeps steps down when it loses its majority") {
  Sleepers group;
  group.follower().crash();
  group.follower().crash();
  CHECK(group.world.run_until([&] { return !group.leader->leads(); }, 1500ms));
}

TEST_CASE("a member that is added to a group that sleeps gets the log") {
  Sleepers group;
  group.leader->propose("a");
  group.world.pass(1s);
  const auto change = group.leader->change({1, 2, 3, 4});
  group.world.pass(5s);
  Member& added = group.world.start_newcomer(4);
  CHECK(group.world.run_until([&] { return change->is_done(); }, 2s));
  group.size = 4;
  CHECK(group.fall_asleep());
  CHECK(added.machine->commands.size() == 1);
}

TEST_CASE("options with which a node could not wake in time are refused") {
  NodeOptions options;
  options.id = NodeId{1};
  options.sleep_interval = 1s;
  CHECK(validate(options).empty());
  options.core.heartbeat_interval = 251ms;
  CHECK(validate(options).starts_with("sleep_interval needs"));
  options.sleep_interval = -1s;
  CHECK(validate(options).starts_with("sleep_interval must"));
}

}  // namespace libraft::test::sleeping
