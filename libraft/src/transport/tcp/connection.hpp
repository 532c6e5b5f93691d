// Connection: one TCP connection between this node and another one.
#pragma once

#include "base/exception_text.hpp"
#include "platform/loopback.hpp"
#include "threads/thread_pool.hpp"
#include "transport/tcp/frame.hpp"
#include "transport/tcp/stream.hpp"
#include "transport/tcp/visitors.hpp"

#include <libraft/transport.hpp>
#include <libraft/transport/tcp_transport.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/steady_timer.hpp>

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::transport {

/// Follows all connections of a shared endpoint, and decides what they send.
class Multiplexer {
 public:
  virtual void on_open(Connection& connection) = 0;
  virtual void on_notices(Connection& connection, const Notices& notices) = 0;
  /// The connection is about to write. This function may call its send(), but not its flush().
  virtual void on_writing(Connection& connection) = 0;
  /// May be called twice, and for a connection that was never open.
  virtual void on_close(Connection& connection) = 0;

 protected:
  ~Multiplexer() = default;
};

/// The answer of Transport::link_errors. Thread-safe.
class LinkErrors {
 public:
  /// Returns true if the node had no error before.
  bool set(NodeId node, std::optional<Failure> error) {
    const std::lock_guard lock(mutex_);
    return error ? errors_.insert_or_assign(node, *std::move(error)).second : errors_.erase(node) == 0;
  }
  [[nodiscard]] std::map<NodeId, Failure> all() const {
    const std::lock_guard lock(mutex_);
    return errors_;
  }

 private:
  mutable std::mutex mutex_;
  std::map<NodeId, Failure> errors_;  // by mutex_
};

/// What the parts of a running transport share. All of them run on the executor.
struct Shared {
  threads::ThreadPool& pool;
  asio::any_io_executor executor;  ///< runs one function at a time
  Identity self;
  TcpOptions options;
  MessageSink& sink;
  std::shared_ptr<Streams> streams;
  std::shared_ptr<void> in_use;  ///< everything that uses this object has a copy; gone when the transport has ended
  Multiplexer* multiplexer = nullptr;       ///< only in a shared endpoint
  std::shared_ptr<Visitors> visitors = {};  ///< of its Port
  std::shared_ptr<LinkErrors> link_errors = std::make_shared<LinkErrors>();
  std::string loopback = {};  ///< the address of the Port, if a name has led to a loopback address

  /// Calls `part`, and logs what it throws.
  template <class Part>
  void guard(const Part& part) const {
    try {
      part();
    } catch (...) {
      sink.log(LogLevel::error, base::exception_text("the transport continues after an exception: "));
    }
  }

  /// Without TLS, only this machine may be reached, unless the user allows more.
  [[nodiscard]] bool allows(const asio::ip::address& address) const {
    return options.tls || options.allow_insecure || platform::is_loopback(address);
  }
};

/// Carries messages in both directions, once both ends have said hello. Requests go from the node that dialled, and
/// their replies return on the same connection. So replies never wait behind entries.
///
/// Invariant: before the connection is open, it sends nothing but its hello, and messages wait in `held_`. After
/// close(), it calls neither its owner nor the sink.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  /// Neither function may destroy the owner.
  class Owner {
   public:
    virtual void on_open(Connection& connection) = 0;
    virtual void on_end(Connection& connection, const Problem& problem) = 0;

   protected:
    ~Owner() = default;
  };

  /// `dialled` is the node to which this connection leads, or zero if the other end dials. `number` is unique among the
  /// connections that others dial.
  Connection(Shared& shared, Owner& owner, NodeId dialled, std::uint64_t number = 0);

  /// Uses a connected socket. See ThreadPool::watch() for `is_watched`.
  void start(Tcp::socket socket, bool is_watched = true);
  /// Queues a frame. Returns false if the queue is full. May be called before start().
  [[nodiscard]] bool send(std::span<const Bytes> frame);
  /// Begins to write what is queued.
  void flush();
  /// Closes the connection and tells the owner why.
  void end(const Problem& problem);
  void close();

  /// True as long as both ends can send messages.
  [[nodiscard]] bool is_open() const { return is_open_ && !is_closed_; }
  /// True if it was open at any time.
  [[nodiscard]] bool was_open() const { return is_open_; }
  [[nodiscard]] std::uint64_t number() const { return number_; }
  /// Zero until it is known.
  [[nodiscard]] NodeId peer() const { return peer_; }
  /// The incarnation with which the peer started its transport. It is for the log only, because it may be outdated.
  [[nodiscard]] Incarnation incarnation() const { return incarnation_; }
  /// The address of the other end.
  [[nodiscard]] const Tcp::endpoint& remote() const { return remote_; }
  [[nodiscard]] std::size_t queued_bytes() const { return queued_bytes_; }
  /// Returns true if bytes have arrived since the last call.
  [[nodiscard]] bool take_sign_of_life() { return std::exchange(has_read_, false); }

 private:
  friend struct Callback;

  template <class Part>
  void run(const Part& part);
  [[nodiscard]] Callback then(Callback::Step step) { return {shared_from_this(), step}; }

  void on_handshake(std::error_code error, std::size_t);
  void on_deadline(std::error_code error, std::size_t);
  void say_hello();
  void on_hello(const Hello& hello);
  [[nodiscard]] std::string refusal_of(const Routing& hello) const;

  void read();
  void on_read(std::error_code error, std::size_t size);
  void on_pool_expired(std::error_code error, std::size_t);
  void on_message(Message message);
  void deliver();

  void on_written(std::error_code error, std::size_t size);
  [[nodiscard]] std::span<const asio::const_buffer> next_pieces();

  const std::shared_ptr<void> in_use_;  // first, because it must be destroyed last
  Shared& shared_;
  Owner& owner_;
  const bool is_dialled_;
  const std::uint64_t number_;
  NodeId peer_;
  Incarnation incarnation_;
  Tcp::endpoint remote_;
  std::unique_ptr<Stream> stream_;
  asio::steady_timer deadline_;  ///< ends a connection that does not open in time; then frees the pool of `reader_`
  bool is_open_ = false;
  bool is_closed_ = false;
  std::optional<Problem> refusal_;  ///< the connection ends when `queue_` is empty

  // Receiving.
  std::vector<char> buffer_;
  FrameReader reader_;
  bool is_pool_timed_ = false;
  bool has_read_ = false;
  std::vector<Message> messages_;

  // Sending.
  std::deque<Bytes> queue_;
  std::deque<Bytes> held_;
  std::size_t queued_bytes_ = 0;  ///< in both queues
  bool is_full_ = false;          ///< and the sink knows it
  // Set while a write is in progress, because room in the socket wakes no resting thread.
  std::optional<threads::ThreadPool::Unwatched> writing_;
  std::array<asio::const_buffer, 64> pieces_;  ///< the pieces of `queue_` that are written now; Asio takes at most 64
};

}  // namespace libraft::transport
