// Writes HTTP replies.
#pragma once

#include <libraft/http/http_server.hpp>

#include <string>

namespace libraft::readable {

struct ReplyForm {
  bool is_last = false;       ///< the server closes the connection after this reply
  bool is_head_only = false;  ///< the reply to a HEAD request, which has no body
};

/// Returns the bytes to send.
[[nodiscard]] std::string reply_text(const HttpReply& reply, ReplyForm form);

}  // namespace libraft::readable
