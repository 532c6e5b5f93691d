#include "http/http_head.hpp"

#include <libraft/http/http_server.hpp>
#include <libraft/http/typed_input.hpp>
#include <libraft/http/url.hpp>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstddef>
#include <limits>
#include <utility>

namespace libraft::http {
namespace {

constexpr std::string_view kDigits = "0123456789";
constexpr std::string_view kBlanks = " \t";
constexpr std::size_t kNowhere = std::string_view::npos;

/// True for a token of HTTP, such as a method or the name of a header (RFC 9110, section 5.6.2).
bool is_token(std::string_view text) {
  constexpr std::string_view kToken = "!#$%&'*+-.^_`|~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
  return !text.empty() && text.find_first_not_of(kToken) == kNowhere;
}

bool is_equal(std::string_view text, std::string_view lower_case) {
  return std::equal(text.begin(), text.end(), lower_case.begin(), lower_case.end(),
                    [](unsigned char a, char b) { return static_cast<char>(std::tolower(a)) == b; });
}

/// Removes spaces and tabs at both ends.
std::string_view trimmed(std::string_view text) {
  const std::size_t begin = text.find_first_not_of(kBlanks);
  if (begin == kNowhere) return {};
  return text.substr(begin, text.find_last_not_of(kBlanks) + 1 - begin);
}

/// Removes the part up to the next `separator` from `text` and returns it without the separator.
std::string_view next_part(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

/// True for the characters of a name in a URI, and for those in `others` (RFC 3986, section 3.2.2).
bool is_name(std::string_view text, std::string_view others) {
  constexpr std::string_view kName = "-._~!$&'()*+,;=0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
  const auto is_hex = [&](std::size_t at) {
    return at < text.size() && std::isxdigit(static_cast<unsigned char>(text[at])) != 0;
  };
  for (std::size_t at = 0; at < text.size(); ++at) {
    const bool is_escape = text[at] == '%' && is_hex(at + 1) && is_hex(at + 2);
    if (!is_escape && kName.find(text[at]) == kNowhere && others.find(text[at]) == kNowhere) return false;
  }
  return true;
}

/// True for a host, which may be empty, with or without a port (RFC 9110, section 7.2).
bool is_authority(std::string_view text) {
  if (is_ip_address(text)) return true;  // cpp-httplib sends an IPv6 address without brackets to the default port
  const std::size_t colon = text.ends_with(']') ? kNowhere : text.rfind(':');
  if (colon != kNowhere && text.find_first_not_of(kDigits, colon + 1) != kNowhere) return false;
  const std::string_view host = text.substr(0, colon);
  const bool has_brackets = host.size() > 2 && host.starts_with('[') && host.ends_with(']');
  return has_brackets ? is_name(host.substr(1, host.size() - 2), ":%") : is_name(host, "");
}

/// Reads the lines of one head in order.
class HeadReader {
 public:
  explicit HeadReader(HttpHead& head) : head_(head) {}

  /// A request line is a method, a target and a version, separated by one space each (RFC 9112, section 3).
  std::optional<std::string> read_request_line(std::string_view line) {
    head_.method = next_part(line, ' ');
    const std::string_view target = next_part(line, ' ');
    head_.target = target;
    const bool is_whole = is_token(head_.method) && !head_.target.empty() && head_.target.find('\t') == kNowhere;
    if (!is_whole) return "The request line is malformed.";
    if (line != "HTTP/1.1" && line != "HTTP/1.0") return "This is not a valid HTTP/1.1 request.";
    // Clients do not send fragments, so this '#' is part of a key that was not escaped.
    if (head_.target.find('#') != kNowhere) return "The request target contains '#'. Write it as %23.";
    is_old_ = head_.is_last = line == "HTTP/1.0";
    return take_absolute_form(target);
  }

  std::optional<std::string> read_header(std::string_view line) {
    if (line.find(':') == kNowhere) return "A header line has no colon.";
    const std::string_view name = next_part(line, ':');
    if (name.empty()) return "A header line has no name.";
    if (kBlanks.find(name.front()) != kNowhere) return "A header line begins with a space or a tab.";
    if (kBlanks.find(name.back()) != kNowhere) return "The name of a header ends with a space or a tab.";
    if (!is_token(name)) return "The name of a header is malformed.";
    return take(name, trimmed(line));
  }

  std::optional<std::string> finish() {
    head_.origin = origin_;
    if (head_.host.empty()) head_.host = host_;
    head_.may_be_forged = may_be_forged(origin_, head_.host);
    if (!head_.is_chunked && !head_.has_other_coding) return std::nullopt;
    // A proxy may have framed such a request differently (RFC 9112, section 6.1).
    if (has_length_) return "The request has both a Transfer-Encoding and a Content-Length.";
    if (is_old_) return "HTTP/1.0 has no Transfer-Encoding.";
    // The end of such a body is unknown (RFC 9112, section 6.3).
    if (!is_equal(last_coding_, "chunked")) return "The last coding in the Transfer-Encoding is not chunked.";
    return std::nullopt;
  }

 private:
  /// Proxies send "http://host/get?key=k". That host replaces the header Host (RFC 9112, section 3.2.2).
  std::optional<std::string> take_absolute_form(std::string_view target) {
    const std::string_view scheme = next_part(target, ':');
    if (!(is_equal(scheme, "http") || is_equal(scheme, "https")) || !target.starts_with("//")) return std::nullopt;
    target.remove_prefix(2);
    const std::string_view host = target.substr(0, target.find_first_of("/?"));
    if (!is_authority(host) || host.empty() || host.starts_with(':')) return "The host in the target is malformed.";
    target.remove_prefix(host.size());
    head_.host = host;
    head_.target = target.starts_with('/') ? "" : "/";
    head_.target += target;
    return std::nullopt;
  }

  std::optional<std::string> take(std::string_view name, std::string_view value) {
    if (is_equal(name, "content-length")) return take_length(value);
    if (is_equal(name, "transfer-encoding") || is_equal(name, "content-encoding")) {
      if (value.empty()) return "The Transfer-Encoding or Content-Encoding header is empty.";
      if (is_equal(name, "content-encoding")) {
        head_.has_content_encoding = true;
      } else {
        (is_equal(value, "chunked") && !head_.is_chunked ? head_.is_chunked : head_.has_other_coding) = true;
        const std::size_t comma = value.rfind(',');
        last_coding_ = comma == kNowhere ? value : trimmed(value.substr(comma + 1));
      }
    } else if (is_equal(name, "host")) {
      if (std::exchange(has_host_, true)) return "The Host header is repeated.";
      if (!is_authority(value)) return "The Host header is not a host with an optional port.";
      host_ = value;
    } else if (is_equal(name, "origin")) {
      origin_ = value.empty() ? "null" : value;
      head_.is_from_browser = true;
    } else if (is_equal(name, "accept-language") || is_equal(name, "referer") || is_equal(name, "sec-fetch-site")) {
      // A page can suppress the other headers, but it can only change the value of Accept-Language.
      head_.is_from_browser = true;
    } else if (is_equal(name, "expect")) {
      head_.expects_continue = !is_old_ && is_equal(value, "100-continue");
    } else if (is_equal(name, "connection")) {
      while (!value.empty()) {
        const std::string_view option = trimmed(next_part(value, ','));
        if (is_equal(option, "close")) is_closing_ = true;
        if (is_equal(option, "keep-alive")) head_.is_last = false;
      }
      if (is_closing_) head_.is_last = true;
    }
    return std::nullopt;
  }

  std::optional<std::string> take_length(std::string_view value) {
    const bool is_number = !value.empty() && value.find_first_not_of(kDigits) == kNowhere;
    if (has_length_ || !is_number) return "The Content-Length is repeated or is not a number.";
    has_length_ = true;
    const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), head_.body_bytes);
    if (error != std::errc()) head_.body_bytes = std::numeric_limits<std::uint64_t>::max();
    return std::nullopt;
  }

