// Ordered clients on nodes in virtual time.
#include "filtered_transport.hpp"
#include "node/calls/callers.hpp"
#include "support/catch.hpp"

#include <algorithm>

namespace libraft::test::ordered_calls {
namespace {

using Texts = std::vector<std::string>;

std::string text_of(errc error) {
  return make_error_code(error).message();
}

/// Three nodes, and a client on a follower.
struct OrderWorld : NodeWorld {
  explicit OrderWorld(const std::function<void(base::NodeSettings&)>& adjust = {}) : NodeWorld(3, adjust) {
    for (const std::uint64_t id : {1u, 2u, 3u}) {
      filter((*this)[id], [this](const Message& message) {
        return !carries<rpc::Relayed>(message) && (!carries<rpc::Forwarded>(message) || losses-- <= 0);
      });
    }
    create_and_start_all();
    home = &follower_of(elect());
    pass(1s);
    client = home->node->ordered_client(10s);
  }
  ~OrderWorld() {
    for (const std::uint64_t id : {1u, 2u, 3u}) (*this)[id].crash();
  }
  OrderWorld(const OrderWorld&) = delete;
  OrderWorld& operator=(const OrderWorld&) = delete;

  node::Completion<Applied> note() {
    ++calls;
    return detail::make_completion<std::error_code, Applied>([this](std::error_code error, const Applied& applied) {
      ended.push_back(error ? error.message() : std::string(applied.reply.view()));
    });
  }
  /// Each command travels in a message of its own.
  void submit(const Texts& commands) {
    for (const std::string& command : commands) {
      client->submit(Bytes(command), note());
      std::exchange(has_begun, true) ? static_cast<void>(home->runtime->run_all()) : run();
    }
  }
  Texts results() {
    REQUIRE(run_until([this] { return ended.size() == calls; }));
    calls = 0;
    return std::exchange(ended, {});
  }

  bool has_begun = false;  ///< the first command needs a read index
  int losses = 0;          ///< of the next messages with commands for the leader
  Member* home = nullptr;
  std::shared_ptr<node::ClientHandle> client;
  std::size_t calls = 0;
  Texts ended;
};

}  // namespace

TEST_CASE_METHOD(OrderWorld, "ordered commands that overtake a lost one run after it, and once") {
  losses = 1;
  submit({"a", "b", "c", "d", "e", "f"});
  CHECK(results() == Texts{"1", "2", "3", "4", "5", "6"});
  CHECK(home->machine->commands == Texts{"a", "b", "c", "d", "e", "f"});
}

TEST_CASE_METHOD(OrderWorld, "a query of an ordered client sees its earlier commands, and no later one") {
  ReadOptions options;
  options.consistency = GENERATE(Consistency::local, Consistency::linearizable);
  submit({"a", "b"});
  client->query("", options, note());
  client->query("bad", options, note());
  submit({"c"});
  client->query("", options, note());
  CHECK(results() == Texts{"1", "2", "a,b,", text_of(errc::bad_query), "3", "a,b,c,"});
}

TEST_CASE_METHOD(OrderWorld, "no command of an ordered client runs after one that is refused") {
  submit({"a", std::string(2u << 20, 'x'), "c"});
  const std::string refused = text_of(errc::earlier_command_failed);
  CHECK(results() == Texts{"1", text_of(errc::command_too_large), refused});
  submit({"d"});
  client->query("", {}, note());
  CHECK(results() == Texts{refused, refused});
  pass(5s);
  CHECK(home->machine->commands == Texts{"a"});
}

TEST_CASE_METHOD(OrderWorld, "a stop drains the calls that an ordered client holds back or repeats") {
  losses = 1;
  submit({"a", "b"});
  client->query("", {}, note());
  client->submit(Bytes("c"), note());
  StopOptions options;
  options.drain_timeout = 60s;
  const auto stopped = home->stop(options);
  home->runtime->run_all();
  client->submit(Bytes("late"), note());
  CHECK(results() == Texts{"1", "2", "a,b,", "3", text_of(errc::stopped)});
  pass(100ms);
  CHECK(stopped->is_done());
}

TEST_CASE_METHOD(OrderWorld, "an unknown outcome ends an ordered client") {
  losses = 1000;
  submit({"a", "b"});
  CHECK(results() == Texts(2, text_of(errc::timeout)));
  losses = 0;
  submit({"c"});
  CHECK(results() == Texts{text_of(errc::earlier_command_failed)});
}

TEST_CASE_METHOD(OrderWorld, "an ordered client with more calls than its window keeps them in order across elections") {
  Texts commands;
  while (commands.size() < node::Calls::kInFlightMax + 100) commands.push_back(std::to_string(commands.size() + 1));
  submit(commands);
  Member& first = elect();
  first.runtime->run_all();
  first.crash();
  CHECK(results() == commands);
  CHECK(home->machine->commands == commands);
}

TEST_CASE("an idle ordered client goes on after its session has expired, and leaves the filter empty") {
  OrderWorld world([](NodeOptions& options) { options.sessions_max = 1; });
  world.submit({"a"});
  CHECK(world.results() == Texts{"1"});
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    world[id].submit("other");
    world.pass(4s);
  }
  world.submit({"b", "c"});
  CHECK(world.results() == Texts{"5", "6"});
  CHECK(world.home->node->metrics().session_filter_fill_ppm == 0);
}

