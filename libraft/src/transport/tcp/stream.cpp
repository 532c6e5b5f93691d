#include "transport/tcp/stream.hpp"

#include <asio/post.hpp>

#include <utility>

namespace libraft::transport {
namespace {

class PlainStream final : public Stream {
 public:
  explicit PlainStream(Tcp::socket socket) : socket_(std::move(socket)) { socket_.non_blocking(true); }

  [[nodiscard]] Tcp::socket& socket() override { return socket_; }

  void handshake(Callback done) override {
    asio::post(socket_.get_executor(), [done = std::move(done)] { done({}); });
  }
  void read_some(asio::mutable_buffer into, Callback done) override { socket_.async_read_some(into, std::move(done)); }
  void write_some(std::span<const asio::const_buffer> pieces, Callback done) override {
    socket_.async_write_some(pieces, std::move(done));
  }
  [[nodiscard]] std::size_t write_now(std::span<const asio::const_buffer> pieces) override {
    std::error_code ignored;
    return socket_.write_some(pieces, ignored);
  }

  [[nodiscard]] std::string objection_to(NodeId) const override { return {}; }

 private:
  Tcp::socket socket_;
};

class PlainStreams final : public Streams {
 public:
  [[nodiscard]] std::unique_ptr<Stream> make(Tcp::socket socket, Side) override {
    return std::make_unique<PlainStream>(std::move(socket));
  }
};

}  // namespace

std::unique_ptr<Streams> plain_streams() {
  return std::make_unique<PlainStreams>();
}

}  // namespace libraft::transport
