#include "transport/tcp/network.hpp"

#include <algorithm>
#include <utility>

namespace libraft::transport {

Network::Network(Shared& shared)
    : shared_(shared),
      frames_(shared.options.message_bytes_max),
      port_(shared,
            [this](NodeId visitor) {
              if (const auto peer = peers_.find(visitor); peer != peers_.end() && peer->second) peer->second->hurry();
            },
            {.visitors = std::make_shared<Visitors>(shared.options.incoming_connections_max, false)}) {}

void Network::close() {
  peers_.clear();
  port_.close();
}

void Network::set_peers(const std::vector<Peer>& peers) {
  std::map<NodeId, std::unique_ptr<PeerLinks>> kept;
  for (const Peer& peer : peers) {
    const auto known = peers_.find(peer.id);
    const bool is_same = known != peers_.end() && known->second && known->second->peer().address == peer.address;
    const auto report = [this, id = peer.id](PeerEvent event) { shared_.sink.peer_changed(id, event); };
    kept.emplace(peer.id, is_same ? std::move(known->second) : std::make_unique<PeerLinks>(shared_, peer, report));
  }
  peers_ = std::move(kept);
}

void Network::send(std::span<const Message> messages) {
  std::vector<NodeId> losers;
  written_.clear();
  for (const Message& message : messages) {
    Connection* const connection = connection_for(message);
    if (connection == nullptr) continue;
    const std::span<const Bytes> frame = frames_.write(message);
    const bool is_sent = !frame.empty() && connection->send(frame);
    if (std::find(written_.begin(), written_.end(), connection) == written_.end()) written_.push_back(connection);
    const NodeId to = message.route.to;
    if (!is_sent && std::find(losers.begin(), losers.end(), to) == losers.end()) losers.push_back(to);
  }
  frames_.forget();
  for (Connection* connection : written_) connection->flush();
  for (const NodeId peer : losers) shared_.sink.peer_changed(peer, PeerEvent::dropped);
}

/// Returns null if the message has no way to its receiver, or must not leave this node.
Connection* Network::connection_for(const Message& message) {
  const Routing& route = message.route;
  const Identity& self = shared_.self;
  if (route.cluster != self.cluster || route.group != self.group || route.from != self.node) return nullptr;
  const auto peer = peers_.find(route.to);
  return port_.connection_for(message, peer == peers_.end() ? nullptr : peer->second.get());
}

}  // namespace libraft::transport
