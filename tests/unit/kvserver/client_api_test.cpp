#include "api/client_api.hpp"
#include "kv/command.hpp"
#include "support/catch.hpp"

#include <deque>
#include <optional>
#include <string>
#include <vector>

using namespace std::string_literals;
using kvserver::ClientApi;
using kvserver::HttpReply;
using kvserver::HttpRequest;
using libraft::errc;
using libraft::http::node_id_of;

namespace {

// A node with prepared answers that records its calls.
struct ScriptedNode final : kvserver::KvNode {
  void submit(libraft::Bytes command, libraft::SubmitOptions options, Done done) override {
    propose(std::move(command), options.timeout, std::move(done));
  }
  void propose(libraft::Bytes command, libraft::Duration timeout, Done done) override {
    proposed.emplace_back(command.view());
    timeouts.push_back(timeout);
    const bool is_set = std::holds_alternative<kvserver::SetCommand>(*kvserver::decode(proposed.back()));
    done(error, {{17}, {3}, libraft::Bytes(answer ? *answer : is_set ? "stored" : "deleted")});
  }
  void query(std::string key, const libraft::ReadOptions& options, Done done) override {
    asked.emplace_back(key, options.consistency);
    max_age = options.max_age;
    done(error, {{16}, {2}, libraft::Bytes(answer.value_or("=luffy"))});
  }
  libraft::Status status() const override { return now; }

  std::error_code error;
  std::optional<std::string> answer;
  libraft::Duration max_age{};
  libraft::Status now;
  std::vector<std::string> proposed;
  std::vector<libraft::Duration> timeouts;
  std::vector<std::pair<std::string, libraft::Consistency>> asked;
};

// Splits a query without escapes.
HttpRequest::Query query_of(std::string_view text) {
  HttpRequest::Query query;
  while (!text.empty()) {
    const std::string_view pair = text.substr(0, text.find('&'));
    const std::size_t split = pair.find('=');
    query.emplace(pair.substr(0, split), pair.substr(split + 1));
    text.remove_prefix(std::min(pair.size() + 1, text.size()));
  }
  return query;
}

struct ApiFixture {
  ApiFixture() {
    for (const char* name : {"node-8081", "node-8082"}) names.add(node_id_of(name), name);
    names.learn(node_id_of("node-8081"), "n1", "http://localhost:8081");
    names.learn(node_id_of("node-8082"), "n2", "http://localhost:8082");
    node.now.identity.node = node_id_of("node-8081");
    node.now.state = libraft::NodeState::running;
    api.enter(kvserver::Phase::serving);
  }
  HttpReply set(std::string_view body) { return ask(&ClientApi::set, {"PUT", "/set", {}, body}); }
  HttpReply get(std::string_view query) { return ask(&ClientApi::get, {"GET", "/get", query_of(query), ""}); }
  HttpReply erase(std::string_view query) {
    return ask(&ClientApi::remove, {"DELETE", "/delete", query_of(query), ""});
  }
  HttpReply ask(void (ClientApi::*handler)(const HttpRequest&, kvserver::HttpAnswer), const HttpRequest& request) {
    HttpReply answered;
    (api.*handler)(request, [&answered](HttpReply reply) { answered = std::move(reply); });
    return answered;
  }
  HttpReply health() { return api.health({"GET", "/health", {}, ""}); }

  ScriptedNode node;
  kvserver::NodeNames names;
  ClientApi api{node, names, std::chrono::milliseconds(1234)};
};

std::string header(const HttpReply& reply, std::string_view name) {
  for (const auto& [key, value] : reply.headers) {
    if (key == name) return value;
  }
  return "(none)";
}

// Checks the form of an error reply and returns its status and word.
std::string word(const HttpReply& reply) {
  const std::string start = R"({"ok":false,"error":")";
  REQUIRE(reply.body.substr(0, start.size()) == start);
  const std::size_t end = reply.body.find('"', start.size());
  const std::string middle = R"(","message":")";
  REQUIRE(reply.body.substr(end, middle.size()) == middle);
  return reply.body.substr(start.size(), end - start.size());
}

struct Refused {
  int status;
  std::string word;

  friend bool operator==(const Refused&, const Refused&) = default;
};
Refused refused(const HttpReply& reply) {
  return {reply.status, word(reply)};
}
std::ostream& operator<<(std::ostream& out, const Refused& refused) {
  return out << refused.status << " " << refused.word;
}

std::string set_body(const std::string& key, const std::string& value) {
  return R"({"key":")" + key + R"(","value":")" + value + R"("})";
}

}  // namespace

