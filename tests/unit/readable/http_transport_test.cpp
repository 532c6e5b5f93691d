#include "http_transport/http_transport.hpp"

#include "http_transport/wire_names.hpp"
#include "support/catch.hpp"
#include "support/raw_client.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace {

using namespace libraft::http;
using libraft::AppendEntries;
using libraft::AppendEntriesReply;
using libraft::Bytes;
using libraft::Entries;
using libraft::EntryKind;
using libraft::Message;
using libraft::NodeId;
using libraft::PeerEvent;
using libraft::RequestVote;
using libraft::RequestVoteReply;
using libraft::Term;
using libraft::readable::test::own_address;
using std::chrono::milliseconds;

constexpr libraft::ClusterId kCluster{77};
constexpr std::chrono::seconds kPatience{20};  // only a failing test waits this long

// Collects the messages and events of a node.
class Inbox final : public libraft::MessageSink {
 public:
  void receive(std::span<Message> messages) override {
    for (Message& message : messages) {
      const std::lock_guard lock(mutex_);
      messages_.push_back(std::move(message));
    }
    changed_.notify_all();
  }
  void peer_changed(NodeId peer, PeerEvent event) override {
    const std::lock_guard lock(mutex_);
    events_.emplace_back(peer, event);
    changed_.notify_all();
  }
  void log(libraft::LogLevel, std::string_view line) override {
    const std::lock_guard lock(mutex_);
    lines_.emplace_back(line);
    changed_.notify_all();
  }

  std::optional<Message> next() {
    std::unique_lock lock(mutex_);
    if (!changed_.wait_for(lock, kPatience, [this] { return !messages_.empty(); })) return std::nullopt;
    Message message = std::move(messages_.front());
    messages_.pop_front();
    return message;
  }
  // Waits for the event. Returns false if it does not come.
  bool saw(NodeId peer, PeerEvent event) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, kPatience, [&] {
      return std::find(events_.begin(), events_.end(), std::pair(peer, event)) != events_.end();
    });
  }
  // Waits for a line of the log with this end. Returns false if none comes.
  bool logged(std::string_view end) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, kPatience, [&] {
      return std::any_of(lines_.begin(), lines_.end(), [&](const std::string& line) { return line.ends_with(end); });
    });
  }
  std::vector<std::string> lines() {
    const std::lock_guard lock(mutex_);
    return lines_;
  }
  std::size_t count() {
    const std::lock_guard lock(mutex_);
    return messages_.size();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Message> messages_;
  std::vector<std::pair<NodeId, PeerEvent>> events_;
  std::vector<std::string> lines_;
};

std::shared_ptr<NodeNames> names_of(const std::string& self) {
  auto names = std::make_shared<NodeNames>();
  for (const char* name : {"a", "b", "c"}) names->add(node_id_of(name), name);
  names->learn(node_id_of(self), "node " + self, "http://clients-of-" + self + ":80");
  return names;
}

// A node without a core: it only has names, a transport, a port and an inbox.
struct Node {
  explicit Node(const std::string& name, PeerTimeouts timeouts = {}, std::uint16_t port = 0,
                const std::string& address = own_address())
      : id(node_id_of(name)),
        names(names_of(name)),
        server(libraft::http_transport_server(address, port)),
        transport({.server = &server, .names = names}, timeouts) {
    REQUIRE_FALSE(server.start());
    REQUIRE_FALSE(transport.start({kCluster, {}, id, {id.value + 1}}, inbox));
  }
  ~Node() {
    transport.stop();
    server.stop();
  }

  std::string url() const { return url_of(server.port()); }
  static std::string url_of(std::uint16_t port) { return "http://" + own_address() + ":" + std::to_string(port); }
  Message request_to(const Node& other, libraft::MessageBody body) const {
    return request_to(other.id, std::move(body));
  }
  Message request_to(NodeId other, libraft::MessageBody body) const {
    Message message;
    message.route.cluster = kCluster;
    message.route.from = id;
    message.route.to = other;
    message.route.from_incarnation = {id.value + 1};
    message.body = std::move(body);
    return message;
  }
  static Message reply_to(const Message& request, libraft::MessageBody body) {
    Message reply;
    reply.route = request.route;
    std::swap(reply.route.from, reply.route.to);
    reply.route.from_incarnation = {reply.route.from.value + 1};
    reply.route.to_incarnation = request.route.from_incarnation;
    reply.body = std::move(body);
    return reply;
  }
  void send(Message message) { transport.send({&message, 1}); }
  void peers(std::vector<libraft::Peer> all) { transport.set_peers(all); }

