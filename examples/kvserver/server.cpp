#include "server.hpp"

#include "api/client_api.hpp"
#include "api/kv_node.hpp"
#include "data_folder.hpp"
#include "demo/demo_node.hpp"
#include "kv/map_state_machine.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/cluster_search.hpp>
#include <libraft/http/event_log.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/http/url.hpp>
#include <libraft/start_node.hpp>
#include <libraft/transport/http_transport.hpp>
#include <libraft/transport/tcp_transport.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace kvserver {
namespace {

using libraft::LogLevel;
using libraft::http::ClusterSearch;
using libraft::http::HttpServer;
using libraft::http::Sighting;

// How long a stop waits for the hand-over of leadership, then for requests in flight. After kStopMax the process exits
// even if something still hangs.
constexpr std::chrono::milliseconds kTransferTimeout{1000};
constexpr std::chrono::milliseconds kDrainTimeout{2000};
constexpr std::chrono::milliseconds kStopMax{4700};
// How long the start of an empty node waits for its peers, or for the member in KV_JOIN, and how often it asks again.
constexpr std::chrono::milliseconds kPeersPatience{500};
constexpr std::chrono::milliseconds kJoinPatience{5000};
constexpr std::chrono::milliseconds kSearchInterval{250};

class RaftKvNode final : public KvNode {
 public:
  explicit RaftKvNode(libraft::RaftNode& node) : node_(node) {}

  void submit(libraft::Bytes command, libraft::SubmitOptions options, Done done) override {
    node_.async_submit(std::move(command), std::move(options), std::move(done));
  }
  void propose(libraft::Bytes command, libraft::Duration timeout, Done done) override {
    node_.async_propose(std::move(command), {.timeout = timeout}, std::move(done));
  }
  void query(std::string key, const libraft::ReadOptions& options, Done done) override {
    node_.async_query(std::move(key), options, std::move(done));
  }
  [[nodiscard]] libraft::Status status() const override { return node_.status(); }

 private:
  libraft::RaftNode& node_;
};

// Members are destroyed in reverse order: first the ports, then the node that their handlers use.
class Server {
 public:
  Server(const Config& config, ClusterSearch& search) : config_(config), search_(search) {}

  [[nodiscard]] std::optional<StartRefused> start();
  /// Returns true while the log is empty. Until then, the node may be in the wrong cluster.
  [[nodiscard]] bool is_empty() const { return was_empty_ && node_->status().log_last == libraft::LogId{}; }
  /// Asks the other nodes again. Returns true if the server must start anew to follow their cluster.
  [[nodiscard]] bool search_again();
  void stop();

 private:
  [[nodiscard]] std::optional<StartRefused> open();
  [[nodiscard]] std::optional<StartRefused> choose_cluster();
  [[nodiscard]] bool must_move_to(const Sighting& seen) const;
  void follow(const Sighting& seen);
  [[nodiscard]] std::unique_ptr<libraft::Transport> make_transport() const;
  [[nodiscard]] std::optional<StartRefused> start_node();
  [[nodiscard]] std::optional<StartRefused> start_with_ports(libraft::RaftNode& node);
  void serve_admins(libraft::RaftNode& node);
  void serve_clients(libraft::RaftNode& node);
  [[nodiscard]] std::optional<StartRefused> open_port(HttpServer& server, const std::string& variable,
                                                      std::uint16_t port);
  /// The transport checks who connects, but the Raft port does not.
  [[nodiscard]] bool is_local_only() const { return config_.tls && !config_.admin_tls; }
  void log(LogLevel level, const std::string& line) { logger_->log(level, line); }
  void log_banner();

