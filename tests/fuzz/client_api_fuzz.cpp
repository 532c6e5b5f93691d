// Sends any query and body to the client API of the kvserver. The answer must have a known form, and the node must
// receive exactly the command that was requested.
//
// The first byte chooses the request, and the second one the reply of the node. The query follows, up to the first
// newline, and then the body.
#include <libraft/error.hpp>
#include <libraft/http/json.hpp>

#include <array>
#include <optional>

#include "api/client_api.hpp"
#include "fuzz/fuzz.hpp"
#include "http/query.hpp"
#include "kv/command.hpp"

namespace {

using namespace kvserver;
namespace json = libraft::readable::json;
using libraft::fuzz::require;

/// Gives the chosen reply and remembers the request.
struct OneAnswer final : KvNode {
  void submit(libraft::Bytes command, libraft::SubmitOptions options, Done done) override {
    propose(std::move(command), options.timeout, std::move(done));
  }
  void propose(libraft::Bytes command, libraft::Duration, Done done) override {
    proposed = std::string(command.view());
    const bool is_set = proposed->rfind("1 set", 0) == 0;
    done(error, {{17}, {3}, libraft::Bytes(is_set ? "stored" : "deleted")});
  }
  void query(std::string key, const libraft::ReadOptions&, Done done) override {
    asked = std::move(key);
    done(error, {{16}, {2}, libraft::Bytes(asked->size() % 2 == 0 ? "=" + *asked : std::string())});
  }
  libraft::Status status() const override { return now; }

  std::error_code error;
  libraft::Status now;
  std::optional<std::string> proposed;
  std::optional<std::string> asked;
};

constexpr std::array kErrors{libraft::errc::not_leader,       libraft::errc::command_too_large,
                             libraft::errc::proposal_dropped, libraft::errc::node_failed,
                             libraft::errc::stopped,          libraft::errc::overloaded,
                             libraft::errc::timeout,          libraft::errc::leadership_lost};

bool is_known_status(int status) {
  constexpr std::array kKnown{200, 400, 404, 409, 413, 500, 503};
  for (const int known : kKnown) {
    if (status == known) return true;
  }
  return false;
}

void check_key(std::string_view key) {
  require(!key.empty() && key.size() <= kKeyBytesMax, "no key out of bounds reaches the node");
}

void check_asked(const OneAnswer& node, const HttpReply& reply, const json::Value& body) {
  if (node.asked) check_key(*node.asked);
  if (!node.proposed) return;
  const auto command = decode(*node.proposed);
  require(command.has_value(), "a command that is proposed decodes");
  const auto* const set = std::get_if<SetCommand>(&*command);
  const std::string_view key = set != nullptr ? set->key : std::get<DeleteCommand>(*command).key;
  check_key(key);
  require(set == nullptr || set->value.size() <= kValueBytesMax, "no value out of bounds reaches the node");
  if (reply.status != 200) return;
  const json::Value* const said = body.find("key");
  require(said != nullptr && said->string() != nullptr && *said->string() == key, "the answer names the key");
}

void check_reply(const HttpReply& reply, const OneAnswer& node) {
  require(is_known_status(reply.status), "the status is a known one");
  std::string problem;
  const auto body = json::parse(reply.body, problem);
  require(body && body->object() != nullptr, "every answer is a JSON object");
  const json::Value* const ok = body->find("ok");
  require(ok != nullptr && ok->boolean() != nullptr, "every answer says whether it is ok");
  require(*ok->boolean() == (reply.status == 200), "ok is what the status says");
  const bool is_error = reply.status != 200 && reply.status != 404;
  require(!is_error || (body->find("error") != nullptr && body->find("message") != nullptr), "an error has a word");
  if (reply.status == 400) require(!node.proposed && !node.asked, "a bad request reaches no node");
  check_asked(node, reply, *body);
}

HttpReply answer(ClientApi& api, std::size_t request, const HttpRequest::Query& query, std::string_view body) {
  HttpReply answered;
  const HttpAnswer answer = [&answered](HttpReply reply) { answered = std::move(reply); };
  switch (request) {
    case 0:
      api.set({"PUT", "/set", query, body}, answer);
      break;
    case 1:
      api.get({"GET", "/get", query, body}, answer);
      break;
    case 2:
      api.remove({"DELETE", "/delete", query, body}, answer);
      break;
    default:
      return api.health({"GET", "/health", query, body});
  }
  return answered;
}

void check(libraft::fuzz::Choices choices) {
  static const NodeNames names;
  OneAnswer node;
  node.now.state = libraft::NodeState::running;
  ClientApi api(node, names, std::chrono::milliseconds(1000));
  const std::size_t request = choices.below(4);
  const std::size_t state = choices.byte();
  if (state % 16 < kErrors.size()) node.error = kErrors[state % 16];
  if (state / 16 % 4 == 1) node.now.state = libraft::NodeState::failed;
  if (state / 16 % 4 == 2) node.now.leader = libraft::NodeId{2};
  if (state / 64 != 3) api.enter(state / 64 == 2 ? Phase::stopping : Phase::serving);
  const std::string_view rest = choices.rest();
  const std::size_t split = std::min(rest.find('\n'), rest.size());
  const auto query = libraft::readable::parse_query(rest.substr(0, split));
  if (!query) return;  // the server refuses it
  check_reply(answer(api, request, *query, rest.substr(std::min(split + 1, rest.size()))), node);
}

}  // namespace

std::vector<std::string> libraft::fuzz::seeds() {
  const std::string fine = "\x0f";
  const std::string zero(1, '\0');
  return {
      zero + fine + "\n{\"key\":\"name\",\"value\":\"luffy\"}",
      zero + fine +
          "a=1&b=%20\n{\"value\":\"\\u00e9\\ud83d\\ude00\",\"key\":\"\\\"\\\\\\n\",\"more\":[1,-2.5e3,null,true]}",
      zero + zero + "\n{\"key\":\"name\",\"value\":\"luffy\"}",
      zero + fine + "\n{\"key\":7}",
      "\x01" + fine + "key=name&consistency=linearizable",
      "\x01" + fine + "key=n%C3%A9+me&consistency=local",
      "\x01" + fine + "key=%ff",
      "\x02" + fine + "key=name",
      "\x02" + std::string("\x21") + "key=name",
      "\x03" + fine + "",
      "\x03" + std::string("\x1f") + "",
  };
}

int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  check(libraft::fuzz::Choices(data, size));
  return 0;
}
