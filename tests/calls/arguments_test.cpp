// Each call takes each kind of text and bytes, and options in braces.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <libraft/group_host.hpp>

#include <asio/awaitable.hpp>
#include <asio/co_spawn.hpp>
#include <asio/io_context.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/use_future.hpp>

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::test::arguments {
namespace {

using namespace std::chrono_literals;

struct Echo final : StateMachine {
  void apply(ApplyBatch& batch) override {
    for (AppliedCommand& each : batch) each.reply(each.command());
  }
  Result<Bytes> query(std::string_view request) override { return Bytes(request); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return nullptr; }
  std::error_code restore(SnapshotReader& /*snapshot*/) override { return {}; }
};

/// One host with one group, which has a leader.
struct Echoing : hosts::HostCluster {
  Echoing() {
    HostSetup setup = setup_alone();
    setup.make_state_machine = [](GroupId) { return std::make_unique<Echo>(); };
    host = &start(std::move(setup));
    REQUIRE_FALSE(host->create({{1}}));
    node = host->group({1});
    REQUIRE(node->submit("", {.timeout = 60s}));
  }

  GroupHost* host = nullptr;
  std::shared_ptr<RaftNode> node;
};

asio::awaitable<bool> is_executed_once(RaftNode& node) {
  // The name is too long for the inside of a string, so a second destruction would free it twice.
  const Applied first = co_await node.async_submit(
      "a", {.timeout = 60s, .client = std::string(100, 'c'), .sequence = 1}, asio::use_awaitable);
  const Applied again = co_await node.async_submit(
      std::string("a"), {.timeout = 60s, .client = std::string(100, 'c'), .sequence = 1}, asio::use_awaitable);
  const Applied read = co_await node.async_query("b", {.consistency = Consistency::local}, asio::use_awaitable);
  co_return first.index == again.index&& read.reply.view() == "b";
}

}  // namespace

TEST_CASE_METHOD(Echoing, "nodes, hosts and ordered clients accept the same kinds of text and bytes") {
  const OrderedClient client = node->ordered_client(60s);
  const auto check = [&](const auto& text) {
    const std::vector<Applied> results{
        node->submit(text, {.timeout = 60s}).value(),
        node->propose(text, {.timeout = 60s}).value(),
        node->query(text, {.timeout = 60s}).value(),
        host->submit({1}, text, {.timeout = 60s}).value(),
        host->query({1}, text, {.timeout = 60s}).value(),
        node->async_submit(text, {.timeout = 60s}, asio::use_future).get(),
        node->async_propose(text, {.timeout = 60s}, asio::use_future).get(),
        node->async_query(text, {.timeout = 60s}, asio::use_future).get(),
        host->async_submit({1}, text, {.timeout = 60s}, asio::use_future).get(),
        host->async_query({1}, text, {.timeout = 60s}, asio::use_future).get(),
        client.async_submit(text, asio::use_future).get(),
        client.async_query(text, {}, asio::use_future).get(),
    };
    for (const Applied& result : results) CHECK(result.reply.view() == "ab");
  };
  const std::vector<unsigned char> vector{'a', 'b'};
  check("ab");
  check(std::string("ab"));
  check(std::string_view("ab"));
  check(Bytes("ab"));
  check(vector);
  check(std::as_bytes(std::span(vector)));
}

TEST_CASE_METHOD(Echoing, "a call that starts later has copied the bytes that it got as a view") {
  std::string source = "before";
  auto later = node->async_submit(std::string_view(source), {.timeout = 60s}, asio::use_awaitable);
  source.assign("after!");
  auto result = asio::co_spawn(context, std::move(later), asio::use_future);
  context.run();
  CHECK(result.get().reply.view() == "before");
}

TEST_CASE_METHOD(Echoing, "options in braces work inside co_await") {
  auto result = asio::co_spawn(context, is_executed_once(*node), asio::use_future);
  context.run();
  CHECK(result.get());
}

}  // namespace libraft::test::arguments
