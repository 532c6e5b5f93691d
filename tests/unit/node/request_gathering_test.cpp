#include "node/client/requests.hpp"

#include "node_world.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

#include <string>
#include <vector>

namespace libraft::test {
namespace {

using namespace std::chrono_literals;

struct GatheringFixture {
  Future<Applied> propose(std::size_t bytes, std::optional<Term> only_in_term = {}) {
    auto [done, outcome] = make_request<Applied>();
    requests.take(
        node::Request(node::ProposeRequest{Bytes(std::string(bytes, 'x')), only_in_term, kNever, std::move(done)}));
    return outcome;
  }
  Future<LogIndex> read() {
    auto [done, outcome] = make_request<LogIndex>();
    requests.take(node::Request(node::ReadIndexRequest{Consistency::linearizable, kNever, std::move(done)}));
    return outcome;
  }
  /// Returns the events that gathered: "p3" is a Propose of three commands, "r" a ReadIndexRequested.
  std::vector<std::string> events(const ProposalOutcome& outcome = {{}, {{5}, {2}}, 0}) {
    std::vector<std::string> names;
    while (const auto event = requests.next_event()) {
      Effects effects;
      if (const auto* propose = std::get_if<Propose>(&*event)) {
        names.push_back("p" + std::to_string(propose->commands.size()));
        effects.proposal = outcome;
      } else {
        names.emplace_back("r");
        reads.push_back(std::get<ReadIndexRequested>(*event).id);
      }
      requests.on_step(*event, effects, status);
    }
    return names;
  }
  static NodeOptions make_options() {
    NodeOptions options;
    options.core.command_bytes_max = 1000;
    options.core.append_bytes_max = 4 * (100 + kEntryOverheadBytes);
    return options;
  }