  HttpHead& head_;
  std::string_view host_;
  std::string_view last_coding_;
  std::string_view origin_;
  bool has_host_ = false;
  bool has_length_ = false;
  bool is_closing_ = false;
  bool is_old_ = false;  // clients of HTTP/1.0 would take "100 Continue" for the reply
};

}  // namespace

bool may_be_forged(std::string_view origin, std::string_view host) {
  if (origin.empty()) return false;
  std::string ignored;
  const auto own = parse_node_url("http://" + std::string(host), ignored);
  const bool is_fixed = own && (own->host == "localhost" || is_ip_address(own->host));
  return !is_fixed || parse_node_url(origin, ignored) != own;
}

std::optional<std::string> read_head(std::string_view text, HttpHead& head) {
  HeadReader reader(head);
  head.text = text;
  for (bool is_request_line = true;; is_request_line = false) {
    const std::size_t end = text.find("\r\n");
    if (end == kNowhere) return "The headers do not end with an empty line.";
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(end + 2);
    if (line.empty() && !is_request_line) break;
    if (has_control_character(line)) return "The request line or a header contains a control character.";
    if (auto flaw = is_request_line ? reader.read_request_line(line) : reader.read_header(line)) return flaw;
  }
  if (!text.empty()) return "There are bytes after the empty line that ends the headers.";
  return reader.finish();
}

std::vector<std::string_view> HttpRequest::headers(std::string_view name) const {
  const std::string wanted = in_lower_case(name);
  std::vector<std::string_view> values;
  std::string_view rest = head;
  for (next_part(rest, '\n'); !rest.empty();) {
    std::string_view line = next_part(rest, '\n');
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (!line.empty() && is_equal(next_part(line, ':'), wanted)) values.push_back(trimmed(line));
  }
  return values;
}

bool has_control_character(std::string_view line) {
  return std::any_of(line.begin(), line.end(),
                     [](unsigned char byte) { return (byte < 0x20 && byte != '\t') || byte == 0x7f; });
}

bool is_harmless_trailer(std::string_view line) {
  const std::string_view name = line.substr(0, line.find(':'));
  return name.size() < line.size() && is_token(name) && !is_equal(name, "content-length") &&
         !is_equal(name, "transfer-encoding");
}

}  // namespace libraft::http
