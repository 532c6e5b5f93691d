#include "placed/host/addressed_transport.hpp"

#include "routing/host_rpc.hpp"

#include <vector>

namespace libraft::testkit::placed {

NodeId Directory::find(NodeId id, const std::string& address) const {
  for (const auto& [machine, its_id] : neighbours) {
    if (its_id == id && addresses.at(machine) == address) return machine;
  }
  return addresses.at(id) == address ? id : NodeId{};
}

NodeId AddressedTransport::machine_of(NodeId host) const {
  const auto found = known_.find(host);
  return found != known_.end() ? directory_.find(host, found->second) : NodeId{};
}

void AddressedTransport::set_peers(std::span<const Peer> peers) {
  const std::map<NodeId, std::string> before = std::exchange(known_, {});
  std::vector<Peer> all;
  std::vector<Peer> unchanged;
  for (const Peer& peer : peers) {
    known_[peer.id] = peer.address;
    if (peer.id == directory_.id_of(machine_)) continue;
    const auto add = [&](NodeId machine) {
      all.push_back({machine, peer.address});
      if (before.contains(peer.id) && before.at(peer.id) == peer.address) unchanged.push_back(all.back());
    };
    if (directory_.addresses.contains(peer.id) && !directory_.is_beside(peer.id)) add(peer.id);
    for (const auto& [machine, id] : directory_.neighbours) {
      if (id == peer.id) add(machine);
    }
  }
  endpoint_->set_peers(unchanged);  // so that it reports on the others anew
  endpoint_->set_peers(all);
}

void AddressedTransport::send(std::span<Message> messages) {
  for (Message& message : messages) {
    Routing& route = message.route;
    if (is_request(message.body) || (route.exchange == 0 && directory_.is_beside(machine_))) {
      const NodeId host = std::exchange(route.to, machine_of(route.to));
      if (route.to == NodeId{} && known_.contains(host) && directory_.on_wrong_address)
        directory_.on_wrong_address(machine_, {host, known_.at(host)});
    } else if (route.exchange != 0) {
      route.to = {route.exchange};
    }
    if (route.to == NodeId{}) continue;
    route.from = machine_;
    if (!host_rpc::is_carrier(message) && repeats_()) {
      Message copy = message;
      endpoint_->send({&copy, 1});
    }
    endpoint_->send({&message, 1});
  }
}

void AddressedTransport::receive(std::span<Message> messages) {
  for (Message& message : messages) {
    Routing& route = message.route;
    if (is_request(message.body) && (directory_.is_beside(route.from) || directory_.is_beside(machine_)))
      route.exchange = route.from.value;
    route.from = directory_.id_of(route.from);
    route.to = directory_.id_of(route.to);
  }
  sink_->receive(messages);
}

void AddressedTransport::peer_changed(NodeId machine, PeerEvent event) {
  const NodeId host = directory_.id_of(machine);
  const NodeId found = machine_of(host);
  if (found == machine) sink_->peer_changed(host, event);
  if (found == NodeId{} && machine == host) sink_->peer_changed(host, PeerEvent::unreachable);
}

}  // namespace libraft::testkit::placed
