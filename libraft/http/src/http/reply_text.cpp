#include "http/reply_text.hpp"

#include <libraft/http/json.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string_view>

namespace libraft::http {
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
    case 501:
      return "Not Implemented";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    case 507:
      return "Insufficient Storage";
    default:
      return "Other";
  }
}

/// "Sun, 06 Nov 1994 08:49:37 GMT" (RFC 9110, section 5.6.7), whatever the locale is.
std::string date_text(std::chrono::system_clock::time_point time) {
  constexpr std::string_view kDays = "SunMonTueWedThuFriSat";
  constexpr std::string_view kMonths = "JanFebMarAprMayJunJulAugSepOctNovDec";
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(std::chrono::floor<std::chrono::seconds>(time - day));
  return fmt::format("{}, {:02} {} {} {:02}:{:02}:{:02} GMT",
                     kDays.substr(3 * std::chrono::weekday(day).c_encoding(), 3), static_cast<unsigned>(date.day()),
                     kMonths.substr(3 * (static_cast<unsigned>(date.month()) - 1), 3), static_cast<int>(date.year()),
                     clock.hours().count(), clock.minutes().count(), clock.seconds().count());
}

bool has_header(const HttpReply& reply, std::string_view lower_case_name) {
  return std::any_of(reply.headers.begin(), reply.headers.end(),
                     [&](const auto& header) { return in_lower_case(header.first) == lower_case_name; });
}

}  // namespace

std::string reply_text(const HttpReply& reply, ReplyForm form, std::chrono::system_clock::time_point now) {
  std::string text;
  const auto out = std::back_inserter(text);
  fmt::format_to(out, "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\n", reply.status,
                 words_of(reply.status), reply.content_type, reply.body.size());
  if (!has_header(reply, "date")) fmt::format_to(out, "Date: {}\r\n", date_text(now));
  if (form.is_read && !has_header(reply, "cache-control")) text += "Cache-Control: no-store\r\n";
  for (const auto& [name, value] : reply.headers) {
    const auto begin = static_cast<std::ptrdiff_t>(text.size());
    fmt::format_to(out, "{}: {}", name, value);
    // A value must not begin another header.
    std::replace_if(
        text.begin() + begin, text.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
    text += "\r\n";
  }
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

HttpReply lazy_reply(std::size_t bytes, std::function<HttpReply()> make) {
  if (bytes <= kLargeBodyBytes) return make();
  HttpReply reply;
  reply.make = std::move(make);
  reply.make_bytes = bytes;
  return reply;
}

HttpReply error_reply(int status, std::string_view word, std::string_view sentence) {
  json::Writer out;
  out.begin_object().member("ok", false).member("error", word).member("message", sentence).end_object();
  return json_reply(status, out.take().value_or(R"({"ok":false,"error":"internal","message":"No UTF-8."})"));
}

}  // namespace libraft::http
