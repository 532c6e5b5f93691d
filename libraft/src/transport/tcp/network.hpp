// Network: all connections of this node, and which message takes which of them.
#pragma once

#include "transport/tcp/peer_links.hpp"
#include "transport/tcp/port.hpp"

#include <map>
#include <memory>
#include <span>
#include <vector>

namespace libraft::transport {

/// Invariant: each peer has links. Use it on the executor only.
class Network {
 public:
  explicit Network(Shared& shared);

  [[nodiscard]] Port& port() { return port_; }
  /// Ends all connections. Afterwards, only functions that have begun already may still run.
  void close();
  void set_peers(const std::vector<Peer>& peers);
  void send(std::span<const Message> messages);

 private:
  [[nodiscard]] Connection* connection_for(const Message& message);

  Shared& shared_;
  FrameWriter frames_;
  std::vector<Connection*> written_;  ///< in the current call of send()
  std::map<NodeId, std::unique_ptr<PeerLinks>> peers_;
  Port port_;
};

}  // namespace libraft::transport
