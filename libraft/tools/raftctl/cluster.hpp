// Cluster: talks to the nodes of a cluster through their AdminPages.
#pragma once

#include <libraft/http/json.hpp>
#include <libraft/tls.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace raftctl {

namespace json = libraft::http::json;

enum ExitCode {
  kDone = 0,
  kNotDone = 1,  ///< certainly not done
  kUsage = 2,    ///< wrong options or arguments
  kUnknown = 3,  ///< perhaps done, or not complete yet
};

/// Ends the program. what() says what happened and what to do.
class Failure : public std::runtime_error {
 public:
  Failure(ExitCode code, const std::string& text) : std::runtime_error(text), exit_code(code) {}
  ExitCode exit_code;
};

/// The problem that Cluster::look_at() reports for a host of many groups, if the command names none.
inline constexpr std::string_view kNeedsGroup = "hosts many groups. Name one with --group, or see 'raftctl groups'";

/// The time between two attempts.
inline constexpr std::chrono::milliseconds kPause{200};

/// The one for a node that has no status yet.
inline constexpr std::string_view kIsStarting = "is still starting";

/// The answer of a node.
struct Answer {
  int status = 0;         ///< 0 if there is none
  std::string body;       ///< if there is none, the reason
  bool was_sent = true;   ///< false if the node certainly did not get the request
  std::string from = {};  ///< the name of the leader that answered, for a change
};

struct Member {
  std::string id;
  std::string role;
  std::string raft_url;
  std::string client_url;
  std::string name;                            ///< in messages; empty if the pages do not tell it
  std::optional<std::uint64_t> priority = {};  ///< nullopt if no member has attributes
  std::string metadata = {};

  [[nodiscard]] bool is_named(const std::string& text) const;
};

/// Tells one cluster from another. A part is empty if the node does not tell it.
struct ClusterIdentity {
  std::string id;
  std::string founder;  ///< differs if a second cluster was founded with the same id

  [[nodiscard]] bool differs_from(const ClusterIdentity& other) const;
  [[nodiscard]] std::string text() const;
};

/// The members as one node sees them.
struct Members {
  std::vector<Member> list;
  bool is_changing = false;
  std::vector<std::string> new_voters;      ///< of the change in progress
  std::vector<std::string> leaving_voters;  ///< likewise
  ClusterIdentity cluster;
  std::string node;  ///< the id of the node that answered, in hexadecimal
  std::string json;
};

/// A node that has answered.
struct Node {
  std::string url;
  json::Value status = {};  ///< from its page /raft/status
  Members members = {};

  [[nodiscard]] std::string name() const;
  [[nodiscard]] bool leads() const;
  /// Returns the URL where it looks for the leader, or an empty text.
  [[nodiscard]] std::string leader_url() const;
  [[nodiscard]] bool has_log() const;
  /// An empty node belongs to no cluster yet: it may wait to join one with another id.
  [[nodiscard]] bool is_foreign_to(const Node& other) const;
};

/// A request that changes the cluster.
struct Change {
  std::string method = "POST";
  std::string path = "/raft/members";
  std::string body = {};
  std::string notice = {};    ///< tells the user what the cluster waits for, if the change takes long
  bool waits = true;          ///< whether to wait until the change is complete
  bool is_repeatable = true;  ///< false if a second attempt could do harm
};

/// Returns a member of an object. If it is missing or has another type, the result is empty, 0 or false. A text
/// has escapes for control characters, so that no name from the network can forge a line.
[[nodiscard]] std::string text_in(const json::Value& object, std::string_view name);
[[nodiscard]] bool is_set_in(const json::Value& object, std::string_view name);
[[nodiscard]] std::uint64_t number_in(const json::Value& object, std::string_view name);
[[nodiscard]] const json::Array& list_in(const json::Value& object, std::string_view name);
/// Returns the texts in an array, with the same escapes.
[[nodiscard]] std::vector<std::string> texts_in(const json::Value& object, std::string_view name);
/// Returns the JSON of a successful answer. Throws Failure for any other one.
[[nodiscard]] json::Value content_of(const Answer& answer, const std::string& url);
/// Returns a sentence about an answer that is no success.
[[nodiscard]] std::string why_refused(const Answer& answer, const std::string& url);
/// Returns true if the same request can succeed later, or on another node.
[[nodiscard]] bool is_worth_repeating(const Answer& answer);
/// Returns the field `error` of an answer, or an empty text.
[[nodiscard]] std::string error_word_in(const Answer& answer);
/// Reads a successful answer of /raft/members.
[[nodiscard]] Members members_in(const Answer& answer);
/// Returns the member with this name, or null.
[[nodiscard]] const Member* find(const Members& members, const std::string& id);
/// Throws Failure unless a member has this name.
void require_member(const Members& members, const std::string& id);
/// `problems` has a line for each endpoint.
[[nodiscard]] Failure no_contact(const std::string& problems);

