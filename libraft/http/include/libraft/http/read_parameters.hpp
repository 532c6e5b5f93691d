// The HTTP parameters with which a client chooses how recent a read must be.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/options.hpp>

#include <optional>

namespace libraft::http {

/// Sets ReadOptions::consistency from the parameter `consistency`, which is `local` or `linearizable`, or
/// ReadOptions::max_age from `maxAgeMs`, a whole number of milliseconds. With `maxAgeMs=0`, the read is linearizable.
/// Without these parameters, `options` stays as it is.
///
/// Returns the reply for a request that has a wrong value, both parameters, or a name with the wrong letter case or
/// unit, such as `maxAgeSeconds`.
/// @ingroup http
[[nodiscard]] LIBRAFT_EXPORT std::optional<HttpReply> read_consistency(const HttpRequest& request,
                                                                       ReadOptions& options);

}  // namespace libraft::http