TEST_CASE_METHOD(ApiFixture, "a successful write answers with its key and its place in the log") {
  const HttpReply reply = set(R"({"key":"name","value":"luffy"})");
  CHECK(reply.status == 200);
  CHECK(reply.body == R"({"ok":true,"message":"stored","key":"name"})");
  CHECK(header(reply, "X-Raft-Index") == "17");
  CHECK(header(reply, "X-Raft-Term") == "3");
  CHECK(node.proposed == std::vector<std::string>{"1 set 4 5 name luffy"});
  CHECK(node.timeouts == std::vector<libraft::Duration>{std::chrono::milliseconds(1234)});
}

TEST_CASE_METHOD(ApiFixture, "a successful delete answers with its key and its place in the log") {
  const HttpReply reply = erase("key=name");
  CHECK(reply.status == 200);
  CHECK(reply.body == R"({"ok":true,"message":"deleted","key":"name"})");
  CHECK(header(reply, "X-Raft-Index") == "17");
  CHECK(node.proposed == std::vector<std::string>{"1 delete 4 name"});
}

TEST_CASE_METHOD(ApiFixture, "a read answers with the value and the applied index") {
  const HttpReply reply = get("key=name");
  CHECK(reply.status == 200);
  CHECK(reply.body == R"({"ok":true,"key":"name","value":"luffy"})");
  CHECK(header(reply, "X-Raft-Index") == "16");
  CHECK(header(reply, "X-Raft-Term") == "2");
  node.answer = "=";
  CHECK(get("key=name").body == R"({"ok":true,"key":"name","value":""})");
  node.answer = "";
  CHECK(get("key=name").status == 404);
  CHECK(get("key=name").body == R"({"ok":false,"message":"key not found"})");
}

TEST_CASE_METHOD(ApiFixture, "a read is local unless it asks to be linearizable") {
  using libraft::Consistency;
  for (const char* query : {"key=a", "key=a&consistency=local", "key=a&consistency=linearizable", "other=1&key=a"}) {
    CHECK(get(query).status == 200);
  }
  CHECK(node.asked == std::vector<std::pair<std::string, Consistency>>{{"a", Consistency::local},
                                                                       {"a", Consistency::local},
                                                                       {"a", Consistency::linearizable},
                                                                       {"a", Consistency::local}});
  CHECK(refused(get("key=a&consistency=strong")) == Refused{400, "bad_consistency"});
  CHECK(refused(get("key=a&consistency=")) == Refused{400, "bad_consistency"});
}

TEST_CASE_METHOD(ApiFixture, "where followers accept writes, a read is linearizable unless it asks to be local") {
  using libraft::Consistency;
  ClientApi forwarding{node, names, std::chrono::milliseconds(1234), true};
  forwarding.enter(kvserver::Phase::serving);
  for (const char* query : {"key=a", "key=a&consistency=local"}) {
    forwarding.get({"GET", "/get", query_of(query), ""}, [](const HttpReply& reply) { CHECK(reply.status == 200); });
  }
  CHECK(node.asked ==
        std::vector<std::pair<std::string, Consistency>>{{"a", Consistency::linearizable}, {"a", Consistency::local}});
}

TEST_CASE_METHOD(ApiFixture, "a read may state its maximum age, and no spelling of that is ignored") {
  CHECK(get("key=a&maxAgeMs=1500").status == 200);
  CHECK(node.max_age == std::chrono::milliseconds(1500));
  CHECK(get("key=a&maxAgeMs=0").status == 200);
  CHECK((node.max_age.count() == 0 && node.asked.back().second == libraft::Consistency::linearizable));
  for (const char* wrong : {"maxAgeMs=", "maxAgeMs=-1", "maxAgeMs=1s", "maxAgeMs=99999999999", "maxagems=5",
                            "max_age_ms=5", "max-age=5", "maxAgeMs=5&consistency=local"}) {
    CHECK(refused(get("key=a&"s + wrong)) == Refused{400, "bad_max_age"});
  }
}

TEST_CASE_METHOD(ApiFixture, "a body that is not exactly one JSON object is refused and changes nothing") {
  for (const std::string& body :
       {""s, "{"s, "nonsense"s, R"({"key":"a","value":"b"} x)"s, R"({"key":"a","value":"b"})"s + "\0"s,
        R"({"key":"a","key":"b","value":"c"})"s, "[1]"s, "\"key\""s, "null"s, "{\"key\":\"\xff\",\"value\":\"\"}"s,
        R"({"key":"\ud800","value":""})"s, std::string(100000, '['), R"({"key":"a","value":"b","x":1e})"s}) {
    INFO(body.substr(0, 60));
    CHECK(refused(set(body)) == Refused{400, "bad_json"});
  }
  CHECK(node.proposed.empty());
}

