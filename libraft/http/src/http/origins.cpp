// The origins of web pages that may use an HttpServer.
#include "http/origins.hpp"

#include <libraft/http/http_server.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::http {

std::optional<std::vector<NodeUrl>> parse_origins(std::string_view list, std::string& why) {
  std::vector<NodeUrl> origins;
  for (const std::string& element : split_list(list)) {
    std::string problem = "has a wildcard";
    auto origin = element.find('*') == std::string_view::npos ? parse_node_url(element, problem) : std::nullopt;
    if (!origin) {
      why = fmt::format("\"{}\" {}. Write each origin as https://host[:port] or http://host[:port].", element, problem);
      return std::nullopt;
    }
    origins.push_back(*std::move(origin));
  }
  return origins;
}

bool is_allowed_origin(std::string_view origin, const std::vector<NodeUrl>& allowed) {
  std::string ignored;
  const auto url = parse_node_url(origin, ignored);
  return url && std::find(allowed.begin(), allowed.end(), *url) != allowed.end();
}

bool is_origin_known(const HttpHead& head, const std::vector<NodeUrl>& allowed) {
  if (head.origin.empty()) return false;
  std::string ignored;
  const auto url = parse_node_url(head.origin, ignored);
  return url && (std::ranges::find(allowed, *url) != allowed.end() ||
                 name_in_host(url->authority()) == name_in_host(head.host));
}

std::string name_in_host(std::string_view host) {
  std::string name =
      in_lower_case(host.starts_with('[') ? host.substr(1, host.find(']') - 1) : host.substr(0, host.find(':')));
  if (name.ends_with('.')) name.pop_back();
  return name;
}

bool is_foreign_name(const std::string& name, const std::vector<NodeUrl>& allowed) {
  if (!name.contains('.') || name.ends_with(".localhost") || is_ip_address(name)) return false;
  return std::ranges::none_of(allowed,
                              [&name](const NodeUrl& url) { return url.host == name || url.host == name + '.'; });
}

}  // namespace libraft::http
