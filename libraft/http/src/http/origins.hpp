// The names under which a server without TLS hands out data.
#pragma once

#include <libraft/http/url.hpp>

#include <string_view>
#include <vector>

namespace libraft::http {

/// Returns true if `host`, the header Host of a request, has a domain name that none of `allowed` has.
///
/// The owner of that name can point it to this server (DNS rebinding). A browser then lets the owner's pages read the
/// replies, and sends no Origin. Nobody owns an IP address, a name below localhost or a name without a dot in this way.
[[nodiscard]] bool is_foreign_host(std::string_view host, const std::vector<NodeUrl>& allowed);

}  // namespace libraft::http
