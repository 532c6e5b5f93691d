// submit() on whole nodes: forwarding, retries, and sessions over restarts and snapshots.
#include "filtered_transport.hpp"
#include "node_world.hpp"
#include "protocol/envelope.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

namespace libraft::test {
namespace {

using Commands = std::vector<std::string>;

SubmitOptions request_of(const std::string& client, std::uint64_t sequence, LogIndex since = {}) {
  SubmitOptions options;
  options.client = client;
  options.sequence = sequence;
  options.since = since;
  return options;
}

struct SubmitWorld : NodeWorld {
  using NodeWorld::NodeWorld;

  /// Starts all nodes, and returns the leader once the cluster has sessions.
  Member& begin() {
    create_and_start_all();
    Member& first = elect();
    REQUIRE(run_until([&] { return first.status().versions.cluster == kNewestClusterVersion; }));
    pass(200ms);
    return first;
  }
  Outcome<Applied> await(const Future<Applied>& future) {
    REQUIRE(run_until([&] { return future->calls > 0; }));
    return *future;
  }
  /// Returns the reply, or the message of the error.
  std::string reply_to(const Future<Applied>& future) {
    const Outcome<Applied> outcome = await(future);
    return outcome.error ? outcome.error.message() : std::string(outcome.value.reply.view());
  }
  Outcome<Applied> forget_clients(Member& member) {
    auto [done, outcome] = make_request<Applied>();
    member.node->forget_expired_clients(5s, std::move(done));
    return await(outcome);
  }
  void restart(Member& member) {
    member.crash();
    create_and_start(member);
    run();
  }
};

}  // namespace

TEST_CASE("a follower has applied a submitted command when it completes, without waiting for a timer") {
  SubmitWorld world(3);
  Member& follower = world.follower_of(world.begin());
  const auto done = follower.submit("a");
  world.run();
  REQUIRE(done->is_done());
  CHECK(done->value.reply.view() == "1");
  CHECK(follower.status().applied == done->value.index);
  CHECK(follower.machine->commands == Commands{"a"});
}

TEST_CASE("commands that are submitted together travel in one message") {
  SubmitWorld world(3);
  int batches = 0;
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    filter(world[id], [&](const Message& message) {
      batches += carries<rpc::Forwarded>(message) ? 1 : 0;
      return true;
    });
  }
  Member& follower = world.follower_of(world.begin());
  // Until it knows the size of a reply, a node sends only 64.
  for (const int round : {1, 2}) {
    batches = 0;
    Future<Applied> last;
    for (int i = 0; i < 100; ++i) last = follower.submit("a");
    CHECK(world.reply_to(last) == std::to_string(100 * round));
    CHECK(batches == 3 - round);
  }
}

TEST_CASE("a command is executed once if its batch, or the answer and the entries, are lost") {
  const bool loses_batch = GENERATE(true, false);
  SubmitWorld world(3);
  NodeId cut_off;
  int answers = 0;
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    filter(world[id], [&](const Message& message) {
      if (loses_batch) return message.route.from != cut_off || !carries<rpc::Forwarded>(message);
      const auto* append = std::get_if<AppendEntries>(&message.body);
      if (message.route.to != cut_off) return true;
      return carries<rpc::ForwardResult>(message) ? ++answers > 1 : append == nullptr || append->entries.empty();
    });
  }
  Member& leader = world.begin();
  Member& follower = world.follower_of(leader);
  const LogIndex before = leader.status().log_last.index;
  cut_off = follower.id;
  const auto done = follower.submit("a");
  world.pass(900ms);
  CHECK(done->calls == 0);
  cut_off = {};
  CHECK(world.reply_to(done) == "1");
  world.pass(3s);
  CHECK(leader.machine->commands == Commands{"a"});
  CHECK((leader.status().log_last.index.value - before.value > 1) == !loses_batch);
}

TEST_CASE("a batch that waits on its way to the leader enters the log once") {
  bool is_slow = false;
  std::vector<Message> waiting;
  std::map<NodeId, Transport*> links;
  SubmitWorld world(3);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    world[id].wrap_transport = [&, id](std::unique_ptr<Transport> inner) {
      links[{id}] = inner.get();
      return std::make_unique<FilteredTransport>(std::move(inner), [&](const Message& message, const std::string&) {
        const bool waits = is_slow && carries<rpc::Forwarded>(message);
        if (waits) waiting.push_back(message);
        return !waits;
      });
    };
  }
  Member& leader = world.begin();
  Member& follower = world.follower_of(leader);
  REQUIRE(world.reply_to(follower.submit("a")) == "1");
  const LogIndex before = leader.status().log_last.index;
  is_slow = true;
  const auto done = follower.submit("b");
  world.pass(900ms);
  is_slow = false;
  links.at(follower.id)->send(waiting);
  CHECK(world.reply_to(done) == "2");
  world.pass(3s);
  CHECK(leader.status().log_last.index == next(before));
}

