#include "admin/replies.hpp"

#include "base/peer_address.hpp"
#include "http/router.hpp"

#include <libraft/http/typed_input.hpp>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

namespace libraft::admin {

using http::HttpReply;
using http::HttpRequest;

namespace {

/// Returns an empty string if `place` is invalid, or if the sum is no port.
std::string with_port_plus(std::int64_t offset, std::string_view place) {
  if (offset == 0) return std::string(place);
  std::string why;
  std::optional<http::NodeUrl> url = http::parse_node_url("http://" + std::string(place), why);
  if (!url || url->port + offset < 1 || url->port + offset > UINT16_MAX) return {};
  url->port = static_cast<std::uint16_t>(url->port + offset);
  return url->authority();
}

/// Returns the host of a URL, without a dot at its end. Behind a proxy, the URL of a member may have a path.
std::optional<std::string> name_in(std::string_view text) {
  const std::size_t scheme = text.find("://");
  if (scheme == std::string_view::npos) return std::nullopt;
  std::string why;
  std::optional<http::NodeUrl> url = http::parse_node_url(text.substr(0, text.find('/', scheme + 3)), why);
  if (url && url->host.ends_with('.')) url->host.pop_back();
  return url ? std::optional(std::move(url->host)) : std::nullopt;
}

bool is_loopback_name(std::string_view name) {
  return name == "localhost" || name.ends_with(".localhost") || name == "::1" ||
         (name.starts_with("127.") && http::is_ip_address(name));
}

}  // namespace

HttpReply text_reply(int status, std::string text) {
  HttpReply reply = http::json_reply(status, std::move(text));
  reply.content_type = "text/plain; charset=utf-8";
  return reply;
}

HttpReply html_reply(std::string page) {
  HttpReply reply = text_reply(200, std::move(page));
  reply.content_type = "text/html; charset=utf-8";
  reply.headers.emplace_back("Content-Security-Policy",
                             "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src "
                             "*; frame-ancestors 'none'");
  return reply;
}

bool is_name_of_member(std::string_view name, const std::vector<Peer>& members, const AdminOptions& options) {
  return std::ranges::any_of(members, [&](const Peer& member) { return name_in(options.url_of(member)) == name; });
}

HttpReply readable_by_live_view(HttpReply reply, const HttpRequest& request,
                                const std::function<bool(std::string_view)>& is_member) {
  reply.headers.emplace_back("Vary", "Origin");
  const std::optional<std::string> name = name_in(request.origin);
  if (name && (request.is_origin_known || is_loopback_name(*name) || is_member(*name)))
    reply.headers.emplace_back("Access-Control-Allow-Origin", request.origin);
  return reply;
}

HttpReply health_reply(std::string_view name, const std::vector<Check>& checks, bool is_verbose) {
  std::string lines;
  const bool is_fine = all_pass(checks);
  for (const Check& check : checks) {
    lines += check.problem.empty() ? "[+]" + check.name + " ok\n"
                                   : "[-]" + check.name + " failed: " + http::printable(check.problem) + "\n";
  }
  if (is_fine && !is_verbose) return text_reply(200, "ok\n");
  return text_reply(is_fine ? 200 : 503, lines + std::string(name) + " check " + (is_fine ? "passed\n" : "failed\n"));
}

bool is_verbose(const HttpRequest& request) {
  return request.query.contains("verbose");
}

bool is_probe(std::string_view path) {
  return path == "/livez" || path == "/readyz" || path == "/metrics";
}

HttpReply metrics_reply(std::string text) {
  HttpReply reply = text_reply(200, std::move(text));
  reply.content_type = "text/plain; version=0.0.4; charset=utf-8";
  return reply;
}

HttpReply no_page_reply(bool is_path) {
  return is_path ? http::error_reply(405, "method_not_allowed", "This endpoint does not support this method.")
                 : http::error_reply(404, "not_found", "This endpoint does not exist.");
}

HttpReply no_group_reply() {
  return http::error_reply(404, "no_group", "This node is not a member of this group.");
}

bool may_change(const AdminOptions& options, const HttpRequest& request) {
  if (request.client.is_read_only) return false;
  return options.changes == AdminChanges::everyone || (options.changes == AdminChanges::local_only && request.is_local);
}

HttpReply refusal_of_change(const AdminOptions& options, const HttpRequest& request) {
  if (request.client.is_read_only) return http::refuse_read_only();
  return options.changes == AdminChanges::nobody
             ? http::error_reply(403, "read_only", "These admin endpoints do not change the cluster.")
             : http::error_reply(403, "not_local", "Changes are accepted only from the machine of this node.");
}

std::string sentence_of(std::string phrase) {
  if (!phrase.empty() && phrase[0] >= 'a' && phrase[0] <= 'z') phrase[0] = static_cast<char>(phrase[0] - 'a' + 'A');
  if (!phrase.empty() && !phrase.ends_with('.')) phrase += '.';
  return http::printable(phrase);
}

std::optional<std::uint64_t> whole_number(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

AdminOptions with_defaults(AdminOptions options) {
  if (!options.url_of) {
    options.url_of = [offset = options.port_offset](const Peer& peer) {
      if (peer.address.find("://") != std::string::npos) return peer.address;
      const std::string place = with_port_plus(offset, base::without_name(peer.address));
      return place.empty() ? std::string() : "http://" + place;
    };
  }
  if (!options.address_of) {
    options.address_of = [offset = std::int64_t{options.port_offset}](const std::string&, const std::string& url) {
      const std::size_t scheme = url.find("://");
      return with_port_plus(-offset, scheme == std::string::npos ? url : url.substr(scheme + 3));
    };
  }
  return options;
}

}  // namespace libraft::admin
