#include "http/connection.hpp"

#include "base/to_size.hpp"
#include "http/connection_limits.hpp"
#include "http/reply_text.hpp"
#include "platform/loopback.hpp"
#include "platform/sockets.hpp"

#include <fmt/format.h>
#include <asio/dispatch.hpp>
#include <asio/error.hpp>
#include <asio/post.hpp>
#include <asio/write.hpp>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

namespace libraft::http {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t kBufferBytesMin = 4096;
constexpr milliseconds kFarewell{1000};
/// The system would take megabytes of a reply that nobody reads. They count for the memory of a container, but not for
/// the budget. Bytes in flight are not limited, so a fast client stays fast.
constexpr int kUnsentBytesMax = 32 << 10;

/// A client on this machine connects through a loopback address, or from the address to which it connects.
bool is_from_this_machine(const asio::ip::tcp::socket& socket) {
  std::error_code error;
  const asio::ip::address client = socket.remote_endpoint(error).address();
  if (error) return false;
  return client == socket.local_endpoint(error).address() || platform::is_loopback(client);
}

bool is_read(const HttpHead& head) {
  return head.method == "GET" || head.method == "HEAD";
}

HttpReply too_many_connections() {
  return error_reply(503, "overloaded", "Too many connections are open.");
}

HttpReply no_answer() {
  return error_reply(500, "internal", "The server failed to answer.");
}

/// Status 503 promises that nothing was done.
HttpReply no_room_for_reply(const HttpHead& head) {
  return is_read(head)
             ? error_reply(503, "overloaded", "Too many large replies are being sent. Retry later.")
             : error_reply(500, "reply_dropped", "The request was handled, but too many large replies are being sent.");
}

HttpReply too_large(const HttpServerOptions& options) {
  return error_reply(413, "too_large", fmt::format("The body is larger than {} bytes.", options.body_bytes_max));
}

/// With TLS, the browser has checked the name of the server, so no other site can have its origin.
bool is_own_origin(const HttpHead& head, const HttpServerOptions& options) {
  std::string ignored;
  const auto origin = parse_node_url(head.origin, ignored);
  return options.tls && origin && origin == parse_node_url("https://" + head.host, ignored);
}

/// Returns the error to answer if the request must not be read further.
std::optional<HttpReply> refusal(const HttpHead& head, const HttpServerOptions& options) {
  if (head.has_other_coding) {
    return error_reply(501, "unsupported_coding", "The only supported Transfer-Encoding is chunked.");
  }
  if (head.has_content_encoding) {
    return error_reply(415, "unsupported_encoding",
                       "Encoded bodies are not supported. Send the body without a Content-Encoding.");
  }
  if (head.body_bytes > options.body_bytes_max) return too_large(options);
  // A proxy may ignore the body of these, and take it for the next request.
  constexpr std::array<std::string_view, 6> kWithoutBody{"GET", "HEAD", "OPTIONS", "TRACE", "CONNECT", "PRI"};
  const bool has_body = head.body_bytes > 0 || head.is_chunked;
  if (has_body && std::find(kWithoutBody.begin(), kWithoutBody.end(), head.method) != kWithoutBody.end()) {
    return error_reply(400, "bad_request", fmt::format("A {} request must not have a body.", head.method));
  }
  // Browsers show the replies to pages of other sites only if the handler allows it.
  if (head.may_be_forged && !is_read(head) && !is_own_origin(head, options) &&
      !is_allowed_origin(head.origin, options.allowed_origins)) {
    return error_reply(403, "web_page",
                       "A web page may only change something here if you opened it from this server, by IP address, "
                       "or if its origin is among the allowed origins of this server.");
  }
  return std::nullopt;
}

}  // namespace

/// If it ends without an answer, because the handler threw or forgot it, the client gets an error.
class Connection::Question {
 public:
  explicit Question(std::shared_ptr<Connection> connection) : connection_(std::move(connection)) {}
  Question(const Question&) = delete;
  Question& operator=(const Question&) = delete;
  ~Question() {
    if (!is_answered_) connection_->finish(std::nullopt);
  }

