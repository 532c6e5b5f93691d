#include "transport/tcp/tls/tls_channel.hpp"

#include <openssl/err.h>

#include <asio/defer.hpp>
#include <asio/ssl/error.hpp>

#include <algorithm>
#include <new>
#include <utility>

namespace libraft::transport {
namespace {

/// The capacity for records in each direction. It fits into the cache of a core.
constexpr std::size_t kWireBytes = 256u << 10;

/// A completion handler that tells Asio the same as Callback does.
template <class Function>
struct Continuation {
  Function function;

  void operator()(std::error_code error, std::size_t size) { function(error, size); }
  friend bool asio_handler_is_continuation(const Continuation*) { return true; }
};

template <class Function>
Continuation<Function> continuation(Function function) {
  return {std::move(function)};
}

}  // namespace

TlsChannel::TlsChannel(Tcp::socket socket, SSL_CTX* context, Side side)
    : socket_(std::move(socket)), ssl_(SSL_new(context), &SSL_free), wire_(nullptr, &BIO_free) {
  BIO* inner = nullptr;
  BIO* outer = nullptr;
  if (!ssl_ || BIO_new_bio_pair(&inner, kWireBytes, &outer, kWireBytes) != 1) throw std::bad_alloc();
  wire_.reset(outer);
  SSL_set_bio(ssl_.get(), inner, inner);
  if (side == Side::dials) {
    SSL_set_connect_state(ssl_.get());
  } else {
    SSL_set_accept_state(ssl_.get());
  }
}

/// Calls `then(done, error)` once the socket has taken all records, or has failed.
template <class Then>
void TlsChannel::send_all(Callback done, Then then) {
  char* records = nullptr;
  const int size = BIO_nread0(wire_.get(), &records);
  if (size <= 0) return then(std::move(done), std::error_code{});
  socket_.async_write_some(asio::buffer(records, static_cast<std::size_t>(size)),
                           continuation([this, done, then](std::error_code error, std::size_t sent) mutable {
                             if (error) return then(std::move(done), error);
                             char* taken = nullptr;
                             BIO_nread(wire_.get(), &taken, static_cast<int>(sent));
                             send_all(std::move(done), then);
                           }));
}

/// Calls `then(done)` once more bytes have arrived, or `done` with the error of the socket. OpenSSL has taken all
/// earlier bytes, and reads none meanwhile, so the space stays where it is.
template <class Then>
void TlsChannel::receive_some(Callback done, Then then) {
  char* space = nullptr;
  const int size = BIO_nwrite0(wire_.get(), &space);
  if (size <= 0) return complete_later(std::move(done), asio::ssl::error::unexpected_result, 0);
  socket_.async_read_some(asio::buffer(space, static_cast<std::size_t>(size)),
                          continuation([this, done, then](std::error_code error, std::size_t received) mutable {
                            if (error) return done(error);
                            char* filled = nullptr;
                            BIO_nwrite(wire_.get(), &filled, static_cast<int>(received));
                            then(std::move(done));
                          }));
}

void TlsChannel::handshake(Callback done) {
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  const int state = SSL_get_error(ssl_.get(), result);
  const bool goes_on = state == SSL_ERROR_WANT_READ || state == SSL_ERROR_WANT_WRITE;
  const std::error_code error = result == 1 || goes_on ? std::error_code{} : error_of(result);
  // After an error, the alert tells the other end why.
  send_all(std::move(done), [this, state, goes_on, error](Callback sent, std::error_code of_socket) {
    if (!goes_on || of_socket) return complete_later(std::move(sent), error ? error : of_socket, 0);
    if (state == SSL_ERROR_WANT_WRITE) return handshake(std::move(sent));
    receive_some(std::move(sent), [this](Callback received) { handshake(std::move(received)); });
  });
}

void TlsChannel::read_some(asio::mutable_buffer into, Callback done) {
  const std::size_t size = decrypt(into);
  if (size == 0 && !read_error_) return await_records(into, std::move(done));
  complete_later(std::move(done), size == 0 ? read_error_ : std::error_code{}, size);
}

void TlsChannel::await_records(asio::mutable_buffer into, Callback done) {
  receive_some(std::move(done), [this, into](Callback received) {
    const std::size_t size = decrypt(into);
    if (size == 0 && !read_error_) return await_records(into, std::move(received));
    received(size == 0 ? read_error_ : std::error_code{}, size);
  });
}

/// Returns how many bytes the complete records have put `into` the buffer.
std::size_t TlsChannel::decrypt(asio::mutable_buffer into) {
  std::size_t size = 0;
  ERR_clear_error();
  while (size < into.size() && !read_error_) {
    std::size_t more = 0;
    const int result = SSL_read_ex(ssl_.get(), static_cast<char*>(into.data()) + size, into.size() - size, &more);
    if (result != 1 && SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_READ) break;
    if (result != 1) read_error_ = error_of(result);
    size += more;
  }
  return size;
}

void TlsChannel::write_some(std::span<const asio::const_buffer> pieces, Callback done) {
  // A record is begun only if it fits, so OpenSSL never keeps one that the next call would have to repeat.
  const auto has_room = [this] {
    return BIO_ctrl_get_write_guarantee(SSL_get_wbio(ssl_.get())) >= SSL3_RT_MAX_PACKET_SIZE;
  };
  std::size_t size = 0;
  ERR_clear_error();
  for (asio::const_buffer piece : pieces) {
    while (piece.size() > 0 && has_room()) {
      std::size_t written = 0;
      const int result = SSL_write_ex(ssl_.get(), piece.data(),
                                      std::min<std::size_t>(piece.size(), SSL3_RT_MAX_PLAIN_LENGTH), &written);
      if (result != 1) return complete_later(std::move(done), error_of(result), 0);
      piece += written;
      size += written;
    }
    if (piece.size() > 0) break;
  }
  if (BIO_ctrl_pending(wire_.get()) == 0) return complete_later(std::move(done), {}, size);
  send_all(std::move(done), [size](const Callback& sent, std::error_code error) { sent(error, size); });
}

std::error_code TlsChannel::error_of(int result) const {
  if (SSL_get_error(ssl_.get(), result) == SSL_ERROR_ZERO_RETURN) return asio::error::eof;
  const unsigned long reason = ERR_get_error();
  if (reason == 0) return asio::ssl::error::unspecified_system_error;
  return {static_cast<int>(reason), asio::error::get_ssl_category()};
}

void TlsChannel::complete_later(Callback done, std::error_code error, std::size_t size) {
  asio::defer(socket_.get_executor(), [done = std::move(done), error, size] { done(error, size); });
}

}  // namespace libraft::transport
