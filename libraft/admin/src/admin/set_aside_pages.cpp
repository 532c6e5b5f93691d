#include "admin/set_aside_pages.hpp"

#include "admin/audit.hpp"
#include "admin/change_request.hpp"
#include "admin/host_json.hpp"
#include "admin/replies.hpp"

#include <libraft/error.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace libraft::admin {

using http::error_reply;
using http::HttpReply;
using http::HttpRequest;

const std::array<SetAsidePages::Page, 5> SetAsidePages::pages{{
    {"GET", kListPath, &SetAsidePages::list, false},
    {"POST", "/raft/set-aside/backup", &SetAsidePages::begin_backup, true, "replica"},
    {"POST", "/raft/set-aside/backup/piece", &SetAsidePages::backup_piece, false, "id, offset"},
    {"DELETE", "/raft/set-aside/backup", &SetAsidePages::end_backup, false, "id"},
    {"POST", "/raft/set-aside/discard", &SetAsidePages::discard, true, "replica, force"},
}};

HttpReply SetAsidePages::answer(const HttpRequest& request) {
  bool is_path = false;
  for (const Page& page : pages) {
    is_path = is_path || page.path == request.path;
    if (page.path != request.path || page.method != request.method) continue;
    const bool is_allowed = request.method == "GET" || may_change(options_, request);
    if (is_allowed && !page.is_audited) return answer_if_understood(page, request);
    const AuditedAction action(options_.audit_logger, request);
    HttpReply reply = is_allowed ? answer_if_understood(page, request) : refusal_of_change(options_, request);
    action.end(reply);
    return reply;
  }
  return no_page_reply(is_path);
}

HttpReply SetAsidePages::answer_if_understood(const Page& page, const HttpRequest& request) {
  auto refused = request.method == "GET" ? std::nullopt : refusal_of_unknown(request, page.parameters, Body::none);
  return refused ? *std::move(refused) : (this->*page.answer)(request);
}

HttpReply SetAsidePages::list(const HttpRequest& request) {
  const auto offset = whole_number(request.parameter("offset", "0"));
  if (!offset) return error_reply(400, "bad_query", "The offset must be a whole number.");
  return http::json_reply(200, HostJson(host_, labels_, options_.url_of).set_aside(*offset));
}

HttpReply SetAsidePages::begin_backup(const HttpRequest& request) {
  return downloads_.begin(request, [&]() -> std::variant<Backup, HttpReply> {
    const std::string id = request.parameter("replica");
    std::string reason;
    auto backup = host_.back_up_set_aside(id, &reason);
    if (!backup) return failure_of(id, backup.error(), std::move(reason));
    return *std::move(backup);
  });
}

HttpReply SetAsidePages::discard(const HttpRequest& request) {
  const std::string id = request.parameter("replica");
  const std::string force = request.parameter("force", "false");
  if (force != "true" && force != "false") return error_reply(400, "bad_query", "`force` must be true or false.");
  std::string reason;
  const std::error_code error =
      force == "true" ? host_.force_discard_set_aside(id, &reason) : host_.discard_set_aside(id, &reason);
  if (error) return failure_of(id, error, std::move(reason));
  return http::json_reply(200, R"({"ok":true})");
}

HttpReply SetAsidePages::failure_of(std::string_view id, std::error_code error, std::string reason) const {
  const std::string message = sentence_of(reason.empty() ? error.message() : std::move(reason));
  if (error == errc::stopped || error == errc::interrupted) return error_reply(503, "unavailable", message);
  const std::vector<SetAsideReplica> replicas = host_.set_aside();
  const auto is_meant = [id](const SetAsideReplica& replica) { return replica.id == id; };
  if (error != errc::invalid_argument || std::any_of(replicas.begin(), replicas.end(), is_meant)) {
    return error_reply(409, "impossible", message);
  }
  return error_reply(
      404, "no_replica",
      fmt::format("Host {} has set no replica {} aside.", labels_.text(host_.id()), http::in_quotes(id)));
}

}  // namespace libraft::admin