  NodeId id;
  std::shared_ptr<NodeNames> names;
  Inbox inbox;
  HttpServer server;
  HttpTransport transport;
};

AppendEntries append_of(Term term, std::size_t bytes) {
  return {term, {{4}, term}, Entries({{{{5}, term}, EntryKind::command, Bytes(std::string(bytes, 'x'))}}), {}, 0};
}

TEST_CASE("HttpTransport delivers a request and returns the reply") {
  Node a("a");
  Node b("b");
  a.peers({{a.id, a.url()}, {b.id, b.url()}});
  a.send(a.request_to(b, RequestVote{{3}, {{9}, {2}}, true}));
  const auto request = b.inbox.next();
  REQUIRE(request);
  CHECK(request->route.exchange != 0);
  Message expected = a.request_to(b, RequestVote{{3}, {{9}, {2}}, true});
  expected.route.exchange = request->route.exchange;
  CHECK(*request == expected);
  b.send(Node::reply_to(*request, RequestVoteReply{{3}, true}));
  const auto reply = a.inbox.next();
  REQUIRE(reply);
  CHECK(reply->body == libraft::MessageBody(RequestVoteReply{{3}, true}));
  CHECK(reply->route.from == b.id);
  CHECK(reply->route.from_incarnation == libraft::Incarnation{b.id.value + 1});
  CHECK(reply->route.to_incarnation == libraft::Incarnation{a.id.value + 1});
  CHECK(reply->route.exchange == 0);
  // Both nodes know the display name and the client URL of the other one.
  CHECK(b.names->card(a.id) == NodeCard{"a", "node a", "http://clients-of-a:80"});
  CHECK(a.names->card(b.id) == NodeCard{"b", "node b", "http://clients-of-b:80"});
}

TEST_CASE("HttpTransport introduces followers to each other with heartbeats") {
  Node a("a");
  Node b("b");
  a.peers({{b.id, b.url()}});
  a.names->learn(b.id, "of the receiver", "http://receiver:80");
  a.names->learn(node_id_of("c"), "node c", "http://clients-of-c:80");
  a.send(a.request_to(b, append_of({3}, 10)));
  REQUIRE(b.inbox.next());
  CHECK(b.names->client_url(node_id_of("c")).empty());
  a.send(a.request_to(b, AppendEntries{{3}, {}, {}, {}, 0}));
  REQUIRE(b.inbox.next());
  CHECK(b.names->card(node_id_of("c")) == NodeCard{"c", "node c", "http://clients-of-c:80"});
  CHECK(b.names->card(a.id) == NodeCard{"a", "node a", "http://clients-of-a:80"});
  CHECK(b.names->card(b.id) == NodeCard{"b", "node b", "http://clients-of-b:80"});
}

TEST_CASE("HttpTransport answers a node that is not a peer") {
  Node a("a");
  Node stranger("stranger");
  stranger.peers({{a.id, a.url()}});
  stranger.send(stranger.request_to(a, RequestVote{{3}, {}, false}));
  const auto request = a.inbox.next();
  REQUIRE(request);
  CHECK(request->route.from == stranger.id);
  a.send(Node::reply_to(*request, RequestVoteReply{{3}, false}));
  CHECK(stranger.inbox.next());
}

