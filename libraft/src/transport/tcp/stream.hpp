// Stream: the bytes of one connection, encrypted or not.
#pragma once

#include "transport/tcp/address.hpp"

#include <libraft/types.hpp>

#include <asio/buffer.hpp>
#include <asio/error.hpp>

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <system_error>

namespace libraft::transport {

class Connection;

/// Why a connection ended, or was never made.
struct Problem {
  std::string text;
  bool is_refusal = false;   ///< one node refused the other, so someone has to correct something
  bool is_stranger = false;  ///< its hello shows that the other end is not the expected node
};

/// Calls a function of a connection when an operation ends. Keeps the connection alive until then.
struct Callback {
  using Step = void (Connection::*)(std::error_code, std::size_t);

  std::shared_ptr<Connection> connection;
  Step step;

  void operator()(std::error_code error, std::size_t size = 0) const;

  /// Tells Asio that the thread that begins an operation can also go on with its result, so that no other one wakes.
  friend bool asio_handler_is_continuation(const Callback*) { return true; }
};

/// At most one call of each function runs at a time. Reading and writing may run side by side.
class Stream {
 public:
  virtual ~Stream() = default;

  [[nodiscard]] virtual Tcp::socket& socket() = 0;
  /// Must end before the first read or write.
  virtual void handshake(Callback done) = 0;
  virtual void read_some(asio::mutable_buffer into, Callback done) = 0;
  /// `pieces` and their memory must stay valid until the end.
  virtual void write_some(std::span<const asio::const_buffer> pieces, Callback done) = 0;
  /// Writes what it can without waiting, and returns how many bytes. It leaves errors to the next write_some().
  [[nodiscard]] virtual std::size_t write_now(std::span<const asio::const_buffer> /*pieces*/) { return 0; }

  /// Says why the other end must not speak for the node `id`. Empty if it may.
  [[nodiscard]] virtual std::string objection_to(NodeId id) const = 0;
  /// Says why the other end is no longer accepted, for example after a revocation. Empty if it is. Writes fail then.
  [[nodiscard]] virtual std::string new_objection() { return {}; }
  /// Says why an operation failed.
  [[nodiscard]] virtual Problem explain(std::error_code error) const {
    return {error == asio::error::eof ? "it closed the connection" : error.message()};
  }
};

/// Which end of a connection this node is.
enum class Side { dials, accepts };

/// Makes the streams of a transport. Thread-safe.
class Streams {
 public:
  virtual ~Streams() = default;

  /// Takes over a connected socket.
  [[nodiscard]] virtual std::unique_ptr<Stream> make(Tcp::socket socket, Side side) = 0;
  /// Takes over renewed certificates, and warns of their end. Call it every second.
  virtual void tend() {}
  /// See Transport::certificate_expiry. Any thread may call it.
  [[nodiscard]] virtual std::optional<std::chrono::system_clock::time_point> expiry() const { return std::nullopt; }
};

/// Makes streams without encryption.
[[nodiscard]] std::unique_ptr<Streams> plain_streams();

}  // namespace libraft::transport
