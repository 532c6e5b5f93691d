// AdminPages: pages about a node, for any HTTP server.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/raft_node.hpp>
#include <libraft/result.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace libraft {

/// @addtogroup admin
/// @{

/// Says who may change the members and the leader through AdminPages.
enum class AdminChanges {
  everyone,  ///< everyone who can connect to the server
  /// Only clients that run on the same machine. Do not use this behind a proxy on the same machine, because then every
  /// client looks local.
  local_only,
  nobody,  ///< nobody; the pages only show the node
};

/// The options of AdminPages.
struct AdminOptions {
  /// The names and client URLs of the nodes, which the pages then show. Without them, the pages show the ids as
  /// numbers.
  std::shared_ptr<http::NodeNames> names = nullptr;
  AdminChanges changes = AdminChanges::nobody;  ///< who may change the cluster
  std::chrono::milliseconds timeout{3000};      ///< the longest time for a change
  /// Returns the URL of the pages of a member. By default, it is "http://" and the address of the member, with
  /// `port_offset` added to its port.
  ///
  /// Several threads may call this function and `address_of` at the same time.
  std::function<std::string(const Peer&)> url_of = nullptr;
  /// Returns the address at which the transport reaches a new member. `name` is the name of the member, and `url` the
  /// URL of its pages. By default, the address is `url` without "http://", and with `port_offset` taken off its port.
  std::function<std::string(const std::string& name, const std::string& url)> address_of = nullptr;
  /// Receives two lines for each change and each backup: who has asked for it, and its outcome. By default, it is the
  /// logger of the node or the host.
  std::shared_ptr<Logger> audit_logger = nullptr;
  /// The port of the pages of each member minus that of its transport, such as 1000 for 8000 and 7000. Set it if you
  /// use TCP, as start_node() and start_host() do. If the difference is not the same everywhere, set the two functions.
  int port_offset = 0;
};

/// Pages about a node, for administrators, monitoring and tools. They can open a port of their own with serve(), and
/// they work with any HTTP server:
///
/// ```cpp
/// libraft::AdminPages pages(node);
/// // In a handler of your server:
/// const libraft::http::HttpReply reply = pages.respond(method, path, query, body);
/// ```
///
/// | page | shows |
/// |---|---|
/// | `/ui` | the cluster in a browser, live |
/// | `/metrics` | numbers for Prometheus |
/// | `/livez` | 200 unless the node has failed or is stuck |
/// | `/readyz` | 200 if the node has caught up and counts for a majority; for a learner, if it has caught up |
/// | `/explain` | in words, whether the cluster works, and if not, why |
/// | `/raft/status` | the state of this node |
/// | `/raft/members` | the members; also adds and removes them |
/// | `/raft/cancel` | cancels the change of members that is in progress |
/// | `/raft/transfer` | hands leadership over |
/// | `/raft/attributes` | changes the priority or the metadata of a member |
/// | `/raft/options` | the LiveOptions of this node; also changes them |
/// | `/raft/snapshot` | takes a snapshot of this node |
/// | `/raft/verify` | compares the replicas of all members; protected like a change |
/// | `/raft/forget-clients` | clears the filter of expired clients |
/// | `/raft/accept-loss` | stops waiting for absent voters after a torn write |
/// | `/raft/backup` | makes a backup and hands it out; protected like a change |
///
/// docs/reference/admin_endpoints.md describes them.
///
/// @warning The pages have no login. Before you set AdminOptions::changes, make sure that only administrators can reach
/// them, for example with HttpServerOptions::tls. A read-only certificate then allows only GET.
///
/// **Thread safety.** Any thread may call any function. Changes block for at most `timeout`, `/readyz` for at most
/// a second, `/raft/verify` for at most a minute, and a backup until its snapshot is saved. So do not call respond() in
/// a handler that must not block.
class LIBRAFT_EXPORT AdminPages {
 public:
  explicit AdminPages(RaftNode& node, AdminOptions options = {});  ///< `node` must outlive the pages
  ~AdminPages();
  AdminPages(const AdminPages&) = delete;
  AdminPages& operator=(const AdminPages&) = delete;

  /// Answers a request. `query` is the part behind the question mark. Set `is_local` if the client runs on this
  /// machine; only AdminChanges::local_only needs it. `origin` is the header `Origin`; without it, the live view of
  /// another member cannot read the reply.
  [[nodiscard]] http::HttpReply respond(std::string_view method, std::string_view path, std::string_view query = {},
                                        std::string_view body = {}, bool is_local = false,
                                        std::string_view origin = {}) const;
  /// Adds the pages to `server`, which must stop before the pages are destroyed. `/livez`, `/readyz` and `/metrics`
  /// need no thread there, and have priority (HttpServer::route_with_priority).
  void install(http::HttpServer& server) const;
  /// Serves the pages on a port of their own until they are destroyed. Returns this port, or the error of the system,
  /// for example std::errc::address_in_use. Call it once.
  [[nodiscard]] Result<std::uint16_t> serve(http::HttpServerOptions options);

 private:
  friend class HostPages;

  [[nodiscard]] http::HttpReply answer(const http::HttpRequest& request) const;
  /// Answers `/livez`, `/readyz` or `/metrics` without blocking.
  void probe(const http::HttpRequest& request, http::HttpAnswer done) const;
  static void route_all(http::HttpServer& server, const http::BlockingHttpHandler& handler,
                        const http::HttpHandler& probe_handler);

  class Impl;
  std::unique_ptr<Impl> impl_;
};

/// Returns the page `/ui`, for a server that runs no node itself. The page then requests `/raft/status` from the same
/// server, which must redirect this request to a node.
[[nodiscard]] LIBRAFT_EXPORT std::string_view live_view_page();
/// Returns a reply for the path `/` that leads to `/ui`. AdminPages::serve() uses it; install() leaves `/` to you.
[[nodiscard]] LIBRAFT_EXPORT http::HttpReply redirect_to_live_view();
/// Returns the name of a role as the pages show it. Unlike to_string(), it calls a pre-candidate "candidate" too.
[[nodiscard]] LIBRAFT_EXPORT std::string_view role_word(Role role);

/// @}

}  // namespace libraft
