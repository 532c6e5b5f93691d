// Reads and checks the environment variables.
#include "config.hpp"

#include <libraft/http/typed_input.hpp>
#include <libraft/http/url.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace kvserver {
namespace {

using libraft::http::in_lower_case;
using libraft::http::in_quotes;
using libraft::http::is_wildcard_address;
using libraft::http::node_name_problem;
using libraft::http::NodeUrl;
using libraft::http::Settings;
using libraft::http::split_list;

constexpr std::size_t kPeersMax = 64;

// Reads the variables in order. Only the first mistake is reported, so a step may go on after one.
class Loader : private Settings {
 public:
  explicit Loader(const Source& environment) : Settings(environment), literal_(environment) {}

  std::expected<Config, StartRefused> load() {
    load_ports();
    load_folder();
    config_.bind = ip_address("KV_BIND", config_.bind);
    load_adapters();
    load_advertise();
    load_members();
    load_cluster();
    load_rest();
    if (!problem().empty()) return std::unexpected(StartRefused{kExitConfig, problem()});
    return std::move(config_);
  }

 private:
  void load_ports();
  void load_folder();
  void load_adapters();
  void check_tcp_port(const char* variable, std::uint16_t raft_port);
  void load_tls();
  void load_advertise();
  void load_members();
  std::vector<NodeUrl> peer_urls(const char* variable);
  void load_join(std::size_t peers);
  [[nodiscard]] std::optional<std::vector<std::string>> peer_ids(std::size_t peers) const;
  void load_cluster();
  void load_rest();

