// The HTTP headers with which a client makes a write idempotent.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/options.hpp>

namespace libraft::http {

/// Sets SubmitOptions::client, SubmitOptions::sequence and SubmitOptions::since from the headers `X-Client-Id`,
/// `X-Request-Seq` and `X-Request-Since`. A request may have none of them, the first two, or all.
///
/// Returns false for another combination, and if a header is invalid or repeated. Refuse such a request.
/// @ingroup http
[[nodiscard]] LIBRAFT_EXPORT bool read_session_headers(const HttpRequest& request, SubmitOptions& options);

}  // namespace libraft::http
