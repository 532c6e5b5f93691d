#include <libraft/error.hpp>

#include "unit/runtime/node_fixture.hpp"
#include "unit/transport/tcp_fixture.hpp"

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include <chrono>
#include <condition_variable>
#include <map>

using namespace libraft;
using namespace libraft::test;

namespace {

/// Sends a heartbeat. It waits until the nodes are connected.
bool reaches(TcpNode& from, std::uint64_t to, TcpNode& receiver) {
  from.send(to, heartbeat());
  return receiver.sink.wait([](const Told& told) { return !told.messages.empty(); });
}

std::string problem_with_options(TcpOptions options) {
  TellingSink sink;
  const auto transport = tcp_transport(std::move(options));
  const std::error_code error = transport->start({kTcpCluster, {}, {1}, {1}}, sink);
  CHECK(error);
  transport->stop();
  return transport->error_detail();
}

}  // namespace

TEST_CASE("an invalid option is an error that says what to do") {
  CHECK_THAT(problem_with_options({}), contains_text("Set it to an address and a port, such as 10.0.0.1:7000"));
  CHECK_THAT(problem_with_options({.listen = "http://127.0.0.1:7000"}), contains_text("such as 10.0.0.1:7000"));
  CHECK_THAT(problem_with_options({.listen = "127.0.0.1:70000"}), contains_text("such as 10.0.0.1:7000"));
  CHECK_THAT(problem_with_options({.listen = "::1:7000"}), contains_text("such as 10.0.0.1:7000"));
  CHECK_THAT(problem_with_options({.listen = "203.0.113.1:7000", .allow_insecure = true}),
             contains_text("belongs to this machine"));
  for (const std::string open : {"0.0.0.0:0", "[::]:0", "203.0.113.1:0"}) {
    CHECK_THAT(problem_with_options({.listen = open}), contains_text("Set `tls`, or `allow_insecure`"));
  }
  TcpOptions talkative{.listen = "127.0.0.1:0"};
  talkative.greeting = std::string(5000, 'x');
  CHECK_THAT(problem_with_options(talkative), contains_text("`greeting` has 5000 bytes"));
  const TcpNode other(1);
  CHECK_THAT(problem_with_options({.listen = address_of(1)}),
             contains_text("Stop the other process or choose another port"));
}

TEST_CASE("a port in use is std::errc::address_in_use") {
  const TcpNode other(1);
  TellingSink sink;
  const auto transport = tcp_transport({.listen = address_of(1)});
  CHECK(transport->start({kTcpCluster, {}, {2}, {1}}, sink) == std::errc::address_in_use);
  transport->stop();
}

TEST_CASE("a node that cannot listen names the reason in its status") {
  Components components;
  components.storage = memory_storage();
  components.state_machine = std::make_unique<Journal>();
  components.transport = tcp_transport({.listen = "nonsense"});
  const auto node = RaftNode::create(options_of(1, 1), std::move(components)).value();
  CHECK(node->start() == errc::invalid_options);
  const Status status = node->status();
  REQUIRE(status.failure);
  CHECK_THAT(status.failure->reason, contains_text("`listen` is \"nonsense\""));
}

TEST_CASE("port 0 lets the system choose a port, which the log names, and names work as addresses") {
  TcpNode second(2, {.listen = "localhost:0"});
  const std::string line = second.sink.told().lines.at(0);
  CHECK_THAT(line, contains_text("listens for other nodes on "));
  const std::string port = line.substr(line.rfind(':'));
  CHECK(port != ":0");
  TcpNode first(1);
  first.know(std::vector<Peer>{{{2}, "localhost" + port}});
  CHECK(reaches(first, 2, second));
}

TEST_CASE("without TLS, a node connects only to this machine") {
  TcpNode node(1);
  node.know(std::vector<Peer>{{{2}, "203.0.113.1:7000"}});
  CHECK(node.sink.wait([](const Told& told) { return told.lines_with("messages to another machine need TLS") == 1; }));
}

TEST_CASE("each connection brings the greeting of the peer") {
  std::mutex mutex;
  std::condition_variable changed;
  std::map<std::uint64_t, std::string> heard;  // by mutex
  const auto hear = [&](NodeId peer, std::string_view greeting) {
    const std::lock_guard lock(mutex);
    heard[peer.value] = greeting;
    changed.notify_all();
  };
  TcpOptions options;
  options.greeting = "http://one";
  options.on_greeting = hear;
  TcpNode first(1, options);
  options.greeting = "http://two";
  TcpNode second(2, options);
  first.know({2});
  CHECK(reaches(first, 2, second));
  // The node that dialled sends the messages that wait before it passes the greeting on.
  std::unique_lock lock(mutex);
  CHECK(changed.wait_for(lock, std::chrono::seconds(30), [&] { return heard.size() == 2; }));
  CHECK(heard == std::map<std::uint64_t, std::string>{{1, "http://one"}, {2, "http://two"}});
}

