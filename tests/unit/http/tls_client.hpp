// A client that sends arbitrary bytes through TLS.
#pragma once

#include <libraft/tls.hpp>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/read.hpp>
#include <asio/ssl.hpp>
#include <asio/write.hpp>

#include <cstdint>
#include <string>

namespace libraft::http::test {

/// Returns all that the server sends until it ends the connection. Empty if the client does not trust it.
inline std::string talk_over_tls(std::uint16_t port, const TlsFiles& files, const std::string& requests) {
  asio::ssl::context context(asio::ssl::context::tls_client);
  context.set_verify_mode(asio::ssl::verify_peer);
  context.load_verify_file(files.ca);
  if (!files.certificate.empty()) {
    context.use_certificate_chain_file(files.certificate);
    context.use_private_key_file(files.key, asio::ssl::context::pem);
  }
  asio::io_context io;
  asio::ssl::stream<asio::ip::tcp::socket> stream(io, context);
  stream.next_layer().connect({asio::ip::address_v4::loopback(), port});
  std::error_code error;
  std::string received;
  stream.handshake(asio::ssl::stream_base::client, error);
  if (!error) asio::write(stream, asio::buffer(requests), error);
  if (!error) asio::read(stream, asio::dynamic_buffer(received), error);
  return error == asio::error::eof ? received + "<clean end>" : received;
}

}  // namespace libraft::http::test