TEST_CASE_METHOD(ApiFixture, "a write needs a non-empty key and a value, both strings") {
  CHECK(refused(set(R"({"value":"b"})")) == Refused{400, "bad_key"});
  CHECK(refused(set(R"({"key":1,"value":"b"})")) == Refused{400, "bad_key"});
  CHECK(refused(set(R"({"key":null,"value":"b"})")) == Refused{400, "bad_key"});
  CHECK(refused(set(R"({"key":"","value":"b"})")) == Refused{400, "bad_key"});
  CHECK(refused(set(R"({"key":"a"})")) == Refused{400, "bad_value"});
  CHECK(refused(set(R"({"key":"a","value":7})")) == Refused{400, "bad_value"});
  CHECK(refused(set(R"({"key":"a","value":null})")) == Refused{400, "bad_value"});
  CHECK(refused(get("")) == Refused{400, "bad_key"});
  CHECK(refused(get("key=")) == Refused{400, "bad_key"});
  CHECK(refused(erase("name=a")) == Refused{400, "bad_key"});
  CHECK(node.proposed.empty());
  CHECK(node.asked.empty());
}

TEST_CASE_METHOD(ApiFixture, "a value may be empty, and unknown members are ignored") {
  CHECK(set(R"({"key":"a","value":"","more":{"x":[1,2.5e3]}})").status == 200);
  CHECK(node.proposed == std::vector<std::string>{"1 set 1 0 a "});
}

TEST_CASE_METHOD(ApiFixture, "the limits for keys and values count decoded bytes") {
  const std::string key_max(1024, 'k');
  const std::string value_max(1u << 20, 'v');
  CHECK(set(set_body(key_max, "v")).status == 200);
  CHECK(refused(set(set_body(key_max + "k", "v"))) == Refused{400, "key_too_long"});
  CHECK(set(set_body("k", value_max)).status == 200);
  CHECK(refused(set(set_body("k", value_max + "v"))) == Refused{413, "value_too_large"});
  std::string nuls;
  for (int i = 0; i < 1024; ++i) nuls += "\\u0000";
  CHECK(set(set_body(nuls, "v")).status == 200);
  CHECK(refused(set(set_body(nuls + "\\u0000", "v"))) == Refused{400, "key_too_long"});
  CHECK(get("key=" + key_max).status == 200);
  CHECK(refused(get("key=" + key_max + "k")) == Refused{400, "key_too_long"});
  CHECK(refused(erase("key=" + key_max + "k")) == Refused{400, "key_too_long"});
}

TEST_CASE_METHOD(ApiFixture, "keys and values may contain any Unicode character") {
  const HttpReply reply = set(R"({"key":"a\u0000/%=\u00e9","value":"\ud83d\ude00\n"})");
  CHECK(reply.status == 200);
  CHECK(reply.body == "{\"ok\":true,\"message\":\"stored\",\"key\":\"a\\u0000/%=\xc3\xa9\"}");
  CHECK(node.proposed == std::vector<std::string>{"1 set 7 5 a\0/%=\xc3\xa9 \xf0\x9f\x98\x80\n"s});
}

TEST_CASE_METHOD(ApiFixture, "the limits of the JSON reader also apply to unknown members") {
  const auto set_with = [this](const std::string& other) {
    return set(R"({"key":"a","value":"b","other":)" + other + "}");
  };
  const auto nested = [](std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); };
  const auto ones = [](std::size_t count) {
    std::string text = "[1";
    for (std::size_t i = 1; i < count; ++i) text += ",1";
    return text + "]";
  };
  constexpr std::size_t kBesides = 4;  // the object, the two texts, the array
  CHECK(set_with("1e308").status == 200);
  CHECK(set_with(nested(31)).status == 200);
  CHECK(set_with(ones((1u << 20u) - kBesides)).status == 200);
  for (const std::string& other :
       {"1e400"s, "-1e400"s, "1" + std::string(400, '0'), nested(32), ones((1u << 20u) - kBesides + 1)}) {
    CAPTURE(other.substr(0, 50));
    CHECK(refused(set_with(other)) == Refused{400, "bad_json"});
  }
}

TEST_CASE_METHOD(ApiFixture, "a read on a node that knows no leader gets 409 without a hint") {
  node.error = errc::no_leader;
  const HttpReply reply = get("key=a&consistency=linearizable");
  CHECK(reply.status == 409);
  CHECK(reply.body == R"({"ok":false,"error":"not_leader","message":"not leader","leaderId":"","leader":""})");
}

