// Includes all of the library libraft::http, and names its namespace after it.
#pragma once

#include <libraft/http/event_log.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/http/json.hpp>
#include <libraft/http/member_list.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/http/read_parameters.hpp>
#include <libraft/http/session_headers.hpp>
#include <libraft/http/settings.hpp>
#include <libraft/http/typed_input.hpp>
#include <libraft/http/url.hpp>

namespace libraft {

/// Another name for libraft::readable: write `libraft::http::HttpServer`.
///
/// Only this header declares it. After `using namespace libraft`, it would collide with a program's own `http`, such as
/// that of Boost.Beast. Such a program includes the single headers.
namespace http = readable;

}  // namespace libraft
