// Transport: how messages travel between nodes. Implement it to run libraft over a network of your own.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/error.hpp>
#include <libraft/identity.hpp>
#include <libraft/logger.hpp>
#include <libraft/message.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <system_error>

namespace libraft {

/// @addtogroup write_a_transport
/// @{

/// A change of the connection to a peer, as a transport reports it.
///
/// Reports are best effort. The cluster works without them, but it reacts to failures more slowly.
enum class PeerEvent {
  unreachable,  ///< no message reaches the peer at the moment
  reachable,    ///< messages reach the peer again
  dropped,      ///< messages to the peer were dropped
  saturated,    ///< the queue for the peer is full; further messages will be dropped
  writable,     ///< the queue for the peer has room again
};

/// The receiving side of a node. The transport delivers messages to it. Any thread may call it, and it never blocks.
struct MessageSink {
  /// Moves the messages out of the span. If the node is overloaded, it drops the messages that do not fit, and
  /// `Metrics::messages_dropped` counts them.
  ///
  /// This function never calls the transport.
  virtual void receive(std::span<Message> messages) = 0;
  /// Reports a change of the connection to `peer`.
  virtual void peer_changed(NodeId peer, PeerEvent event) = 0;
  /// Writes a line to the log of the node, for example about a connection that the transport refused.
  virtual void log(LogLevel, std::string_view) {}

 protected:
  ~MessageSink() = default;
};

/// The limits of a transport. The node uses the smaller of these limits and its own options.
struct TransportLimits {
  std::size_t message_bytes_max = 64u << 20;  ///< bytes of commands or snapshot data in one message
  std::size_t in_flight_max = 64;             ///< messages with log entries in flight to one peer
};

/// How messages travel between nodes. Implement it to run libraft over a network of your own.
///
/// Most services use tcp_transport(). For tests and examples, LocalNetwork connects nodes within one process.
///
/// A transport may lose, repeat and reorder messages; Raft handles that. It must never change a message, and it must
/// deliver a message only to the node in `route.to`. To turn a message into bytes and back, use encode() and
/// decode_message(). You need not look at its body.
///
/// **Threads.** The node calls `start` first, then `set_peers` and `send` in any order, then `stop`. It makes one call
/// at a time.
///
/// **Testing.** libraft::testkit::run_transport_conformance() checks your implementation. The guide is
/// docs/internals/writing_a_transport.md.
struct Transport {
  virtual ~Transport() = default;

  /// Returns the limits of this transport. They never change.
  [[nodiscard]] virtual TransportLimits limits() const = 0;

  /// Starts to send and receive messages as the node `self`.
  ///
  /// A running node can change its incarnation. Carry those in the routes unchanged, and do
  /// not compare them with that of `self`.
  ///
  /// `sink` stays valid until `stop` returns. If `start` fails, it must leave the transport stopped, as after `stop`.
  [[nodiscard]] virtual std::error_code start(const Identity& self, MessageSink& sink) = 0;

  /// Replaces the set of peers. The node sends messages to these nodes; its own id is not among them.
  ///
  /// Also accept messages from nodes that have the same cluster id but are not in `peers`, because this node may not
  /// know the newest configuration yet (Ongaro's thesis, §4.2.3). So the node may call `send` with a reply to a node
  /// that is not in `peers`. Send this reply over the connection on which the request arrived (see Routing::exchange).
  virtual void set_peers(std::span<const Peer> peers) = 0;

  /// Moves the messages out of the span and sends each to the node in `route.to`. Never blocks.
  ///
  /// The queue for each peer must be bounded. Drop what does not fit and report it through MessageSink::peer_changed.
  /// Send small messages before large ones, so that votes, replies and heartbeats do not wait behind entries and
  /// snapshots. A message with Message::follows_entries counts as a large one.
  virtual void send(std::span<Message> messages) = 0;

  /// Stops the transport. After `stop` returns, the transport must not call the sink.
  ///
  /// The node may call it after a failed `start`, and more than once.
  virtual void stop() noexcept = 0;

  /// Returns a sentence about the last failure of `start`: what is wrong, and what to do. Empty if there was none.
  ///
  /// The node logs it and adds it to `Status::failure`.
  [[nodiscard]] virtual std::string error_detail() const { return {}; }

  /// Returns the newest cluster version whose messages this transport carries whole. The cluster does not rise above
  /// it, and the node passes no newer kind or field to `send`. With less than kOldestClusterVersion, the node does not
  /// start.
  ///
  /// If you send messages with encode(), return kNewestClusterVersion. If you send their fields one by one, return the
  /// number of the version that you wrote the code for. A wrapper returns that of the transport that it wraps.
  [[nodiscard]] virtual std::uint32_t newest_cluster_version() const = 0;

  /// Returns when the first of the certificates in use expires, or nullopt if there are none. The node asks several
  /// times a second while the transport runs, so it must be cheap.
  [[nodiscard]] virtual std::optional<std::chrono::system_clock::time_point> certificate_expiry() const {
    return std::nullopt;
  }

  /// Returns why the last attempt to reach each peer has failed, in the words of the system. The node asks several
  /// times a second, and shows the reasons with its problems.
  ///
  /// Use `errc::identity_mismatch` if a node of another cluster or with another id has answered. The id of this node
  /// stands for a loopback address that keeps the peers out.
  [[nodiscard]] virtual std::map<NodeId, Failure> link_errors() const { return {}; }
};

/// @}

}  // namespace libraft