TEST_CASE("calls of clients leave no gaps in the session of the others, whose first batch is lost") {
  SubmitWorld world(3);
  int batches = 0;
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    filter(world[id], [&](const Message& message) { return !carries<rpc::Forwarded>(message) || ++batches > 1; });
  }
  Member& follower = world.follower_of(world.begin());
  const auto late = follower.submit("late");
  world.run();
  for (std::uint64_t number = 1; number <= 100; ++number) {
    follower.submit("named", request_of("ann", number));
    follower.submit("unnamed");
  }
  CHECK(world.reply_to(late) == "201");
}

TEST_CASE("a submitted command outlasts the crash of the leader, and waits for the first election") {
  SubmitWorld world(3);
  world.create_and_start_all();
  CHECK(world.reply_to(world[2].submit("a")) == "1");
  Member& leader = world.elect();
  Member& follower = world.follower_of(leader);
  const auto done = follower.submit("b");
  leader.crash();
  CHECK(world.reply_to(done) == "2");
  CHECK(follower.machine->commands == Commands{"a", "b"});
}

TEST_CASE("a command whose entry a snapshot has replaced gets its reply from that snapshot") {
  SubmitWorld world(3, [](NodeOptions& options) {
    options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
  });
  NodeId deaf;
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    filter(world[id], [&](const Message& m) { return m.route.to != deaf || carries<rpc::ForwardResult>(m); });
  }
  Member& leader = world.begin();
  Member& follower = world.follower_of(leader);
  REQUIRE(world.forget_clients(follower).is_done());  // its first call needs a read index
  deaf = follower.id;
  const auto done = follower.submit("a");
  world.run();
  const auto saved = leader.snapshot();
  world.run();
  REQUIRE(saved->is_done());
  deaf = {};
  CHECK(world.reply_to(done) == "1");
  CHECK(follower.machine->restores == 1);
  CHECK(follower.machine->commands == Commands{"a"});
}

TEST_CASE("a follower that gets one snapshot after the other does not forward its command again for each") {
  SubmitWorld world(3, [](NodeOptions& options) {
    options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
  });
  NodeId behind;
  int batches = 0;
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    filter(world[id], [&](const Message& message) {
      if (message.route.from == behind && carries<rpc::Forwarded>(message)) return ++batches == 0;
      const auto* append = std::get_if<AppendEntries>(&message.body);
      return message.route.to != behind || append == nullptr || append->entries.empty();
    });
  }
  Member& leader = world.begin();
  Member& follower = world.follower_of(leader);
  behind = follower.id;
  const auto done = follower.submit("a");
  for (int restores = 1; restores <= 20; ++restores) {
    world.await(leader.submit("b"));
    leader.snapshot();
    REQUIRE(world.run_until([&] { return static_cast<int>(follower.machine->restores) == restores; }));
  }
  CHECK(batches <= 5);
  behind = {};
  CHECK(world.reply_to(done) == "21");
}

TEST_CASE("a repeat gets the first result on any node, after a restart of all, with or without a snapshot") {
  const bool has_snapshot = GENERATE(false, true);
  SubmitWorld world(3);
  world.begin();
  const Applied first = world.await(world[1].submit("a", request_of("ann", 1))).value;
  CHECK(world.reply_to(world[2].submit("c", request_of("ann", 3))) == "2");
  CHECK(world.reply_to(world[3].submit("b", request_of("ann", 2))) == "3");
  world.pass(200ms);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    if (has_snapshot) world[id].snapshot();
    world.run();
    world.restart(world[id]);
  }
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    const Outcome<Applied> again = world.await(world[id].submit("a", request_of("ann", 1)));
    REQUIRE(again.is_done());
    CHECK(std::tuple(again.value.index, again.value.term, again.value.reply) ==
          std::tuple(first.index, first.term, first.reply));
    CHECK(world[id].machine->commands == Commands{"a", "c", "b"});
    CHECK(world[id].machine->restores == (has_snapshot ? 1 : 0));
  }
}

TEST_CASE("after a restart, a durable state machine executes no repeat, and has only the replies of its snapshot") {
  SubmitWorld world(1);
  Member& only = world[1];
  only.durable = LogIndex{};
  world.begin();
  CHECK(world.reply_to(only.submit("a", request_of("ann", 1))) == "1");
  only.snapshot();
  world.run();
  only.durable = world.await(only.submit("b", request_of("ann", 2))).value.index;
  world.restart(only);
  CHECK(world.reply_to(only.submit("a", request_of("ann", 1))) == "1");
  CHECK(world.await(only.submit("b", request_of("ann", 2))).error == errc::reply_expired);
  CHECK(world.await(only.submit("c", request_of("ann", 3))).is_done());
  CHECK(only.machine->restores == 0);
  CHECK(only.machine->commands == Commands{"c"});
}