/// The nodes that the user named, and the others that these know. All functions may be called by several threads.
class Cluster {
 public:
  /// `endpoints` is a list of URLs. The whole command may take `timeout`. With any file in `tls`, all requests use TLS.
  /// On hosts of many groups, all requests concern `group`.
  Cluster(const std::string& endpoints, std::chrono::duration<double> timeout, libraft::TlsFiles tls = {},
          std::optional<std::uint64_t> group = {});

  /// Returns the URLs that the user named.
  [[nodiscard]] const std::vector<std::string>& urls() const { return urls_; }
  [[nodiscard]] std::optional<std::uint64_t> group() const { return group_; }
  [[nodiscard]] std::chrono::milliseconds timeout() const { return timeout_; }
  [[nodiscard]] std::chrono::steady_clock::time_point deadline() const { return deadline_; }

  /// Returns the leader of the cluster of `contact`, or nothing if none answers.
  [[nodiscard]] std::optional<Node> leader(const Node& contact) const;
  /// Returns what a node says about itself. If it does not answer, `problem` says why.
  [[nodiscard]] std::optional<Node> look_at(const std::string& url, std::string& problem) const;
  /// Sends a request to one node.
  [[nodiscard]] Answer send(const std::string& url, const std::string& method, const std::string& path,
                            const std::string& body = {}) const;
  /// Sends a request that a node of another cluster refuses, in case the URL of `node` leads to one by now.
  [[nodiscard]] Answer send(const Node& node, const std::string& method, const std::string& path,
                            const std::string& body = {}) const;
  /// Sends a POST that may take any time, and gives it up when `goes_on` returns false. That must not throw.
  [[nodiscard]] Answer send_while(const std::function<bool()>& goes_on, const Node& node, const std::string& path,
                                  const std::string& body = {}) const;
  /// Returns a page of JSON, or null if the node does not serve it now. The request has the whole timeout.
  [[nodiscard]] json::Value page(const std::string& url, const std::string& path) const;
  /// Sends a change to the leader of the cluster of `contact`, and waits until the members no longer change. Waits for
  /// a leader if necessary. Returns the members. Another change can have replaced this one, so look at them. Throws
  /// Failure if the cluster refuses the change, or if it has not advanced for the timeout.
  [[nodiscard]] Answer change(const Change& change, const Node& contact) const;
  /// Waits a moment before the next attempt. Returns false if the time is up.
  [[nodiscard]] bool pause() const;
  /// Returns the same cluster with the whole timeout left.
  [[nodiscard]] Cluster renewed() const;
  /// Returns the same cluster with the whole timeout left, and `extra` beyond it.
  [[nodiscard]] Cluster with_extra_time(std::chrono::milliseconds extra) const;
  /// Returns one group on the hosts with these URLs, with the whole timeout left.
  [[nodiscard]] Cluster for_group(std::uint64_t group, std::vector<std::string> urls) const;
  /// Returns the same cluster with half of the time that is left.
  [[nodiscard]] Cluster with_half_the_time() const;
  /// Returns the same cluster with a connection that stays open between requests. Use it and its copies from one
  /// thread, and for one node.
  [[nodiscard]] Cluster with_one_connection() const;

 private:
  struct Connection;

  [[nodiscard]] bool needs_tls() const { return !tls_.ca.empty() || !tls_.certificate.empty(); }
  [[nodiscard]] std::optional<Node> find_leader(const Node& contact) const;
  /// Returns the members when they no longer change. Throws Failure if the time is up.
  [[nodiscard]] Answer wait_for_members(const Node& contact) const;

  libraft::TlsFiles tls_;
  std::optional<std::uint64_t> group_;
  std::vector<std::string> urls_;
  std::chrono::milliseconds timeout_;
  std::chrono::steady_clock::time_point deadline_;
  std::shared_ptr<Connection> kept_;  // mostly null
};

}  // namespace raftctl
