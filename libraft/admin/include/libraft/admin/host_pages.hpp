// HostPages: pages about a host of many groups, for any HTTP server.
#pragma once

#include <libraft/admin/admin_pages.hpp>
#include <libraft/export.hpp>
#include <libraft/group_host.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <memory>
#include <string_view>

namespace libraft {

/// @addtogroup admin
/// @{

/// Pages about a GroupHost, for administrators, monitoring and tools. Use them like AdminPages.
///
/// | page | shows |
/// |---|---|
/// | `/ui` | the hosts and a map of all groups, for a browser; it reads `/raft/overview` |
/// | `/raft/groups` | a summary of all groups, and the unhealthy ones |
/// | `/raft/replicas` | the progress of each group on this host |
/// | `/raft/placement` | the hosts and the groups of the Placement; the paths below it carry out its operations |
/// | `/raft/set-aside` | the replicas that are set aside; the paths below it save and discard them |
/// | `/raft/accept-loss` | calls GroupHost::accept_loss |
/// | `/raft/options`, `/raft/attributes` | the same as for a single node, but for all groups |
/// | `/metrics` | sums over all groups for Prometheus, without a series for each group |
/// | `/livez` | 200 unless all groups have failed, or a worker is stuck |
/// | `/readyz` | 200 unless a log hangs, the host lacks its groups or is contradicted, or no group has a leader |
/// | any page of AdminPages, with `?group=7` | the same as for a single node |
///
/// docs/reference/admin_endpoints.md describes them.
///
/// @warning The pages have no login. Before you set AdminOptions::changes, make sure that only administrators can reach
/// them.
///
/// **Thread safety.** As for AdminPages.
class LIBRAFT_EXPORT HostPages {
 public:
  explicit HostPages(GroupHost& host, AdminOptions options = {});  ///< `host` must outlive the pages
  ~HostPages();
  HostPages(const HostPages&) = delete;
  HostPages& operator=(const HostPages&) = delete;

  /// Answers a request, as AdminPages::respond does.
  [[nodiscard]] http::HttpReply respond(std::string_view method, std::string_view path, std::string_view query = {},
                                        std::string_view body = {}, bool is_local = false,
                                        std::string_view origin = {}) const;
  /// Adds the pages to `server`, which must stop before the pages are destroyed.
  void install(http::HttpServer& server) const;
  /// Serves the pages on a port of their own, as AdminPages::serve does.
  [[nodiscard]] Result<std::uint16_t> serve(http::HttpServerOptions options);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

/// @}

}  // namespace libraft
