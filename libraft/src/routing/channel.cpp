#include "routing/channel.hpp"

#include "codec/previous_wire.hpp"

#include <algorithm>
#include <utility>

namespace libraft::routing {

class Channel::PlacementTransport final : public Transport {
 public:
  explicit PlacementTransport(std::shared_ptr<Channel> channel) : channel_(std::move(channel)) {}
  PlacementTransport(const PlacementTransport&) = delete;
  PlacementTransport& operator=(const PlacementTransport&) = delete;
  ~PlacementTransport() override { stop(); }

  [[nodiscard]] TransportLimits limits() const override { return channel_->limits_; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] std::error_code start(const Identity& /*self*/, MessageSink& sink) override {
    const std::lock_guard lock(channel_->sink_mutex_);
    channel_->placement_ = sink_ = &sink;
    return {};
  }
  /// The channel may be older than the node. Its transport does not repeat what it has reported before.
  void set_peers(std::span<const Peer> peers) override {
    channel_->set_peers(peers);
    if (peers.empty() || std::exchange(has_had_peers_, true)) return;
    const std::lock_guard lock(channel_->sink_mutex_);
    for (const auto& [host, is_reachable] : channel_->hosts_) {
      if (!is_reachable && sink_ != nullptr) sink_->peer_changed(host, PeerEvent::unreachable);
    }
  }
  void send(std::span<Message> messages) override { channel_->send(messages); }
  void stop() noexcept override {
    const std::lock_guard lock(channel_->sink_mutex_);
    if (channel_->placement_ == std::exchange(sink_, nullptr)) channel_->placement_ = nullptr;
  }

 private:
  const std::shared_ptr<Channel> channel_;
  MessageSink* sink_ = nullptr;
  bool has_had_peers_ = false;
};

Channel::Channel(std::unique_ptr<Transport> transport, const Identity& self, std::vector<Peer> first_hosts)
    : self_(self),
      first_hosts_(std::move(first_hosts)),
      limits_(transport->limits()),
      transport_(std::move(transport)) {}

std::unique_ptr<Transport> Channel::placement_transport(std::shared_ptr<Channel> channel) {
  return std::make_unique<PlacementTransport>(std::move(channel));
}

std::error_code Channel::start(Listener& listener) {
  const std::lock_guard lock(transport_mutex_);
  listener_ = &listener;
  return transport_->start(self_, *this);
}

void Channel::stop() {
  std::unique_lock lock(transport_mutex_);
  const std::unique_ptr<Transport> transport = std::move(transport_);
  lock.unlock();  // the end of the transport may wait for a thread that sends
  if (transport) transport->stop();
}

void Channel::connect() {
  if (!is_connected_) set_peers({});
}

/// Without peers, the first hosts count, unless others have replaced them.
void Channel::set_peers(std::span<const Peer> peers) {
  const std::lock_guard lock(transport_mutex_);
  if (!transport_ || (peers.empty() && is_connected_)) return;
  std::vector<Peer> others(peers.begin(), peers.end());
  if (others.empty()) others = first_hosts_;
  std::erase_if(others, [this](const Peer& peer) { return peer.id == self_.node; });
  {
    const std::lock_guard sink_lock(sink_mutex_);
    Hosts hosts;
    for (const Peer& peer : others) hosts[peer.id] = !hosts_.contains(peer.id) || hosts_.at(peer.id);
    hosts_ = std::move(hosts);
    listener_->on_hosts(hosts_);
  }
  peers_ = std::move(others);
  update_transport();
  is_connected_ = true;
}

void Channel::update_transport() {
  std::vector<Peer> all = peers_;
  std::erase_if(all, [this](const Peer& peer) { return visited_.contains(peer.id); });
  for (const auto& [id, host] : visited_) all.push_back(host);
  transport_->set_peers(all);
}

Hosts Channel::hosts() {
  const std::lock_guard lock(sink_mutex_);
  return hosts_;
}

void Channel::request(NodeId to, const host_rpc::Body& body) {
  // The node tells of its peers a moment before the founder is set. A stranger among them would serve calls without
  // one.
  const auto is_it = [to](const Peer& peer) { return peer.id == to; };
  if (founder() == Incarnation{} && std::holds_alternative<host_rpc::Calls>(body) &&
      std::none_of(first_hosts_.begin(), first_hosts_.end(), is_it)) {
    return;
  }
  Message message = request_with(to, body);
  send({&message, 1});
}

Message Channel::request_with(NodeId to, const host_rpc::Body& body) const {
  Message message = host_rpc::pack({self_.cluster, self_.group, self_.node, to, {}, {}, founder_for(body)}, body, true);
  // All other kinds must reach a host of another placement too, which may have the previous release.
  const bool is_for_member =
      std::holds_alternative<host_rpc::Calls>(body) || std::holds_alternative<host_rpc::Poll>(body);
  codec::to_wire(is_for_member ? cluster_version_.load() : kOldestClusterVersion, message);
  return message;
}

void Channel::visit(const Peer& host, const host_rpc::Body& body) {
  connect();
  Message message = request_with(host.id, body);
  const std::lock_guard lock(transport_mutex_);
  if (!transport_) return;
  const auto is_it = [&host](const Peer& peer) { return peer.id == host.id && peer.address == host.address; };
  if (std::none_of(peers_.begin(), peers_.end(), is_it) && visited_.try_emplace(host.id, host).second)
    update_transport();
  transport_->send({&message, 1});
}

void Channel::end_visit(NodeId host) {
  const std::lock_guard lock(transport_mutex_);
  if (visited_.erase(host) != 0 && transport_) update_transport();
}

void Channel::reply(const Routing& request, const host_rpc::Body& body) {
  Message message =
      host_rpc::pack({self_.cluster, self_.group, self_.node, request.from, {}, {}, founder_for(body)}, body, false);
  message.route.exchange = request.exchange;
  message.route.version = request.version;
  codec::to_wire(cluster_version_, message);
  send({&message, 1});
}

void Channel::send(std::span<Message> messages) {
  const std::lock_guard lock(transport_mutex_);
  if (!transport_) return;
  if (visited_.empty()) return transport_->send(messages);
  for (Message& message : messages) {
    if (!is_request(message.body) || !visited_.contains(message.route.to)) transport_->send({&message, 1});
  }
}

void Channel::receive(std::span<Message> messages) {
  for (Message& message : messages) {
    const bool is_for_host = host_rpc::is_carrier(message);
    if (is_for_host) codec::from_wire(message);
    Result<host_rpc::Body> body = is_for_host ? host_rpc::unpack(message) : errc::unknown_kind;
    const std::lock_guard lock(sink_mutex_);
    if (body) listener_->on_rpc(message.route, is_request(message.body), *std::move(body));
    if (!is_for_host && placement_ != nullptr) placement_->receive({&message, 1});
  }
}

void Channel::peer_changed(NodeId peer, PeerEvent event) {
  const std::lock_guard lock(sink_mutex_);
  if (placement_ != nullptr) placement_->peer_changed(peer, event);
  const auto host = hosts_.find(peer);
  if (host == hosts_.end() || (event != PeerEvent::reachable && event != PeerEvent::unreachable)) return;
  host->second = event == PeerEvent::reachable;
  listener_->on_hosts(hosts_);
}

}  // namespace libraft::routing