  /// The target of an HttpAnswer. libc++ leaves a copy of a smaller one in a std::function that was moved from, and the
  /// server would wait for that copy.
  struct Answer {
    std::shared_ptr<Question> question;
    std::array<void*, 4> padding{};
    void operator()(HttpReply reply) const { question->answer(std::move(reply)); }
  };

  void answer(HttpReply reply) {
    if (!is_answered_.exchange(true)) connection_->finish(std::move(reply));
  }

 private:
  const std::shared_ptr<Connection> connection_;
  std::atomic<bool> is_answered_{false};
};

template <class Step>
auto Connection::guarded(Step step) {
  return [self = shared_from_this(), step = std::move(step)](auto... results) mutable -> void {
    try {
      step(results...);
    } catch (...) {
      self->end();
    }
  };
}

Connection::Connection(ConnectionHost& host, threads::ThreadPool& pool, std::shared_ptr<void> in_use,
                       std::uint64_t number)
    : in_use_(std::move(in_use)),
      host_(host),
      pool_(pool),
      number_(number),
      strand_(pool.executor()),
      socket_(strand_),
      timer_(strand_) {}

Connection::~Connection() {
  if (phase_ != Phase::ended) host_.on_ended(number_);
}

void Connection::start(std::unique_ptr<TlsSession> tls, Place place) {
  auto begin = [this, tls = std::move(tls), place]() mutable {
    if (phase_ == Phase::ended) return;  // by a stop of the server
    std::error_code ignored;
    socket_.non_blocking(true, ignored);
    socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
    platform::limit_unsent_bytes(socket_.native_handle(), kUnsentBytesMax);
    pool_.watch(socket_.native_handle());
    is_local_ = is_from_this_machine(socket_);
    client_.address = socket_.remote_endpoint(ignored).address().to_string();
    place_ = place;
    tls_ = std::move(tls);
    if (!tls_) {
      wait_for_request();
      return read();
    }
    wait_in(Phase::handshake, limits_of(host_.options()).head_timeout);
    tls_->handshake(guarded([this](std::error_code error, std::size_t) { on_handshake(error); }));
  };
  asio::dispatch(strand_, guarded(std::move(begin)));
}

void Connection::on_handshake(std::error_code error) {
  if (phase_ == Phase::ended) return;
  if (error == std::errc::wrong_protocol_type) {
    return refuse_rest(error_reply(400, "tls_required", "This port speaks TLS. Use https."));
  }
  if (error) {  // the client must be able to read the alert that says why
    is_refused_ = true;
    return say_farewell();
  }
  is_encrypted_ = true;
  tls_->identify(client_);
  wait_for_request();
  read();
}

void Connection::evict() {
  asio::post(strand_, guarded([this] {
               if (!tls_ && phase_ <= Phase::head) refuse_rest(too_many_connections());
               end();
             }));
}

void Connection::close_soon() {
  asio::post(strand_, [self = shared_from_this()] {
    const Phase phase = self->phase_;
    self->head_.is_last = true;
    if (phase <= Phase::body) self->end();
  });
}

void Connection::close() {
  asio::post(strand_, [self = shared_from_this()] { self->end(); });
}

// --- Reading ---------------------------------------------------------------------------------------------------------

void Connection::read() {
  // No more than the rest of a body. Otherwise, a long row of small requests could follow, and each would move the
  // rest.
  std::size_t wanted = kBufferBytesMin;
  if (head_bytes_ != 0)
    wanted = chunks_ ? chunks_->chunk_bytes_left() + wanted : base::to_size(head_bytes_ + head_.body_bytes - size_);
  const std::size_t room = std::min(wanted, std::max(size_, kBufferBytesMin));
  if (buffer_.size() < size_ + room && !grow(size_ + room)) {
    return refuse_rest(error_reply(503, "overloaded", "Too many large requests are being served."));
  }
  const auto into = asio::buffer(buffer_.data() + size_, room);
  auto done = guarded([this](std::error_code error, std::size_t count) { on_read(error, count); });
  is_encrypted_ && !is_refused_ ? tls_->read_some(into, std::move(done))
                                : socket_.async_read_some(into, std::move(done));
  is_reading_ = true;
}