  const NodeOptions options = make_options();
  const CoreStatus status{};
  node::Reporter reporter{nullptr, nullptr};
  node::PendingRequests pending{[](RequestId, const std::string&) { FAIL("no query is due"); }};
  node::Requests requests{options, NodeId{1}, {pending, reporter, status}};
  std::vector<RequestId> reads;
};

using Events = std::vector<std::string>;

}  // namespace

TEST_CASE_METHOD(GatheringFixture, "proposals become one event and reads another, in whatever order they arrive") {
  propose(1);
  read();
  propose(1);
  read();
  propose(1);
  CHECK(events() == Events{"p3", "r"});
  CHECK(events().empty());
}

TEST_CASE_METHOD(GatheringFixture, "proposals beyond a bound in bytes start another event") {
  for (int count = 0; count < 5; ++count) propose(100);
  CHECK(requests.size() == 5);
  CHECK(events({errc::not_leader, {}, 0}) == Events{"p4", "p1"});
}

TEST_CASE_METHOD(GatheringFixture, "proposals for different terms do not share an event") {
  propose(1, Term{2});
  propose(1, Term{2});
  propose(1, Term{3});
  propose(1);
  CHECK(events({errc::not_leader, {}, 0}) == Events{"p2", "p1", "p1"});
}

TEST_CASE_METHOD(GatheringFixture, "a command that is too large is refused alone") {
  const auto fits = propose(1000);
  const auto large = propose(1001);
  CHECK(large->error == errc::command_too_large);
  CHECK(fits->calls == 0);
  CHECK(requests.size() == 1);
  CHECK(reporter.metrics().proposals_refused == 1);
}

TEST_CASE_METHOD(GatheringFixture, "accepted proposals wait for their entries in log order") {
  const auto first = propose(1);
  const auto second = propose(1);
  CHECK(events() == Events{"p2"});
  CHECK(pending.size() == 2);
  CHECK(requests.size() == 2);
  CHECK(reporter.metrics().proposals == 2);
  pending.on_entry_applied({{5}, {2}}, Bytes("a"));
  CHECK(first->value.index == LogIndex{5});
  CHECK(second->calls == 0);
  pending.on_entry_applied({{6}, {2}}, Bytes("b"));
  CHECK(second->value.reply.view() == "b");
}

TEST_CASE_METHOD(GatheringFixture, "refused proposals end with the error of the core") {
  const auto refused = propose(1, Term{2});
  CHECK(events({errc::wrong_term, {}, 0}) == Events{"p1"});
  CHECK(refused->error == errc::wrong_term);
  CHECK(reporter.metrics().proposals_refused == 1);
  CHECK(requests.size() == 0);
}

TEST_CASE_METHOD(GatheringFixture, "reads that gather together share one confirmation") {
  const auto first = read();
  const auto second = read();
  CHECK(events() == Events{"r"});
  const auto third = read();
  CHECK(events() == Events{"r"});
  REQUIRE(reads.size() == 2);
  pending.on_read_confirmed(reads[0], {7}, {7});
  CHECK(first->is_done());
  CHECK(second->is_done());
  CHECK(third->calls == 0);
}

TEST_CASE_METHOD(GatheringFixture, "new proposals wait for those in flight, and join what their callers propose next") {
  constexpr TimePoint kNow{1s};
  propose(1);
  requests.begin_turn(kNow);
  CHECK(events() == Events{"p1"});
  propose(1);
  requests.begin_turn(kNow);
  read();
  CHECK(events() == Events{"r"});
  CHECK_FALSE(requests.has_event());
  CHECK_FALSE(requests.needs_turn());
  pending.on_entry_applied({{5}, {2}}, {});
  CHECK(requests.needs_turn());
  propose(1);
  requests.begin_turn(kNow);
  CHECK(events() == Events{"p2"});
  CHECK_FALSE(requests.needs_turn());
}

TEST_CASE_METHOD(GatheringFixture, "proposals wait only for a moment, and not at all if they fill a message") {
  constexpr TimePoint kNow{1s};
  propose(1);
  CHECK(events() == Events{"p1"});
  propose(1);
  requests.begin_turn(kNow);
  CHECK(events().empty());
  const TimePoint until = requests.next_deadline();
  CHECK(until > kNow);
  requests.begin_turn(until - 1ns);
  CHECK(events().empty());
  requests.begin_turn(until);
  CHECK(events({{}, {{6}, {2}}, 0}) == Events{"p1"});

  propose(100);
  propose(100);
  requests.begin_turn(until);
  CHECK(events({{}, {{7}, {2}}, 0}) == Events{"p2"});
}

TEST_CASE_METHOD(GatheringFixture, "proposals wait longer for those in flight while the node waits long for a thread") {
  constexpr TimePoint kNow{1s};
  const auto [waited, held] = GENERATE(table<Duration, Duration>({{10us, 1ms}, {2ms, 16ms}, {10s, 25ms}}));
  requests.on_backlog(waited, kNow);
  propose(1);
  requests.begin_turn(kNow);
  CHECK(events() == Events{"p1"});
  propose(1);
  requests.begin_turn(kNow);
  CHECK(events().empty());
  CHECK(requests.next_deadline() == kNow + held);
  requests.begin_turn(kNow + held);
  CHECK(events({{}, {{6}, {2}}, 0}) == Events{"p1"});

  propose(1);
  requests.begin_turn(kNow + held);
  CHECK(requests.next_deadline() == kNow + held + 1ms);
}

TEST_CASE_METHOD(GatheringFixture, "a proposal waits for those in flight for at most half of its timeout") {
  constexpr TimePoint kNow{1s};
  propose(1);
  CHECK(events() == Events{"p1"});
  requests.on_backlog(5ms, kNow);
  propose(1);
  requests.begin_turn(kNow);
  auto [done, outcome] = make_request<Applied>();
  requests.take(node::Request(node::ProposeRequest{Bytes("x"), {}, kNow + 8ms, std::move(done), kNow}));
  requests.begin_turn(kNow);
  CHECK(requests.next_deadline() == kNow + 4ms);
  requests.begin_turn(kNow + 4ms);
  CHECK(events({{}, {{6}, {2}}, 0}) == Events{"p2"});
}

TEST_CASE_METHOD(GatheringFixture, "end_all ends proposals as certainly not done if the core has not seen them") {
  const auto proposal = propose(1);
  const auto waiting = read();
  requests.end_all(errc::stopped);
  CHECK(proposal->error == errc::stopped);
  CHECK(waiting->error == errc::stopped);
  CHECK(requests.size() == 0);
  CHECK(!requests.has_event());
}

}  // namespace libraft::test