TEST_CASE("HttpTransport: votes and heartbeats never wait behind entries") {
  Node a("a");
  Node b("b");
  a.peers({{b.id, b.url()}});
  a.send(a.request_to(b, append_of({3}, 1 << 20)));
  const auto stuck = b.inbox.next();
  REQUIRE(stuck);  // b does not reply yet, so this connection is busy
  a.send(a.request_to(b, append_of({3}, 10)));
  a.send(a.request_to(b, AppendEntries{{3}, {}, {}, {}, 0}));
  const auto heartbeat = b.inbox.next();
  REQUIRE(heartbeat);
  CHECK(std::get<AppendEntries>(heartbeat->body).entries.empty());
  b.send(Node::reply_to(*heartbeat, AppendEntriesReply{{3}, true, {}, {}, {}, 0}));
  CHECK(a.inbox.next());
  b.send(Node::reply_to(*stuck, AppendEntriesReply{{3}, true, {5}, {}, {}, 0}));
  CHECK(a.inbox.next());
  const auto next = b.inbox.next();
  REQUIRE(next);
  CHECK(std::get<AppendEntries>(next->body).entries.size() == 1);
}

TEST_CASE("HttpTransport: votes and entries never wait behind a read that the leader cannot confirm") {
  Node a("a");
  Node b("b");
  a.peers({{b.id, b.url()}});
  a.send(a.request_to(b, libraft::ReadIndex{{3}, 7}));
  const auto read = b.inbox.next();
  REQUIRE(read);
  for (const libraft::MessageBody& body :
       {libraft::MessageBody(RequestVote{{3}, {}, false}), libraft::MessageBody(append_of({3}, 10))}) {
    a.send(a.request_to(b, body));
    const auto request = b.inbox.next();
    REQUIRE(request);
    CHECK(request->body == body);
  }
  const libraft::MessageBody confirmed = libraft::ReadIndexReply{{3}, 7, true, {5}};
  b.send(Node::reply_to(*read, confirmed));
  const auto reply = a.inbox.next();
  REQUIRE(reply);
  CHECK(reply->body == confirmed);
}

TEST_CASE("HttpTransport: a note that waits for the disk of the peer delays neither other notes nor other requests") {
  Node a("a");
  Node b("b");
  a.peers({{b.id, b.url()}});
  std::vector<Message> sent{a.request_to(b, libraft::ReadIndex{{}, 1}), a.request_to(b, libraft::ReadIndex{{}, 2}),
                            a.request_to(b, libraft::ReadIndex{{3}, 3}), a.request_to(b, RequestVote{{3}, {}, false}),
                            a.request_to(b, append_of({3}, 10))};
  sent[0].note = sent[1].note = Bytes("note");
  for (const Message& message : sent) {
    a.send(message);
    const auto request = b.inbox.next();
    REQUIRE(request);
    CHECK(request->body == message.body);
  }
  CHECK(a.inbox.lines().empty());  // no request has timed out
}

TEST_CASE("HttpTransport reports when a peer becomes unreachable and reachable") {
  Node a("a");
  std::uint16_t port = 0;
  {
    const Node b("b");
    port = b.server.port();
  }
  const NodeId b_id = node_id_of("b");
  a.peers({{b_id, Node::url_of(port)}});
  a.send(a.request_to(b_id, append_of({3}, 10)));
  CHECK(a.inbox.saw(b_id, PeerEvent::unreachable));
  CHECK(a.inbox.saw(b_id, PeerEvent::dropped));
  Node b("b", {}, port);
  a.send(a.request_to(b, RequestVote{{3}, {}, false}));
  const auto request = b.inbox.next();
  REQUIRE(request);
  b.send(Node::reply_to(*request, RequestVoteReply{{3}, true}));
  CHECK(a.inbox.saw(b_id, PeerEvent::reachable));
}

TEST_CASE("HttpTransport reaches a restarted peer with the first message") {
  Node a("a");
  auto b = std::make_unique<Node>("b");
  const std::uint16_t port = b->server.port();
  a.peers({{b->id, b->url()}});
  for (int life = 0; life < 3; ++life) {
    a.send(a.request_to(*b, RequestVote{{3}, {}, false}));
    const auto request = b->inbox.next();
    REQUIRE(request);
    b->send(Node::reply_to(*request, RequestVoteReply{{3}, true}));
    REQUIRE(a.inbox.next());
    b.reset();
    b = std::make_unique<Node>("b", PeerTimeouts{}, port);
  }
}

