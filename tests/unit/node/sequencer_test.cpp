// Ordered clients on nodes in virtual time.
#include "node/client/sequencer.hpp"
#include "filtered_transport.hpp"
#include "support/catch.hpp"

namespace libraft::test::sequencer {
namespace {

using Texts = std::vector<std::string>;

std::string text_of(errc error) {
  return make_error_code(error).message();
}

/// Three nodes, and a client on a follower.
struct OrderWorld : NodeWorld {
  explicit OrderWorld(const std::function<void(NodeOptions&)>& adjust = {}) : NodeWorld(3, adjust) {
    for (const std::uint64_t id : {1u, 2u, 3u}) {
      filter((*this)[id],
             [this](const Message& message) { return !carries<rpc::Forwarded>(message) || losses-- <= 0; });
    }
    create_and_start_all();
    home = &follower_of(elect());
    pass(1s);
    client = home->node->sequencer("id", 10s);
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
  std::shared_ptr<node::Sequencer> client;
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
  while (commands.size() < node::Sequencer::kInFlightMax + 100) commands.push_back(std::to_string(commands.size() + 1));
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
    world.elect().node->sequencer(id, 10s)->submit(Bytes(id), world.note());
    CHECK(world.results().size() == 1);
  }
  world.create_and_start(*world.home);
  world.home->runtime->run_all();
  world.client = world.home->node->sequencer("new", 10s);
  world.submit({"a", "b"});
  CHECK(world.results() == Texts{"4", "5"});
}

TEST_CASE("an ordered client writes nothing that an older release could not read") {
  OrderWorld world([](NodeOptions& options) { options.hold_versions = options.founds_with_newest_versions = true; });
  const LogId last = world.home->status().log_last;
  world.submit({"a"});
  CHECK(world.results() == Texts{text_of(errc::cluster_too_old)});
  CHECK(world.home->status().log_last == last);
}

}  // namespace libraft::test::sequencer
