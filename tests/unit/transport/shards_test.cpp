// Shared endpoints whose connections run on several workers.
#include "unit/transport/shared_tcp_fixture.hpp"

#include <algorithm>
#include <atomic>
#include <deque>

namespace libraft::test::shards {

constexpr PeerEvent kReached = PeerEvent::reachable;
constexpr PeerEvent kLost = PeerEvent::unreachable;

TEST_CASE("a reply finds the connection of its request on another shard, although its receiver is no peer") {
  constexpr std::uint64_t kGroups = 20;
  std::atomic<int> greetings = 0;
  TcpOptions options;
  options.on_greeting = [&](NodeId, std::string_view) { ++greetings; };
  SharedHost asking(1, options, 4);
  SharedHost asked(2, {}, GENERATE(1u, 3u, 16u));
  std::deque<SharedGroup> askers;
  std::deque<SharedGroup> answerers;
  for (std::uint64_t group = 1; group <= kGroups; ++group) {
    answerers.emplace_back(asked, GroupId{group}, NodeId{1}).transport().set_peers({});
  }
  for (std::uint64_t group = 1; group <= kGroups; ++group) askers.emplace_back(asking, GroupId{group}, NodeId{2});
  for (std::uint64_t i = 0; i < kGroups; ++i) {
    REQUIRE(askers[i].learns(kReached));
    askers[i].send(append_of(10));
    REQUIRE(answerers[i].receives(1));
    std::vector<Message> replies{answerers[i].message(TimeoutNowReply{{i}})};
    replies.front().route.exchange = answerers[i].sink.told().messages.front().route.exchange;
    answerers[i].transport().send(replies);
    REQUIRE(askers[i].receives(1));
    CHECK(askers[i].sink.told().messages.front().body == MessageBody(TimeoutNowReply{{i}}));
  }
  CHECK(greetings >= 2 * 4);
}

TEST_CASE("a reply whose connection has ended takes a link of its own shard") {
  SharedHost first(1, {}, 1);
  SharedHost second(2, {}, 4);
  SharedGroup receiver(first, {1}, {2});
  SharedGroup sender(second, {1}, {1});
  REQUIRE(sender.learns(kReached));
  for (std::uint64_t exchange = 1000; exchange < 1004; ++exchange) {
    std::vector<Message> replies{sender.message(TimeoutNowReply{{1}})};
    replies.front().route.exchange = exchange;
    sender.transport().send(replies);
  }
  CHECK(receiver.receives(4));
}

TEST_CASE("a shard without groups tells its visitors that the other shards are cut off") {
  const TcpOptions options{.silence_max = std::chrono::seconds(2)};
  SharedHost first(1, options);
  SharedHost second(2, options, 4);
  SharedGroup cut_off(second, {3}, {1});  // the first two connections go to shard 0
  SharedGroup group(first, {3}, {2});
  REQUIRE(group.has_learnt({kReached}));
  cut_off.look_at(address_of(9));
  REQUIRE(group.has_learnt({kReached, kLost}));
  cut_off.look_at(address_of(1));
  CHECK(group.has_learnt({kReached, kLost, kReached}));
}

TEST_CASE("the shards of an endpoint log an outage once, and count as one node toward the limit of a peer") {
  SharedHost first(1, {}, 4);
  std::deque<SharedGroup> groups;
  for (std::uint64_t group = 1; group <= 4; ++group) groups.emplace_back(first, GroupId{group}, NodeId{2});
  REQUIRE(std::all_of(groups.begin(), groups.end(), [](SharedGroup& group) { return group.learns(kLost); }));
  REQUIRE(first.logs("cannot be reached"));
  CHECK(first.logger->sink.told().lines_with("cannot be reached") == 1);
  SharedHost second(2, {.incoming_connections_max = 2}, 3);
  std::deque<SharedGroup> there;
  for (std::uint64_t group = 1; group <= 4; ++group) there.emplace_back(second, GroupId{group}, NodeId{1});
  CHECK(std::all_of(groups.begin(), groups.end(), [](SharedGroup& group) { return group.learns(kReached); }));
  // Node 1 is a member, so the whole limit is left for one other node.
  SharedHost third(3);
  SharedGroup admitted(third, {1}, {2});
  CHECK(admitted.learns(kReached));
  SharedHost fourth(4);
  const SharedGroup refused(fourth, {1}, {2});
  CHECK(second.logs("`incoming_connections_max` connections are in use"));
}

}  // namespace libraft::test::shards