TEST_CASE("HttpTransport accepts addresses with and without http://, and follows changes") {
  Node b("b");
  Node c("c", {}, 0, "127.0.0.1");
  Node a("a");
  a.peers({{b.id, b.url() + "/"}, {c.id, "no address"}});
  a.send(a.request_to(b, RequestVote{{3}, {}, false}));
  CHECK(b.inbox.next());
  a.send(a.request_to(c, RequestVote{{3}, {}, false}));
  CHECK(a.inbox.saw(c.id, PeerEvent::unreachable));
  CHECK(a.inbox.logged("c is unreachable"));
  a.peers({{c.id, "localhost:" + std::to_string(c.server.port())}});
  a.send(a.request_to(c, RequestVote{{4}, {}, false}));
  CHECK(c.inbox.next());
  a.send(a.request_to(b, RequestVote{{3}, {}, false}));  // b is no longer a peer, so this message is dropped
}

TEST_CASE("HttpTransport does not start on an address that is none") {
  Inbox inbox;
  for (const char* address : {"", "nowhere", "127.0.0.1:", "127.0.0.1:99999"}) {
    CAPTURE(address);
    HttpTransport transport({.listen = address});
    CHECK(transport.start({kCluster, {}, {1}, {1}}, inbox) == libraft::errc::invalid_options);
    CHECK(transport.error_detail() ==
          "`listen` is \"" + std::string(address) + "\". Set it to an address and a port, such as 10.0.0.1:7000");
  }
}

TEST_CASE("HttpTransport listens where other machines reach it only if that is allowed") {
  Inbox inbox;
  HttpTransport refused({.listen = "203.0.113.1:7000"});
  CHECK(refused.start({kCluster, {}, {1}, {1}}, inbox) == libraft::errc::invalid_options);
  CHECK(refused.error_detail().contains("`allow_insecure`"));
  HttpTransport allowed({.listen = "203.0.113.1:7000", .allow_insecure = true});
  CHECK(allowed.start({kCluster, {}, {1}, {1}}, inbox) == std::errc::address_not_available);
}

TEST_CASE("HttpTransport limits the messages that wait for a hanging peer") {
  Node a("a");
  Node b("b");
  a.peers({{b.id, b.url()}});
  a.send(a.request_to(b, append_of({3}, 1)));
  REQUIRE(b.inbox.next());
  for (int i = 0; i < 100; ++i) a.send(a.request_to(b, append_of({3}, 1 << 20)));
  CHECK(a.inbox.saw(b.id, PeerEvent::saturated));
  CHECK(a.inbox.saw(b.id, PeerEvent::dropped));
}

TEST_CASE("HttpTransport::stop ends all waits, and no message is received afterwards") {
  Node a("a");
  Node b("b");
  a.peers({{b.id, b.url()}});
  b.peers({{a.id, a.url()}});
  a.send(a.request_to(b, append_of({3}, 10)));
  a.send(a.request_to(b, RequestVote{{3}, {}, false}));
  REQUIRE(b.inbox.next());
  const auto late = b.inbox.next();
  REQUIRE(late);
  a.transport.stop();
  b.send(Node::reply_to(*late, RequestVoteReply{{3}, true}));
  b.send(b.request_to(a, RequestVote{{4}, {}, false}));
  b.transport.stop();
  CHECK(a.inbox.count() == 0);
  a.transport.stop();
  REQUIRE_FALSE(a.transport.start({kCluster, {}, a.id, {1}}, a.inbox));  // and it can be started again
  CHECK(a.transport.start({kCluster, {}, a.id, {1}}, a.inbox));          // but not twice
}

struct Refused {
  int status;
  std::string word;
};

// The answer of `to` to a request that was changed on the way.
Refused post(Node& to, Message message, std::string_view path = {}) {
  WireMessage wire;
  wire.message = std::move(message);
  wire.request_id = 1;
  if (path.empty()) path = path_of(wire.message.body);
  const HttpReply reply = to.transport.receive(path, *write_message(wire, *to.names));
  const std::string mark = R"("error":")";
  const std::size_t at = reply.body.find(mark);
  if (at == std::string::npos) return {reply.status, {}};
  const std::size_t begin = at + mark.size();
  return {reply.status, reply.body.substr(begin, reply.body.find('"', begin) - begin)};
}

