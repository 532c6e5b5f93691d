#include <libraft/admin/host_pages.hpp>

#include "admin/attribute_pages.hpp"
#include "admin/audit.hpp"
#include "admin/change_request.hpp"
#include "admin/host_json.hpp"
#include "admin/labels.hpp"
#include "admin/metrics_text.hpp"
#include "admin/option_pages.hpp"
#include "admin/placement_pages.hpp"
#include "admin/replies.hpp"
#include "admin/set_aside_pages.hpp"
#include "http/blocking.hpp"
#include "http/query.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

namespace libraft {

class HostPages::Impl {
 public:
  using Reply = http::HttpReply;
  using Request = http::HttpRequest;

  static constexpr std::string_view kSummaryPath = "/raft/groups";
  static constexpr std::string_view kReplicasPath = "/raft/replicas";
  static constexpr std::array kHostPaths{kSummaryPath, kReplicasPath, std::string_view("/raft/overview")};

  Impl(GroupHost& host, AdminOptions options) : host_(host), options_(with_logger_of(host, std::move(options))) {}

  [[nodiscard]] Reply answer(const Request& request) {
    forget_idle_backups();
    set_aside_.end_idle_backups();
    const std::string_view path = request.path;
    if (std::find(kHostPaths.begin(), kHostPaths.end(), path) != kHostPaths.end()) return host_reply(request);
    if (path.starts_with(admin::PlacementPages::kStatusPath)) return placement_.answer(request);
    if (path.starts_with(admin::SetAsidePages::kListPath)) return set_aside_.answer(request);
    if (request.query.contains("group")) return answer_for_group(request);
    if (path == "/raft/problems" && request.method == "GET")
      return for_live_view(request, http::json_reply(200, admin::HostJson(host_, labels_, options_.url_of).problems()));
    if (path == "/raft/options" || path == "/raft/attributes" || path == "/raft/accept-loss")
      return answer_for_all_groups(request);
    if (path != "/ui" && !admin::is_probe(path)) {
      if (!path.starts_with("/raft/") && path != "/explain") return admin::no_page_reply(false);
      return http::error_reply(400, "needs_group", "This node hosts many groups. Name one, as in ?group=1.");
    }
    if (request.method != "GET") return admin::no_page_reply(true);
    if (path == "/ui") return admin::html_reply(std::string(admin::host_view_page()));
    const HostSummary summary = host_.summary();
    if (path == "/metrics")
      return for_live_view(request, admin::metrics_reply(admin::metrics_text(host_.id(), summary, labels_)));
    const auto checks =
        path == "/readyz" ? admin::ready_checks(host_.id(), summary) : admin::live_checks(host_.id(), summary);
    return admin::health_reply(path.substr(1), checks, admin::is_verbose(request));
  }

  /// Does not block. Of all probes, only those of one group may have to wait.
  void probe(const Request& request, http::HttpAnswer done) {
    std::shared_ptr<RaftNode> node = request.query.contains("group") ? host_.group(group_of(request)) : nullptr;
    if (!node) return done(request.query.contains("group") ? refusal_of_group(request) : answer(request));
    const auto group = std::make_shared<GroupPages>(std::move(node), options_);
    group->pages.probe(request, [group, done = std::move(done)](Reply reply) { done(std::move(reply)); });
  }

  /// Returns true if the pages of a host of this cluster have this name or address.
  [[nodiscard]] bool is_member(std::string_view name) const {
    if (admin::is_name_of_member(name, host_.members(), options_)) return true;  // a summary visits all groups
    std::vector<Peer> hosts;
    const HostSummary summary = host_.summary();
    hosts.reserve(summary.hosts.size());
    for (const auto& [id, address] : summary.hosts) hosts.push_back({id, address});
    return admin::is_name_of_member(name, hosts, options_);
  }

  [[nodiscard]] http::HttpServer& open_server(http::HttpServerOptions options) {
    return server_.emplace(std::move(options));
  }

 private:
  using Time = std::chrono::steady_clock::time_point;

  /// As long as the pages of a node keep a backup that nobody fetches.
  static constexpr std::chrono::seconds kBackupIdleMax{60};

  struct GroupPages {
    GroupPages(std::shared_ptr<RaftNode> of, const AdminOptions& options)
        : node(std::move(of)), pages(*node, options) {}

    const std::shared_ptr<RaftNode> node;
    const AdminPages pages;
  };
  struct Kept {
    std::shared_ptr<GroupPages> pages;
    Time used_at;
  };

  /// The logger of a group leaves out lines.
  [[nodiscard]] static AdminOptions with_logger_of(const GroupHost& host, AdminOptions options) {
    if (!options.audit_logger) options.audit_logger = host.logger();
    return admin::with_defaults(std::move(options));
  }

  [[nodiscard]] Reply for_live_view(const Request& request, Reply reply) const {
    return admin::readable_by_live_view(std::move(reply), request,
                                        [this](std::string_view name) { return is_member(name); });
  }

  [[nodiscard]] static GroupId group_of(const Request& request) {
    return {admin::whole_number(request.parameter("group")).value_or(0)};
  }
  [[nodiscard]] static Reply refusal_of_group(const Request& request) {
    if (group_of(request) != GroupId{}) return admin::no_group_reply();
    return http::error_reply(400, "bad_group", "The group must be a number from 1 on.");
  }