  Config config_;
  ClusterSearch& search_;
  const std::shared_ptr<NodeNames> names_ = std::make_shared<NodeNames>();
  const std::shared_ptr<libraft::Logger> logger_ = libraft::background_logger(config_.node_id, config_.log_level);
  libraft::DataFolder data_ = data_folder_of(config_, names_);  // node_ takes its storage
  std::string notice_;                                          // about the data; mostly empty
  libraft::ClusterId cluster_;
  bool was_empty_ = false;
  libraft::Transport* transport_ = nullptr;  // owned by node_
  std::unique_ptr<libraft::RaftNode> node_;
  std::unique_ptr<RaftKvNode> kv_node_;
  std::unique_ptr<ClientApi> api_;
  std::unique_ptr<libraft::AdminPages> admin_pages_;
  std::unique_ptr<HttpServer> raft_server_;
  std::unique_ptr<HttpServer> client_server_;
  std::atomic<bool> is_stopping_ = false;
  std::thread joining_;  // asks the cluster to add this node
};

std::optional<StartRefused> Server::start() {
  if (auto refused = open()) return refused;
  was_empty_ = data_.is_empty();
  if (auto refused = was_empty_ ? choose_cluster() : std::nullopt) return refused;
  if (auto refused = start_node()) return refused;
  api_->enter(Phase::serving);
  if (const Sighting* const seen = is_empty() ? search_.best(cluster_) : nullptr) follow(*seen);
  return std::nullopt;
}

std::optional<StartRefused> Server::open() {
  if (auto refused = open_data(data_, config_, *names_, notice_)) return refused;
  cluster_ = data_.state() ? data_.state()->identity.cluster : cluster_id_of(config_.cluster);
  return std::nullopt;
}

/// The settings give the id of a new cluster only. A running one has another id if it began with other members, or
/// after --recover. The transports refuse all messages then, so the node itself cannot learn of that cluster.
std::optional<StartRefused> Server::choose_cluster() {
  const bool needs_answer = !config_.join.empty() && !data_.state() && !config_.cluster_exists;
  search_.ask(needs_answer ? kJoinPatience : kPeersPatience);
  const Sighting* const seen = needs_answer ? search_.of_join() : search_.best(cluster_);
  if (seen == nullptr && needs_answer) {
    return StartRefused{
        kExitConfig,
        fmt::format("KV_JOIN: {} does not tell its members. Use the Raft URL of a member that runs and the "
                    "same KV_HTTPS, or set KV_CLUSTER_STATE=existing to wait for this one.",
                    config_.join)};
  }
  if (seen == nullptr) return std::nullopt;
  if (must_move_to(*seen)) {
    log(LogLevel::info,
        fmt::format("joining the cluster {:016x}, to which {} belongs", seen->cluster.value, seen->url));
    const std::string name = seen->own_name.empty() ? config_.self.name : seen->own_name;
    names_->add(node_id_of(name), name);
    auto refused = format_for(data_, config_, seen->cluster, name);
    return refused ? refused : open();
  }
  if (seen->cluster == cluster_) return std::nullopt;
  config_.cluster_exists = true;
  log(LogLevel::warning,
      fmt::format("{} belongs to a cluster that does not list this node{}, so this node bootstraps none and waits. "
                  "Add it with raftctl add or KV_JOIN, or correct the settings",
                  seen->url, config_.is_cluster_named ? " or is not that of KV_CLUSTER" : ""));
  return std::nullopt;
}

bool Server::must_move_to(const Sighting& seen) const {
  if (seen.own_name.empty()) return !config_.join.empty() && seen.cluster != cluster_;
  return seen.cluster != cluster_ || seen.own_name != config_.self.name;
}

bool Server::search_again() {
  search_.ask(kSearchInterval);
  const Sighting* const seen = search_.best(cluster_);
  if (seen == nullptr || !is_empty()) return false;
  if (must_move_to(*seen) || (seen->cluster != cluster_ && !config_.cluster_exists)) {
    log(LogLevel::info, fmt::format("{} belongs to a running cluster, so this empty node starts anew", seen->url));
    return true;
  }
  follow(*seen);
  return false;
}

void Server::follow(const Sighting& seen) {
  // The certificates of the members contain their names. Without TLS, the members introduce themselves.
  for (const std::string& name : seen.names) {
    if (config_.tls) names_->add(node_id_of(name), name);
  }
  // Such a cluster accepts no request from here, not even that for a new URL.
  const bool is_member = seen.has_own_url || (is_local_only() && !seen.own_name.empty());
  if (config_.join.empty() || is_member || joining_.joinable()) return;
  // A node with a log was added before. It may have been removed since, and must not come back by itself.
  const auto is_over = [this] { return is_stopping_ || !is_empty(); };
  joining_ = std::thread([this, is_over] { search_.ask_to_join(config_.self, is_over, *logger_); });
}

std::unique_ptr<libraft::Transport> Server::make_transport() const {
  if (!config_.is_tcp) return libraft::http_transport({.server = raft_server_.get(), .names = names_});
  libraft::TcpOptions options;
  options.listen =
      libraft::http::NodeUrl{"", config_.bind, static_cast<std::uint16_t>(config_.peer_port())}.authority();
  options.tls = config_.tls;
  options.allow_insecure = config_.allow_insecure;
  options.certificate_name = [names = names_](libraft::NodeId id) { return names->name(id); };
  options.is_name_of = [names = names_](libraft::NodeId id, std::string_view name) {
    if (node_id_of(name) == id) names->add(id, name);
    return node_id_of(name) == id;
  };
  // The nodes tell each other their display names and client URLs. Neither contains a line feed.
  options.greeting = config_.node_id + "\n" + config_.advertise;
  options.on_greeting = [names = names_](libraft::NodeId peer, std::string_view greeting) {
    const std::size_t end = std::min(greeting.find('\n'), greeting.size());
    names->learn(peer, greeting.substr(0, end), greeting.substr(std::min(end + 1, greeting.size())));
  };
  return libraft::tcp_transport(std::move(options));
}

std::optional<StartRefused> Server::start_node() {
  names_->learn(node_id_of(config_.self.name), config_.node_id, config_.advertise);
  auto raft_port = libraft::http_transport_server(config_.bind, config_.raft_port);
  raft_port.allowed_origins = config_.allowed_origins;
  raft_port.allow_insecure = config_.allow_insecure;
  raft_port.tls = config_.admin_tls;  // the transport logs what happens to these files
  raft_port.allow_anonymous_probes = config_.anonymous_probes;
  raft_server_ = std::make_unique<HttpServer>(std::move(raft_port));

  libraft::NodeSetup setup{.id = node_id_of(config_.self.name), .members = config_.members().voters};
  setup.logger = libraft::http::named_logger(logger_, names_, with_variable_names);
  setup.observer = libraft::http::event_log(logger_, names_);
  setup.make_storage = [this] { return data_.take_storage(); };
  setup.make_transport = [this] {
    auto transport = with_demo_commands(make_transport());
    transport_ = transport.get();
    return transport;
  };
  setup.adjust = [this](libraft::NodeOptions& options) {
    options = config_.node_options();
    options.cluster = cluster_;
  };
  std::optional<StartRefused> refused;
  setup.start = [this, &refused](libraft::RaftNode& node) -> std::error_code {
    refused = start_with_ports(node);
    if (!refused) return {};
    client_server_.reset();
    raft_server_.reset();
    admin_pages_.reset();
    return libraft::errc::stopped;
  };
  auto started = libraft::start_node(std::move(setup), std::make_unique<MapStateMachine>());
  if (refused) return refused;
  if (!started)
    return StartRefused{1, "The node cannot be created: " + started.error().message() + ". " + started.reason()};
  node_ = std::move(started).value();
  return std::nullopt;
}

/// The ports open first, so that they answer while the node reads its data.
std::optional<StartRefused> Server::start_with_ports(libraft::RaftNode& node) {
  serve_admins(node);
  serve_clients(node);
  if (auto refused = open_port(*client_server_, config_.client_port_variable, config_.client_port)) return refused;
  if (auto refused = open_port(*raft_server_, "RAFT_PORT", config_.raft_port)) return refused;
  log_banner();
  const std::error_code error = node.start();
  if (!error) return std::nullopt;
  if (error == libraft::errc::stopped) return StartRefused{0, "A signal has ended the wait for space."};
  const std::string problem = transport_->error_detail();
  if (!problem.empty()) return StartRefused{kExitConfig, fmt::format("KV_TRANSPORT=tcp: {}.", problem)};
  const auto failure = node.status().failure;
  return refusal_of(data_.explain_storage_error(error, failure ? with_variable_names(failure->reason) : ""));
}

void Server::serve_admins(libraft::RaftNode& node) {
  libraft::AdminOptions pages;
  pages.names = names_;
  pages.changes = is_local_only() ? libraft::AdminChanges::local_only : libraft::AdminChanges::everyone;
  pages.timeout = config_.request_timeout;
  pages.audit_logger = logger_;
  const libraft::http::MemberAddresses addresses = config_.addresses();
  pages.url_of = [addresses](const libraft::Peer& member) { return addresses.member_at(member.address).raft_url; };
  pages.address_of = [addresses](const auto& name, const auto& url) { return addresses.address_of({name, url}); };
  admin_pages_ = std::make_unique<libraft::AdminPages>(node, std::move(pages));
  admin_pages_->install(*raft_server_);
  raft_server_->route("GET", "/", [](const HttpRequest&) { return libraft::redirect_to_live_view(); });
  raft_server_->allow_read_only("GET", "/");
}

void Server::serve_clients(libraft::RaftNode& node) {
  libraft::http::HttpServerOptions options;
  options.address = config_.bind;
  options.port = config_.client_port;
  options.allowed_origins = config_.allowed_origins;
  for (std::string why; const std::string& own : {config_.advertise, config_.self.raft_url}) {
    if (auto url = libraft::http::parse_node_url(own, why))
      options.allowed_origins.push_back({"http", url->host, options.port});
  }
  options.allow_insecure = config_.allow_insecure;
  options.tls = config_.client_tls;
  options.allow_anonymous = options.tls && options.tls->ca.empty();
  options.logger = logger_;
  client_server_ = std::make_unique<HttpServer>(options);
  kv_node_ = std::make_unique<RaftKvNode>(node);
  api_ = std::make_unique<ClientApi>(*kv_node_, *names_, config_.request_timeout, config_.forward_writes);
  api_->install(*client_server_);
}

std::optional<StartRefused> Server::open_port(HttpServer& server, const std::string& variable, std::uint16_t port) {
  const std::error_code error = server.start();
  if (!error) return std::nullopt;
  std::string why =
      fmt::format("{}: cannot listen on port {} of {}: {}.", variable, port, config_.bind, error.message());
  if (error == libraft::errc::invalid_options) why = fmt::format("KV_HTTPS, port {}: {}.", port, server.error_detail());
  if (error == std::errc::address_in_use) {
    why = fmt::format("{}: port {} is already in use on {}. Stop the other process or choose another port.", variable,
                      port, config_.bind);
  }
  if (error == std::errc::address_not_available)
    why = fmt::format("KV_BIND: {} is not an address of this machine.", config_.bind);
  return StartRefused{kExitConfig, why};
}

void Server::log_banner() {
  const std::optional<libraft::RecoveredState>& recovered = data_.state();
  log(LogLevel::info,
      fmt::format("kvserver {}: node {}, known to its peers as {}, id {:016x}, cluster {:016x}", KVSERVER_VERSION,
                  config_.node_id, config_.self.name, node_id_of(config_.self.name).value, cluster_.value));
  log(LogLevel::info,
      fmt::format("listening on {}, client port {}, Raft port {}; clients use {}, peers use {}", config_.bind,
                  config_.client_port, config_.raft_port, config_.advertise, config_.self.raft_url));
  log(LogLevel::info, "peers: " + peers_text(config_));
  log(LogLevel::info, fmt::format("data folder {}: {}", config_.folder().string(), data_.describe_state()));
  for (const std::string& warning : warnings_of(config_)) log(LogLevel::warning, warning);
  if (!notice_.empty()) log(LogLevel::warning, notice_);
  const bool has_no_members = recovered && recovered->configurations.back().value.voters.empty();
  if (was_empty_ && (config_.cluster_exists || has_no_members) && config_.join.empty() && !search_.best(cluster_)) {
    log(LogLevel::warning,
        "this node is empty, bootstraps no cluster, and waits for a leader. If the cluster runs and the node keeps "
        "waiting, set KV_JOIN to the Raft URL of a member. If there never was a cluster, empty the data folder and "
        "set KV_CLUSTER_STATE=new");
  }
  if (!recovered) return;
  for (const std::string& difference : differences(config_, *names_, *recovered)) log(LogLevel::warning, difference);
}

void Server::stop() {
  log(LogLevel::info, "stopping");
  is_stopping_ = true;
  api_->enter(Phase::stopping);
  if (const std::error_code error = node_->stop({.transfer_timeout = kTransferTimeout, .drain_timeout = kDrainTimeout}))
    log(LogLevel::error, "the node did not stop cleanly: " + error.message());
  if (joining_.joinable()) joining_.join();
  client_server_->stop();
  raft_server_->stop();
  log(LogLevel::info, "stopped");
}

}  // namespace

