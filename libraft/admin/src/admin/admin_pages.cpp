#include <libraft/admin/admin_pages.hpp>

#include "admin/attribute_pages.hpp"
#include "admin/audit.hpp"
#include "admin/change_request.hpp"
#include "admin/diagnosis.hpp"
#include "admin/downloads.hpp"
#include "admin/explain.hpp"
#include "admin/health.hpp"
#include "admin/member_changes.hpp"
#include "admin/metrics_text.hpp"
#include "admin/node_json.hpp"
#include "admin/option_pages.hpp"
#include "admin/replies.hpp"
#include "http/query.hpp"
#include "http/router.hpp"
#include "platform/condition.hpp"

#include <libraft/error.hpp>
#include <libraft/http/json.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace libraft {
namespace {

using admin::health_reply;
using admin::text_reply;
using http::error_reply;
using http::HttpReply;
using http::HttpRequest;

}  // namespace

class AdminPages::Impl {
 public:
  Impl(RaftNode& node, AdminOptions options) : node_(node), options_(admin::with_defaults(std::move(options))) {}

  struct Page {
    std::string_view method;
    std::string_view path;
    HttpReply (Impl::*answer)(const HttpRequest&) const;
    admin::Body body = admin::Body::none;
    const char* parameters = "group, cluster";  ///< of the query; a GET may have any
  };
  static constexpr std::size_t kPages = 22;
  static const std::array<Page, kPages> pages;

  [[nodiscard]] HttpReply answer(const Page& page, const HttpRequest& request) const {
    // The request that begins a backup stands for its pieces.
    const bool is_part = page.path == "/raft/backup/piece" || (page.path == "/raft/backup" && page.method == "DELETE");
    if (page.method == "GET" || (is_part && may_change(request))) return answer_if_allowed(page, request);
    const admin::AuditedAction action(options_.audit_logger ? options_.audit_logger : node_.logger(), request);
    HttpReply reply = answer_if_allowed(page, request);
    action.end(reply);
    return reply;
  }

  [[nodiscard]] HttpReply answer_if_allowed(const Page& page, const HttpRequest& request) const {
    downloads_.end_idle();
    if (auto refused = refusal_of_others(request)) return *std::move(refused);
    if (page.method == "GET") return (this->*page.answer)(request);
    if (!may_change(request)) return admin::refusal_of_change(options_, request);
    if (auto refused = admin::refusal_of_unknown(request, page.parameters, page.body)) return *std::move(refused);
    return (this->*page.answer)(request);
  }

  /// As readyz(), but needs no thread while it waits.
  void async_readyz(const HttpRequest& request, http::HttpAnswer done) const {
    if (auto refused = refusal_of_others(request)) return done(*std::move(refused));
    const bool is_verbose = admin::is_verbose(request);
    std::vector<admin::Check> checks = admin::ready_checks(node_.status());
    if (!admin::all_pass(checks)) return done(readiness(std::move(checks), is_verbose));
    node_.async_read_index(read_of_readyz(), [this, checks = std::move(checks), is_verbose, done = std::move(done)](
                                                 std::error_code error, LogIndex) mutable {
      checks.push_back(admin::data_check(error));
      done(readiness(std::move(checks), is_verbose));
    });
  }

  /// Returns true if the pages of a member have this name or address.
  [[nodiscard]] bool is_member(std::string_view name) const {
    const Status status = node_.status();
    const Configuration& members = status.configuration;
    return std::ranges::any_of(
        std::array{&members.voters, &members.outgoing_voters, &members.learners, &status.moved},
        [&](const std::vector<Peer>* peers) { return admin::is_name_of_member(name, *peers, options_); });
  }

  [[nodiscard]] http::HttpServer& open_server(http::HttpServerOptions options) {
    return server_.emplace(std::move(options));
  }

