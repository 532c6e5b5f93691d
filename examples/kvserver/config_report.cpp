// What the server says about its settings, at its start and for --check-config.
#include "config.hpp"

#include <libraft/http/typed_input.hpp>
#include <libraft/tls.hpp>

#include <fmt/format.h>

namespace kvserver {
namespace {

std::string tls_problem(const Config& config) {
  std::string problem = config.tls ? libraft::check_tls_files(*config.tls, config.self.name) : "";
  if (!problem.empty()) return with_variable_names(problem);
  problem = config.client_tls ? libraft::check_https_files(*config.client_tls) : "";
  return problem.empty() ? "" : "KV_HTTPS, client port: " + problem;
}

template <class... Args>
void print_line(fmt::format_string<Args...> line, Args&&... args) {
  fmt::print("{}\n", libraft::http::printable(fmt::format(line, std::forward<Args>(args)...)));
}

}  // namespace

std::string peers_text(const Config& config) {
  std::string text;
  for (const Member& peer : config.peers) text += fmt::format(", {} ({})", peer.name, peer.raft_url);
  return text.empty() ? "none" : text.substr(2);
}

std::vector<std::string> warnings_of(const Config& config) {
  std::vector<std::string> warnings = unknown_variables();
  const char* const source = config.is_cluster_named ? "KV_CLUSTER" : "NODE_ID or PEER_IDS";
  if (const auto found = libraft::http::lookalike_warning(source, config.cluster)) warnings.push_back(*found);
  if (config.is_bound_elsewhere() && !config.tls) {
    warnings.push_back(fmt::format(
        "KV_BIND is {}: anyone who can connect to the {} port {} controls the cluster. Allow only the other "
        "nodes to connect to it.",
        config.bind, config.is_tcp ? "TCP" : "Raft", config.peer_port()));
  }
  if (config.is_bound_elsewhere() && config.tls && !config.client_tls) {
    warnings.push_back(
        fmt::format("anyone who can connect to the client port {} can read and write all data. Set "
                    "KV_HTTPS=all to demand a certificate.",
                    config.client_port));
  }
  if (config.is_hint_misleading()) {
    warnings.push_back(fmt::format(
        "KV_ADVERTISE is not set: the other nodes send clients to {}, but this node listens on {}. Set it to "
        "the URL where clients reach this node.",
        config.advertise, config.bind));
  }
  return warnings;
}

int check_config(const Config& config) {
  for (const std::string& warning : warnings_of(config)) print_line("warning   {}", warning);
  if (const std::string problem = tls_problem(config); !problem.empty()) return report({kExitConfig, problem + "."});
  print_line("node      {} (known to its peers as {}, id {:016x})", config.node_id, config.self.name,
             node_id_of(config.self.name).value);
  print_line("cluster   {:016x} ({})", cluster_id_of(config.cluster).value,
             config.is_cluster_named ? "from KV_CLUSTER" : "from the names of its members");
  print_line("clients   {}, listening on {} port {}", config.advertise, config.bind, config.client_port);
  print_line("raft      {}, listening on {} port {}", config.self.raft_url, config.bind, config.raft_port);
  print_line("peers     {}", peers_text(config));
  print_line("if empty  {}", config.cluster_exists || !config.join.empty()
                                 ? "waits for its cluster"
                                 : "may bootstrap a cluster (KV_CLUSTER_STATE=new)");
  print_line("messages  {} on port {}{}", config.is_tcp ? "tcp" : "http", config.peer_port(),
             config.tls ? " with TLS" : "");
  if (config.admin_tls) print_line("admins    need a certificate from {}", config.admin_tls->ca);
  if (config.client_tls && !config.client_tls->ca.empty()) {
    print_line("users     need a certificate from {}", config.client_tls->ca);
  }
  print_line("folder    {}, {}", config.folder().string(), config.is_wal ? "wal" : "json");
  print_line("snapshot  every {} entries, less often if the data are large", config.snapshot_threshold);
  for (const auto& origin : config.allowed_origins) print_line("origin    {} may write", origin.text());
  return 0;
}

}  // namespace kvserver
