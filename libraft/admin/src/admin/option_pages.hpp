// The page /raft/options of a node and of a host.
#pragma once

#include <libraft/http/http_server.hpp>
#include <libraft/http/json.hpp>
#include <libraft/options.hpp>

#include <functional>
#include <string>
#include <system_error>

namespace libraft::admin {

/// Writes the member "options", with the fields that have a value.
void write_options(http::json::Writer& out, const LiveOptions& options);
[[nodiscard]] http::HttpReply options_reply(const LiveOptions& options);

/// Passes the change in the body of `request` to `set`. The reply shows what `get` returns then.
[[nodiscard]] http::HttpReply change_options(
    const http::HttpRequest& request, const std::function<std::error_code(const LiveOptions&, std::string*)>& set,
    const std::function<LiveOptions()>& get);

}  // namespace libraft::admin
