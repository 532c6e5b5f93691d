// Connection: one client of an HttpServer.
#pragma once

#include "http/byte_budget.hpp"
#include "http/chunked_body.hpp"
#include "http/encryption.hpp"
#include "http/http_head.hpp"
#include "threads/thread_pool.hpp"

#include <libraft/http/http_server.hpp>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <asio/strand.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

namespace libraft::http {

/// The server of a connection. Thread-safe.
class ConnectionHost {
 public:
  using Strand = asio::strand<asio::io_context::executor_type>;

  virtual ~ConnectionHost() = default;

  [[nodiscard]] virtual const HttpServerOptions& options() const = 0;
  [[nodiscard]] virtual bool is_crowded() const = 0;
  [[nodiscard]] virtual ByteBudget& bodies() = 0;
  [[nodiscard]] virtual ByteBudget& replies() = 0;
  /// Returns one of a few strands on which large bodies are read and written, so that they need as few threads.
  [[nodiscard]] virtual const Strand& large_bodies() = 0;
  [[nodiscard]] virtual bool has_priority(const HttpHead& head) const = 0;
  virtual void handle(const HttpHead& head, std::string_view body, bool is_local, HttpAnswer answer) = 0;
  /// A connection in the reserve has sent a request with priority.
  virtual void on_priority(std::uint64_t connection) = 0;
  virtual void on_ended(std::uint64_t connection) = 0;
};

/// Reads the requests of a client one after the other, and sends a reply to each before it takes the next one. Each
/// part of a request has a deadline and a size limit, so a slow client costs a little memory for a limited time only.
///
/// Only its operations in progress and its handler own it.
///
/// Everything runs on its strand, except the public functions.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  enum class Place {
    regular,
    reserve,  ///< beyond HttpServerOptions::connections_max; it serves one request, if that has priority
  };

  /// `in_use` lives as long as this object. `number` names the connection in calls of `host`.
  Connection(ConnectionHost& host, threads::ThreadPool& pool, std::shared_ptr<void> in_use, std::uint64_t number);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  [[nodiscard]] std::uint64_t number() const { return number_; }
  /// Accept the client with this socket before start().
  [[nodiscard]] asio::ip::tcp::socket& socket() { return socket_; }
  /// `tls` is null for a server without TLS.
  void start(std::unique_ptr<TlsSession> tls, Place place);
  /// Ends a connection in the reserve now, because a newer one needs its place.
  void evict();
  /// Ends the connection, but only after the reply if a handler or the client still needs time for it.
  void close_soon();
  /// Ends the connection now. A handler that is still at work loses its reply.
  void close();

 private:
  using Clock = std::chrono::steady_clock;
  enum class Phase {
    handshake,  ///< of TLS
    idle,       ///< waits for the first byte of a request
    head,       ///< reads the head
    body,       ///< reads the body
    handler,    ///< waits for the reply of the handler
    reply,      ///< sends the reply
    farewell,   ///< ignores what the client still sends
    ended,
  };
  /// A request whose handler has not answered.
  class Question;

  /// Returns a completion handler that owns this connection, and ends it if `step` throws.
  template <class Step>
  [[nodiscard]] auto guarded(Step step);

  void on_handshake(std::error_code error);
  void read();
  void on_read(std::error_code error, std::size_t count);
  void take_request();
  [[nodiscard]] bool take_head();
  [[nodiscard]] bool take_chunks();
  void ask_for_body();
  [[nodiscard]] bool grow(std::size_t bytes);
  void refuse_rest(const HttpReply& reply);
  void ask_handler();
  void call_handler();
  void finish(std::optional<HttpReply> reply) noexcept;
  void make_reply(std::function<HttpReply()> make);
  void send(const HttpReply& reply);
  void drop_request();
  void on_sent();
  void say_farewell();
  void end();

  void wait_in(Phase phase, std::chrono::milliseconds patience);
  void wait_for_request();
  void watch();
  void on_time();

  const std::shared_ptr<void> in_use_;  // first, because it must be destroyed last
  ConnectionHost& host_;
  threads::ThreadPool& pool_;
  const std::uint64_t number_;
  ConnectionHost::Strand strand_;
  asio::ip::tcp::socket socket_;
  std::unique_ptr<TlsSession> tls_;  // null without TLS
  bool is_encrypted_ = false;        // the bytes go through `tls_`
  bool is_writing_ = false;          // "100 Continue" is on its way through `tls_`
  bool is_local_ = false;            // the client has a loopback address
  ClientIdentity client_;
  Place place_ = Place::regular;
  Phase phase_ = Phase::idle;
  std::shared_ptr<const void> open_ = std::make_shared<char>();  // see HttpRequest::connection

  std::string buffer_;  // its first `size_` bytes were received
  std::size_t size_ = 0;
  bool is_reading_ = false;
  std::size_t searched_ = 0;    // the end of the head is not in these bytes
  std::size_t head_bytes_ = 0;  // 0 until the head is complete
  HttpHead head_;
  std::optional<ChunkedBody> chunks_;  // while a chunked body is incomplete
  bool is_refused_ = false;            // the start of the next request is unknown
  bool has_priority_ = false;
  ByteBudget::Share buffer_share_{host_.bodies()};

  std::string reply_;
  ByteBudget::Share reply_share_{host_.replies()};  // in Phase::handler, only finish() uses it
  std::optional<threads::ThreadPool::Unwatched> sending_;

  // Most deadlines are later than the one before. Then the timer stays as it is, and waits again when it fires.
  Clock::time_point deadline_;
  asio::steady_timer timer_;
  bool is_timer_set_ = false;
};

}  // namespace libraft::http
