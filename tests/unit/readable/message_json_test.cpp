#include "http_transport/message_json.hpp"

#include "http_transport/wire_names.hpp"
#include "json/hex.hpp"
#include "support/catch.hpp"
#include "unit/codec/samples.hpp"

#include <libraft/http/node_names.hpp>

#include <random>
#include <string>
#include <type_traits>
#include <variant>
#include <vector>

namespace {

using namespace libraft;
using namespace libraft::http;
using Outcome = std::expected<WireMessage, MessageRefused>;

WireMessage wrap(Message message) {
  WireMessage wire;
  wire.message = std::move(message);
  wire.request_id = 42;
  wire.display_name = "n1 é";
  wire.client_url = "http://localhost:8081";
  return wire;
}

Entry entry_with(const Configuration& configuration) {
  return {{{7}, {2}}, EntryKind::configuration, Bytes(libraft::test::encoded(configuration))};
}

Configuration joint_configuration() {
  Configuration joint;
  joint.voters = {{{1}, "a", {255}}, {{2}, "\xff"}};
  joint.outgoing_voters = {{{2}, ""}};
  joint.learners = {{{3}, "c"}};
  joint.goal = Membership{{{{3}, "c"}}, {{{4}, "d"}}};
  joint.founder = {255};
  return joint;
}

std::vector<WireMessage> samples() {
  std::vector<Message> messages = libraft::test::sample_messages();
  const auto add = [&](MessageBody body) { messages.push_back({libraft::test::sample_route(), std::move(body)}); };
  add(PreVoteReply{{1}, {2}, false, true});
  add(RequestVoteReply{{4}, false, true});
  add(AppendEntries{{5}, {{6}, {2}}, Entries({entry_with(joint_configuration())}), {}, 0});
  add(ReadIndex{{9}, ~std::uint64_t{0}});
  add(ReadIndexReply{{9}, ~std::uint64_t{0}, true, {7}});
  std::vector<WireMessage> wires;
  for (Message& message : messages) {
    message.route.from = node_id_of("node-1");
    message.route.founder = {0xf0};
    wires.push_back(wrap(std::move(message)));
  }
  return wires;
}

/// The first sample whose body is this alternative of MessageBody.
WireMessage sample(std::size_t index) {
  for (WireMessage& wire : samples()) {
    if (wire.message.body.index() == index) return std::move(wire);
  }
  throw std::logic_error("no message of this kind");
}
template <class Body>
WireMessage sample() {
  return sample(MessageBody(Body{}).index());
}

struct MessageFixture {
  MessageFixture() {
    for (const char* name : {"node-1", "node-2"}) names.add(node_id_of(name), name);
  }

  // Writes a message and reads it. A reply is read as the answer to a matching request.
  Outcome read(const WireMessage& wire, std::string_view body) const {
    const std::size_t index = wire.message.body.index();
    if (is_request(wire.message.body)) return read_request(path_of(wire.message.body), body);
    return read_reply(sample(index - 1).message.body, body);
  }