TEST_CASE("HttpTransport refuses requests for other nodes without passing them on") {
  Node a("a");
  Node b("b");
  const Message good = a.request_to(b, RequestVote{{3}, {}, false});
  const auto check = [&](const Message& message, int status, const std::string& word) {
    const Refused refused = post(b, message);
    CHECK(refused.status == status);
    CHECK(refused.word == word);
  };
  Message changed = good;
  changed.route.cluster = {78};
  check(changed, 403, "wrong_cluster");
  changed = good;
  changed.route.group = {1};
  check(changed, 403, "wrong_cluster");
  changed = good;
  changed.route.to = node_id_of("c");
  check(changed, 421, "wrong_receiver");
  changed = good;
  changed.route.from = b.id;
  check(changed, 409, "same_id");
  CHECK(b.transport.receive("/raft/requestvote", "{}").status == 400);
  CHECK(post(b, good, "/raft/appendentries").status == 400);
  CHECK(b.inbox.count() == 0);
  CHECK(b.names->card(a.id)->client_url.empty());
  b.transport.stop();
  check(good, 503, "not_running");
}

TEST_CASE("HttpTransport logs where two nodes with one name run, and not that a disk was replaced") {
  const PeerTimeouts hasty{.control = milliseconds(5)};
  Node a("a");
  Node b("b", hasty);
  const auto send = [&](std::uint64_t disk, const std::string& url) {
    WireMessage wire;
    wire.message = a.request_to(b, RequestVote{{3}, {}, false});
    wire.message.route.from_incarnation = {disk};
    wire.display_name = "a";
    wire.client_url = url;
    CHECK(b.transport.receive("/raft/requestvote", *write_message(wire, *a.names)).status == 503);
  };
  send(1, "http://old:80");
  send(3, "http://old:80");  // a new incarnation of a running node, which overtakes an older message
  send(1, "http://old:80");
  send(2, "http://new:80");
  CHECK(b.inbox.lines().empty());
  send(1, "http://old:80");
  CHECK(b.inbox.logged("one is at http://old:80, the other at http://new:80. Stop one of them"));
}

TEST_CASE("HttpTransport answers 503 if the node does not reply in time") {
  const PeerTimeouts hasty{.control = milliseconds(20), .bulk = milliseconds(20)};
  Node a("a");
  Node b("b", hasty);
  CHECK(post(b, a.request_to(b, RequestVote{{3}, {}, false})).word == "timeout");
  CHECK(post(b, a.request_to(b, append_of({3}, 10))).word == "timeout");
  const auto late = b.inbox.next();
  REQUIRE(late);
  b.send(Node::reply_to(*late, RequestVoteReply{{3}, true}));  // no request waits for this reply any more
  Message unknown = Node::reply_to(*late, RequestVoteReply{{3}, true});
  unknown.route.exchange = 999;
  b.send(unknown);
}

TEST_CASE("HttpTransport drops a reply that belongs to another request") {
  // A peer that answers every request with the same reply.
  std::string same;
  HttpServer liar(HttpServerOptions{});
  liar.route("POST", "/raft/requestvote", [&](const HttpRequest&) { return json_reply(200, same); });
  Node a("a");
  Node b("b");
  WireMessage wire;
  wire.message = Node::reply_to(a.request_to(b, RequestVote{}), RequestVoteReply{{3}, true});
  wire.request_id = 999;
  same = *write_message(wire, *a.names);
  REQUIRE_FALSE(liar.start());
  a.peers({{b.id, "http://127.0.0.1:" + std::to_string(liar.port())}, {node_id_of("c"), "http://127.0.0.1:1"}});
  a.send(a.request_to(b, append_of({3}, 1)));
  CHECK(a.inbox.saw(b.id, PeerEvent::dropped));  // this peer answers 404
  a.send(a.request_to(b, RequestVote{{3}, {}, false}));
  REQUIRE(a.inbox.logged("the reply does not belong to this request"));
  CHECK(a.inbox.count() == 0);
}

}  // namespace