void Connection::on_read(std::error_code error, std::size_t count) {
  is_reading_ = false;
  if (error) return end();
  if (is_refused_) {  // these bytes belong to no request
    if (phase_ == Phase::farewell) read();
    return;
  }
  size_ += count;
  take_request();
}

/// Handles the request if it is complete, and reads on if it is not.
void Connection::take_request() {
  if (phase_ == Phase::ended || (head_bytes_ == 0 && !take_head())) return;
  if (chunks_ && !take_chunks()) return;
  if (!chunks_ && size_ - head_bytes_ >= head_.body_bytes) return ask_handler();
  if (phase_ == Phase::body) return read();
  wait_in(Phase::body, limits_of(host_.options()).body_timeout);
  head_.expects_continue ? ask_for_body() : read();
}

void Connection::ask_for_body() {
  constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
  if (!is_encrypted_) {
    std::error_code error;
    socket_.write_some(asio::buffer(kContinue), error);
    return error ? end() : read();
  }
  is_writing_ = true;
  auto on_written = [this](std::error_code error, std::size_t) {
    is_writing_ = false;
    error || phase_ == Phase::ended ? end() : read();
  };
  tls_->write(asio::buffer(kContinue), guarded(on_written));
}

/// Returns false if the body is refused. Once it is complete, it lies in the buffer like one with a Content-Length.
bool Connection::take_chunks() {
  size_ = head_bytes_ + chunks_->decode({buffer_.data() + head_bytes_, size_ - head_bytes_});
  switch (chunks_->state()) {
    case ChunkedBody::State::complete:
      head_.body_bytes = chunks_->size();
      chunks_.reset();
      return true;
    case ChunkedBody::State::incomplete:
      return true;
    case ChunkedBody::State::malformed:
      refuse_rest(error_reply(400, "bad_request", "The chunked body is malformed."));
      break;
    case ChunkedBody::State::too_large:
      refuse_rest(too_large(host_.options()));
      break;
  }
  return false;
}

/// Returns false if the head is incomplete or refused. Then the next step has begun already.
bool Connection::take_head() {
  const HttpServerOptions& options = host_.options();
  const ConnectionLimits& limits = limits_of(options);
  const std::string_view received = std::string_view(buffer_).substr(0, size_);
  if (received.starts_with("\x16\x03")) {  // a handshake of TLS, whose client would wait for its timeout
    refuse_rest(error_reply(400, "bad_request", "This port does not speak TLS. Use http."));
    return false;
  }
  // Some clients send an empty line after a body (RFC 9112, section 2.2).
  std::size_t begin = 0;
  while (received.substr(begin).starts_with("\r\n")) begin += 2;
  const std::size_t end = received.find("\r\n\r\n", std::max(searched_, begin));
  const std::size_t bytes = end == std::string_view::npos ? size_ : end + 4;
  if (bytes > limits.head_bytes_max) {
    refuse_rest(
        error_reply(431, "head_too_large",
                    fmt::format("The request line and the headers have more than {} bytes.", limits.head_bytes_max)));
    return false;
  }
  if (end == std::string_view::npos) {
    searched_ = size_ - std::min<std::size_t>(size_, 3);
    if (phase_ == Phase::idle && begin < size_) wait_in(Phase::head, limits.head_timeout);
    read();
    return false;
  }
  const auto flaw = read_head(received.substr(begin, bytes - begin), head_);
  auto refused = flaw ? error_reply(400, "bad_request", *flaw) : refusal(head_, options);
  if (!refused && is_encrypted_) refused = tls_->refusal(head_);
  has_priority_ = !refused && host_.has_priority(head_);
  if (!refused && place_ == Place::reserve && !has_priority_) refused = too_many_connections();
  if (refused) {
    refuse_rest(*refused);
    return false;
  }
  if (place_ == Place::reserve) {
    head_.is_last = true;
    host_.on_priority(number_);
  }
  head_bytes_ = bytes;
  if (head_.is_chunked) chunks_.emplace(options.body_bytes_max, limits.head_bytes_max);
  return true;
}