  NodeNames names;
};

std::string replaced(std::string text, std::string_view what, std::string_view with) {
  const std::size_t at = text.find(what);
  REQUIRE(at != std::string::npos);
  return text.replace(at, what.size(), with);
}

TEST_CASE("every kind of message survives writing and reading") {
  const MessageFixture given;
  for (const WireMessage& wire : samples()) {
    const auto body = write_message(wire, given.names);
    REQUIRE(body);
    CAPTURE(*body);
    const Outcome outcome = given.read(wire, *body);
    REQUIRE(outcome.has_value());
    CHECK(outcome.value() == wire);
  }
}

TEST_CASE("an AppendEntries message contains the names of the nodes") {
  const MessageFixture given;
  Routing route;
  route.cluster = {0xabc};
  route.from = node_id_of("node-1");
  route.to = node_id_of("node-2");
  route.from_incarnation = {255};
  route.exchange = 77;  // never sent
  route.founder = {255};
  const Entries entries({{{{4}, {2}}, EntryKind::noop, Bytes()},
                         {{{5}, {2}}, EntryKind::command, Bytes("text \"é\"")},
                         {{{6}, {2}}, EntryKind::command, Bytes("\xff\x01")},
                         entry_with({{{node_id_of("node-1"), "http://localhost:9081", {255}}}, {}, {}})});
  const auto body = write_message(wrap({route, AppendEntries{{2}, {{3}, {1}}, entries, {3}, 8}}), given.names);
  CHECK(
      body ==
      R"({"version":2,"cluster":"0000000000000abc","group":0,"requestId":42,"from":"node-1","to":"node-2",)"
      R"("fromIncarnation":"00000000000000ff","toIncarnation":"0000000000000000",)"
      R"("founder":"00000000000000ff","displayName":"n1 é","clientUrl":"http://localhost:8081","term":2,)"
      R"("leaderId":"node-1","prevLogIndex":3,"prevLogTerm":1,"entries":[)"
      R"({"index":4,"term":2,"kind":"noop"},{"index":5,"term":2,"kind":"command","command":"text \"é\""},)"
      R"({"index":6,"term":2,"kind":"command","command":"/wE=","encoding":"base64"},)"
      R"({"index":7,"term":2,"kind":"configuration","configuration":{"voters":[)"
      R"({"name":"node-1","id":"0db09edfd9458385","address":"http://localhost:9081","incarnation":"00000000000000ff"}],)"
      R"("outgoingVoters":[],"learners":[],"founder":"0000000000000000"}}],)"
      R"("leaderCommit":3,"readSequence":8})");
}

TEST_CASE("introductions of third nodes survive writing and reading") {
  const MessageFixture given;
  WireMessage wire = sample<AppendEntries>();
  wire.introductions = {{"node-2", "n2", "http://localhost:8082"}, {"node-3", "", ""}};
  const auto body = write_message(wire, given.names);
  REQUIRE(body);
  const Outcome outcome = given.read(wire, *body);
  REQUIRE(outcome.has_value());
  CHECK(outcome.value().introductions == wire.introductions);
  for (const char* broken :
       {R"("introduces":[{"displayName":"n2")", R"("introduces":[7,{"id":"x","displayName":"n2")"}) {
    const std::string text = replaced(*body, R"("introduces":[{"id":"node-2","displayName":"n2")", broken);
    CHECK_FALSE(given.read(wire, text));
  }
}

TEST_CASE("ids without a known name are written as numbers") {
  const MessageFixture given;
  const NodeId stranger = node_id_of("stranger");
  CHECK(wire_name(given.names, stranger) == "#" + to_hex(stranger.value));
  CHECK(id_on_wire(wire_name(given.names, stranger)) == stranger);
  CHECK(id_on_wire("stranger") == stranger);
  CHECK(id_on_wire("") == NodeId{});
  CHECK(id_on_wire("#12") == node_id_of("#12"));
}

TEST_CASE("a name whose hash is not the id is not written") {
  NodeNames names;
  names.add({1}, "node-1");
  CHECK(wire_name(names, {1}) == "#0000000000000001");
}

TEST_CASE("unknown versions and kinds are refused and named") {
  const MessageFixture given;
  const WireMessage wire = sample<AppendEntries>();
  const std::string body = *write_message(wire, given.names);
  const auto refusal = [&](const std::string& text) {
    const Outcome outcome = given.read(wire, text);
    REQUIRE_FALSE(outcome);
    return outcome.error();
  };
  const MessageRefused version = refusal(replaced(body, R"("version":2)", R"("version":1)"));
  CHECK(version.word == "unsupported_version");
  CHECK(version.sentence == "`version` 1 is unknown; this release only reads 2 to 10");
  const MessageRefused kind = refusal(replaced(body, R"("kind":"noop")", R"("kind":"session")"));
  CHECK(kind.word == "unknown_kind");
  CHECK(kind.sentence == "`entries[0].kind` \"session\" is unknown to this release");
}

