// How a service passes the errors of its node on to its clients.
#include <libraft/error.hpp>
#include <libraft/http/http_server.hpp>

namespace libraft::http {

HttpReply error_reply(std::error_code error, const std::string& leader_url) {
  if (error == condition::redirect && !leader_url.empty()) {
    HttpReply reply = error_reply(307, "not_leader", "Another node leads. Send the request to " + leader_url + ".");
    reply.headers.emplace_back("Location", leader_url);
    return reply;
  }
  if (error == condition::retry_safe) {
    return error_reply(503, "unavailable",
                       "Nothing was done: " + error.message() + ". Retry in a moment, or use another node.");
  }
  if (error == errc::reply_expired) {
    return error_reply(410, "reply_expired", "A request with this sequence number was done, but its reply is lost.");
  }
  if (error == errc::sequence_reused) {
    return error_reply(422, "sequence_reused", "Nothing was done: " + error.message() + ".");
  }
  if (error == condition::outcome_unknown) {
    return error_reply(504, "outcome_unknown", "This may have been done, or may still be done later.");
  }
  return error_reply(400, "refused", "Nothing was done: " + error.message() + ".");
}

}  // namespace libraft::http