TEST_CASE("a node whose name resolves to loopback says so if a peer has another kind of address") {
  const bool is_remote = GENERATE(false, true);
  asio::io_context context;
  TcpOptions options;
  const std::string port =
      std::to_string(asio::ip::tcp::acceptor(context, {asio::ip::address_v4::loopback(), 0}).local_endpoint().port());
  options.listen = "localhost:" + port;
  options.allow_insecure = true;
  TcpNode node(1, options);
  // The unspecified address is not loopback, but leads to this machine, and so at most to this node.
  node.know(std::vector<Peer>{{{2}, (is_remote ? "0.0.0.0:" : "127.0.0.1:") + port}});
  REQUIRE(node.sink.wait([](const Told& told) { return told.count(2, PeerEvent::unreachable) == 1; }));
  CHECK(node.sink.told().lines_with(port + " resolves to the loopback address") == (is_remote ? 1 : 0));
  CHECK(node.link_errors().contains({1}) == is_remote);
}

TEST_CASE("the end and the return of a peer are reported and logged once") {
  auto second = std::make_unique<TcpNode>(2);
  TcpNode first(1);
  first.know({2});
  CHECK(first.sink.wait([](const Told& told) { return told.count(2, PeerEvent::reachable) == 1; }));
  second.reset();
  CHECK(first.sink.wait([](const Told& told) { return told.count(2, PeerEvent::unreachable) == 1; }));
  CHECK(first.link_errors().at({2}).reason.starts_with(address_of(2) + ": "));
  second = std::make_unique<TcpNode>(2);
  second->know({1});
  CHECK(first.sink.wait([](const Told& told) { return told.count(2, PeerEvent::reachable) == 2; }));
  CHECK(first.link_errors().empty());
  CHECK(reaches(first, 2, *second));
  const Told told = first.sink.told();
  CHECK(told.events.size() == 3);
  CHECK(told.lines_with("node 2 at " + address_of(2) + " cannot be reached") == 1);
  CHECK(told.lines_with("node 2 at " + address_of(2) + " can be reached now") == 1);
}

TEST_CASE("nodes of different clusters refuse each other, and both say why") {
  TcpNode first(1);
  TcpNode second(2, {}, {8});
  first.know({2});
  CHECK(first.sink.wait([](const Told& told) {
    return told.lines_with(
               "cannot be reached: it belongs to cluster 0000000000000008, and this node to cluster "
               "0000000000000007") == 1;
  }));
  CHECK(second.sink.wait([](const Told& told) {
    return told.lines_with("refused a connection from node 1 at 127.") == 1 &&
           told.lines_with("it belongs to cluster 0000000000000007, and this node to cluster 0000000000000008") == 1;
  }));
}

TEST_CASE("a node that dials a wrong address learns who is there") {
  TcpNode first(1);
  TcpNode third(3);
  first.know(std::vector<Peer>{{{2}, address_of(3)}});
  CHECK(first.sink.wait(
      [](const Told& told) { return told.lines_with("node 3 has this address. Correct the address of node 2") == 1; }));
  CHECK(third.sink.wait(
      [](const Told& told) { return told.lines_with("it looks for node 2, and this is node 3") == 1; }));
}

TEST_CASE("a stranger that sends nonsense is refused and logged once") {
  TcpNode node(1);
  for (int i = 0; i < 5; ++i) {
    RawConnection stranger(1);
    stranger.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
    stranger.wait_for_end();
  }
  CHECK(node.sink.told().lines_with("refused a connection from ") == 1);
  CHECK(node.sink.told().lines_with("does not speak the protocol") == 1);
}

TEST_CASE("a message in the name of another node ends the connection") {
  TcpNode node(1);
  RawConnection connection(1);
  connection.say_hello(2, 1);
  CHECK(connection.next());
  transport::FrameWriter writer(1000);
  const Message forged{{kTcpCluster, {}, {3}, {1}, {1}, {}}, heartbeat()};
  connection.write(writer.write(forged).front().view());
  connection.wait_for_end();
  CHECK(
      node.sink.wait([](const Told& told) { return told.lines_with("it sent a message from node 3 to node 1") == 1; }));
  CHECK(node.sink.told().messages.empty());
}

TEST_CASE("two nodes with one id and different disks are logged once, with both addresses") {
  TcpNode first(1);
  TcpNode second(2);
  second.know({1});
  CHECK(reaches(second, 1, first));
  std::array<RawConnection, 2> copy{RawConnection(1), RawConnection(1)};
  for (RawConnection& connection : copy) {
    connection.say_hello(2, 1);
    CHECK(connection.next());
    CHECK(first.sink.wait([](const Told& told) {
      return told.lines_with("two nodes with the id 2 and different disks are connected: one from 127.") == 1;
    }));
  }
}