int serve(const Config& config) {
#ifndef _WIN32
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);  // a write beyond the limit for file sizes then returns an error
#endif
  // The process exits in time even if the start takes long or a client does not read its answer. Acknowledged writes
  // survive this, as they survive kill -9. The object is static, so that it also limits the end of the process.
  static const libraft::StopSignals signals(kStopMax, [] { std::_Exit(0); });
  std::optional<StartRefused> refused;
  ClusterSearch search({.self = config.self,
                        .peers = config.peers,
                        .join = config.join,
                        .display_name = config.node_id,
                        .other_name = config.other_name(),
                        .clusters = config.join.empty() ? config.named_clusters() : std::vector<libraft::ClusterId>(),
                        .tls = config.admin_tls});
  for (bool starts_anew = true; std::exchange(starts_anew, false);) {
    Server server(config, search);
    refused = server.start();
    if (refused && refused->exit_code != kExitFull) break;
    if (refused) {  // a node waits for space by itself, but its folder is prepared before it exists
      static_cast<void>(report({0, std::exchange(refused, std::nullopt)->sentence + " The server retries."}));
      starts_anew = !signals.wait_for(std::chrono::seconds(2));
      continue;
    }
    while (!starts_anew && server.is_empty() && !signals.wait_for(kSearchInterval)) {
      starts_anew = server.search_again();
    }
    if (!starts_anew) signals.wait();
    server.stop();
  }
  // The server has ended and written its log, so the reason is the last line.
  return refused ? report(*refused) : 0;
}

}  // namespace kvserver
