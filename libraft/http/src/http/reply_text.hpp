// Writes HTTP replies.
#pragma once

#include <libraft/http/http_server.hpp>

#include <chrono>
#include <cstddef>
#include <string>

namespace libraft::http {

/// A crowd of larger bodies takes so long to read or write that the protocol and the probes must not wait for it.
inline constexpr std::size_t kLargeBodyBytes = 16u << 10;

struct ReplyForm {
  bool is_last = false;       ///< the server closes the connection after this reply
  bool is_head_only = false;  ///< the reply to a HEAD request, which has no body
  bool is_read = false;       ///< the reply to a GET or HEAD request, which caches would keep
};

/// Returns the bytes to send.
[[nodiscard]] std::string reply_text(const HttpReply& reply, ReplyForm form, std::chrono::system_clock::time_point now);

}  // namespace libraft::http