/// Makes the buffer larger. Returns false if all buffers together would then be too large.
bool Connection::grow(std::size_t bytes) {
  if (!buffer_share_.grow_to(bytes)) return false;
  if (!chunks_ && bytes > buffer_.capacity()) {  // resize() would double the memory for the last few bytes of a body
    std::string larger;
    larger.reserve(bytes);
    buffer_.swap(larger.append(buffer_));
  }
  buffer_.resize(bytes);
  return true;
}

/// Ends the connection after this reply, because the start of the next request is unknown.
void Connection::refuse_rest(const HttpReply& reply) {
  is_refused_ = true;
  head_.is_last = true;
  send(reply);
}

// --- Answering -------------------------------------------------------------------------------------------------------

void Connection::ask_handler() {
  // The certificate may have been revoked while the body arrived.
  if (const auto refused = is_encrypted_ ? tls_->refusal(head_) : std::nullopt) return refuse_rest(*refused);
  head_.client = &client_;
  phase_ = Phase::handler;
  head_.connection = open_;
  if (head_.body_bytes <= kLargeBodyBytes || has_priority_) return call_handler();
  asio::post(host_.large_bodies(), [self = shared_from_this()] {
    const threads::ThreadPool::Blocking blocking;
    asio::dispatch(self->strand_, self->guarded([connection = self.get()] { connection->call_handler(); }));
  });
}

void Connection::call_handler() {
  if (phase_ == Phase::ended) return;
  const auto question = std::make_shared<Question>(shared_from_this());
  const std::string_view body = std::string_view(buffer_).substr(head_bytes_, base::to_size(head_.body_bytes));
  try {
    host_.handle(head_, body, is_local_, Question::Answer{question});
  } catch (...) {  // NOLINT(bugprone-empty-catch): the end of the question answers
  }
}

/// Called on any thread, without a reply if the handler gave none. A thread that brings the reply of a node sends it
/// right away.
void Connection::finish(std::optional<HttpReply> reply) noexcept {
  const bool has_room = !reply || has_priority_ || reply_share_.grow_to(reply->body.size() + reply->make_bytes);
  if (!has_room) reply.reset();
  if (reply && reply->make) return make_reply(std::move(reply->make));
  auto next = guarded([this, has_room, reply = std::move(reply)] {
    if (reply) return send(*reply);
    send(has_room ? no_answer() : no_room_for_reply(head_));
  });
  if (strand_.running_in_this_thread()) return asio::post(strand_, std::move(next));  // the handler reads the request
  pool_.wake();
  asio::dispatch(strand_, std::move(next));
}

/// Called on any thread.
void Connection::make_reply(std::function<HttpReply()> make) {
  pool_.schedule(host_.large_bodies(), [self = shared_from_this(), make = std::move(make)]() mutable {
    const threads::ThreadPool::Blocking blocking;
    try {
      self->finish(std::exchange(make, nullptr)());
    } catch (...) {
      self->finish(std::nullopt);
    }
  });
}