TEST_CASE("a new ordered client works on a node that has missed the expiry of sessions") {
  OrderWorld world([](NodeOptions& options) { options.sessions_max = 1; });
  world.home->crash();
  for (const char* const id : {"x", "y", "z"}) {
    world.elect().node->ordered_client(10s)->submit(Bytes(id), world.note());
    CHECK(world.results().size() == 1);
  }
  world.create_and_start(*world.home);
  world.home->runtime->run_all();
  world.client = world.home->node->ordered_client(10s);
  world.submit({"a", "b"});
  CHECK(world.results() == Texts{"4", "5"});
}

TEST_CASE("ordered clients wait while the queues of their node are full, and each command takes one entry") {
  OrderWorld world([](NodeOptions& options) { options.inbox_messages_max = 8; });
  const LogIndex before = world.home->status().log_last.index;
  std::vector<std::shared_ptr<node::ClientHandle>> clients;
  while (clients.size() < 30) {
    const auto& client = clients.emplace_back(world.home->node->ordered_client(10s));
    for (const char* const command : {"a", "b", "c"}) client->submit(Bytes(command), world.note());
    client->query("", {}, world.note());
  }
  const Texts results = world.results();
  CHECK(std::count(results.begin(), results.end(), text_of(errc::overloaded)) == 0);
  CHECK(std::none_of(clients.begin(), clients.end(), [](const auto& client) { return client->has_ended(); }));
  CHECK(world.home->status().log_last.index.value - before.value == 90);
}

TEST_CASE_METHOD(OrderWorld, "a later query of an ordered client never sees an older state") {
  ReadOptions local;
  local.consistency = Consistency::local;
  Member& leader = elect();
  leader.submit("other");
  leader.runtime->run_all();
  client->query("", {}, note());
  client->query("", local, note());
  home->runtime->run_all();
  const Texts answers = results();
  CHECK(answers.at(1).size() >= answers.at(0).size());
}

TEST_CASE_METHOD(OrderWorld,
                 "a query of an ordered client waits for a leader, until the timeout of the client or its own") {
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    if (&(*this)[id] != home) (*this)[id].crash();
  }
  ReadOptions hasty;
  hasty.timeout = 1s;
  client->query("", hasty, note());
  client->query("", {}, note());
  pass(1100ms);
  CHECK(ended.size() == 1);
  pass(8s);
  CHECK(ended.size() == 1);
  pass(1s);
  CHECK(ended.size() == 2);
  CHECK_FALSE(client->has_ended());
}

TEST_CASE_METHOD(OrderWorld, "a closed client and an earlier start of a node release their sessions") {
  const auto sessions = [this] { return elect().node->metrics().sessions; };
  submit({"a", "b"});
  client->close();
  CHECK(results() == Texts{"1", "2"});
  pass(1s);
  CHECK(sessions() == 1);  // that of the node, which has submitted the release
  for (int start = 0; start < 12; ++start) {
    home->node->ordered_client(10s)->submit(Bytes("c"), note());
    CHECK(results() == Texts{std::to_string(3 + start)});
    pass(1s);
    CHECK(sessions() == (start == 0 ? 2 : 1));
    home->crash();
    create_and_start(*home);
    run();
  }
}

TEST_CASE_METHOD(OrderWorld,
                 "a node that has often started submits its first command although it knows an old commit") {
  home->snapshot();
  run();
  for (int start = 1; start <= 20; ++start) {
    home->crash();
    elect().submit("missed");
    pass(100ms);
    create_and_start(*home);
    run();
    const auto result = home->submit("a");
    REQUIRE(run_until([&] { return result->calls != 0; }));
    REQUIRE(result->error == std::error_code());
  }
}

TEST_CASE("the leader releases the replies of a dead caller, if they are a minute old and fill the cache") {
  const bool is_small = GENERATE(true, false);
  OrderWorld world([is_small](NodeOptions& options) { options.session_replies_bytes_max = is_small ? 100 : 100'000; });
  world.submit({"a"});
  CHECK(world.results() == Texts{"1"});
  world.home->crash();
  const auto entries_of_command_after = [&](Duration time) {
    world.pass(time);
    Member& leader = world.elect();
    const LogIndex before = leader.status().commit;
    leader.submit("b");
    world.pass(1s);
    return leader.status().commit.value - before.value;
  };
  CHECK(entries_of_command_after(60s) == 1);
  CHECK(entries_of_command_after(30s) == 1);
  CHECK(entries_of_command_after(30s) == (is_small ? 2 : 1));
  CHECK(entries_of_command_after(60s) == 1);
}

}  // namespace libraft::test::ordered_calls
