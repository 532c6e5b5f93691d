// HttpServer: a strict HTTP server with limits.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/url.hpp>
#include <libraft/logger.hpp>
#include <libraft/tls.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::http {

/// @cond
struct ConnectionLimits;
/// @endcond

/// @addtogroup http
/// @{

/// Who has sent a request.
struct ClientIdentity {
  std::string address = {};   ///< the IP address
  std::string name = {};      ///< the certificate's common name, or else a DNS name, URI or the like; any characters
  std::string serial = {};    ///< the serial number of the certificate in hexadecimal; empty if there is no certificate
  bool is_read_only = false;  ///< the certificate is for monitoring; see HttpServer::allow_read_only()
};

/// A request for a handler. The views are valid until the handler returns.
struct HttpRequest {
  /// The parameters of a query, decoded.
  using Query = std::map<std::string, std::string, std::less<>>;

  std::string_view method;     ///< the method; GET for a HEAD request
  std::string_view path;       ///< the path, as it was sent
  Query query = {};            ///< the parameters behind the question mark
  std::string_view body;       ///< the body
  bool is_local = false;       ///< true if the client runs on this machine
  std::string_view head = {};  ///< the request line and the header lines, as they were sent
  ClientIdentity client = {};  ///< who has sent it
  /// Expires when the connection has closed. Use it to free what the client holds over several requests.
  std::weak_ptr<const void> connection = {};
  std::string_view origin = {};  ///< the header `Origin`; empty if there is none
  /// True if `origin` is one of HttpServerOptions::allowed_origins, or has the host to which the request was sent.
  bool is_origin_known = false;

  /// Returns the value of each header with this name, in any letter case, without the blanks around it.
  [[nodiscard]] LIBRAFT_EXPORT std::vector<std::string_view> headers(std::string_view name) const;
  /// Returns a parameter of the query, or `fallback` if it is missing.
  [[nodiscard]] std::string parameter(std::string_view name, std::string_view fallback = {}) const {
    const auto at = query.find(name);
    return at == query.end() ? std::string(fallback) : at->second;
  }
};

/// The reply to a request.
struct HttpReply {
  int status = 200;  ///< the status code
  std::string body;  ///< the text, usually JSON
  /// More headers: names and values. Line breaks in them become spaces. The server adds `Date`, and for GET and HEAD
  /// `Cache-Control: no-store`, unless they are here.
  std::vector<std::pair<std::string, std::string>> headers;
  std::string content_type = "application/json";  ///< the type of the body
  std::function<HttpReply()> make = {};           ///< if set, the server sends its result instead; see lazy_reply()
  std::size_t make_bytes = 0;                     ///< the memory that `make` holds
};

/// Makes a reply. `body` must be JSON.
[[nodiscard]] LIBRAFT_EXPORT HttpReply json_reply(int status, std::string body);
/// Returns a reply that the server gets from `make`. Use it in a handler that must not block, if the body may take long
/// to write. `bytes` is the size of the data that `make` holds.
///
/// With up to 16 KiB, this function calls `make` itself. Otherwise the server calls it beside the protocol, a few at a
/// time, and only if HttpServerOptions::replies_bytes_max has room for `bytes`.
[[nodiscard]] LIBRAFT_EXPORT HttpReply lazy_reply(std::size_t bytes, std::function<HttpReply()> make);
/// Makes a reply for an error: `{"ok":false,"error":"<word>","message":"<sentence>"}`
[[nodiscard]] LIBRAFT_EXPORT HttpReply error_reply(int status, std::string_view word, std::string_view sentence);
/// Makes the reply to an HTTP request that failed because the node returned `error`:
///
/// | status | word              | what is certain                                     |
/// |--------|-------------------|-----------------------------------------------------|
/// | 307    | `not_leader`      | Nothing was done. The reply leads to `leader_url`.  |
/// | 400    | `refused`         | Nothing was done, because the request is invalid.   |
/// | 410    | `reply_expired`   | Its sequence number was used; the reply is lost.    |
/// | 422    | `sequence_reused` | Nothing was done: another command had its number.   |
/// | 503    | `unavailable`     | Nothing was done. The client can retry.             |
/// | 504    | `outcome_unknown` | It may have been done, or may be done later.        |
///
/// If `leader_url` is empty, `errc::not_leader` gives status 503. `curl -L` follows status 307.
[[nodiscard]] LIBRAFT_EXPORT HttpReply error_reply(std::error_code error, const std::string& leader_url = "");

