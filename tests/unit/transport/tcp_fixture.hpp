// Nodes and strangers on loopback, for the tests of tcp_transport.
#pragma once

#include <libraft/transport/tcp_transport.hpp>

#include "support/catch.hpp"
#include "support/loopback.hpp"
#include "transport/tcp/frame.hpp"

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/write.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <initializer_list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test {

/// Only a failing test waits this long.
constexpr std::chrono::seconds kPatience{20};
constexpr ClusterId kTcpCluster{7};

inline std::uint16_t port_of(std::uint64_t id) {
  return static_cast<std::uint16_t>(7000 + id);
}
inline std::string address_of(std::uint64_t id) {
  return loopback_address() + ":" + std::to_string(port_of(id));
}

/// What a transport told its node.
struct Told {
  std::vector<Message> messages;
  std::vector<std::pair<std::uint64_t, PeerEvent>> events;
  std::vector<std::string> lines;

  [[nodiscard]] long count(std::uint64_t peer, PeerEvent event) const {
    return std::count(events.begin(), events.end(), std::pair(peer, event));
  }
  /// Returns how many lines of the log contain `part`.
  [[nodiscard]] long lines_with(const std::string& part) const {
    return std::count_if(lines.begin(), lines.end(),
                         [&](const std::string& line) { return line.find(part) != std::string::npos; });
  }
};

class TellingSink final : public MessageSink {
 public:
  void receive(std::span<Message> messages) override {
    add([&](Told& told) { std::move(messages.begin(), messages.end(), std::back_inserter(told.messages)); });
  }
  void peer_changed(NodeId peer, PeerEvent event) override {
    add([&](Told& told) { told.events.emplace_back(peer.value, event); });
  }
  void log(LogLevel, std::string_view line) override {
    add([&](Told& told) { told.lines.emplace_back(line); });
  }

  [[nodiscard]] Told told() {
    const std::lock_guard lock(mutex_);
    return told_;
  }
  /// Waits until `done` returns true for what was told so far.
  template <class Done>
  [[nodiscard]] bool wait(const Done& done) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, kPatience, [&] { return done(std::as_const(told_)); });
  }

 private:
  template <class Add>
  void add(const Add& add) {
    const std::lock_guard lock(mutex_);
    add(told_);
    changed_.notify_all();
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  Told told_;
};

/// A started transport.
class TcpNode {
 public:
  explicit TcpNode(std::uint64_t id, TcpOptions options = {}, ClusterId cluster = kTcpCluster)
      : self_{cluster, {}, {id}, {100 + id}} {
    if (options.listen.empty()) options.listen = address_of(id);
    transport_ = tcp_transport(std::move(options));
    const std::error_code error = transport_->start(self_, sink);
    INFO(transport_->error_detail());
    REQUIRE_FALSE(error);
  }
  ~TcpNode() { transport_->stop(); }
  TcpNode(const TcpNode&) = delete;
  TcpNode& operator=(const TcpNode&) = delete;

  void know(std::initializer_list<std::uint64_t> ids) {
    std::vector<Peer> peers;
    for (const std::uint64_t id : ids) peers.push_back({{id}, address_of(id)});
    transport_->set_peers(peers);
  }
  void know(std::vector<Peer> peers) { transport_->set_peers(peers); }

  [[nodiscard]] Message message(std::uint64_t to, MessageBody body) const {
    return {{self_.cluster, self_.group, self_.node, {to}, self_.incarnation, {}}, std::move(body)};
  }
  void send(std::uint64_t to, MessageBody body) { send(message(to, std::move(body))); }
  void send(Message whole) { transport_->send({&whole, 1}); }
  [[nodiscard]] std::map<NodeId, Failure> link_errors() const { return transport_->link_errors(); }

  TellingSink sink;

 private:
  const Identity self_;
  std::unique_ptr<Transport> transport_;
};

/// One end of a connection that is not a transport, so it can do what a transport never does.
class RawConnection {
 public:
  /// Dials the node `id`.
  explicit RawConnection(std::uint64_t id) : socket_(context_) {
    socket_.connect({asio::ip::make_address(loopback_address()), port_of(id)});
  }
  /// Accepts a connection from `acceptor`.
  explicit RawConnection(asio::ip::tcp::acceptor& acceptor) : socket_(context_) { acceptor.accept(socket_); }

  void write(std::string_view bytes) {
    std::error_code ignored;  // the other end may have closed the connection
    asio::write(socket_, asio::buffer(bytes), ignored);
  }
  void say_hello(std::uint64_t from, std::uint64_t to, ClusterId cluster = kTcpCluster, GroupId group = {}) {
    write(transport::frame_of({{cluster, group, {from}, {to}, {1}, {}}, "raw"}).view());
  }

  void accept_notices() { reader_.accept_notices(); }

  /// Returns the next hello or message, or nullopt if the connection is closed.
  std::optional<transport::FrameReader::Item> next() {
    for (;;) {
      transport::FrameReader::Item item = reader_.next(input_);
      if (!std::holds_alternative<std::monostate>(item)) return item;
      if (!read()) return std::nullopt;
    }
  }
  /// Reads until the other end closes the connection.
  void wait_for_end() {
    while (read()) {
    }
  }

 private:
  /// Returns false if the connection is closed.
  bool read() {
    std::optional<std::pair<std::error_code, std::size_t>> done;
    socket_.async_read_some(asio::buffer(buffer_),
                            [&](std::error_code error, std::size_t size) { done.emplace(error, size); });
    context_.restart();
    context_.run_for(kPatience);
    if (!done) {
      socket_.close();
      context_.run();
      FAIL("the transport sent nothing");
    }
    input_ = std::string_view(buffer_.data(), done->second);
    return !done->first;
  }

  asio::io_context context_;
  asio::ip::tcp::socket socket_;
  std::array<char, 65536> buffer_{};
  std::string_view input_;
  transport::FrameReader reader_{16u << 20};
};

/// Plays the node `id` with raw connections.
class RawNode {
 public:
  explicit RawNode(std::uint64_t id)
      : id_(id), acceptor_(context_, {asio::ip::make_address(loopback_address()), port_of(id)}) {}

  /// Accepts a connection from the node `from` and says hello.
  std::unique_ptr<RawConnection> accept(std::uint64_t from, GroupId group = {}) {
    auto connection = std::make_unique<RawConnection>(acceptor_);
    REQUIRE(connection->next());
    connection->say_hello(id_, from, kTcpCluster, group);
    return connection;
  }

 private:
  const std::uint64_t id_;
  asio::io_context context_;
  asio::ip::tcp::acceptor acceptor_;
};

inline MessageBody heartbeat() {
  return AppendEntries{{1}, {}, {}, {}, 0};
}
inline MessageBody append_of(std::size_t bytes, std::uint64_t index = 1) {
  return AppendEntries{{1}, {}, Entries({{{{index}, {1}}, EntryKind::command, Bytes(std::string(bytes, 'x'))}}), {}, 0};
}

}  // namespace libraft::test