void Connection::send(const HttpReply& reply) {
  if (phase_ == Phase::ended) return;
  if (is_writing_) return end();  // the client reads nothing
  reply_ = reply_text(reply, {head_.is_last, head_.method == "HEAD", is_read(head_)}, std::chrono::system_clock::now());
  phase_ = Phase::reply;
  if (!is_refused_) drop_request();
  std::size_t sent = 0;
  if (!is_encrypted_) {
    std::error_code error;
    sent = socket_.write_some(asio::buffer(reply_), error);
    if (sent == reply_.size()) return on_sent();
    if (error && error != asio::error::would_block) return end();
  }
  wait_in(Phase::reply, limits_of(host_.options()).write_timeout);
  if (reply_.size() > ByteBudget::kFreeBytes) sending_.emplace(pool_);  // room in the socket wakes no resting thread
  auto on_written = guarded([this](std::error_code failed, std::size_t) { failed ? end() : on_sent(); });
  if (is_encrypted_) return tls_->write(asio::buffer(reply_), std::move(on_written));
  asio::async_write(socket_, asio::buffer(reply_) + sent, std::move(on_written));
}

/// Frees its memory before the reply is sent, because the client may read slowly.
void Connection::drop_request() {
  const std::size_t done = base::to_size(head_bytes_ + head_.body_bytes);
  size_ -= done;
  std::copy_n(buffer_.data() + done, size_, buffer_.data());
  head_bytes_ = 0;
  searched_ = 0;
  if (buffer_.size() <= ByteBudget::kFreeBytes || size_ >= kBufferBytesMin) return;
  buffer_.resize(kBufferBytesMin);
  buffer_.shrink_to_fit();
  buffer_share_.release();
}

void Connection::on_sent() {
  if (phase_ == Phase::ended) return;
  std::string().swap(reply_);
  reply_share_.release();
  sending_.reset();
  if (is_refused_) return say_farewell();
  if (head_.is_last && is_encrypted_) {
    return tls_->shut_down([self = shared_from_this()](std::error_code, std::size_t) { self->end(); });
  }
  if (head_.is_last) return end();
  head_ = {};
  wait_for_request();
  if (size_ == 0) return read();
  // Not at once: a reply may come from a thread that must not run the next handler.
  asio::post(strand_, guarded([this] { take_request(); }));
}

/// Reads what the client still sends. If the server closed the socket with unread bytes, the system would reset the
/// connection, and the reply could be lost.
void Connection::say_farewell() {
  std::error_code ignored;
  socket_.shutdown(asio::socket_base::shutdown_send, ignored);
  size_ = 0;
  head_bytes_ = 0;
  wait_in(Phase::farewell, kFarewell);
  if (!is_reading_) read();
}

void Connection::end() {
  if (phase_ == Phase::ended) return;
  phase_ = Phase::ended;
  open_.reset();
  timer_.cancel();
  std::error_code ignored;
  socket_.close(ignored);
  host_.on_ended(number_);
}

// --- Deadlines -------------------------------------------------------------------------------------------------------

void Connection::wait_in(Phase phase, milliseconds patience) {
  phase_ = phase;
  deadline_ = Clock::now() + patience;
  if (!is_timer_set_ || deadline_ < timer_.expiry()) watch();
}

void Connection::wait_for_request() {
  const ConnectionLimits& limits = limits_of(host_.options());
  if (place_ == Place::reserve) return wait_in(Phase::idle, limits.head_timeout);  // newer ones evict it
  wait_in(Phase::idle,
          host_.is_crowded() ? std::min(limits.crowd_idle_timeout, limits.idle_timeout) : limits.idle_timeout);
}

void Connection::watch() {
  is_timer_set_ = false;
  timer_.expires_at(deadline_);
  timer_.async_wait(guarded([this](std::error_code error) {
    if (!error) on_time();
  }));
  is_timer_set_ = true;
}

void Connection::on_time() {
  is_timer_set_ = false;
  if (phase_ == Phase::handler || phase_ == Phase::ended) return;
  if (Clock::now() < deadline_) return watch();
  if (phase_ == Phase::idle && place_ == Place::reserve) return refuse_rest(too_many_connections());
  if (phase_ != Phase::head && phase_ != Phase::body) return end();
  refuse_rest(error_reply(408, "request_timeout", "The request did not arrive in time."));
}

}  // namespace libraft::http
