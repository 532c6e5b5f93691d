// The std::stop_token of a StopFlag and of a Leadership.
#include "platform/condition.hpp"
#include "support/catch.hpp"
#include "unit/runtime/node_fixture.hpp"

#include <algorithm>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <vector>

namespace libraft::test {
namespace {

/// A job whose work hands out its token, and then waits until it must stop.
struct Leading {
  Single single;
  const std::unique_ptr<RaftNode> node = single.lead();
  std::promise<std::stop_token> taken;
  std::promise<bool> agrees_with_wait;
  std::optional<LeaderJob> job = node->while_leading([this](const Leadership& leadership) {
    const std::stop_token own = leadership.stop_token();
    taken.set_value(own);
    agrees_with_wait.set_value(!leadership.wait(Duration::max()) && own.stop_requested());
  });
  const std::stop_token token = taken.get_future().get();
};

}  // namespace

TEST_CASE("the tokens of a StopFlag are stopped with it, and outlive it") {
  std::optional<StopFlag> flag(std::in_place);
  const std::stop_token early = flag->stop_token();
  CHECK(early.stop_possible());
  CHECK_FALSE(early.stop_requested());
  flag->request();
  flag.reset();
  CHECK(early.stop_requested());

  flag.emplace().request();
  CHECK(flag->stop_token().stop_requested());
}

TEST_CASE("a callback that blocks does not hold up the thread that sets a StopFlag") {
  StopFlag flag;
  std::promise<void> has_returned;
  std::promise<bool> has_seen_return;
  const std::stop_callback callback(flag.stop_token(), [&] {
    has_seen_return.set_value(platform::is_ready_within(has_returned.get_future(), kLong));
  });
  std::future<bool> seen = has_seen_return.get_future();
  flag.request();
  has_returned.set_value();
  CHECK(seen.get());
}

TEST_CASE_METHOD(Leading, "the token of a leadership is stopped with the node, and its callback may call the node") {
  std::promise<std::error_code> called;
  std::future<std::error_code> error = called.get_future();
  const std::stop_callback callback(token, [&] { called.set_value(node->stop()); });
  CHECK_FALSE(token.stop_requested());
  REQUIRE_FALSE(node->stop());
  CHECK(error.get() == std::error_code());  // on the protocol lane, it would be errc::would_deadlock
  CHECK(agrees_with_wait.get_future().get());
}

TEST_CASE_METHOD(Leading, "the token of a leadership is stopped when the job is destroyed, and outlives it") {
  job.reset();
  CHECK(token.stop_requested());
  CHECK(agrees_with_wait.get_future().get());
}

TEST_CASE("work that waits only for its token ends with its leadership") {
  Single single;
  const auto node = single.lead();
  std::promise<void> is_waiting;
  std::promise<bool> was_woken;
  std::optional<LeaderJob> job = node->while_leading([&](const Leadership& leadership) {
    std::promise<void> stopped;
    const std::future<void> woken = stopped.get_future();
    const std::stop_callback callback(leadership.stop_token(), [&stopped] { stopped.set_value(); });
    is_waiting.set_value();
    was_woken.set_value(platform::is_ready_within(woken, kLong) && leadership.stop_requested());
  });
  is_waiting.get_future().wait();
  SECTION("the node stops") {
    REQUIRE_FALSE(node->stop());
  }
  SECTION("the job is destroyed") {
    job.reset();
  }
  CHECK(was_woken.get_future().get());
}

TEST_CASE("each term of a leader job has a token of its own") {
  LocalNetwork network;
  std::vector<std::unique_ptr<RaftNode>> nodes;
  for (const std::uint64_t id : {1u, 2u}) {
    Components components;
    components.transport = network.endpoint({id});
    components.storage = memory_storage();
    components.state_machine = std::make_unique<Journal>();
    nodes.push_back(RaftNode::create(options_of(id, 2), std::move(components)).value());
    REQUIRE_FALSE(nodes.back()->start());
  }
  std::vector<std::stop_token> tokens;  // by the work, until the job ends
  std::promise<void> is_second;
  const std::future<void> second = is_second.get_future();
  std::optional<LeaderJob> job = nodes[0]->while_leading([&](const Leadership& leadership) {
    tokens.push_back(leadership.stop_token());
    if (tokens.size() == 2) is_second.set_value();
    static_cast<void>(leadership.wait(Duration::max()));
  });
  while (!platform::is_ready_within(second, Duration::zero())) {
    const NodeId leader = nodes[0]->wait_leader(kLong).value();
    static_cast<void>(nodes[leader.value - 1]->transfer_leadership(std::nullopt, kLong));
  }
  job.reset();
  CHECK(tokens[0] != tokens[1]);
  CHECK(std::ranges::all_of(tokens, &std::stop_token::stop_requested));
}

}  // namespace libraft::test
