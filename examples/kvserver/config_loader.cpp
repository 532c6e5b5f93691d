// Reads and checks the environment variables.
#include "config.hpp"
#include "settings.hpp"

#include <libraft/http/http_server.hpp>
#include <libraft/http/typed_input.hpp>
#include <libraft/http/url.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <sstream>

namespace kvserver {
namespace {

using libraft::readable::in_lower_case;
using libraft::readable::in_quotes;
using libraft::readable::is_ip_address;
using libraft::readable::is_wildcard_address;
using libraft::readable::node_name_problem;
using libraft::readable::NodeUrl;
using libraft::readable::parse_typed_url;
using libraft::readable::split_list;

constexpr std::size_t kPeersMax = 64;

// Splits a list as releases before 0.4.0 did: quotes belong to the names.
std::vector<std::string> split_literally(const std::string& list) {
  std::vector<std::string> names;
  std::istringstream parts(list);
  for (std::string part; std::getline(parts >> std::ws, part, ',');) {
    names.push_back(part.substr(0, part.find_last_not_of(" \t") + 1));
  }
  return names;
}

// Reads the variables in order and stops at the first mistake.
class Loader : private Settings {
 public:
  explicit Loader(const Environment& environment) : Settings(environment) {}

  std::variant<Config, ConfigError> load() {
    const bool is_right = load_ports() && load_folder() && load_bind() && load_adapters() && load_advertise() &&
                          load_members() && load_origins() && load_rest();
    if (!is_right) return ConfigError{sentence()};
    return std::move(config_);
  }

 private:
  struct PeerEntry {
    std::string id;  // from PEER_IDS; empty without it
    NodeUrl url;
  };

  bool load_ports();
  bool load_folder();
  bool load_bind();
  bool load_advertise();
  bool load_members();
  bool load_join(std::size_t peers);
  bool load_adapters();
  bool check_tcp_port(const char* variable, std::uint16_t raft_port);
  bool load_tls();
  bool load_origins();
  bool load_rest();
  bool load_peer_list(const char*& variable, std::vector<NodeUrl>& urls);
  bool parse_peers(const char* variable, const std::string& list, std::vector<NodeUrl>& urls);
  bool load_peer_ids(const char* variable, std::vector<PeerEntry>& entries);
  bool add_named_peer(const char* variable, const PeerEntry& entry);
  bool add_unnamed_peer(const char* variable, const PeerEntry& entry);
  bool skip_self(const char* variable, const NodeUrl& url);
  void load_cluster();

  [[nodiscard]] bool is_own_url(const NodeUrl& url) const;

  bool milliseconds(const char* name, std::chrono::milliseconds& value);