 private:
  /// Returns an error if the request is meant for another group or cluster.
  [[nodiscard]] std::optional<HttpReply> refusal_of_others(const HttpRequest& request) const {
    if (const auto named = request.query.find("group"); named != request.query.end()) {
      if (admin::whole_number(named->second) != node_.status().identity.group.value) return admin::no_group_reply();
    }
    if (const auto named = request.query.find("cluster"); named != request.query.end()) {
      const std::string own = admin::hex_text(node_.status().identity.cluster.value);
      if (named->second != own)
        return error_reply(409, "other_cluster", "This node belongs to the cluster " + own + ".");
    }
    return std::nullopt;
  }
  [[nodiscard]] bool may_change(const HttpRequest& request) const { return admin::may_change(options_, request); }
  [[nodiscard]] HttpReply for_live_view(const HttpRequest& request, HttpReply reply) const {
    return admin::readable_by_live_view(std::move(reply), request,
                                        [this](std::string_view name) { return is_member(name); });
  }
  [[nodiscard]] HttpReply metrics(const HttpRequest& request) const {
    return for_live_view(request, admin::metrics_reply(admin::metrics_text(node_.status(), node_.metrics(), labels_)));
  }
  [[nodiscard]] HttpReply livez(const HttpRequest& request) const {
    return health_reply("livez", admin::live_checks(node_.status()), admin::is_verbose(request));
  }
  [[nodiscard]] HttpReply readyz(const HttpRequest& request) const {
    std::vector<admin::Check> checks = admin::ready_checks(node_.status());
    if (admin::all_pass(checks)) checks.push_back(admin::data_check(node_.read_index(read_of_readyz()).error()));
    return readiness(std::move(checks), admin::is_verbose(request));
  }
  [[nodiscard]] HttpReply explain(const HttpRequest& request) const {
    std::optional<LogIndex> entry;
    if (const auto text = request.query.find("entry"); text != request.query.end()) {
      const char* const end = text->second.data() + text->second.size();
      const auto [at, error] = std::from_chars(text->second.data(), end, entry.emplace().value);
      if (error != std::errc() || at != end || *entry == LogIndex{}) {
        return error_reply(400, "bad_entry", "The entry must be a number from 1 on.");
      }
    }
    const Status status = node_.status();
    const std::string lines =
        request.query.contains("brief") ? "" : admin::Diagnosis(status, node_.metrics(), labels_).lines();
    return for_live_view(request, text_reply(200, lines + admin::explain(status, labels_, entry)));
  }
  [[nodiscard]] HttpReply problems(const HttpRequest& request) const {
    return for_live_view(request,
                         http::json_reply(200, admin::problems_json(node_.status(), node_.metrics(), labels_)));
  }
  [[nodiscard]] HttpReply status(const HttpRequest& request) const {
    const Status status = node_.status();
    if (status.state == NodeState::created || status.state == NodeState::starting) {  // the status is empty until then
      if (status.impairment == Impairment::no_space)
        return error_reply(503, "starting", "This node cannot start, because its volume is full. It waits for room.");
      return error_reply(503, "starting", "This node is still reading its data. Retry in a moment.");
    }
    return for_live_view(request, http::json_reply(200, admin::status_json(status, node_.metrics(), labels_,
                                                                           options_.url_of, downloads_.work())));
  }
  [[nodiscard]] HttpReply ui(const HttpRequest& request) const {
    std::string page(live_view_page());
    constexpr std::string_view kBody = "<body>";
    if (may_change(request)) page.replace(page.find(kBody), kBody.size(), "<body data-changes>");
    return admin::html_reply(std::move(page));
  }
  [[nodiscard]] HttpReply members(const HttpRequest&) const { return changes_.list(); }
  [[nodiscard]] HttpReply add(const HttpRequest& request) const { return changes_.add(request); }
  [[nodiscard]] HttpReply remove(const HttpRequest& request) const { return changes_.remove(request); }
  [[nodiscard]] HttpReply cancel(const HttpRequest&) const { return changes_.cancel(); }
  [[nodiscard]] HttpReply transfer(const HttpRequest& request) const { return changes_.transfer(request); }
  [[nodiscard]] HttpReply update(const HttpRequest& request) const {
    return admin::update_member(node_, labels_, options_, request);
  }
  [[nodiscard]] HttpReply options(const HttpRequest&) const { return admin::options_reply(node_.status().options); }
  [[nodiscard]] HttpReply set_options(const HttpRequest& request) const {
    return admin::change_options(
        request, [this](const LiveOptions& change, std::string* reason) { return node_.set_options(change, reason); },
        [this] { return node_.status().options; });
  }
  [[nodiscard]] HttpReply begin_backup(const HttpRequest& request) const { return downloads_.begin(request, node_); }
  [[nodiscard]] HttpReply backup_piece(const HttpRequest& request) const { return downloads_.piece(request); }
  [[nodiscard]] HttpReply end_backup(const HttpRequest& request) const { return downloads_.end(request); }
  [[nodiscard]] HttpReply snapshot(const HttpRequest&) const {
    // The snapshot goes on after the reply. A short timeout would make it hurry, at the expense of the clients.
    const auto saved = std::make_shared<std::promise<Result<LogId>>>();
    std::future<Result<LogId>> result = saved->get_future();
    node_.async_snapshot(
        std::max<Duration>(options_.timeout, std::chrono::minutes(10)),
        [saved](std::error_code error, LogId id) { saved->set_value(error ? Result<LogId>(error) : id); });
    const Result<LogId> last =
        platform::is_ready_within(result, options_.timeout) ? result.get() : Result<LogId>(errc::timeout);
    if (!last && last.error() != errc::timeout) {
      return error_reply(503, "unavailable", "There is no new snapshot: " + last.error().message() + ".");
    }
    http::json::Writer out;
    out.begin_object().member("ok", true);
    out.member("snapshotIndex", (last ? *last : node_.status().snapshot).index.value).end_object();
    return http::json_reply(last ? 200 : 202, out.take().value_or("{}"));
  }
  [[nodiscard]] HttpReply verify(const HttpRequest&) const {
    // The leader gives up on a lagging member by itself, but a digest of a large state takes time.
    const auto result = node_.verify(std::max<Duration>(options_.timeout, std::chrono::minutes(1)));
    if (result) return http::json_reply(200, admin::verification_json(*result, labels_));
    if (result.error() == errc::not_leader) {
      return http::json_reply(409, admin::not_leader_json(node_.status(), labels_, options_.url_of));
    }
    return error_reply(503, "unavailable", "The replicas were not compared: " + result.error().message() + ".");
  }
  [[nodiscard]] HttpReply accept_loss(const HttpRequest&) const {
    node_.accept_loss();
    return http::json_reply(200, R"({"ok":true})");
  }
  [[nodiscard]] HttpReply forget_clients(const HttpRequest&) const {
    const auto done = node_.forget_expired_clients(options_.timeout);
    if (!done) return error_reply(done.error());
    http::json::Writer out;
    out.begin_object().member("ok", true).member("index", done->index.value).end_object();
    return http::json_reply(200, out.take().value_or("{}"));
  }

