// AddressedTransport: lets a simulated endpoint reach a host only at the address that the host has now.
#pragma once

#include "routing/host_rpc.hpp"

#include <libraft/transport.hpp>

#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>

namespace libraft::testkit::placed {

/// A host changes its address only while it is down. Replies need none, because they use the connection of the request.
class AddressedTransport final : public Transport, private MessageSink {
 public:
  using Addresses = std::map<NodeId, std::string>;

  /// `repeats` says whether to send a message of a group twice. Calls between hosts rely on TCP, which never does that.
  AddressedTransport(std::unique_ptr<Transport> endpoint, const Addresses& present, std::function<bool()> repeats)
      : endpoint_(std::move(endpoint)), present_(present), repeats_(std::move(repeats)) {}

  [[nodiscard]] TransportLimits limits() const override { return {}; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  std::error_code start(const Identity& self, MessageSink& sink) override {
    sink_ = &sink;
    return endpoint_->start(self, *this);
  }
  void set_peers(std::span<const Peer> peers) override {
    const Addresses before = std::exchange(known_, {});
    std::vector<Peer> unchanged;
    for (const Peer& peer : peers) {
      known_[peer.id] = peer.address;
      if (before.contains(peer.id) && before.at(peer.id) == peer.address) unchanged.push_back(peer);
    }
    endpoint_->set_peers(unchanged);  // so that it reports on the others anew
    endpoint_->set_peers(peers);
  }
  void send(std::span<Message> messages) override {
    for (Message& message : messages) {
      if (is_request(message.body) && !finds(message.route.to)) continue;
      if (!host_rpc::is_carrier(message) && repeats_()) {
        Message copy = message;
        endpoint_->send({&copy, 1});
      }
      endpoint_->send({&message, 1});
    }
  }
  void stop() noexcept override { endpoint_->stop(); }

 private:
  [[nodiscard]] bool finds(NodeId host) const { return known_.contains(host) && known_.at(host) == present_.at(host); }
  void receive(std::span<Message> messages) override { sink_->receive(messages); }
  void peer_changed(NodeId peer, PeerEvent event) override {
    sink_->peer_changed(peer, finds(peer) ? event : PeerEvent::unreachable);
  }

  const std::unique_ptr<Transport> endpoint_;
  const Addresses& present_;
  const std::function<bool()> repeats_;
  Addresses known_;
  MessageSink* sink_ = nullptr;
};

}  // namespace libraft::testkit::placed
