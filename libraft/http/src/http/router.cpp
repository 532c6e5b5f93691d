#include "http/router.hpp"

#include "http/query.hpp"
#include "tls/refusals.hpp"

#include <utility>

namespace libraft::http {
namespace {

struct Target {
  std::string_view path;
  std::string_view query;
};

/// Splits "/get?key=k".
Target split_target(std::string_view target) {
  const std::size_t mark = target.find('?');
  if (mark == std::string_view::npos) return {target, {}};
  return {target.substr(0, mark), target.substr(mark + 1)};
}

std::string_view method_of(const HttpHead& head) {
  return head.method == "HEAD" ? std::string_view("GET") : head.method;
}

}  // namespace

HttpReply refuse_read_only() {
  tls::count(tls::Refusal::read_only);
  return error_reply(
      403, "read_only_certificate",
      "The client certificate is read-only: it allows monitoring, but no changes and no access to data.");
}

void Router::add(std::string method, std::string path, Route route) {
  paths_[std::move(path)][std::move(method)] = std::move(route);
}

bool Router::has_priority(const HttpHead& head) const {
  const auto path = paths_.find(split_target(head.target).path);
  if (path == paths_.end()) return false;
  const auto method = path->second.find(method_of(head));
  return method != path->second.end() && method->second.has_priority;
}

bool Router::may_leak(const HttpHead& head, std::string_view name) const {
  if (method_of(head) != "GET") return false;
  const std::string_view path = split_target(head.target).path;
  if (!read_only_.contains({"GET", std::string(path)})) return true;
  // Some probes send the headers of a browser.
  if (!head.is_from_browser || path == "/livez" || path == "/readyz") return false;
  return !is_own_name_ || !is_own_name_(name);
}

void Router::handle(const HttpHead& head, std::string_view body, bool is_local, bool is_origin_known,
                    HttpAnswer answer) const {
  const Target target = split_target(head.target);
  const auto path = paths_.find(target.path);
  if (path == paths_.end()) return answer(error_reply(404, "not_found", "This path does not exist on this port."));
  const Methods& methods = path->second;
  const auto method = methods.find(method_of(head));
  if (method == methods.end()) return answer(method_refused(methods));
  if (head.client->is_read_only && !read_only_.contains({method->first, path->first})) {
    return answer(refuse_read_only());
  }
  auto query = parse_query(target.query);
  if (!query) {
    return answer(error_reply(
        400, "bad_query",
        "The query is malformed: a percent escape is broken, the text is not UTF-8, or a name is repeated."));
  }
  method->second.handler({method->first, target.path, *std::move(query), body, is_local, head.text, *head.client,
                          head.connection, head.origin, is_origin_known},
                         std::move(answer));
}

HttpReply Router::method_refused(const Methods& methods) {
  HttpReply reply = error_reply(405, "method_not_allowed",
                                "This path does not support this method. The Allow header lists the supported ones.");
  std::string allowed;
  for (const auto& [name, route] : methods) {
    allowed += (allowed.empty() ? "" : ", ") + name;
    if (name == "GET") allowed += ", HEAD";
  }
  reply.headers.emplace_back("Allow", std::move(allowed));
  return reply;
}

}  // namespace libraft::http