  /// Only a linearizable read shows whether the node has everything that the cluster has acknowledged.
  [[nodiscard]] ReadOptions read_of_readyz() const {
    ReadOptions options;
    options.timeout = std::min<Duration>(options_.timeout, std::chrono::seconds(1));
    return options;
  }
  /// Call it after the read. The node then knows all members that were committed before the request.
  [[nodiscard]] HttpReply readiness(std::vector<admin::Check> checks, bool is_verbose) const {
    checks.push_back({"vote", admin::problem_of_vote(node_.status())});
    return health_reply("readyz", checks, is_verbose);
  }

  RaftNode& node_;
  const AdminOptions options_;
  const admin::Labels labels_{options_.names.get()};
  const admin::MemberChanges changes_{node_, labels_, options_};
  mutable admin::Downloads downloads_;
  std::optional<http::HttpServer> server_;  // of serve(); destroyed first, because it uses the rest
};

const std::array<AdminPages::Impl::Page, AdminPages::Impl::kPages> AdminPages::Impl::pages{{
    {"GET", "/metrics", &Impl::metrics},
    {"GET", "/livez", &Impl::livez},
    {"GET", "/readyz", &Impl::readyz},
    {"GET", "/explain", &Impl::explain},
    {"GET", "/ui", &Impl::ui},
    {"GET", "/raft/status", &Impl::status},
    {"GET", "/raft/problems", &Impl::problems},
    {"GET", "/raft/members", &Impl::members},
    {"POST", "/raft/members", &Impl::add, admin::Body::fields},
    {"DELETE", "/raft/members", &Impl::remove, admin::Body::none, "id, group, cluster"},
    {"POST", "/raft/cancel", &Impl::cancel},
    {"POST", "/raft/transfer", &Impl::transfer, admin::Body::fields},
    {"POST", "/raft/attributes", &Impl::update, admin::Body::fields},
    {"GET", "/raft/options", &Impl::options},
    {"POST", "/raft/options", &Impl::set_options, admin::Body::fields},
    {"POST", "/raft/snapshot", &Impl::snapshot},
    {"POST", "/raft/verify", &Impl::verify},
    {"POST", "/raft/forget-clients", &Impl::forget_clients},
    {"POST", "/raft/accept-loss", &Impl::accept_loss},
    {"POST", "/raft/backup", &Impl::begin_backup, admin::Body::none, "consistency, group, cluster"},
    {"POST", "/raft/backup/piece", &Impl::backup_piece, admin::Body::none, "id, offset, group, cluster"},
    {"DELETE", "/raft/backup", &Impl::end_backup, admin::Body::none, "id, group, cluster"},
}};