TEST_CASE("a connection that says nothing is closed") {
  TcpOptions options;
  options.silence_max = std::chrono::milliseconds(20);
  TcpNode node(1, options);
  RawConnection(1).wait_for_end();
}

TEST_CASE("above the limit, a new connection replaces one that has said nothing") {
  TcpOptions options;
  options.incoming_connections_max = 2;
  options.silence_max = kPatience * 2;
  TcpNode node(1, options);
  RawConnection known(1), silent(1);
  known.say_hello(2, 1);
  CHECK(known.next());
  RawConnection next(1);
  next.say_hello(3, 1);
  CHECK(next.next());
  silent.wait_for_end();
  RawConnection refused(1);
  refused.wait_for_end();
  CHECK(node.sink.wait([](const Told& told) { return told.lines_with("connections are in use") == 1; }));
}

TEST_CASE("heartbeats do not wait behind entries") {
  RawNode second(2);
  TcpNode first(1);
  first.know({2});
  const auto one = second.accept(1), other = second.accept(1);
  constexpr std::size_t kLarge = 4u << 20;
  for (int i = 0; i < 8; ++i) first.send(2, append_of(kLarge));
  first.send(2, heartbeat());
  // Each connection is read only up to its first message. So most of the entries are still on their way.
  std::vector<std::size_t> entries;
  for (const auto& connection : {one.get(), other.get()}) {
    const auto item = connection->next();
    REQUIRE(item);
    entries.push_back(std::get<AppendEntries>(std::get<Message>(*item).body).entries.size());
  }
  std::sort(entries.begin(), entries.end());
  CHECK(entries == std::vector<std::size_t>{0, 1});
}

TEST_CASE("heartbeats do not wait behind large notes, nor behind notes whose answer may be large") {
  RawNode second(2);
  TcpNode first(1);
  first.know({2});
  const auto one = second.accept(1), other = second.accept(1);
  REQUIRE(first.sink.wait([](const Told& told) { return told.count(2, PeerEvent::reachable) == 1; }));
  const Bytes large(std::string(4u << 20, 'n'));
  const Routing route = first.message(2, heartbeat()).route;
  first.send({route, GENERATE(MessageBody(RpcRequest{}), MessageBody(ReadIndex{})), Bytes("small")});
  first.send({route, PreVote{}, large});
  first.send({route, PreVoteReply{}, large});
  first.send(2, heartbeat());
  std::vector<Bytes> notes;
  for (const auto& connection : {one.get(), other.get()}) {
    const auto item = connection->next();
    REQUIRE(item);
    notes.push_back(std::get<Message>(*item).note);
  }
  CHECK(notes[0].empty() != notes[1].empty());
}

TEST_CASE("a full queue is reported, and so is its end") {
  TcpOptions options;
  options.queue_bytes_max = 8u << 20;
  RawNode second(2);
  TcpNode first(1, options);
  first.know({2});
  const auto one = second.accept(1), other = second.accept(1);
  first.send(2, heartbeat());
  for (int i = 0; i < 64; ++i) first.send(2, append_of(1u << 20));
  CHECK(first.sink.wait([](const Told& told) { return told.count(2, PeerEvent::dropped) > 0; }));
  const auto is_urgent = [](RawConnection& connection) {
    return std::get<AppendEntries>(std::get<Message>(*connection.next()).body).entries.empty();
  };
  RawConnection& bulk = is_urgent(*one) ? *other : *one;
  // The system buffers some megabytes, too. So the queue may have become full and writable several times.
  const auto is_full = [&] {
    const Told told = first.sink.told();
    return told.count(2, PeerEvent::saturated) > told.count(2, PeerEvent::writable);
  };
  // The system took only a part of some message, and the rest of it must follow.
  for (int count = 0; count < 7 || is_full(); ++count) {
    // All may have been read before the transport learns that its last write has ended. This one then arrives.
    first.send(2, append_of(1));
    const auto item = bulk.next();
    REQUIRE(item);
    REQUIRE(std::holds_alternative<Message>(*item));
  }
  std::vector<PeerEvent> changes;
  for (const auto& [peer, event] : first.sink.told().events) {
    if (event == PeerEvent::saturated || event == PeerEvent::writable) changes.push_back(event);
  }
  REQUIRE_FALSE(changes.empty());
  for (std::size_t i = 0; i < changes.size(); ++i) {
    CHECK(changes[i] == (i % 2 == 0 ? PeerEvent::saturated : PeerEvent::writable));
  }
}
