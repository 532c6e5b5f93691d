#include <libraft/error.hpp>

#include "support/certificates.hpp"
#include "support/slow_build.hpp"
#include "threads/thread_pool.hpp"
#include "unit/transport/shared_tcp_fixture.hpp"

#include <atomic>
#include <deque>
#include <future>

namespace libraft::test::shared_endpoint {
namespace {

constexpr PeerEvent kUp = PeerEvent::reachable;
constexpr PeerEvent kDown = PeerEvent::unreachable;
/// For a raw peer, which sends no beats.
constexpr std::chrono::minutes kLongSilence{5};

}  // namespace

TEST_CASE("a shared endpoint that cannot start says why, and may try again") {
  const auto invalid = shared_tcp({.listen = "nowhere"});
  CHECK(invalid->start(kTcpCluster, {1}, nullptr) == errc::invalid_options);
  CHECK_THAT(invalid->error_detail(), contains_text("`listen` is \"nowhere\""));

  std::optional<SharedHost> other(std::in_place, 1);
  const auto endpoint = shared_tcp({.listen = address_of(1)});
  CHECK(endpoint->start(kTcpCluster, {0}, nullptr) == errc::invalid_options);
  CHECK(endpoint->start(kTcpCluster, {1}, nullptr) == std::errc::address_in_use);
  other.reset();
  CHECK_FALSE(endpoint->start(kTcpCluster, {1}, nullptr));
  CHECK(endpoint->error_detail().empty());
  CHECK(endpoint->start(kTcpCluster, {1}, nullptr) == errc::invalid_argument);
}

TEST_CASE("a group starts only on a started endpoint of its cluster and node, and only once") {
  TellingSink sink;
  const auto endpoint = shared_tcp({.listen = address_of(1)});
  const auto first = endpoint->transport();
  const auto second = endpoint->transport();
  const auto refusal = [&](const Identity& self) {
    CHECK(second->start(self, sink) == errc::invalid_argument);
    return second->error_detail();
  };
  const Identity self{kTcpCluster, {5}, {1}, {1}};
  CHECK_THAT(refusal(self), contains_text("Call SharedTcp::start first"));
  REQUIRE_FALSE(endpoint->start(kTcpCluster, {1}, nullptr));
  CHECK_THAT(refusal({{8}, {5}, {1}, {1}}), contains_text("group 5 is node 1 of cluster 0000000000000008"));
  CHECK_THAT(refusal({kTcpCluster, {5}, {2}, {1}}),
             contains_text("the shared endpoint is node 1 of cluster 0000000000000007"));
  REQUIRE_FALSE(first->start(self, sink));
  CHECK_THAT(refusal(self), contains_text("group 5 runs on this endpoint already"));
  first->stop();
  CHECK_FALSE(second->start(self, sink));
  CHECK(second->error_detail().empty());
}

TEST_CASE("thousands of groups share two connections to a peer, and each gets its own messages and events") {
  constexpr std::uint64_t kGroups = kIsSlowBuild ? 2000 : 10'000;
  std::atomic<int> connections = 0;
  TcpOptions options{.silence_max = kLongSilence};
  SharedHost second(2, options);
  options.on_greeting = [&](NodeId, std::string_view) { ++connections; };
  SharedHost first(1, options);
  std::deque<SharedGroup> senders;
  std::deque<SharedGroup> receivers;
  for (std::uint64_t group = 0; group < kGroups; ++group) receivers.emplace_back(second, GroupId{group}, NodeId{1});
  for (std::uint64_t group = 0; group < kGroups; ++group) senders.emplace_back(first, GroupId{group}, NodeId{2});
  const auto all = [](std::deque<SharedGroup>& groups, const auto& holds) {
    return std::all_of(groups.begin(), groups.end(), holds);
  };
  REQUIRE(all(senders, [](SharedGroup& group) { return group.learns(kUp); }));
  REQUIRE(all(receivers, [](SharedGroup& group) { return group.learns(kUp); }));
  for (SharedGroup& group : senders) group.send(append_of(256));
  for (std::uint64_t group = 0; group < kGroups; ++group) {
    if (!receivers[group].receives(1)) FAIL("group " << group << " got nothing");
    std::vector<Message> arrived = receivers[group].sink.told().messages;
    arrived.front().route.exchange = 0;
    if (arrived != std::vector{senders[group].message(append_of(256))})
      FAIL("group " << group << " got other messages");
  }
  CHECK(connections == 4);  // two in each direction
  receivers.clear();
  CHECK(all(senders, [](SharedGroup& group) { return group.learns(kDown); }));
}

TEST_CASE("a group sends no message in the name of another group") {
  SharedHost first(1);
  SharedHost second(2);
  SharedGroup victim(second, {2}, {1});
  SharedGroup sender(first, {1}, {2});
  SharedGroup owner(first, {2}, {2});
  REQUIRE(owner.learns(kUp));
  Message foreign = owner.message(TimeoutNow{{9}});
  sender.transport().send({&foreign, 1});
  owner.send(heartbeat());
  REQUIRE(victim.receives(1));
  CHECK(victim.sink.told().messages.front().body == heartbeat());
}

TEST_CASE("only the group that is absent, stops or starts on a peer gets events") {
  SharedHost first(1);
  SharedHost second(2);
  SharedGroup steady_there(second, {1}, {1});
  SharedGroup steady(first, {1}, {2});
  SharedGroup changing(first, {2}, {2});
  REQUIRE(changing.has_learnt({kDown}));
  changing.send(heartbeat());
  std::optional<SharedGroup> there(std::in_place, second, GroupId{2}, NodeId{1});
  REQUIRE(changing.has_learnt({kDown, kUp}));
  there.emplace(second, GroupId{2}, NodeId{1});  // a restart without any pause
  REQUIRE(changing.has_learnt({kDown, kUp, kDown, kUp}));
  there.reset();
  CHECK(changing.has_learnt({kDown, kUp, kDown, kUp, kDown}));
  CHECK(steady.events() == SharedGroup::Events{kUp});
}

TEST_CASE("all groups learn that the process of a peer has ended, and those that run again learn that too") {
  RawNode peer(2);
  SharedHost host(1, {.silence_max = kLongSilence});
  SharedGroup returning(host, {1}, {2});
  SharedGroup gone(host, {2}, {2});
  std::optional<RawLinks> links(std::in_place, peer, returning);
  links->say_runs({1, 2});
  REQUIRE(returning.has_learnt({kUp}));
  REQUIRE(gone.has_learnt({kUp}));
  links.reset();
  CHECK(returning.has_learnt({kUp, kDown}));
  SharedGroup late(host, {3}, {2});
  CHECK(late.has_learnt({kDown}));

  links.emplace(peer, returning);
  links->say_runs({1, 3});
  CHECK(returning.has_learnt({kUp, kDown, kUp}));
  CHECK(late.has_learnt({kDown, kUp}));
  CHECK(gone.events() == SharedGroup::Events{kUp, kDown});
}

TEST_CASE("a peer whose system answers but whose process is silent is unreachable, and an idle peer is not") {
  const TcpOptions options{.silence_max = std::chrono::seconds(2)};
  SharedHost host(1, options);
  SharedHost idle_host(3, options);
  SharedGroup idle_there(idle_host, {2}, {1});
  SharedGroup idle(host, {2}, {3});
  REQUIRE(idle.has_learnt({kUp}));
  RawNode peer(2);
  SharedGroup group(host, {1}, {2});
  const RawLinks links(peer, group);
  links.say_runs({1});
  REQUIRE(group.has_learnt({kUp, kDown}));
  CHECK(host.logs("it has been silent for `silence_max`"));
  idle_there.send(heartbeat());
  CHECK(idle.receives(1));
  CHECK(idle.events() == SharedGroup::Events{kUp});
}

TEST_CASE("both sides learn of a failure in one direction, and messages still take the other") {
  const TcpOptions options{.silence_max = std::chrono::seconds(2)};
  SharedHost first(1, options);
  SharedHost second(2, options);
  SharedGroup cut_off(second, {1}, {1});
  SharedGroup late_there(second, {2}, {1});
  late_there.transport().set_peers({});
  SharedGroup group(first, {1}, {2});
  REQUIRE(group.has_learnt({kUp}));
  cut_off.look_at(address_of(9));
  CHECK(cut_off.learns(kDown));
  REQUIRE(group.has_learnt({kUp, kDown}));
  CHECK(first.logs("node 2 answers, but cannot connect to this node"));
  SharedGroup late(first, {2}, {2});
  CHECK(late.has_learnt({kDown}));
  group.send(heartbeat());
  CHECK(cut_off.receives(1));
  cut_off.look_at(address_of(1));
  CHECK(group.has_learnt({kUp, kDown, kUp}));
  CHECK(late.has_learnt({kDown, kUp}));
}

TEST_CASE("a group that names another address for a node affects no other group") {
  SharedHost first(1);
  SharedHost second(2);
  SharedGroup steady_there(second, {1}, {1});
  SharedGroup moving_there(second, {2}, {1});
  SharedGroup steady(first, {1}, {2});
  SharedGroup moving(first, {2}, {2});
  REQUIRE(moving.has_learnt({kUp}));
  moving.look_at(address_of(9));
  REQUIRE(moving.has_learnt({kUp, kDown}));
  moving.send(TimeoutNow{{9}});
  moving.look_at("second@" + address_of(2));
  REQUIRE(moving.has_learnt({kUp, kDown, kUp}));
  moving.send(heartbeat());
  REQUIRE(moving_there.receives(1));
  CHECK(moving_there.sink.told().messages.front().body == heartbeat());
  CHECK(steady.events() == SharedGroup::Events{kUp});
}

TEST_CASE("the links to a peer close with the last group that names it") {
  RawNode peer(2);
  SharedHost host(1, {.silence_max = kLongSilence});
  std::optional<SharedGroup> stopping(std::in_place, host, GroupId{1}, NodeId{2});
  SharedGroup staying(host, {2}, {2});
  const RawLinks links(peer, staying);
  stopping.reset();
  staying.send(TimeoutNow{{9}});
  CHECK(RawLinks::next_message(*links.urgent).body == MessageBody(TimeoutNow{{9}}));
  staying.transport().set_peers({});
  links.urgent->wait_for_end();
  links.bulk->wait_for_end();
}

TEST_CASE("a group that floods a peer delays no heartbeat, lets other entries pass, and alone gets the events") {
  constexpr std::size_t kChunkBytes = 1u << 20;
  RawNode peer(2);
  SharedHost host(1, {.silence_max = kLongSilence});
  SharedGroup busy(host, {1}, {2});
  SharedGroup quiet(host, {2}, {2});
  const RawLinks links(peer, busy);
  busy.send(append_of(kChunkBytes), 100);
  REQUIRE(busy.has_learnt({PeerEvent::dropped, PeerEvent::saturated}));
  quiet.send(append_of(100));
  busy.send(heartbeat());
  CHECK(RawLinks::next_message(*links.urgent) == busy.message(heartbeat()));

  // The share of one group is 24 chunks, and one more is being written. The buffers of the system hold a few.
  int before = 0;
  while (RawLinks::next_message(*links.bulk).route.group == GroupId{1}) ++before;
  CHECK(before < 16);
  for (int i = before; i < 25; ++i) CHECK(RawLinks::next_message(*links.bulk).route.group == GroupId{1});
  CHECK(busy.has_learnt({PeerEvent::dropped, PeerEvent::saturated, PeerEvent::writable}));
  CHECK(quiet.events().empty());
}

TEST_CASE("a message beyond the limit of a shared endpoint is dropped, and only its group learns that") {
  SharedHost first(1, {.message_bytes_max = 1000});
  SharedHost second(2);
  SharedGroup there(second, {1}, {1});
  SharedGroup group(first, {1}, {2});
  SharedGroup other(first, {2}, {2});
  REQUIRE(group.has_learnt({kUp}));
  group.send(append_of(1001));
  CHECK(group.has_learnt({kUp, PeerEvent::dropped}));
  CHECK(other.has_learnt({kDown}));
}

TEST_CASE("a group that fills the batch of a busy endpoint leaves room for the others") {
  std::promise<void> is_busy;
  std::promise<void> go_on;
  SharedHost second(2, {.silence_max = kLongSilence});
  SharedGroup there(second, {2}, {1});
  there.transport().set_peers({});
  TcpOptions options{.silence_max = kLongSilence};
  options.on_greeting = [&, is_first = true](NodeId, std::string_view) mutable {
    if (!std::exchange(is_first, false)) return;
    is_busy.set_value();
    go_on.get_future().wait();
  };
  SharedHost first(1, options);
  SharedGroup flooding(first, {1}, {2});
  is_busy.get_future().wait();
  SharedGroup quiet(first, {2}, {2});
  flooding.send(heartbeat(), 70'000);
  const SharedGroup::Events events = flooding.events();
  quiet.send(heartbeat());
  go_on.set_value();
  CHECK(std::count(events.begin(), events.end(), PeerEvent::dropped) == 1);
  CHECK(there.receives(1));
  CHECK(quiet.has_learnt({kUp}));
}

TEST_CASE("a shared endpoint and a tcp_transport refuse each other, and both say why") {
  SharedHost host(1);
  TcpNode plain(2);
  SharedGroup group(host, {0}, {2});
  CHECK(group.has_learnt({kDown}));
  CHECK(host.logs("it uses tcp_transport, and this node shared_tcp. Use the same kind of transport on all nodes"));
  CHECK(plain.sink.wait([](const Told& told) { return told.lines_with("it uses shared_tcp, and this node") > 0; }));
  plain.know({1});
  CHECK(host.logs("refused a connection from node 2"));
  CHECK(plain.sink.wait([](const Told& told) { return told.count(1, kDown) == 1; }));
}

TEST_CASE("a shared endpoint closes a connection with a notice that it cannot read") {
  SharedHost host(1);
  const auto is_refused = [&](std::string_view notices, const std::string& reason) {
    RawConnection raw(1);
    raw.say_hello(2, 1, kTcpCluster, transport::kAllGroups);
    raw.write(transport::frame_of_notices(notices).view());
    raw.wait_for_end();
    return host.logs(reason);
  };
  CHECK(is_refused("\x06\x01", "it sent a control frame with the unknown kind 6"));
  CHECK(is_refused("\x03\x01\x03\x80", "a control frame cannot be read: the group cut off"));
}

TEST_CASE("a shared endpoint checks the name in a certificate, and each group knows when its own expires") {
  const Certificates certificates("2 3");
  TcpOptions mistaken{.tls = certificates.of("3")};
  mistaken.certificate_name = [](NodeId id) { return id == NodeId{1} ? "3" : std::to_string(id.value); };
  SharedHost first(1, mistaken);
  SharedHost second(2, {.tls = certificates.of("2")});
  SharedGroup group(first, {1}, {2});
  CHECK(second.logs("its certificate belongs to another node: it does not contain the DNS name \"1\""));
  CHECK(group.has_learnt({kDown}));
  CHECK(group.transport().certificate_expiry().has_value());
}

TEST_CASE("a shared endpoint ends the connections of a host whose certificate is revoked") {
  const Certificates certificates("1 2");
  SharedHost first(1, {.tls = certificates.of("1")});
  SharedHost second(2, {.tls = certificates.of("2")});
  SharedGroup group(first, {1}, {2});
  const SharedGroup other(second, {1}, {1});
  REQUIRE(group.has_learnt({kUp}));
  certificates.revoke("2");
  CHECK(first.logs("its certificate was refused: certificate revoked"));
  CHECK(group.has_learnt({kUp, kDown}));
}

TEST_CASE("a thread of the pool may stop and destroy the last transport of an endpoint") {
  const auto pool = threads::ThreadPool::shared();
  TellingSink sink;
  std::unique_ptr<Transport> last = SharedHost(1).endpoint->transport();
  REQUIRE_FALSE(last->start({kTcpCluster, {1}, {1}, {1}}, sink));
  last->set_peers(std::vector<Peer>{{{2}, address_of(2)}});
  REQUIRE(sink.wait([](const Told& told) { return !told.events.empty(); }));
  pool->schedule(pool->executor(), [&] {
    last.reset();
    sink.log(LogLevel::info, "destroyed");
  });
  REQUIRE(sink.wait([](const Told& told) { return !told.lines.empty(); }));
  CHECK(SharedHost(1).logs("listens for other nodes"));
}

}  // namespace libraft::test::shared_endpoint
