// Parses the query of a request.
#pragma once

#include <libraft/http/http_server.hpp>

#include <optional>
#include <string_view>

namespace libraft::http {

/// Parses a query without its question mark. The first '=' ends a name, '+' is a space, and percent escapes are decoded
/// once. Returns nullopt for a broken escape, invalid UTF-8 or a repeated name.
[[nodiscard]] LIBRAFT_EXPORT std::optional<HttpRequest::Query> parse_query(std::string_view raw);

}  // namespace libraft::http
