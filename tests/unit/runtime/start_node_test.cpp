// start_node() and while_leading(), with real threads, files and sockets.
#include <libraft/libraft.hpp>

#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include <csignal>
#include <future>

namespace libraft::test {
namespace {

using namespace std::chrono_literals;

struct Tally final : StateMachine {
  void apply(ApplyBatch& batch) override {
    for (auto& command : batch) command.reply(std::to_string(++value));
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes(std::to_string(value))); }
  std::error_code restore(SnapshotReader& snapshot) override {
    value = std::stoi(std::string(read_all(snapshot, 100).value().view()));
    return {};
  }
  Result<Bytes> query(std::string_view) override { return Bytes(std::to_string(value)); }
  int value = 0;
};

struct Service {
  Service() {
    // The sockets stay bound without listening, so that no other test gets their ports.
    for (std::uint64_t id = 1; id <= 3; ++id) {
      auto& socket = reserved.emplace_back(context, asio::ip::tcp::v4());
      socket.set_option(asio::socket_base::reuse_address(true));
      socket.bind({asio::ip::address_v4::loopback(), 0});
      peers.push_back({{id}, "127.0.0.1:" + std::to_string(socket.local_endpoint().port())});
    }
  }
  [[nodiscard]] NodeSetup setup_of(std::uint64_t id, std::ptrdiff_t members) const {
    NodeSetup setup{
        .id = {id}, .folder = folder / std::to_string(id), .members = {peers.begin(), peers.begin() + members}};
    setup.logger = stderr_logger(LogLevel::error);
    return setup;
  }
  static StartedNode start(NodeSetup setup) { return start_node(std::move(setup), std::make_unique<Tally>()); }

  TemporaryDirectory folder;
  asio::io_context context;
  std::vector<asio::ip::tcp::socket> reserved;
  std::vector<Peer> peers;
};

}  // namespace

TEST_CASE_METHOD(Service, "a node of start_node joins through a member, and counts on") {
  const auto first = start(setup_of(1, 1)).value();
  CHECK(first->submit(Bytes("up")).value().reply.view() == "1");
  NodeSetup setup = setup_of(2, 2);
  setup.join = peers[0];
  const auto second = start(setup).value();
  CHECK(second->submit(Bytes("up")).value().reply.view() == "2");
  ReadOptions local;
  local.consistency = Consistency::local;
  CHECK(second->query("", local).value().reply.view() == "2");
}

TEST_CASE("start_node takes other components, and lets the caller start the node") {
  const LocalNetwork network;
  NodeSetup setup{.id = {1}, .members = {{{1}, "one"}}, .logger = stderr_logger(LogLevel::error)};
  setup.make_storage = [] { return memory_storage(); };
  setup.make_transport = [&network] { return network.endpoint({1}); };
  setup.start = [](RaftNode&) { return make_error_code(errc::cancelled); };
  CHECK(start_node(setup, std::make_unique<Tally>()).error() == errc::cancelled);
  setup.start = [](RaftNode& node) { return node.start(); };
  CHECK(start_node(setup, std::make_unique<Tally>()).value()->submit(Bytes("up")).value().reply.view() == "1");
}

TEST_CASE("stop signals end without a signal, and report nothing then") {
  sigset_t before;
  pthread_sigmask(SIG_SETMASK, nullptr, &before);
  bool is_overdue = false;
  CHECK_FALSE(StopSignals(0ms, [&is_overdue] { is_overdue = true; }).wait_for(0ms));
  CHECK_FALSE(is_overdue);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

TEST_CASE_METHOD(Service, "start_node returns each error with its reason") {
  const auto running = start(setup_of(1, 3)).value();
  const auto reason_of = [](NodeSetup setup, std::error_code expected) {
    const StartedNode started = start(std::move(setup));
    CHECK_FALSE(started);
    CHECK(started.error().default_error_condition() == expected.default_error_condition());
    return started.reason();
  };
  CHECK_THAT(reason_of(setup_of(1, 3), errc::locked), contains_text(folder / "1"));
  CHECK_THAT(reason_of(setup_of(3, 2), errc::invalid_options), contains_text("does not list this node"));
  NodeSetup setup = setup_of(2, 3);
  setup.listen = peers[0].address;
  CHECK_THAT(reason_of(setup, make_error_code(std::errc::address_in_use)), contains_text(peers[0].address));
  setup.listen = "0.0.0.0:0";
  CHECK_THAT(reason_of(setup, errc::invalid_options), contains_text("allow_insecure"));
  setup.folder = "";
  CHECK_THROWS_WITH(start(setup).value(), contains_text("`folder` is empty"));
}

TEST_CASE_METHOD(Service, "a read on a node of start_node without a leader says that there is none") {
  const auto alone = start(setup_of(1, 3)).value();
  const std::error_code error = alone->query("").error();
  CHECK(error.message() == "there is no leader");
  CHECK(error == condition::retry_safe);
}

TEST_CASE_METHOD(Service, "the work of a leader sees all earlier commands, and is told when another node takes over") {
  const std::array nodes{start(setup_of(1, 2)).value(), start(setup_of(2, 2)).value()};
  REQUIRE(nodes[0]->submit(Bytes("up")));
  const std::size_t leading = nodes[0]->wait_leader(10s).value().value - 1;
  RaftNode& leader = *nodes[leading];
  RaftNode& successor = *nodes[1 - leading];
  std::promise<Term> begun;
  std::promise<void> ended;
  std::promise<std::pair<Term, std::string>> taken_over;
  const LeaderJob first = leader.while_leading([&](const Leadership& leadership) {
    begun.set_value(leadership.term());
    if (!leadership.wait(Duration::max()) && leadership.stop_requested()) ended.set_value();
  });
  const LeaderJob second = successor.while_leading([&](const Leadership& leadership) {
    ReadOptions local;
    local.consistency = Consistency::local;
    taken_over.set_value({leadership.term(), std::string(successor.query("", local).value().reply.view())});
    while (leadership.wait(1h)) continue;  // until the job is destroyed
  });
  const Term term = begun.get_future().get();
  CHECK(term == leader.status().term);
  REQUIRE(leader.propose(Bytes("up")));
  REQUIRE_FALSE(leader.transfer_leadership(std::nullopt, 10s));
  ended.get_future().get();
  const auto [next_term, count] = taken_over.get_future().get();
  CHECK(next_term > term);
  CHECK(count == "2");
}

TEST_CASE_METHOD(Service, "an exception of the work of a leader fails the node") {
  const auto only = start(setup_of(1, 1)).value();
  const LeaderJob job = only->while_leading([](const Leadership&) { throw std::runtime_error("no more"); });
  CHECK(only->wait_applied({1000}, 60s).error() == errc::node_failed);
  CHECK(only->status().failure->reason == "the work of the leader threw an exception: no more");
}

}  // namespace libraft::test
