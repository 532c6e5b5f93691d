// The client API: PUT /set, GET /get, DELETE /delete and GET /health.
//
// docs/operating/kvserver.md describes requests, answers and error words. After a write, 200 means done, 4xx and most
// 503 mean certainly not done, and 503 `timeout` and 500 mean that the outcome is unknown.
#pragma once

#include "api/kv_node.hpp"

#include <libraft/http/http_server.hpp>
#include <libraft/http/node_names.hpp>

#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

namespace kvserver {

using libraft::http::HttpAnswer;
using libraft::http::HttpReply;
using libraft::http::HttpRequest;
using libraft::http::NodeNames;

/// The phases of a server. It begins as `starting`.
enum class Phase {
  starting,  ///< answers 503 `starting`
  serving,
  stopping,  ///< answers 503 `stopping`
};

/// Thread-safe. `node` and `names` must outlive it.
class ClientApi {
 public:
  ClientApi(KvNode& node, const NodeNames& names, std::chrono::milliseconds request_timeout, bool forwards = false)
      : node_(node), names_(names), request_timeout_(request_timeout), forwards_(forwards) {}

  /// Adds the routes to `server`, which must stop before this object is destroyed.
  void install(libraft::http::HttpServer& server);

  /// Applies to all requests from now on.
  void enter(Phase phase) { phase_ = phase; }

  void set(const HttpRequest& request, HttpAnswer answer);
  void get(const HttpRequest& request, HttpAnswer answer);
  void remove(const HttpRequest& request, HttpAnswer answer);
  [[nodiscard]] HttpReply health(const HttpRequest& request);

 private:
  /// The error to answer while the server starts or stops. nullopt while it serves.
  [[nodiscard]] std::optional<HttpReply> not_serving() const;
  /// Replicates the command. Answers with `message` and `key` when it is applied.
  void write(const HttpRequest& request, std::string command, std::string key, std::string_view message,
             HttpAnswer answer);
  [[nodiscard]] static HttpReply written(const libraft::Applied& done, std::string_view key, std::string_view message);
  [[nodiscard]] static HttpReply found(const libraft::Applied& seen, std::string_view key);
  [[nodiscard]] HttpReply write_error(std::error_code error) const;
  [[nodiscard]] HttpReply read_error(std::error_code error) const;
  /// The answer to errors that mean the same for writes and reads: nothing was done.
  [[nodiscard]] HttpReply refusal(std::error_code error) const;
  [[nodiscard]] HttpReply not_leader() const;
  [[nodiscard]] HttpReply node_failed() const;

  KvNode& node_;
  const NodeNames& names_;
  std::chrono::milliseconds request_timeout_;
  bool forwards_;  // a follower accepts writes, and reads are linearizable
  std::atomic<Phase> phase_{Phase::starting};
};

/// The answer to a request that only the leader can handle.
[[nodiscard]] std::string not_leader_json(const libraft::Status& status, const NodeNames& names);
/// The body of GET /health for a node that works.
[[nodiscard]] std::string health_json(const libraft::Status& status, const NodeNames& names);

}  // namespace kvserver