/// Returns true if a request may be forged: a foreign web page may have sent it through the browser of an
/// administrator. Refuse such a request if it changes something.
///
/// Pass the headers `Origin` and `Host` of the request, or empty texts if they are missing.
[[nodiscard]] LIBRAFT_EXPORT bool may_be_forged(std::string_view origin, std::string_view host);

/// Parses a list of origins, such as "https://admin.example.com, http://proxy:8000", for
/// HttpServerOptions::allowed_origins.
///
/// Commas or white space separate the origins. Letter case, a slash at the end and a default port make no difference.
/// Returns nullopt if an element is not an origin. `why` is then a sentence that names the element.
[[nodiscard]] LIBRAFT_EXPORT std::optional<std::vector<NodeUrl>> parse_origins(std::string_view list, std::string& why);

/// Returns true if `origin`, the header `Origin` of a request, is one of `allowed`. Such a request is trusted even if
/// may_be_forged() returns true.
[[nodiscard]] LIBRAFT_EXPORT bool is_allowed_origin(std::string_view origin, const std::vector<NodeUrl>& allowed);

/// Sends the reply to a request. Call it once, on any thread, now or later. If you destroy all copies of this function
/// without calling it, the client gets status 500.
using HttpAnswer = std::function<void(HttpReply)>;
/// Handles a request. It must return quickly and must not block, because its thread also serves the Raft protocol.
/// Several threads call it at the same time.
using HttpHandler = std::function<void(const HttpRequest&, HttpAnswer)>;
/// Handles a request and returns the reply. It may block. Several threads call it at the same time.
using BlockingHttpHandler = std::function<HttpReply(const HttpRequest&)>;

/// The options of an HttpServer.
struct HttpServerOptions {
  std::string address = "127.0.0.1";  ///< an IPv4 or IPv6 address, or localhost (which is 127.0.0.1)
  std::uint16_t port = 0;             ///< the port; 0 selects a free one, see HttpServer::port()
  /// The maximum size of a body in bytes. A JSON string of 1 MiB fits into 8 MiB even if each byte is escaped.
  std::size_t body_bytes_max = 8u << 20;
  /// The maximum size of all bodies in memory together. When it is reached, requests with more than 16 KiB get 503.
  std::size_t bodies_bytes_max = 256u << 20;
  /// The maximum number of connections. Further clients get 503, except on routes with priority. Connections use at
  /// most half of the file descriptors that the system allows this process, so the maximum can be lower.
  std::size_t connections_max = 8192;
  /// How many blocking handlers may run at the same time. Further requests get 503, and so does a request for which the
  /// system refuses a thread.
  std::size_t threads_max = 256;
  /// Web pages from these origins may send changes, for example through a reverse proxy. Scheme, host and port must be
  /// those in the address bar of the browser. Make the list with parse_origins(). The server adds no CORS headers.
  ///
  /// Without `tls`, a client that reads data through a domain name needs an origin with that name too.
  std::vector<NodeUrl> allowed_origins = {};
  /// Speaks TLS 1.3, and admits only clients whose certificate an authority in `tls->ca` has signed.
  std::optional<TlsFiles> tls = {};
  bool allow_anonymous = false;         ///< with `tls`, admits every client and ignores `tls->ca`
  std::shared_ptr<Logger> logger = {};  ///< learns of renewed, unusable and expiring TLS files; may be null
  /// With `tls`, answers `GET /livez` and `GET /readyz` without a client certificate, because the probes of an
  /// orchestrator have none. All other requests of such a client get 403.
  bool allow_anonymous_probes = false;
  /// The maximum size of all replies that clients have not read yet. When it is reached, an error replaces each reply
  /// with more than 16 KiB: 503 for GET and HEAD, and 500 for other methods, which may have changed something.
  ///
  /// With 128 MiB, the bodies, the replies and the queues of a node fit into 1 GiB.
  std::size_t replies_bytes_max = 128u << 20;
  /// Allows an `address` that other machines can reach without `tls`. Set it only if everyone in the network is
  /// trusted.
  bool allow_insecure = false;
  /// @cond
  std::shared_ptr<const ConnectionLimits> limits = {};  // private; http_transport_server() sets it
  /// @endcond
};

