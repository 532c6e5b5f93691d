// Reads the head of an HTTP request: the request line and the headers.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace libraft::http {

struct ClientIdentity;

/// The parts of a head that a server needs before it reads the body.
struct HttpHead {
  std::string text;  ///< all of it
  std::string method;
  std::string target;            ///< the path and the query, as they were sent, without a scheme and a host
  std::string origin;            ///< the header Origin; empty if there is none
  std::string host;              ///< the host in the target, or else the header Host; may be empty
  std::uint64_t body_bytes = 0;  ///< the Content-Length; the maximum also stands for larger numbers
  bool is_chunked = false;
  bool has_other_coding = false;  ///< a Transfer-Encoding other than chunked alone
  bool has_content_encoding = false;
  bool expects_continue = false;           ///< the client sends the body after "100 Continue"
  bool may_be_forged = false;              ///< see may_be_forged()
  bool is_from_browser = false;            ///< it has a header that only browsers send
  bool is_last = false;                    ///< the client wants no further request on this connection
  const ClientIdentity* client = nullptr;  ///< who has sent it; the connection sets this for the handler
  std::weak_ptr<const void> connection;    ///< see HttpRequest::connection
};

/// Reads `text`, which reaches from the request line to the empty line. Returns a sentence that says what is malformed,
/// or nullopt if nothing is.
///
/// It refuses every malformed line. If it skipped the length of a body, for example, the server would take the body for
/// the next request. An attacker could then smuggle requests past a proxy that reads the head differently (RFC 9112,
/// section 11.2).
[[nodiscard]] std::optional<std::string> read_head(std::string_view text, HttpHead& head);

/// Includes a lone CR or LF, but no tab.
[[nodiscard]] bool has_control_character(std::string_view line);
/// Returns true for a well-formed field behind a chunked body that says nothing about the length.
[[nodiscard]] bool is_harmless_trailer(std::string_view line);

}  // namespace libraft::http
