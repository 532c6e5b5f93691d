// The two names of the namespace of HTTP and JSON.
#pragma once

/// The HTTP server, JSON, and the settings of a service.
namespace libraft::http {}

/// Has all names of libraft::http too.
namespace libraft::readable {
using namespace http;  // NOLINT(google-build-using-namespace,google-global-names-in-headers)
}  // namespace libraft::readable