TEST_CASE("malformed bodies are refused with the reason") {
  const MessageFixture given;
  const WireMessage wire = sample<AppendEntries>();
  const std::string body = *write_message(wire, given.names);
  const auto refused = [&](const std::string& text) {
    CAPTURE(text);
    const Outcome outcome = given.read(wire, text);
    REQUIRE_FALSE(outcome);
    CHECK(outcome.error().word == "malformed");
    return outcome.error().sentence;
  };
  refused("");
  refused("[]");
  refused("{}");
  refused("null");
  refused(body + "x");
  refused(body.substr(0, body.size() - 1));
  CHECK(refused(replaced(body, R"("term":5,)", "")) == "`term` is missing");
  refused(replaced(body, R"("term":5)", R"("term":-5)"));
  refused(replaced(body, R"("term":5)", R"("term":"5")"));
  refused(replaced(body, R"("term":5)", R"("term":0.0000000000000001e-2147483639)"));
  refused(replaced(body, R"("term":5)", R"("term":18446744073709551616)"));
  refused(replaced(body, R"("term":5)", R"("term":5,"term":5)"));
  refused(replaced(body, R"("cluster":"01)", R"("cluster":"0x)"));
  refused(replaced(body, R"("from":"node-1")", R"("from":"")"));
  refused(replaced(body, R"("leaderId":"node-1")", R"("leaderId":"node-2")"));
  refused(replaced(body, R"("encoding":"base64")", R"("encoding":"hex")"));
  refused(replaced(body, R"("index":128)", R"("index":127)"));
  refused(replaced(body, R"("displayName":"n1)", R"("displayName":")" + std::string(2000, 'n')));
  const WireMessage chunk = sample<InstallSnapshot>();
  const Outcome beyond =
      given.read(chunk, replaced(*write_message(chunk, given.names), R"("offset":256)", R"("offset":1048576)"));
  CHECK_FALSE(beyond);
}

TEST_CASE("a reply must match the kind of its request") {
  const MessageFixture given;
  for (const WireMessage& wire : samples()) {
    if (is_request(wire.message.body)) continue;
    const std::string body = *write_message(wire, given.names);
    for (const WireMessage& request : samples()) {
      if (!is_request(request.message.body)) continue;
      const Outcome outcome = read_reply(request.message.body, body);
      const auto* read = outcome ? &*outcome : nullptr;
      // An accepted reply always matches the request.
      if (read != nullptr) CHECK(read->message.body.index() == request.message.body.index() + 1);
    }
  }
  CHECK_FALSE(read_reply(RequestVote{}, *write_message(sample<PreVoteReply>(), given.names)));  // a PreVoteReply
}

TEST_CASE("randomly damaged bodies do no harm") {
  const MessageFixture given;
  std::mt19937_64 random(20260101);
  const auto below = [&](std::size_t bound) { return static_cast<std::size_t>(random() % bound); };
  std::size_t refused = 0;
  for (const WireMessage& wire : samples()) {
    const std::string body = *write_message(wire, given.names);
    for (int round = 0; round < 400; ++round) {
      std::string damaged = body;
      for (std::size_t hits = 1 + below(3); hits > 0; --hits) {
        const std::size_t at = below(damaged.size());
        switch (below(4)) {
          case 0:
            damaged[at] = static_cast<char>(below(256));
            break;
          case 1:
            damaged.erase(at, 1 + below(20));
            break;
          case 2:
            damaged.insert(at, damaged.substr(below(damaged.size()), below(30)));
            break;
          default:
            damaged.insert(at, 1, "{}[],:\"0-e\\"[below(11)]);
        }
      }
      const Outcome outcome = given.read(wire, damaged);
      if (const auto* read = outcome ? &*outcome : nullptr) {
        CHECK(write_message(*read, given.names));  // what was read can be written
      } else {
        ++refused;
        CHECK_FALSE(outcome.error().sentence.empty());
      }
    }
  }
  CHECK(refused > 1000);
}

}  // namespace