/// A strict HTTP server with limits.
///
/// ```cpp
/// HttpServer server({.port = 8080});
/// server.route("GET", "/health", [&](const HttpRequest&) { return json_reply(200, health()); });
/// if (const std::error_code error = server.start()) return error;  // std::errc::address_in_use: the port is in use
/// ```
/// It refuses these requests before a handler sees them: malformed heads, chunks and queries (400), transfer codings
/// other than chunked (501), compressed bodies (415), too large bodies (413), too large heads (431), unknown paths
/// (404), unsupported methods (405), and changes and reads that may come from a web page of another site (403, see
/// may_be_forged() and HttpServerOptions::allowed_origins). If it did not read a request to its end, it closes the
/// connection after the reply.
///
/// A head may have 32 KiB. A client has 5 s for the head, 30 s for the body, and 10 s to read the reply. An idle
/// connection ends after 5 s, or after 250 ms while more than half of HttpServerOptions::connections_max are open.
///
/// An exception in a handler ends only its request, with status 500.
///
/// **Threads.** Connections and non-blocking handlers run on the threads that all nodes of the process share. Each
/// blocking handler needs another thread while it runs, which is never one of those. Call route() before start(). Do
/// not call start() and stop() at the same time, and never call them from a handler or a callback of a node.
class LIBRAFT_EXPORT HttpServer {
 public:
  explicit HttpServer(HttpServerOptions options);  ///< creates a server that does not listen yet
  ~HttpServer();                                   ///< stops the server
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  /// Sets the handler for `method` on exactly `path`. A GET handler serves HEAD too.
  void route(std::string method, std::string path, BlockingHttpHandler handler);
  /// Sets a handler that does not block, and can answer later.
  void route(std::string method, std::string path, HttpHandler handler);
  /// Sets a handler that does not block, and that clients reach even while others use up the connections or the memory
  /// for replies. Use it for health checks and metrics, whose replies are small.
  void route_with_priority(std::string method, std::string path, HttpHandler handler);
  /// Opens a route that shows no data to monitoring: to clients with a read-only certificate, and to programs other
  /// than browsers that use an unknown domain name. On all other routes, they get 403. Call it before start().
  void allow_read_only(std::string method, std::string path);
  /// Lets browsers reach those routes under each domain name for which `is_own` returns true. It gets the name in lower
  /// case, on several threads, and must not block. The admin endpoints set it to the names of the members. Call it
  /// before start().
  void set_own_names(std::function<bool(std::string_view)> is_own);

  /// Starts to serve. Raises the soft limit for open descriptors if necessary.
  ///
  /// Returns the error of the system if it cannot listen, for example std::errc::address_in_use, and
  /// errc::invalid_options if the TLS files cannot be used, or if the port would be open to other machines without TLS.
  [[nodiscard]] std::error_code start();
  /// Returns what was wrong with the options at the last start(), or an empty string.
  [[nodiscard]] std::string error_detail() const;

  /// Returns the port that the server listens on, after start().
  [[nodiscard]] std::uint16_t port() const;

  /// Accepts no more requests and waits until each handler has answered and each HttpAnswer is destroyed, however long
  /// that takes. Does nothing if the server does not run.
  void stop() noexcept;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

/// @}

}  // namespace libraft::http