TEST_CASE("a request of an expired session is never executed again, and new clients are served") {
  SubmitWorld world(1, [](NodeOptions& options) {
    options.sessions_max = 2;
    options.session_replies_bytes_max = 0;
  });
  Member& only = world.begin();
  LogIndex last;
  for (const char* client : {"ann", "bob", "cy"})
    last = world.await(only.submit(client, request_of(client, 1))).value.index;
  only.snapshot();
  world.run();
  world.restart(only);
  CHECK(world.await(only.submit("ann", request_of("ann", 1))).error == errc::session_expired);
  CHECK(world.await(only.submit("x", request_of("ann", 2))).error == errc::session_expired);
  CHECK(world.await(only.submit("cy", request_of("cy", 1))).error == errc::reply_expired);
  // An index after the expiry proves that a request is new, but says nothing about the older ones.
  CHECK(world.reply_to(only.submit("again", request_of("ann", 2, last))) == "4");
  CHECK(world.await(only.submit("ann", request_of("ann", 1))).error == errc::session_expired);
  CHECK(world.reply_to(only.submit("dee", request_of("dee", 1))) == "5");
  CHECK(world.reply_to(only.submit("unnamed")) == "6");
  CHECK(only.machine->commands == Commands{"ann", "bob", "cy", "again", "dee", "unnamed"});
}

TEST_CASE("another command with a used sequence number is refused on any node, with or without a snapshot") {
  const bool has_snapshot = GENERATE(false, true);
  SubmitWorld world(3);
  world.begin();
  CHECK(world.reply_to(world[1].submit("unnamed")) == "1");
  const auto first = world[1].submit("a", request_of("ann", 1));
  CHECK(world.await(world[1].submit("b", request_of("ann", 1))).error == errc::sequence_reused);
  CHECK(world.reply_to(first) == "2");
  world.pass(200ms);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    if (has_snapshot) world[id].snapshot();
    world.run();
    world.restart(world[id]);
    CHECK(world.await(world[id].submit("", request_of("ann", 1))).error == errc::sequence_reused);
    CHECK(world.reply_to(world[id].submit("a", request_of("ann", 1))) == "2");
    CHECK(world[id].machine->commands == Commands{"unnamed", "a"});
  }
}

TEST_CASE("a since above the commit index is refused on any node, without an entry and without a timer") {
  SubmitWorld world(3);
  Member& leader = world.begin();
  const LogIndex commit = leader.status().commit;
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    for (const LogIndex since : {next(commit), LogIndex{~std::uint64_t{0}}}) {
      const auto refused = world[id].submit("a", request_of("ann", 1, since));
      world.run();
      CHECK(refused->error == errc::invalid_since);
    }
  }
  CHECK(leader.status().log_last.index == commit);
  CHECK(world.reply_to(leader.submit("a", request_of("ann", 1, commit))) == "1");
}

TEST_CASE("a node that lags behind a true since holds the request back until it has caught up") {
  SubmitWorld world(3);
  Member& leader = world.begin();
  Member& follower = world.follower_of(leader);
  world.network.disconnect(follower.id);
  const LogIndex since = world.await(leader.submit("a")).value.index;
  SubmitOptions hasty = request_of("bob", 1, since);
  hasty.timeout = 50ms;
  const auto held = follower.submit("b", request_of("ann", 1, since));
  CHECK(world.await(follower.submit("never", hasty)).error == errc::not_caught_up);
  world.network.reconnect(follower.id);
  CHECK(world.reply_to(held) == "2");
  CHECK(follower.machine->commands == Commands{"a", "b"});
}