  [[nodiscard]] Reply answer_for_group(const Request& request) {
    const GroupId group = group_of(request);
    std::shared_ptr<RaftNode> node = host_.group(group);
    if (!node) return refusal_of_group(request);
    if (!request.path.starts_with("/raft/backup")) return GroupPages(std::move(node), options_).pages.answer(request);
    // The pieces of a backup need the pages that began it.
    std::shared_ptr<GroupPages> pages = std::make_shared<GroupPages>(node, options_);
    std::shared_ptr<GroupPages> outdated;  // ends without the lock
    {
      const std::lock_guard lock(mutex_);
      Kept& kept = backups_[group];
      if (!kept.pages || kept.pages->node != node) outdated = std::exchange(kept.pages, pages);
      pages = kept.pages;
      kept.used_at = Time::max();  // a snapshot may take long
    }
    Reply reply = pages->pages.answer(request);
    const std::lock_guard lock(mutex_);
    if (const auto kept = backups_.find(group); kept != backups_.end()) {
      kept->second.used_at = std::chrono::steady_clock::now();
    }
    return reply;
  }

  [[nodiscard]] Reply answer_for_all_groups(const Request& request) const {
    if (request.method == "GET" && request.path == "/raft/options")
      return admin::options_reply(host_.summary().options);
    if (request.method != "POST") return admin::no_page_reply(true);
    const admin::AuditedAction action(options_.audit_logger, request);
    Reply reply =
        admin::may_change(options_, request) ? change_all_groups(request) : admin::refusal_of_change(options_, request);
    action.end(reply);
    return reply;
  }

  [[nodiscard]] Reply change_all_groups(const Request& request) const {
    const bool accepts_loss = request.path == "/raft/accept-loss";
    const admin::Body body = accepts_loss ? admin::Body::none : admin::Body::fields;
    if (auto refused = admin::refusal_of_unknown(request, "group", body)) return *std::move(refused);
    if (accepts_loss) {
      host_.accept_loss();
      return http::json_reply(200, R"({"ok":true})");
    }
    if (request.path == "/raft/attributes") return admin::update_member(host_, labels_, options_, request);
    return admin::change_options(
        request, [this](const LiveOptions& change, std::string* reason) { return host_.set_options(change, reason); },
        [this] { return host_.summary().options; });
  }

  void forget_idle_backups() {
    const Time idle_since = std::chrono::steady_clock::now() - kBackupIdleMax;
    std::vector<std::shared_ptr<GroupPages>> idle;
    {
      const std::lock_guard lock(mutex_);
      idle.reserve(backups_.size());
      for (auto& [group, kept] : backups_) {
        if (kept.used_at < idle_since) idle.push_back(std::move(kept.pages));
      }
      std::erase_if(backups_, [](const auto& kept) { return !kept.second.pages; });
    }
    // A probe calls this, and it may take long to close a large file.
    if (!idle.empty()) http::try_blocking([&idle] { idle.clear(); });
  }

  /// Answers for one of kHostPaths.
  [[nodiscard]] Reply host_reply(const Request& request) const {
    if (request.method != "GET") return admin::no_page_reply(true);
    const auto limit = admin::whole_number(request.parameter("limit", "100"));
    const auto after = admin::whole_number(request.parameter("after", "0"));
    if (!limit || !after) return http::error_reply(400, "bad_query", "The limit and after must be whole numbers.");
    const admin::HostJson json(host_, labels_, options_.url_of);
    if (request.path == kReplicasPath) return http::json_reply(200, json.replicas({*after}));
    return for_live_view(request, http::json_reply(200, request.path == kSummaryPath ? json.summary({*after}, *limit)
                                                                                     : json.overview()));
  }

  GroupHost& host_;
  const AdminOptions options_;
  const admin::Labels labels_{options_.names.get()};
  const admin::PlacementPages placement_{host_, labels_, options_};
  admin::SetAsidePages set_aside_{host_, labels_, options_};
  std::mutex mutex_;
  std::map<GroupId, Kept> backups_;         // guarded by mutex_
  std::optional<http::HttpServer> server_;  // of serve(); destroyed first, because it uses the rest
};

HostPages::HostPages(GroupHost& host, AdminOptions options) : impl_(std::make_unique<Impl>(host, std::move(options))) {}
HostPages::~HostPages() = default;

http::HttpReply HostPages::respond(std::string_view method, std::string_view path, std::string_view query,
                                   std::string_view body, bool is_local, std::string_view origin) const {
  auto parameters = http::parse_query(query);
  if (!parameters) return http::error_reply(400, "bad_query", "The query is malformed.");
  return impl_->answer({.method = method == "HEAD" ? "GET" : method,
                        .path = path,
                        .query = *std::move(parameters),
                        .body = body,
                        .is_local = is_local,
                        .origin = origin});
}

void HostPages::install(http::HttpServer& server) const {
  const http::BlockingHttpHandler handler = [impl = impl_.get()](const http::HttpRequest& request) {
    return impl->answer(request);
  };
  const auto probe = [impl = impl_.get()](const http::HttpRequest& request, http::HttpAnswer done) {
    impl->probe(request, std::move(done));
  };
  AdminPages::route_all(server, handler, probe);
  server.set_own_names([impl = impl_.get()](std::string_view name) { return impl->is_member(name); });
  // The pages refuse the changes themselves, so that the audit log has the attempt.
  const auto route = [&](const char* method, std::string_view path) {
    server.route(method, std::string(path), handler);
    server.allow_read_only(method, std::string(path));
  };
  for (const std::string_view path : Impl::kHostPaths) route("GET", path);
  route("GET", admin::PlacementPages::kStatusPath);
  for (const auto& change : admin::PlacementPages::changes) route("POST", change.path);
  for (const auto& page : admin::SetAsidePages::pages) route(page.method, page.path);
}

Result<std::uint16_t> HostPages::serve(http::HttpServerOptions options) {
  http::HttpServer& server = impl_->open_server(std::move(options));
  install(server);
  server.route("GET", "/", [](const http::HttpRequest&) { return redirect_to_live_view(); });
  server.allow_read_only("GET", "/");
  if (const auto error = server.start()) return error;
  return server.port();
}

}  // namespace libraft
