#include "api/client_api.hpp"

#include "kv/command.hpp"
#include "kv/map_state_machine.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/json.hpp>
#include <libraft/http/read_parameters.hpp>
#include <libraft/http/session_headers.hpp>

#include <fmt/format.h>

#include <optional>
#include <string>
#include <utility>

namespace kvserver {
namespace {

namespace json = libraft::http::json;
using libraft::condition;
using libraft::errc;
using libraft::http::error_reply;
using libraft::http::json_reply;

HttpReply finished(int status, json::Writer& out) {
  auto body = out.take();
  // Keys and values are checked before they are stored, so this never happens.
  if (!body) return error_reply(500, "internal", "The stored value is not UTF-8.");
  return json_reply(status, std::move(*body));
}

void add_place(HttpReply& reply, const libraft::Applied& applied) {
  reply.headers.emplace_back("X-Raft-Index", std::to_string(applied.index.value));
  reply.headers.emplace_back("X-Raft-Term", std::to_string(applied.term.value));
}

HttpReply stopping() {
  return error_reply(503, "stopping", "This node is shutting down. Nothing was changed. Ask another node.");
}

HttpReply sequence_reused() {
  return error_reply(422, "sequence_reused", "Nothing was changed: another write had this X-Request-Seq.");
}

std::optional<HttpReply> key_error(std::string_view key) {
  if (key.empty()) return error_reply(400, "bad_key", "The key is missing or empty.");
  if (key.size() <= kKeyBytesMax) return std::nullopt;
  return error_reply(400, "key_too_long", fmt::format("The key has more than {} bytes.", kKeyBytesMax));
}

}  // namespace

void ClientApi::install(libraft::http::HttpServer& server) {
  const auto route = [&](const char* method, const char* path, auto handler) {
    server.route(method, path, [this, handler](const HttpRequest& request, HttpAnswer answer) {
      (this->*handler)(request, std::move(answer));
    });
  };
  route("PUT", "/set", &ClientApi::set);
  route("GET", "/get", &ClientApi::get);
  route("DELETE", "/delete", &ClientApi::remove);
  server.route_with_priority("GET", "/health", [this](auto& request, const auto& answer) { answer(health(request)); });
  server.allow_read_only("GET", "/health");
}

std::optional<HttpReply> ClientApi::not_serving() const {
  const Phase phase = phase_;
  if (phase == Phase::serving) return std::nullopt;
  if (phase == Phase::stopping) return stopping();
  return error_reply(503, "starting", "This node is still reading its data. Nothing was changed. Retry in a moment.");
}

void ClientApi::set(const HttpRequest& request, HttpAnswer answer) {
  if (auto refused = not_serving()) return answer(*std::move(refused));
  std::string problem;
  const auto body = json::parse_members(request.body, {"key", "value"}, problem);
  if (!body) return answer(error_reply(400, "bad_json", "The body is " + problem + "."));
  if (body->object() == nullptr) return answer(error_reply(400, "bad_json", "The body is not a JSON object."));
  const std::string* const key = body->find_string("key");
  if (key == nullptr) return answer(error_reply(400, "bad_key", "The key is missing or not a string."));
  if (auto wrong = key_error(*key)) return answer(*std::move(wrong));
  const std::string* const value = body->find_string("value");
  if (value == nullptr) return answer(error_reply(400, "bad_value", "The value is missing or not a string."));
  if (value->size() > kValueBytesMax) {
    return answer(
        error_reply(413, "value_too_large", fmt::format("The value has more than {} bytes.", kValueBytesMax)));
  }
  write(request, encode(SetCommand{*key, *value}), *key, kStoredReply, std::move(answer));
}

void ClientApi::remove(const HttpRequest& request, HttpAnswer answer) {
  if (auto refused = not_serving()) return answer(*std::move(refused));
  const std::string key = request.parameter("key");
  if (auto wrong = key_error(key)) return answer(*std::move(wrong));
  write(request, encode(DeleteCommand{key}), key, kDeletedReply, std::move(answer));
}

void ClientApi::write(const HttpRequest& request, std::string command, std::string key, std::string_view message,
                      HttpAnswer answer) {
  libraft::SubmitOptions options{.timeout = request_timeout_};
  if (!libraft::http::read_session_headers(request, options)) {
    return answer(error_reply(400, "bad_session",
                              "Send X-Client-Id with 1 to 256 bytes together with X-Request-Seq, a whole number from 1 "
                              "on. X-Request-Since is a log index. Send each of them once."));
  }
  const bool has_session = !options.client.empty();
  const auto follows = [this] {
    const libraft::Status status = node_.status();
    return status.state == libraft::NodeState::running && status.role != libraft::Role::leader;
  };
  if (has_session && !forwards_ && follows()) return answer(not_leader());
  // propose() needs no session, and makes a follower name its leader.
  const bool submits = has_session || (forwards_ && follows());
  auto done = [this, key = std::move(key), message, answer = std::move(answer)](std::error_code error,
                                                                                const libraft::Applied& applied) {
    answer(error ? write_error(error) : written(applied, key, message));
  };
  if (submits) return node_.submit(libraft::Bytes(std::move(command)), std::move(options), std::move(done));
  node_.propose(libraft::Bytes(std::move(command)), request_timeout_, std::move(done));
}

HttpReply ClientApi::written(const libraft::Applied& done, std::string_view key, std::string_view message) {
  // An old snapshot has the reply of a request, but no digest of its command.
  if (done.reply.view() == (message == kStoredReply ? kDeletedReply : kStoredReply)) return sequence_reused();
  if (done.reply.view() != message) {
    return error_reply(500, "internal", fmt::format("The state machine answered: {}.", done.reply.view()));
  }
  json::Writer out;
  out.begin_object().member("ok", true).member("message", message).member("key", key).end_object();
  HttpReply reply = finished(200, out);
  add_place(reply, done);
  return reply;
}

void ClientApi::get(const HttpRequest& request, HttpAnswer answer) {
  if (auto refused = not_serving()) return answer(*std::move(refused));
  const std::string key = request.parameter("key");
  if (auto wrong = key_error(key)) return answer(*std::move(wrong));
  // With forwarding, the client's last write may have gone to any other node.
  const auto consistency = forwards_ ? libraft::Consistency::linearizable : libraft::Consistency::local;
  libraft::ReadOptions options{.consistency = consistency, .timeout = request_timeout_};
  if (auto wrong = libraft::http::read_consistency(request, options)) return answer(*std::move(wrong));
  node_.query(key, options,
              [this, key, answer = std::move(answer)](std::error_code error, const libraft::Applied& seen) {
                if (error) return answer(read_error(error));
                answer(libraft::http::lazy_reply(seen.reply.size(), [seen, key] { return found(seen, key); }));
              });
}

HttpReply ClientApi::found(const libraft::Applied& seen, std::string_view key) {
  json::Writer out;
  const auto value = value_in(seen.reply.view());
  out.begin_object().member("ok", value.has_value());
  if (value) {
    out.member("key", key).member("value", *value);
  } else {
    out.member("message", "key not found");
  }
  out.end_object();
  HttpReply reply = finished(value ? 200 : 404, out);
  add_place(reply, seen);
  return reply;
}

HttpReply ClientApi::health(const HttpRequest&) {
  const libraft::Status status = node_.status();
  if (status.state == libraft::NodeState::failed) return node_failed();
  if (auto refused = not_serving()) return std::move(*refused);
  return json_reply(200, health_json(status, names_));
}

HttpReply ClientApi::write_error(std::error_code error) const {
  if (error == errc::not_leader) return not_leader();
  if (error == errc::command_too_large) {
    return error_reply(413, "value_too_large", "The key and the value together are too large.");
  }
  if (error == errc::proposal_dropped) {
    return error_reply(503, "proposal_dropped",
                       "Another node became leader. This write was not done and never will be. Retry it.");
  }
  if (error == errc::session_expired) {
    return error_reply(410, "session_expired",
                       "This attempt changed nothing, but the cluster has forgotten whether an earlier one did. Use a "
                       "new X-Client-Id, or X-Request-Since, for new writes.");
  }
  if (error == errc::reply_expired)
    return error_reply(410, "reply_expired", "A write with this X-Request-Seq was done earlier.");
  if (error == errc::sequence_reused) return sequence_reused();
  if (error == errc::invalid_since) {
    return error_reply(400, "bad_session", "Nothing was changed: the cluster has not reached X-Request-Since.");
  }
  if (error == condition::retry_safe) return refusal(error);
  // Any other error means that the outcome is unknown.
  return error_reply(
      503, "timeout",
      "The outcome of this write is unknown: it may be done already, later or never. Do not repeat it if "
      "another client may have changed the key since then.");
}

HttpReply ClientApi::read_error(std::error_code error) const {
  const libraft::Status status = node_.status();
  const bool is_empty = status.applied == libraft::LogIndex{} && !status.abstention.empty();
  if (status.state == libraft::NodeState::running && (is_empty || status.is_removed))
    return error_reply(503, "unavailable", "This node was removed, or waits for its data. Ask another node.");
  // A read changes nothing, so it is safe to send the client to the next leader.
  if (error == condition::redirect || error == errc::leadership_lost) return not_leader();
  if (error == errc::not_caught_up && !status.repair.empty()) {
    return error_reply(503, "unavailable", "This node repairs its data. Ask another node.");
  }
  if (error == errc::not_caught_up || error == condition::outcome_unknown) {
    return error_reply(503, "timeout", "The leader could not confirm this read in time. Retry it.");
  }
  return refusal(error);
}

HttpReply ClientApi::refusal(std::error_code error) const {
  if (error == errc::node_failed) return node_failed();
  if (error == errc::stopped) return stopping();
  if (error == errc::overloaded) {
    return error_reply(503, "overloaded", "Too many requests are waiting. Nothing was changed. Retry later.");
  }
  if (error == errc::no_space) {
    return error_reply(507, "no_space", "The cluster has no space for more writes. Nothing was changed. See /explain.");
  }
  if (error == errc::transfer_in_progress) {
    return error_reply(503, "transfer_in_progress",
                       "Another node is taking over as leader. Nothing was changed. Retry in a moment.");
  }
  return error_reply(503, "unavailable", fmt::format("Nothing was changed: {}.", error.message()));
}

HttpReply ClientApi::not_leader() const {
  return json_reply(409, not_leader_json(node_.status(), names_));
}

HttpReply ClientApi::node_failed() const {
  const libraft::Status status = node_.status();
  return error_reply(503, "node_failed", status.failure ? status.failure->reason : "This node has failed.");
}

std::string not_leader_json(const libraft::Status& status, const NodeNames& names) {
  // A slightly old status may still name this node as the leader. Then give no hint, because it would send the client
  // back here.
  const auto leader = status.leader == status.identity.node ? std::nullopt : status.leader;
  json::Writer out;
  out.begin_object()
      .member("ok", false)
      .member("error", "not_leader")
      .member("message", "not leader")
      .member("leaderId", names.display_name(leader))
      .member("leader", names.client_url(leader))
      .end_object();
  return out.take().value_or("{}");
}

std::string health_json(const libraft::Status& status, const NodeNames& names) {
  json::Writer out;
  out.begin_object()
      .member("ok", true)
      .member("nodeId", names.display_name(status.identity.node))
      .member("state", libraft::role_word(status.role))
      .member("term", status.term.value)
      .member("leaderId", names.display_name(status.leader))
      .member("leader", names.client_url(status.leader))
      .member("commitIndex", status.commit.value)
      .member("lastApplied", status.applied.value)
      .end_object();
  return out.take().value_or("{}");
}

}  // namespace kvserver
