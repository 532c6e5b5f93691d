// LocalNetwork: connects nodes within one process, without a real network.
#pragma once

#include <libraft/export.hpp>
#include <libraft/transport.hpp>
#include <libraft/types.hpp>

#include <functional>
#include <memory>

namespace libraft {

/// @addtogroup write_a_transport
/// @{

/// The options of a LocalNetwork.
struct LocalNetworkOptions {
  /// Encodes and decodes each message, as a real network does. This is slower but finds more errors in a test.
  bool encode_messages = false;
  TransportLimits limits = {};  ///< the limits of each endpoint
};

/// Connects nodes within one process. Use it for tests and examples, and to interrupt connections on purpose.
///
/// ```cpp
/// libraft::LocalNetwork network;
/// components.transport = network.endpoint(libraft::NodeId{1});
/// // ... start three nodes ...
/// network.disconnect(libraft::NodeId{1});  // if node 1 was the leader, the others elect a new one
/// ```
///
/// `send` delivers each message immediately, in the thread of the caller. Messages between two nodes keep their order.
/// A message is lost only if its receiver is not started, or if you ask the network to lose it.
///
/// **Ownership.** Copies of a LocalNetwork refer to the same network, and endpoints keep it alive.
///
/// **Thread safety.** Any thread may call any function. disconnect(), reconnect() and drop_if() affect the messages
/// that are sent after they return. Nodes are told when another node starts or stops (PeerEvent), but not when messages
/// are lost.
class LIBRAFT_EXPORT LocalNetwork {
 public:
  /// Creates a network without nodes.
  explicit LocalNetwork(LocalNetworkOptions options = {});

  /// Creates a transport for the node `id`.
  ///
  /// To restart a node, create a new transport for it. Only one transport of a node can be started at a time: `start`
  /// of a second one returns std::errc::address_in_use.
  [[nodiscard]] std::unique_ptr<Transport> endpoint(NodeId id) const;

  /// One direction between two nodes.
  struct Link {
    NodeId from;  ///< the sender
    NodeId to;    ///< the receiver

    friend constexpr auto operator<=>(const Link&, const Link&) = default;
  };

  /// Loses all messages from and to `node`.
  void disconnect(NodeId node) const;
  /// Loses all messages over `link`. A disconnected link stays disconnected when its nodes are reconnected.
  void disconnect(Link link) const;
  /// Reverts `disconnect(node)`.
  void reconnect(NodeId node) const;
  /// Reverts `disconnect(link)`.
  void reconnect(Link link) const;
  /// Reverts all calls of disconnect(). A function that was passed to drop_if() stays active.
  void reconnect_all() const;

  /// Loses the messages for which `drops` returns true. Pass an empty function to end this.
  ///
  /// Several sending threads may call the function at the same time.
  void drop_if(std::function<bool(const Message&)> drops) const;

  struct State;  ///< private

 private:
  std::shared_ptr<State> state_;
};

/// @}

}  // namespace libraft