AdminPages::AdminPages(RaftNode& node, AdminOptions options)
    : impl_(std::make_unique<Impl>(node, std::move(options))) {}
AdminPages::~AdminPages() = default;

HttpReply AdminPages::respond(std::string_view method, std::string_view path, std::string_view query,
                              std::string_view body, bool is_local, std::string_view origin) const {
  if (method == "HEAD") method = "GET";
  auto parameters = http::parse_query(query);
  if (!parameters) return error_reply(400, "bad_query", "The query is malformed.");
  return answer({.method = method,
                 .path = path,
                 .query = *std::move(parameters),
                 .body = body,
                 .is_local = is_local,
                 .origin = origin});
}

HttpReply AdminPages::answer(const HttpRequest& request) const {
  bool is_path = false;
  for (const Impl::Page& page : Impl::pages) {
    if (page.path != request.path) continue;
    is_path = true;
    if (page.method == request.method) return impl_->answer(page, request);
  }
  return admin::no_page_reply(is_path);
}

void AdminPages::probe(const HttpRequest& request, http::HttpAnswer done) const {
  request.path == "/readyz" ? impl_->async_readyz(request, std::move(done)) : done(answer(request));
}

void AdminPages::route_all(http::HttpServer& server, const http::BlockingHttpHandler& handler,
                           const http::HttpHandler& probe_handler) {
  for (const Impl::Page& page : Impl::pages) {
    const std::string method(page.method);
    const std::string path(page.path);
    admin::is_probe(path) ? server.route_with_priority(method, path, probe_handler)
                          : server.route(method, path, handler);
    // The pages refuse the changes themselves, so that the audit log has the attempt.
    server.allow_read_only(method, path);
  }
}

void AdminPages::install(http::HttpServer& server) const {
  route_all(
      server, [this](const HttpRequest& request) { return answer(request); },
      [this](const HttpRequest& request, http::HttpAnswer done) { probe(request, std::move(done)); });
  server.set_own_names([this](std::string_view name) { return impl_->is_member(name); });
}

HttpReply redirect_to_live_view() {
  return {307, "See ui\n", {{"Location", "ui"}}, "text/plain; charset=utf-8"};
}

Result<std::uint16_t> AdminPages::serve(http::HttpServerOptions options) {
  http::HttpServer& server = impl_->open_server(std::move(options));
  install(server);
  server.route("GET", "/", [](const HttpRequest&) { return redirect_to_live_view(); });
  server.allow_read_only("GET", "/");
  if (const auto error = server.start()) return error;
  return server.port();
}

}  // namespace libraft