TEST_CASE("a worn filter warns, and clearing it admits new and expired clients but no repeat of a live session") {
  SubmitWorld world(3, [](NodeOptions& options) { options.sessions_max = 2; });
  Member& leader = world.begin();
  const auto fill_of = [](const Member& member) { return member.node->metrics().session_filter_fill_ppm; };
  int clients = 0;
  const auto new_client = [&] { return world.await(leader.submit("x", request_of(std::to_string(++clients), 1))); };
  while (leader.logger->count("the filter of expired clients is") == 0 && clients < 100)
    REQUIRE(new_client().is_done());
  CHECK(fill_of(leader) / 10'000 == 20);
  while (new_client().is_done()) REQUIRE(clients < 1000);
  const std::string refused = std::to_string(clients);
  const Applied live = world.await(leader.submit("live", request_of("ann", 1, leader.status().commit))).value;
  const std::size_t executed = leader.machine->commands.size();

  REQUIRE(world.forget_clients(world.follower_of(leader)).is_done());
  world.pass(200ms);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    if (id == 1) world[id].snapshot();
    world.run();
    world.restart(world[id]);
    CHECK(world.await(world[id].submit("live", request_of("ann", 1))).value.index == live.index);
    CHECK(fill_of(world[id]) < 10'000);  // the session of the follower has displaced one client
    CHECK(world[id].machine->commands.size() == executed);
  }
  CHECK(world.reply_to(world[1].submit("x", request_of(refused, 1))) == std::to_string(executed + 1));
  CHECK(world.reply_to(world[1].submit("x", request_of("1", 1))) == std::to_string(executed + 2));  // the cost
}

TEST_CASE("a proposed command and a state that look like those of a session stay as they are") {
  const bool holds_versions = GENERATE(false, true);
  SubmitWorld world(1, [&](NodeOptions& options) { options.hold_versions = holds_versions; });
  world.create_and_start_all();
  Member& only = world.elect();
  std::string lookalike;
  protocol::append_envelope({1, 1, 1, {}, 1, 1}, "ann", "inner", lookalike);
  const Commands commands{lookalike, lookalike, std::string(protocol::kEnvelopeMagic)};
  for (const std::string& command : commands) CHECK(world.await(only.propose(command)).is_done());
  CHECK(only.machine->commands == commands);
  world.restart(only);
  CHECK(world.await(world.elect().propose("end")).value.reply.view() == "4");
  CHECK(Commands(only.machine->commands.begin(), only.machine->commands.end() - 1) == commands);
}

TEST_CASE("a submission that never left its node says why, and is certainly not done") {
  SubmitWorld world(3);
  world.create_and_start(world[1]);
  world.run();
  CHECK(world.await(world[1].submit("a")).error == errc::no_leader);
  CHECK(world.await(world[1].submit("a", request_of("ann", 0))).error == errc::invalid_argument);
  CHECK(world.await(world[1].submit("a", request_of("", 1))).error == errc::invalid_argument);
  CHECK(world.await(world[1].submit("a", request_of(std::string(257, 'x'), 1))).error == errc::invalid_argument);
  CHECK(world.await(world[1].submit(std::string(1u << 20, 'x'))).error == errc::command_too_large);
  const auto open = world[1].submit("a");
  world.run();
  world[1].crash();
  CHECK(open->error == errc::stopped);
}

TEST_CASE("a submission that may be in a log has an unknown outcome") {
  SubmitWorld world(2);
  Member& leader = world.begin();
  world.follower_of(leader).crash();
  CHECK(world.await(leader.submit("a")).error == errc::timeout);
}

TEST_CASE("a new placed group takes submissions before its last member starts") {
  SubmitWorld world(3);
  world.bootstrap_with_majority();
  for (const std::uint64_t id : {1u, 2u}) world.create_and_start(world[id]);
  world.run();
  for (const std::uint64_t id : {1u, 2u}) CHECK(world.reply_to(world[id].submit("a")) == std::to_string(id));
  world.create_and_start(world[3]);
  world.run();
  CHECK(world.reply_to(world[3].submit("a")) == "3");
}

TEST_CASE("new nodes join through a follower, and one that was removed stays out") {
  SubmitWorld world(3);
  Member& leader = world.begin();
  base::NodeSettings options = leader.options;
  options.bootstrap.reset();
  options.join = Joining{{world.follower_of(leader).id, ""}, ""};
  for (const std::uint64_t id : {4u, 5u}) world.create_and_start(world.add({id}, options));
  REQUIRE(world.run_until([&] { return leader.status().configuration.voters.size() == 5; }));
  CHECK(world.reply_to(world[5].submit("a")) == "1");
  world.pass(1s);
  const auto removed = leader.change({1, 2, 3, 4});
  REQUIRE(world.run_until([&] { return removed->is_done(); }));
  world.restart(world[5]);
  world.pass(5s);
  CHECK(leader.status().configuration.voters.size() == 4);
}

TEST_CASE("a joiner that dies after its request does not keep the next one out") {
  SubmitWorld world(3);
  Member& leader = world.begin();
  base::NodeSettings options = leader.options;
  options.bootstrap.reset();
  options.join = Joining{{leader.id, ""}, ""};
  Member& doomed = world.add({4}, options);
  filter(doomed, carries<rpc::JoinWanted>);
  world.create_and_start(doomed);
  REQUIRE(world.run_until([&] { return leader.status().configuration.goal.has_value(); }));
  doomed.crash();
  world.create_and_start(world.add({5}, options));
  REQUIRE(world.run_until([&] { return leader.status().configuration.voters.size() == 4; }));
  CHECK(leader.status().configuration.voters.back().id == NodeId{5});
}

}  // namespace libraft::test