  const Source& literal_;  // returns a value with its quotes and white space
  Config config_;
  std::string advertised_host_;  // empty without KV_ADVERTISE
};

void Loader::load_ports() {
  if (!text("KVSTORE_PORT") && text("PORT")) config_.client_port_variable = "PORT";
  config_.client_port = port(config_.client_port_variable.c_str(), config_.client_port);
  if (!text("RAFT_PORT") && config_.client_port > 65535 - 1000) {
    fail(fmt::format("RAFT_PORT: not set, and its default, {} + 1000, is above 65535. Set RAFT_PORT.",
                     config_.client_port_variable));
  }
  config_.raft_port = port("RAFT_PORT", static_cast<std::uint16_t>(config_.client_port + 1000));
  if (config_.raft_port == config_.client_port) {
    fail(fmt::format("RAFT_PORT: port {} is also the client port ({}). Choose two different ports.", config_.raft_port,
                     config_.client_port_variable));
  }
}

void Loader::load_folder() {
  const auto name = literal_("NODE_ID");
  config_.node_id = name ? text("NODE_ID").value_or("") : fmt::format("node-{}", config_.client_port);
  const std::string why = node_name_problem(config_.node_id);
  if (!why.empty()) return fail(fmt::format("NODE_ID: {}. Choose another name.", why));
  if (const auto dir = path("RAFT_DATA_DIR")) config_.data_dir = path_of(*dir);

  // Releases before 0.4.0 took quotes, white space and "~" literally. Their data must not be left behind.
  const std::string dir = literal_("RAFT_DATA_DIR").value_or("");
  const std::filesystem::path old_dir = dir.empty() ? config_.data_dir : path_of(dir);
  const std::filesystem::path old_folder = old_dir / path_of(name.value_or(config_.node_id));
  std::error_code ignored;
  // Renaming cannot help a node that has joined: its id comes from the name, with any white space at its edge.
  if (name && text("KV_JOIN") && !name->contains('"') && !name->contains('\'') &&
      !std::filesystem::exists(config_.folder(), ignored) &&
      std::filesystem::exists(config_.data_dir / path_of(*name), ignored)) {
    config_.node_id = *name;
  }
  if (old_folder == config_.folder() || !std::filesystem::exists(old_folder, ignored)) return;
  fail(fmt::format(
      "RAFT_DATA_DIR and NODE_ID name the folder {}, but a release before 0.4.0 has made {} from them. If "
      "that has the data of this node, see \"From 0.3.0 and earlier\" in the manual. Otherwise move it away.",
      in_quotes(config_.folder().string()), in_quotes(old_folder.string())));
}

// The storage and the transport.
void Loader::load_adapters() {
  config_.is_wal = choice("KV_STORAGE", {"json", "wal"}) == 1;
  config_.is_tcp = choice("KV_TRANSPORT", {"http", "tcp"}) == 1;
  config_.allow_insecure = flag("KV_ALLOW_INSECURE");
  config_.anonymous_probes = flag("KV_ANONYMOUS_PROBES");
  load_tls();
  check_tcp_port("RAFT_PORT", config_.raft_port);
}

void Loader::check_tcp_port(const char* variable, std::uint16_t raft_port) {
  if (!config_.is_tcp || raft_port <= 65535 - kTcpPortOffset) return;
  constexpr auto kText = "{}: with KV_TRANSPORT=tcp, the nodes use their Raft ports + {}, but {} is too high for that.";
  fail(fmt::format(kText, variable, kTcpPortOffset, raft_port) + " Choose a lower port.");
}

void Loader::load_tls() {
  enum : std::size_t { kAdmin = 1, kClient = 2 };
  const std::size_t https = choice("KV_HTTPS", {"none", "admin", "client", "all"});
  const auto certificate = path("KV_TLS_CERT");
  const auto key = path("KV_TLS_KEY");
  const auto ca = path("KV_TLS_CA");
  const auto client_ca = path("KV_TLS_CLIENT_CA");
  if (client_ca && (https & kClient) == 0) {
    return fail("KV_TLS_CLIENT_CA: the client port does not use TLS. Set KV_HTTPS=all or KV_HTTPS=client.");
  }
  const bool needs_mark = flag("KV_TLS_REQUIRE_MARK");
  if (needs_mark && !ca) return fail("KV_TLS_REQUIRE_MARK: needs KV_TLS_CERT, KV_TLS_KEY and KV_TLS_CA.");
  if (!certificate && !key && !ca) {
    if (https != 0) fail("KV_HTTPS: needs KV_TLS_CERT, KV_TLS_KEY and KV_TLS_CA. Set all three.");
    return;
  }
  if (!certificate || !key || !ca) {
    return fail("KV_TLS_CERT, KV_TLS_KEY and KV_TLS_CA: only some of them are set. Set all three.");
  }
  if (!config_.is_tcp && https != kClient) {
    return fail("KV_TLS_CERT: the nodes do not use TLS over http. Set KV_TRANSPORT=tcp.");
  }
  const libraft::TlsFiles files{*certificate, *key, *ca, needs_mark};
  if (config_.is_tcp) config_.tls = files;
  if ((https & kAdmin) != 0) config_.admin_tls = files;
  if ((https & kClient) == 0) return;
  if (config_.is_tcp && !client_ca) {
    return fail("KV_TLS_CLIENT_CA: not set, so each client would be an administrator. Give clients a CA of their own.");
  }
  const bool is_open = client_ca && in_lower_case(*client_ca) == "none";
  const std::string trusted = is_open ? "" : client_ca.value_or(*ca);
  config_.client_tls = {*certificate, *key, trusted, needs_mark && trusted == *ca};
}

void Loader::load_advertise() {
  const std::string scheme = config_.client_tls ? "https" : "http";
  config_.advertise = NodeUrl{scheme, "localhost", config_.client_port}.text();
  const auto given = text("KV_ADVERTISE");
  if (!given && is_wildcard_address(config_.bind)) {
    fail("KV_ADVERTISE: not set, but required because KV_BIND is " + config_.bind +
         ". Set it to the URL where clients reach this node.");
  }
  const bool is_local = config_.bind.starts_with("127.") || config_.bind == "::1";
  if (!is_local && !config_.allow_insecure && !(config_.admin_tls && config_.client_tls)) {
    fail("KV_BIND: other machines can reach " + config_.bind +
         ", and not all ports use TLS. Set KV_TRANSPORT=tcp, KV_HTTPS=all and the KV_TLS_ variables, or "
         "KV_ALLOW_INSECURE=1 in a trusted network.");
  }
  auto place = given ? url("KV_ADVERTISE", *given, scheme) : std::nullopt;
  if (!place) return;
  advertised_host_ = place->host;
  config_.is_advertise_given = true;
  config_.advertise = given->back() == '/' ? given->substr(0, given->size() - 1) : *given;
  // With another port, the URL belongs to a proxy, which may speak either.
  const bool is_outdated = config_.client_tls && place->scheme == "http" && place->port == config_.client_port;
  if (is_outdated) place->scheme = scheme;
  if (is_outdated || given->find("://") == std::string::npos) config_.advertise = place->text();
}

void Loader::load_members() {
  libraft::http::TypedMembers typed;
  typed.urls_setting = !text("PEERS") && text("RAFT_NODES") ? "RAFT_NODES" : "PEERS";
  typed.urls = peer_urls(typed.urls_setting.c_str());
  if (text("PEERS") && text("RAFT_NODES") && typed.urls != peer_urls("RAFT_NODES")) {
    fail("PEERS and RAFT_NODES differ. They are two names for one list: set only one of them.");
  }
  load_join(typed.urls.size());
  typed.names_setting = "PEER_IDS";
  typed.names = peer_ids(typed.urls.size());
  typed.name_of_port = default_name;
  typed.allows_quotes = config_.node_id.find_first_of("\"'") == 0;
  typed.own_name_setting = "NODE_ID";
  typed.own_name = typed.names || !config_.join.empty() ? config_.node_id : default_name(config_.raft_port);
  typed.listen = {config_.raft_scheme(), config_.bind, config_.raft_port};
  typed.public_host = advertised_host_;
  std::string why;
  const auto members = libraft::http::resolve_members(typed, why);
  if (!members) return fail(why);
  config_.self = members->self;
  config_.peers = members->peers;
}

std::vector<NodeUrl> Loader::peer_urls(const char* variable) {
  std::vector<NodeUrl> urls;
  for (const std::string& part : split_list(text(variable).value_or(""))) {
    auto peer = url(variable, part, config_.raft_scheme());
    if (!peer) break;
    if (peer->scheme != "http" && !config_.admin_tls) {
      fail(fmt::format("{}: {} uses https, but the Raft port speaks http. See KV_HTTPS.", variable, in_quotes(part)));
    }
    peer->scheme = config_.raft_scheme();
    if (std::find(urls.begin(), urls.end(), *peer) != urls.end()) {
      fail(fmt::format("{}: {} is listed twice.", variable, in_quotes(part)));
    }
    check_tcp_port(variable, peer->port);
    urls.push_back(*peer);
  }
  if (urls.size() > kPeersMax) fail(fmt::format("{}: more than {} URLs are listed.", variable, kPeersMax));
  return urls;
}

void Loader::load_join(std::size_t peers) {
  const auto given = text("KV_JOIN");
  auto member = given ? url("KV_JOIN", *given, config_.raft_scheme()) : std::nullopt;
  if (!member) return;
  if (peers > 0) {
    fail("KV_JOIN and PEERS are both set. Use KV_JOIN to add a node to a running cluster, and otherwise PEERS.");
  }
  if (config_.admin_tls) member->scheme = "https";
  config_.join = member->text();
}

std::optional<std::vector<std::string>> Loader::peer_ids(std::size_t peers) const {
  const auto given = text("PEER_IDS");
  // After a restore, the nodes get KV_JOIN in place of PEERS.
  if (!given || (peers == 0 && !config_.join.empty())) return std::nullopt;
  const auto ids = split_list(*given, ",\r\n");
  return ids.size() < peers ? split_list(*given) : ids;  // a name may contain a space, so this comes second
}

void Loader::load_cluster() {
  if (const auto name = text("KV_CLUSTER")) {
    config_.cluster = *name;
    config_.is_cluster_named = true;
    config_.literal_cluster = *literal_("KV_CLUSTER");
    return;
  }
  // Names contain no control characters, so different lists give different texts.
  std::vector<std::string> names;
  for (const Member& node : config_.everyone()) names.push_back(node.name);
  std::sort(names.begin(), names.end());
  for (const std::string& name : names) config_.cluster += name + "\n";
}

void Loader::load_rest() {
  config_.allowed_origins = origins("KV_ALLOWED_ORIGINS");
  config_.snapshot_threshold =
      number("RAFT_SNAPSHOT_THRESHOLD", config_.snapshot_threshold, "number of entries", 1'000'000'000);
  config_.request_timeout = milliseconds("KV_REQUEST_TIMEOUT_MS", config_.request_timeout);
  config_.log_level = log_level("KV_LOG_LEVEL", config_.log_level);
  config_.election_timeout = milliseconds("KV_ELECTION_TIMEOUT_MS", config_.election_timeout);
  config_.heartbeat = milliseconds("KV_HEARTBEAT_MS", config_.heartbeat);
  config_.hold_version = flag("KV_HOLD_VERSION");
  config_.forward_writes = flag("KV_FORWARD_WRITES");
  config_.cluster_exists = choice("KV_CLUSTER_STATE", {"new", "existing"}) == 1;
  std::error_code ignored;  // a cluster that has such a name keeps it
  const bool is_new = !config_.cluster_exists && config_.join.empty() && !exists(config_.folder(), ignored);
  if (is_new && config_.is_cluster_named && (config_.cluster.contains(" #") || config_.cluster.contains("\t#"))) {
    fail(fmt::format("KV_CLUSTER: {} contains a comment. Put it on a line of its own.", in_quotes(config_.cluster)));
  }
  if (config_.election_timeout < 2 * config_.heartbeat) {
    fail(fmt::format("KV_ELECTION_TIMEOUT_MS: {} is less than twice KV_HEARTBEAT_MS ({}). Change one of them.",
                     config_.election_timeout.count(), config_.heartbeat.count()));
  }
  const std::string why = libraft::validate(config_.node_options());
  if (!why.empty()) fail("The environment variables do not fit together: " + why);
}

}  // namespace

std::expected<Config, StartRefused> load_config(const Settings::Source& environment) {
  return Loader(environment).load();
}

}  // namespace kvserver
