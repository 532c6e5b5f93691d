#include "http/reply_text.hpp"

#include <libraft/http/json.hpp>

#include <fmt/format.h>

#include <iterator>
#include <string_view>

namespace libraft::readable {
namespace {

/// People read these words. Programs read only the number.
std::string_view words_of(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 202:
      return "Accepted";
    case 307:
      return "Temporary Redirect";
    case 400:
      return "Bad Request";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 411:
      return "Length Required";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 421:
      return "Misdirected Request";
    case 431:
      return "Request Header Fields Too Large";
    case 500:
      return "Internal Server Error";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    default:
      return "Other";
  }
}

}  // namespace

std::string reply_text(const HttpReply& reply, ReplyForm form) {
  std::string text;
  const auto out = std::back_inserter(text);
  fmt::format_to(out, "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\n", reply.status,
                 words_of(reply.status), reply.content_type, reply.body.size());
  for (const auto& [name, value] : reply.headers) fmt::format_to(out, "{}: {}\r\n", name, value);
  // Clients of HTTP/1.0 need to know that the connection stays open.
  fmt::format_to(out, "Connection: {}\r\n\r\n", form.is_last ? "close" : "keep-alive");
  if (!form.is_head_only) text += reply.body;
  return text;
}

HttpReply json_reply(int status, std::string body) {
  HttpReply reply;
  reply.status = status;
  reply.body = std::move(body);
  return reply;
}

HttpReply error_reply(int status, std::string_view word, std::string_view sentence) {
  json::Writer out;
  out.begin_object().member("ok", false).member("error", word).member("message", sentence).end_object();
  return json_reply(status, out.take().value_or(R"({"ok":false,"error":"internal","message":"No UTF-8."})"));
}

}  // namespace libraft::readable
