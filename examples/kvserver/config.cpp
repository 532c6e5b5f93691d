#include "config.hpp"

#include "kv/command.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <array>

namespace kvserver {
namespace {

constexpr std::array kVariables{
    Variable{"KVSTORE_PORT", "PORT, else 8080", "port for clients"},
    Variable{"PORT", "none", "used if KVSTORE_PORT is not set"},
    Variable{"RAFT_PORT", "KVSTORE_PORT + 1000", "port for the other nodes"},
    Variable{"NODE_ID", "node-<KVSTORE_PORT>", "name of this node, and of its data folder"},
    Variable{"PEERS", "none", "Raft URLs of all nodes, separated by commas; this node's own URL is optional"},
    Variable{"RAFT_NODES", "none", "another name for PEERS"},
    Variable{"KV_JOIN", "none", "Raft URL of any member of a running cluster, which this new node joins"},
    Variable{"KV_CLUSTER_STATE", "new",
             "new, or existing: the node never bootstraps a cluster, even if its folder is empty"},
    Variable{"PEER_IDS", "node-<Raft port - 1000> each", "NODE_IDs of the nodes in PEERS, in the same order"},
    Variable{"RAFT_DATA_DIR", "./data", "folder that holds the data folder of this node"},
    Variable{"RAFT_SNAPSHOT_THRESHOLD", "50", "take a snapshot after this many log entries"},
    Variable{"KV_STORAGE", "json", "json (files that people can read) or wal (fast)"},
    Variable{"KV_TRANSPORT", "http", "http (messages that people can read) or tcp (fast, on the Raft port + 1000)"},
    Variable{"KV_TLS_CERT", "none", "PEM file with the certificate of this node"},
    Variable{"KV_TLS_KEY", "none", "PEM file with the private key of this node"},
    Variable{"KV_TLS_CA", "none", "PEM file with the CAs that sign the certificates of nodes and administrators"},
    Variable{"KV_HTTPS", "none", "HTTP ports that use TLS and demand a certificate: none, admin, client or all"},
    Variable{"KV_TLS_CLIENT_CA", "KV_TLS_CA, not with tcp",
             "PEM file with the CAs of clients; none admits every client"},
    Variable{"KV_TLS_REQUIRE_MARK", "0", "1 makes each certificate of KV_TLS_CA without OU=administrator read-only"},
    Variable{"KV_ANONYMOUS_PROBES", "0", "1 answers /livez and /readyz over HTTPS without a client certificate"},
    Variable{"KV_ALLOW_INSECURE", "0", "1 allows ports without TLS that other machines can reach"},
    Variable{"KV_BIND", "127.0.0.1", "IP address that both ports listen on"},
    Variable{"KV_CLUSTER", "the members' names", "name of the cluster; nodes of different clusters refuse each other"},
    Variable{"KV_ADVERTISE", "http://localhost:<KVSTORE_PORT>",
             "URL where clients reach this node; required if KV_BIND is 0.0.0.0 or ::"},
    Variable{"KV_ALLOWED_ORIGINS", "none",
             "origins of web pages that may write, and other names of this node: https://kv.example.com,..."},
    Variable{"KV_REQUEST_TIMEOUT_MS", "3000", "longest time that a client's request waits, in milliseconds"},
    Variable{"KV_LOG_LEVEL", "info", "debug, info, warning or error"},
    Variable{"KV_ELECTION_TIMEOUT_MS", "1000",
             "time without a leader after which a node starts an election, in milliseconds"},
    Variable{"KV_HEARTBEAT_MS", "100", "time between two heartbeats of a leader, in milliseconds"},
    Variable{"KV_FORWARD_WRITES", "0", "1 lets a follower accept writes, and makes reads linearizable by default"},
    Variable{"KV_HOLD_VERSION", "0", "1 keeps the cluster at its version, so that nodes can return to the old release"},
};

}  // namespace

int report(const StartRefused& refused) {
  fmt::print(stderr, "kvserver: {}\n", libraft::http::printable(refused.sentence));
  return refused.exit_code;
}

std::span<const Variable> variables() {
  return kVariables;
}

std::vector<std::string> unknown_variables() {
  std::vector<std::string_view> known;
  for (const Variable& variable : kVariables) known.push_back(variable.name);
  return libraft::http::unknown_variables(known, {"KV_", "RAFT_", "KVSTORE_"});
}

std::string with_variable_names(std::string_view sentence) {
  constexpr std::array<std::array<std::string_view, 2>, 4> kNames{
      {{"NodeOptions::cluster_exists", "KV_CLUSTER_STATE=existing"},
       {"`tls.certificate`", "KV_TLS_CERT"},
       {"`tls.key`", "KV_TLS_KEY"},
       {"`tls.ca`", "KV_TLS_CA"}}};
  std::string text(sentence);
  for (const auto& [option, variable] : kNames) {
    if (const std::size_t at = text.find(option); at != std::string::npos) text.replace(at, option.size(), variable);
  }
  return text;
}

std::string default_name(std::uint16_t raft_port) {
  return "node-" + std::to_string(raft_port - 1000);
}

std::string Config::other_name() const {
  return self.name == node_id ? default_name(raft_port) : node_id;
}

std::vector<Member> Config::everyone() const {
  std::vector<Member> nodes{self};
  nodes.insert(nodes.end(), peers.begin(), peers.end());
  return nodes;
}

libraft::http::MemberAddresses Config::addresses() const {
  return {is_tcp ? std::optional(kTcpPortOffset) : std::nullopt, raft_scheme()};
}

std::vector<libraft::ClusterId> Config::named_clusters() const {
  if (!is_cluster_named) return {};
  return {cluster_id_of(cluster), cluster_id_of(literal_cluster)};
}

libraft::Configuration Config::members() const {
  return {addresses().peers_of(everyone()), {}, {}};
}

libraft::NodeOptions Config::node_options() const {
  libraft::NodeOptions options;
  options.cluster = cluster_id_of(cluster);
  options.id = node_id_of(self.name);
  if (join.empty()) options.bootstrap = members();
  options.cluster_exists = cluster_exists;
  options.core.election_timeout = election_timeout;
  options.core.heartbeat_interval = heartbeat;
  options.hold_versions = hold_version;
  options.core.command_bytes_max =
      kCommandBytesMax + libraft::SubmitOptions::kClientBytesMax + libraft::SubmitOptions::kOverheadBytes;
  options.core.snapshot_after_entries = snapshot_threshold;
  // Behind a small snapshot, keep only the entries that a responding follower still needs.
  options.core.trailing_entries = 0;
  options.core.trailing_entries_for_followers_max = 1000;
  options.core.snapshot_bytes_per_trailing_entry = 1024;
  return options;
}

}  // namespace kvserver