  Config config_;
  NodeUrl advertised_;
  bool is_self_seen_ = false;
  bool has_peer_ids_ = false;
  bool has_literal_name_ = false;
};

bool Loader::milliseconds(const char* name, std::chrono::milliseconds& value) {
  auto count = static_cast<std::uint64_t>(value.count());
  if (!number(name, 3'600'000, "number of milliseconds", count)) return false;
  value = std::chrono::milliseconds(count);
  return true;
}

bool Loader::load_ports() {
  const auto port = [this](const char* name, std::uint16_t& value) {
    std::uint64_t read = value;
    const bool is_valid = number(name, 65535, "port", read);
    value = static_cast<std::uint16_t>(read);
    return is_valid;
  };
  if (!text("KVSTORE_PORT") && text("PORT")) config_.client_port_variable = "PORT";
  if (!port(config_.client_port_variable.c_str(), config_.client_port)) return false;
  if (!text("RAFT_PORT")) {
    if (config_.client_port > 65535 - 1000) {
      return fail(fmt::format("RAFT_PORT: not set, and its default, {} + 1000, is above 65535. Set RAFT_PORT.",
                              config_.client_port_variable));
    }
    config_.raft_port = static_cast<std::uint16_t>(config_.client_port + 1000);
  }
  if (!port("RAFT_PORT", config_.raft_port)) return false;
  if (config_.raft_port == config_.client_port) {
    return fail(fmt::format("RAFT_PORT: port {} is also the client port ({}). Choose two different ports.",
                            config_.raft_port, config_.client_port_variable));
  }
  return true;
}

bool Loader::load_folder() {
  const auto name = literal("NODE_ID");
  config_.node_id = name ? text("NODE_ID").value_or("") : fmt::format("node-{}", config_.client_port);
  const std::string problem = node_name_problem(config_.node_id);
  if (!problem.empty()) return fail(fmt::format("NODE_ID: {}. Choose another name.", problem));
  if (const auto dir = path("RAFT_DATA_DIR")) config_.data_dir = *dir;

  // Releases before 0.4.0 took quotes, white space and "~" literally. Their data must not be left behind.
  const std::string dir = literal("RAFT_DATA_DIR").value_or("");
  const std::filesystem::path old_dir = dir.empty() ? config_.data_dir : std::filesystem::path(dir);
  const std::filesystem::path old_folder = old_dir / name.value_or(config_.node_id);
  std::error_code ignored;
  if (old_folder == config_.folder() || !std::filesystem::exists(old_folder, ignored)) return true;
  if (std::filesystem::exists(config_.folder(), ignored)) {
    return fail(
        fmt::format("RAFT_DATA_DIR and NODE_ID may mean the folder {} or {}, and both exist. Move away the one "
                    "that does not have the data of this node.",
                    in_quotes(config_.folder().string()), in_quotes(old_folder.string())));
  }
  has_literal_name_ = name && *name != config_.node_id;
  config_.data_dir = old_dir;
  config_.node_id = name.value_or(config_.node_id);
  config_.is_folder_literal = true;
  return true;
}

bool Loader::load_bind() {
  std::string bind = text("KV_BIND").value_or(config_.bind);
  if (bind.starts_with('[') && bind.ends_with(']')) bind = bind.substr(1, bind.size() - 2);
  config_.bind = in_lower_case(bind) == "localhost" ? "127.0.0.1" : bind;
  return is_ip_address(config_.bind) || fail(fmt::format("KV_BIND: {} is not an IP address.", in_quotes(bind)));
}

bool Loader::load_advertise() {
  const std::string scheme = config_.client_tls ? "https" : "http";
  const auto given = text("KV_ADVERTISE");
  if (!given) {
    if (is_wildcard_address(config_.bind)) {
      return fail(
          fmt::format("KV_ADVERTISE: not set, but required because KV_BIND is {}. Set it to the URL where "
                      "clients reach this node.",
                      config_.bind));
    }
    advertised_ = {scheme, "localhost", config_.client_port};
    config_.advertise = advertised_.text();
    return true;
  }
  std::string why;
  auto url = parse_typed_url(*given, scheme, why);
  if (!url) return fail(fmt::format("KV_ADVERTISE: {} {}. Use http://host:port.", in_quotes(*given), why));
  advertised_ = *url;
  config_.is_advertise_given = true;
  config_.advertise = given->back() == '/' ? given->substr(0, given->size() - 1) : *given;
  // With another port, the URL belongs to a proxy, which may speak either.
  const bool is_outdated = config_.client_tls && url->scheme == "http" && url->port == config_.client_port;
  if (is_outdated) url->scheme = scheme;
  if (is_outdated || given->find("://") == std::string::npos) config_.advertise = url->text();
  return true;
}

bool Loader::load_join(std::size_t peers) {
  const auto given = text("KV_JOIN");
  if (!given) return true;
  std::string why;
  auto url = parse_typed_url(*given, config_.raft_scheme(), why);
  if (!url) return fail(fmt::format("KV_JOIN: {} {}. Use http://host:port.", in_quotes(*given), why));
  if (peers > 0)
    return fail("KV_JOIN and PEERS are both set. Use KV_JOIN to add a node to a running cluster, and otherwise PEERS.");
  if (config_.admin_tls) url->scheme = "https";
  config_.join = url->text();
  return true;
}

bool Loader::load_members() {
  const char* variable = "PEERS";
  std::vector<NodeUrl> urls;
  if (!load_peer_list(variable, urls) || !load_join(urls.size())) return false;
  std::vector<PeerEntry> entries;
  for (NodeUrl& url : urls) entries.push_back({{}, std::move(url)});
  if (!load_peer_ids(variable, entries)) return false;

  const std::string own_host = is_wildcard_address(config_.bind) ? advertised_.host
                               : config_.bind == "127.0.0.1"     ? "localhost"
                                                                 : config_.bind;
  const bool has_own_name = has_peer_ids_ || !config_.join.empty();
  config_.self.name = has_own_name ? config_.node_id : default_name(config_.raft_port);
  config_.self.raft_url = NodeUrl{config_.raft_scheme(), own_host, config_.raft_port}.text();
  for (const PeerEntry& entry : entries) {
    if (!(has_peer_ids_ ? add_named_peer(variable, entry) : add_unnamed_peer(variable, entry))) return false;
  }
  load_cluster();
  return true;
}

bool Loader::load_peer_list(const char*& variable, std::vector<NodeUrl>& urls) {
  const auto peers = text("PEERS");
  const auto nodes = text("RAFT_NODES");
  if (!peers && nodes) variable = "RAFT_NODES";
  if (!parse_peers(variable, peers ? *peers : nodes.value_or(""), urls)) return false;
  if (!peers || !nodes) return true;
  std::vector<NodeUrl> others;
  if (!parse_peers("RAFT_NODES", *nodes, others)) return false;
  if (urls != others)
    return fail("PEERS and RAFT_NODES differ. They are two names for one list: set only one of them.");
  return true;
}

bool Loader::parse_peers(const char* variable, const std::string& list, std::vector<NodeUrl>& urls) {
  for (const std::string& part : split_list(list)) {
    std::string why;
    auto url = parse_typed_url(part, config_.raft_scheme(), why);
    if (!url) return fail(fmt::format("{}: {} {}. Use http://host:port.", variable, in_quotes(part), why));
    if (url->scheme != "http" && !config_.admin_tls) {
      return fail(
          fmt::format("{}: {} uses https, but the Raft port speaks http. See KV_HTTPS.", variable, in_quotes(part)));
    }
    url->scheme = config_.raft_scheme();
    if (std::find(urls.begin(), urls.end(), *url) != urls.end()) {
      return fail(fmt::format("{}: {} is listed twice.", variable, in_quotes(part)));
    }
    if (!check_tcp_port(variable, url->port)) return false;
    urls.push_back(*url);
  }
  if (urls.size() > kPeersMax) return fail(fmt::format("{}: more than {} URLs are listed.", variable, kPeersMax));
  return true;
}

bool Loader::load_peer_ids(const char* variable, std::vector<PeerEntry>& entries) {
  const auto given = text("PEER_IDS");
  // After a restore, the nodes get KV_JOIN in place of PEERS.
  if (!given || (entries.empty() && !config_.join.empty())) return true;
  has_peer_ids_ = true;
  std::vector<std::string> ids =
      has_literal_name_ ? split_literally(*literal("PEER_IDS")) : split_list(*given, ",\r\n");
  if (ids.size() < entries.size()) ids = split_list(*given);  // a name may contain a space, so this comes second
  if (ids.size() != entries.size()) {
    return fail(fmt::format("PEER_IDS: number of names: {}, number of URLs in {}: {}. Give one name for each URL.",
                            ids.size(), variable, entries.size()));
  }
  std::set<std::string> seen;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    const std::string problem = node_name_problem(ids[i]);
    if (!problem.empty()) return fail(fmt::format("PEER_IDS: {}.", problem));
    const bool has_stray_sign = ids[i].find_first_of("\"'[") == 0 || ids[i].ends_with('"');
    if (has_stray_sign && !has_literal_name_ && ids[i] != config_.node_id) {
      return fail(
          fmt::format("PEER_IDS: {} has a stray quote or bracket. Write the list as n1,n2,n3.", in_quotes(ids[i])));
    }
    const bool is_listed = std::find(ids.begin(), ids.end(), config_.node_id) != ids.end();
    if (!is_listed && in_lower_case(ids[i]) == in_lower_case(config_.node_id)) {
      return fail(fmt::format("PEER_IDS: {} and the NODE_ID {} differ only in letter case. Write them alike.",
                              in_quotes(ids[i]), in_quotes(config_.node_id)));
    }
    if (!seen.insert(ids[i]).second) {
      return fail(fmt::format("PEER_IDS: {} is listed twice. Each node needs its own name.", in_quotes(ids[i])));
    }
    entries[i].id = ids[i];
  }
  return true;
}

// Returns whether `url` has the Raft port of this node and one of its known addresses.
bool Loader::is_own_url(const NodeUrl& url) const {
  if (url.port != config_.raft_port) return false;
  if (url.host == config_.bind || (config_.is_advertise_given && url.host == advertised_.host)) return true;
  const bool is_local = config_.bind == "127.0.0.1" || config_.bind == "::1" || is_wildcard_address(config_.bind);
  return is_local && (url.host == "localhost" || url.host == "127.0.0.1" || url.host == "::1");
}

bool Loader::add_named_peer(const char* variable, const PeerEntry& entry) {
  if (entry.id != config_.node_id) {
    if (is_own_url(entry.url)) {
      return fail(fmt::format("PEER_IDS: {} is called {}, but it is this node, and its NODE_ID is {}. Use one name.",
                              entry.url.text(), in_quotes(entry.id), in_quotes(config_.node_id)));
    }
    config_.peers.push_back({entry.id, entry.url.text()});
    return true;
  }
  // A host name cannot be compared with an address. But the entry has the NODE_ID of this node, so the URL belongs to
  // this node.
  const bool may_be_own =
      entry.url.port == config_.raft_port && (is_wildcard_address(config_.bind) || !is_ip_address(entry.url.host));
  if (is_own_url(entry.url) || may_be_own) return skip_self(variable, entry.url);
  return fail(
      fmt::format("PEER_IDS: {} is called {}, but that is the NODE_ID of this node. Each node needs its own name.",
                  entry.url.text(), in_quotes(entry.id)));
}

bool Loader::add_unnamed_peer(const char* variable, const PeerEntry& entry) {
  if (is_own_url(entry.url)) return skip_self(variable, entry.url);
  const std::string name = default_name(entry.url.port);
  const auto has_name = [&](const Member& member) { return member.name == name; };
  if (has_name(config_.self) || std::any_of(config_.peers.begin(), config_.peers.end(), has_name)) {
    return fail(fmt::format(
        "{}: {} has the same port as another node, so both would be called {}. Name the nodes with PEER_IDS.", variable,
        entry.url.text(), name));
  }
  config_.peers.push_back({name, entry.url.text()});
  return true;
}

bool Loader::skip_self(const char* variable, const NodeUrl& url) {
  if (is_self_seen_) return fail(fmt::format("{}: the URL of this node is listed twice.", variable));
  is_self_seen_ = true;
  config_.self.raft_url = url.text();
  return true;
}

void Loader::load_cluster() {
  if (const auto name = text("KV_CLUSTER")) {
    config_.cluster = *name;
    config_.is_cluster_named = true;
    config_.literal_cluster = *literal("KV_CLUSTER");
    return;
  }
  // Names contain no control characters, so different lists give different texts.
  std::vector<std::string> names;
  for (const Member& node : config_.everyone()) names.push_back(node.name);
  std::sort(names.begin(), names.end());
  for (const std::string& name : names) config_.cluster += name + "\n";
}

// The storage and the transport.
bool Loader::load_adapters() {
  std::size_t storage = 0;
  std::size_t transport = 0;
  if (!choice("KV_STORAGE", {"json", "wal"}, storage) || !choice("KV_TRANSPORT", {"http", "tcp"}, transport) ||
      !flag("KV_ALLOW_INSECURE", config_.allow_insecure)) {
    return false;
  }
  config_.is_wal = storage == 1;
  config_.is_tcp = transport == 1;
  if (!load_tls()) return false;
  if (!config_.is_tcp) return true;
  const bool is_local = config_.bind.starts_with("127.") || config_.bind == "::1";
  if (!is_local && !config_.tls && !config_.allow_insecure) {
    return fail(
        fmt::format("KV_BIND: other machines can reach {}, and anyone who connects controls the cluster. Set "
                    "KV_TLS_CERT, KV_TLS_KEY and KV_TLS_CA, or KV_ALLOW_INSECURE=1 in a trusted network.",
                    config_.bind));
  }
  return check_tcp_port("RAFT_PORT", config_.raft_port);
}

bool Loader::check_tcp_port(const char* variable, std::uint16_t raft_port) {
  if (!config_.is_tcp || raft_port <= 65535 - kTcpPortOffset) return true;
  return fail(
      fmt::format("{}: with KV_TRANSPORT=tcp, the nodes use their Raft ports + {}, but {} is too high for that. "
                  "Choose a lower port.",
                  variable, kTcpPortOffset, raft_port));
}

bool Loader::load_tls() {
  enum : std::size_t { kAdmin = 1, kClient = 2 };
  std::size_t https = 0;
  if (!choice("KV_HTTPS", {"none", "admin", "client", "all"}, https)) return false;
  const auto certificate = path("KV_TLS_CERT");
  const auto key = path("KV_TLS_KEY");
  const auto ca = path("KV_TLS_CA");
  const auto client_ca = path("KV_TLS_CLIENT_CA");
  if (client_ca && (https & kClient) == 0) {
    return fail("KV_TLS_CLIENT_CA: the client port does not use TLS. Set KV_HTTPS=all or KV_HTTPS=client.");
  }
  if (!certificate && !key && !ca) {
    return https == 0 || fail("KV_HTTPS: needs KV_TLS_CERT, KV_TLS_KEY and KV_TLS_CA. Set all three.");
  }
  if (!certificate || !key || !ca) {
    return fail("KV_TLS_CERT, KV_TLS_KEY and KV_TLS_CA: only some of them are set. Set all three.");
  }
  if (!config_.is_tcp && https != kClient) {
    return fail("KV_TLS_CERT: the nodes do not use TLS over http. Set KV_TRANSPORT=tcp.");
  }
  const libraft::TlsFiles files{*certificate, *key, *ca};
  if (config_.is_tcp) config_.tls = files;
  if ((https & kAdmin) != 0) config_.admin_tls = files;
  if ((https & kClient) == 0) return true;
  const bool is_open = client_ca && in_lower_case(*client_ca) == "none";
  config_.client_tls = {*certificate, *key, is_open ? "" : client_ca.value_or(*ca)};
  return true;
}

bool Loader::load_origins() {
  std::string why;
  auto origins = libraft::readable::parse_origins(text("KV_ALLOWED_ORIGINS").value_or(""), why);
  if (!origins) return fail("KV_ALLOWED_ORIGINS: " + why);
  config_.allowed_origins = *std::move(origins);
  return true;
}

bool Loader::load_rest() {
  if (!number("RAFT_SNAPSHOT_THRESHOLD", 1'000'000'000, "number of entries", config_.snapshot_threshold)) return false;
  auto log_level = static_cast<std::size_t>(config_.log_level);
  std::size_t state = 0;
  if (!milliseconds("KV_REQUEST_TIMEOUT_MS", config_.request_timeout) ||
      !choice("KV_LOG_LEVEL", {"debug", "info", "warning", "error"}, log_level) ||
      !milliseconds("KV_ELECTION_TIMEOUT_MS", config_.election_timeout) ||
      !milliseconds("KV_HEARTBEAT_MS", config_.heartbeat) || !flag("KV_HOLD_VERSION", config_.hold_version) ||
      !flag("KV_FORWARD_WRITES", config_.forward_writes) || !choice("KV_CLUSTER_STATE", {"new", "existing"}, state)) {
    return false;
  }
  config_.cluster_exists = state == 1;
  config_.log_level = static_cast<libraft::LogLevel>(log_level);
  if (config_.election_timeout < 2 * config_.heartbeat) {
    return fail(fmt::format("KV_ELECTION_TIMEOUT_MS: {} is less than twice KV_HEARTBEAT_MS ({}). Change one of them.",
                            config_.election_timeout.count(), config_.heartbeat.count()));
  }
  const std::string problem = libraft::validate(config_.node_options());
  return problem.empty() || fail("The environment variables do not fit together: " + problem);
}

}  // namespace

std::optional<std::string> process_environment(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

std::variant<Config, ConfigError> load_config(const Environment& environment) {
  return Loader(environment).load();
}

}  // namespace kvserver
