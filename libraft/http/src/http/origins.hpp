// The names under which a server without TLS hands out data.
#pragma once

#include "http/http_head.hpp"

#include <libraft/http/url.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace libraft::http {

/// Returns the name or the address in the header Host, in lower case and without a dot at its end.
[[nodiscard]] std::string name_in_host(std::string_view host);
/// Returns true if `name`, a result of name_in_host(), is a domain name that none of `allowed` has.
///
/// The owner of that name can point it to this server (DNS rebinding). A browser then lets the owner's pages read the
/// replies, and sends no Origin. Nobody owns an IP address, a name below localhost or a name without a dot in this way.
[[nodiscard]] bool is_foreign_name(const std::string& name, const std::vector<NodeUrl>& allowed);
/// See HttpRequest::is_origin_known.
[[nodiscard]] bool is_origin_known(const HttpHead& head, const std::vector<NodeUrl>& allowed);

}  // namespace libraft::http