TEST_CASE_METHOD(ApiFixture, "a follower names the leader") {
  node.error = errc::not_leader;
  node.now.leader = node_id_of("node-8082");
  const std::string body =
      R"({"ok":false,"error":"not_leader","message":"not leader","leaderId":"n2","leader":"http://localhost:8082"})";
  for (const HttpReply& reply :
       {set(R"({"key":"a","value":"b"})"), erase("key=a"), get("key=a&consistency=linearizable")}) {
    CHECK(reply.status == 409);
    CHECK(reply.body == body);
  }
  const std::string without_hint =
      R"({"ok":false,"error":"not_leader","message":"not leader","leaderId":"","leader":""})";
  node.now.leader.reset();
  CHECK(erase("key=a").body == without_hint);
  node.now.leader = node.now.identity.node;
  CHECK(erase("key=a").body == without_hint);
}

TEST_CASE_METHOD(ApiFixture, "a write with an unknown outcome answers 503 timeout") {
  for (const std::error_code unknown :
       {make_error_code(errc::timeout), make_error_code(errc::leadership_lost), make_error_code(errc::interrupted),
        make_error_code(errc::io_error), std::make_error_code(std::errc::io_error)}) {
    node.error = unknown;
    CHECK(refused(set(R"({"key":"a","value":"b"})")) == Refused{503, "timeout"});
    CHECK(refused(erase("key=a")) == Refused{503, "timeout"});
  }
}

TEST_CASE_METHOD(ApiFixture, "a write that was certainly not done answers with a specific error word") {
  const auto word_of = [this](errc code) {
    node.error = code;
    return refused(erase("key=a"));
  };
  CHECK(word_of(errc::overloaded) == Refused{503, "overloaded"});
  CHECK(word_of(errc::proposal_dropped) == Refused{503, "proposal_dropped"});
  CHECK(word_of(errc::transfer_in_progress) == Refused{503, "transfer_in_progress"});
  CHECK(word_of(errc::stopped) == Refused{503, "stopping"});
  CHECK(word_of(errc::node_failed) == Refused{503, "node_failed"});
  CHECK(word_of(errc::command_too_large) == Refused{413, "value_too_large"});
  CHECK(word_of(errc::cancelled) == Refused{503, "unavailable"});
}

TEST_CASE_METHOD(ApiFixture, "a read that could not be confirmed answers 503 timeout") {
  const auto word_of = [this](errc code) {
    node.error = code;
    return refused(get("key=a&consistency=linearizable"));
  };
  CHECK(word_of(errc::timeout) == Refused{503, "timeout"});
  CHECK(word_of(errc::not_caught_up) == Refused{503, "timeout"});
  CHECK(word_of(errc::overloaded) == Refused{503, "overloaded"});
  CHECK(word_of(errc::stopped) == Refused{503, "stopping"});
  CHECK(word_of(errc::node_failed) == Refused{503, "node_failed"});
  node.error = errc::leadership_lost;
  CHECK(get("key=a&consistency=linearizable").status == 409);
}

TEST_CASE_METHOD(ApiFixture, "a command that the state machine refuses answers 500") {
  node.answer = "not a command of this release";
  CHECK(refused(set(R"({"key":"a","value":"b"})")) == Refused{500, "internal"});
}

TEST_CASE_METHOD(ApiFixture, "health shows the role of a working node, and the reason after a failure") {
  node.now.role = libraft::Role::leader;
  node.now.leader = node.now.identity.node;
  node.now.term = {4};
  CHECK(health().status == 200);
  CHECK(health().body == R"({"ok":true,"nodeId":"n1","state":"leader","term":4,"leaderId":"n1",)"
                         R"("leader":"http://localhost:8081","commitIndex":0,"lastApplied":0})");
  node.now.state = libraft::NodeState::failed;
  node.now.failure = libraft::Failure{errc::io_error, "raft_log.jsonl: the device failed"};
  CHECK(health().status == 503);
  CHECK(health().body == R"({"ok":false,"error":"node_failed","message":"raft_log.jsonl: the device failed"})");
}

TEST_CASE_METHOD(ApiFixture, "a server that starts or stops refuses requests") {
  for (const auto& [phase, expected] : {std::pair(kvserver::Phase::starting, Refused{503, "starting"}),
                                        std::pair(kvserver::Phase::stopping, Refused{503, "stopping"})}) {
    api.enter(phase);
    CHECK(refused(set(R"({"key":"a","value":"b"})")) == expected);
    CHECK(refused(get("key=a")) == expected);
    CHECK(refused(erase("key=a")) == expected);
    CHECK(refused(health()) == expected);
  }
  CHECK(node.proposed.empty());
  CHECK(node.asked.empty());
}
