// The settings of a node, read from environment variables. `kvserver --help` describes them.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/http/member_list.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/http/settings.hpp>
#include <libraft/logger.hpp>
#include <libraft/options.hpp>
#include <libraft/tls.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace kvserver {

using libraft::http::cluster_id_of;
using libraft::http::node_id_of;
using libraft::http::NodeNames;
using Member = libraft::http::NamedMember;

// Exit codes. docs/reference/kvserver_details.md lists all of them.
inline constexpr int kExitConfig = 2;
inline constexpr int kExitData = 3;
inline constexpr int kExitFull = 4;

/// Why the server does not start.
struct StartRefused {
  int exit_code = 0;
  std::string sentence;  ///< what happened, where, and what to do
};
/// Prints the sentence and returns the exit code.
[[nodiscard]] int report(const StartRefused& refused);

/// Reads `text` as UTF-8, which std::filesystem would not do on Windows.
inline std::filesystem::path path_of(std::string_view text) {
  return std::u8string(text.begin(), text.end());
}

/// One environment variable, as --help shows it.
struct Variable {
  std::string_view name;
  std::string_view default_value;  ///< described in words if it depends on other variables
  std::string_view meaning;
};
/// All variables, in the order of `kvserver --help`.
[[nodiscard]] std::span<const Variable> variables();
/// Returns a sentence for each variable of this process that looks like a setting, but is none.
[[nodiscard]] std::vector<std::string> unknown_variables();

/// Returns a sentence of the library, with the variables in place of the options that they set.
[[nodiscard]] std::string with_variable_names(std::string_view sentence);

/// The protocol name of a node that has neither PEER_IDS nor KV_JOIN.
[[nodiscard]] std::string default_name(std::uint16_t raft_port);

/// With KV_TRANSPORT=tcp, the nodes use their Raft ports plus this number.
inline constexpr int kTcpPortOffset = 1000;

struct Config {
  std::uint16_t client_port = 8080;
  std::string client_port_variable = "KVSTORE_PORT";  ///< the variable that set client_port: this one or PORT
  std::uint16_t raft_port = 9080;
  std::string bind = "127.0.0.1";   ///< an IP address
  std::string advertise;            ///< the URL where clients reach this node
  bool is_advertise_given = false;  ///< KV_ADVERTISE is set; otherwise `advertise` is on localhost
  std::string node_id;              ///< NODE_ID: the name of the data folder, shown to people
  Member self;
  std::vector<Member> peers;      ///< the other members, in the order of PEERS
  std::string join;               ///< KV_JOIN: the Raft URL of any member of a running cluster
  std::string cluster;            ///< KV_CLUSTER, or the names of all members; its hash is the id of the cluster
  bool is_cluster_named = false;  ///< KV_CLUSTER is set
  std::string literal_cluster;    ///< KV_CLUSTER with its quotes and white space, as releases before 0.4.0 hashed it
  bool cluster_exists = false;    ///< KV_CLUSTER_STATE is existing
  bool is_wal = false;            ///< KV_STORAGE is wal, not json
  bool is_tcp = false;            ///< KV_TRANSPORT is tcp, not http
  std::optional<libraft::TlsFiles> tls;  ///< KV_TLS_CERT, KV_TLS_KEY and KV_TLS_CA; only with tcp
  bool allow_insecure = false;           ///< KV_ALLOW_INSECURE is 1
  std::filesystem::path data_dir = "./data";
  std::uint64_t snapshot_threshold = 50;
  std::chrono::milliseconds request_timeout{3000};
  std::chrono::milliseconds election_timeout{1000};
  std::chrono::milliseconds heartbeat{100};
  libraft::LogLevel log_level = libraft::LogLevel::info;
  std::vector<libraft::http::NodeUrl> allowed_origins;  ///< KV_ALLOWED_ORIGINS
  bool hold_version = false;                            ///< KV_HOLD_VERSION is 1
  bool forward_writes = false;                          ///< KV_FORWARD_WRITES is 1
  std::optional<libraft::TlsFiles> admin_tls;           ///< KV_HTTPS covers the Raft port
  std::optional<libraft::TlsFiles> client_tls;          ///< KV_HTTPS covers the client port; without `ca`, for everyone
  bool anonymous_probes = false;                        ///< KV_ANONYMOUS_PROBES is 1

  /// RAFT_DATA_DIR/<NODE_ID>.
  [[nodiscard]] std::filesystem::path folder() const { return data_dir / path_of(node_id); }
  /// The protocol name that this node would have with other settings. PEER_IDS and KV_JOIN name a node by its NODE_ID.
  /// Without them, it is named by its port.
  [[nodiscard]] std::string other_name() const;
  /// The port for the messages of other nodes. With tcp, the Raft port only serves the pages for administrators.
  [[nodiscard]] int peer_port() const { return is_tcp ? raft_port + kTcpPortOffset : raft_port; }
  [[nodiscard]] std::string raft_scheme() const { return admin_tls ? "https" : "http"; }
  /// Returns whether other machines may reach the ports, because KV_BIND is not 127.0.0.1.
  [[nodiscard]] bool is_bound_elsewhere() const { return bind != "127.0.0.1"; }
  /// Returns whether clients are sent to localhost although the node listens on another address.
  [[nodiscard]] bool is_hint_misleading() const { return is_bound_elsewhere() && !is_advertise_given; }
  /// This node and its peers.
  [[nodiscard]] std::vector<Member> everyone() const;
  [[nodiscard]] libraft::http::MemberAddresses addresses() const;
  /// The ids that KV_CLUSTER may stand for. Empty if it is not set.
  [[nodiscard]] std::vector<libraft::ClusterId> named_clusters() const;
  /// All members with their addresses.
  [[nodiscard]] libraft::Configuration members() const;
  [[nodiscard]] libraft::NodeOptions node_options() const;
};

/// Reads and checks the settings. Changes no file and opens no port.
[[nodiscard]] std::expected<Config, StartRefused> load_config(const libraft::http::Settings::Source& environment);

[[nodiscard]] std::string peers_text(const Config& config);
[[nodiscard]] std::vector<std::string> warnings_of(const Config& config);

/// Checks the TLS files and prints the settings. Returns the exit code. Changes no file and opens no port.
[[nodiscard]] int check_config(const Config& config);

}  // namespace kvserver
