#include "simulation/simulated_endpoints.hpp"

#include <chrono>
#include <utility>

namespace libraft::testkit {
namespace {

constexpr std::uint64_t kBeatEvent = 0;
constexpr std::uint64_t kNoticeEvent = 1;
constexpr int kSilentBeatsMax = 2;
/// Within the range of the delays of messages, so that a notice can overtake them.
constexpr Duration kNoticeDelay = std::chrono::microseconds(200);

}  // namespace

class SimulatedEndpoints::GroupTransport final : public Transport {
 public:
  GroupTransport(SimulatedEndpoints& all, Endpoint& endpoint, GroupId id) : all_(all), endpoint_(endpoint), id_(id) {}
  ~GroupTransport() override { stop(); }

  [[nodiscard]] TransportLimits limits() const override { return {}; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  std::error_code start(const Identity&, MessageSink& sink) override {
    group_ = &(endpoint_.groups[id_] = {&sink, ++all_.starts_, {}});
    all_.notify_soon(id_);
    return {};
  }
  void set_peers(std::span<const Peer> peers) override {
    if (group_ == nullptr) return;
    std::map<NodeId, Known> named;
    for (const Peer& peer : peers) {
      if (peer.id != endpoint_.id) named[peer.id] = group_->peers[peer.id];
    }
    group_->peers = std::move(named);
    all_.notify_soon(id_);
  }
  void send(std::span<Message> messages) override {
    endpoint_.sender = group_;
    for (const Message& message : messages) all_.network_.send(endpoint_.id, message);
    endpoint_.sender = nullptr;
  }
  void stop() noexcept override {
    if (std::exchange(group_, nullptr) == nullptr) return;
    endpoint_.groups.erase(id_);
    all_.notify_soon(id_);
  }

 private:
  SimulatedEndpoints& all_;
  Endpoint& endpoint_;
  const GroupId id_;
  Group* group_ = nullptr;  // while it runs
};

SimulatedEndpoints::SimulatedEndpoints(EventHeap& heap, SimulatedNetwork& network,
                                       const std::vector<const SimulatedRuntime*>& machines, Duration beat)
    : heap_(heap), network_(network), beat_(beat), endpoints_(machines.size()) {
  for (std::size_t i = 0; i < machines.size(); ++i) {
    Endpoint& endpoint = endpoints_[i];
    endpoint.id = {i + 1};
    endpoint.machine = machines[i];
    endpoint.silent_beats.resize(machines.size());
    network_.attach(endpoint.id, endpoint);
  }
  heap_.at(heap_.now() + beat_, *this, kBeatEvent);
}

std::unique_ptr<Transport> SimulatedEndpoints::transport(NodeId host, GroupId group) {
  return std::make_unique<GroupTransport>(*this, endpoints_.at(host.value - 1), group);
}

void SimulatedEndpoints::Endpoint::receive(std::span<Message> messages) {
  for (Message& message : messages) {
    const auto group = groups.find(message.route.group);
    if (group != groups.end()) group->second.sink->receive(std::span(&message, 1));
  }
}

/// Takes the hints of the network. Only the beats decide whether a peer is reachable.
void SimulatedEndpoints::Endpoint::peer_changed(NodeId peer, PeerEvent event) {
  for (auto& [group_id, group] : groups) {
    const auto found = group.peers.find(peer);
    if (found == group.peers.end()) continue;
    Known& known = found->second;
    if (event == PeerEvent::writable) {
      if (std::exchange(known.is_saturated, false)) group.sink->peer_changed(peer, event);
    } else if (&group == sender && event == PeerEvent::saturated) {
      known.is_saturated = true;
      group.sink->peer_changed(peer, event);
    } else if (&group == sender && event != PeerEvent::reachable) {
      known.has_dropped = true;
    }
  }
}

void SimulatedEndpoints::notify_soon(GroupId group) {
  if (changed_.empty()) heap_.at(heap_.now() + kNoticeDelay, *this, kNoticeEvent);
  changed_.insert(group);
}

void SimulatedEndpoints::on_event(std::uint64_t what) {
  if (what == kBeatEvent) {
    heap_.at(heap_.now() + beat_, *this, kBeatEvent);
    for (Endpoint& from : endpoints_) beat(from);
    return;
  }
  for (const GroupId id : std::exchange(changed_, {})) {
    for (Endpoint& from : endpoints_) {
      if (const auto group = from.groups.find(id); group != from.groups.end()) notify(from, id, group->second);
    }
  }
}

void SimulatedEndpoints::beat(Endpoint& from) {
  for (const Endpoint& to : endpoints_) {
    int& silent_beats = from.silent_beats[to.id.value - 1];
    silent_beats = from.id != to.id && is_silent(from, to) ? silent_beats + 1 : 0;
  }
  for (auto& [id, group] : from.groups) {
    for (auto& [peer, known] : group.peers) {
      if (std::exchange(known.has_dropped, false) && known.start != std::uint64_t{0})
        group.sink->peer_changed(peer, PeerEvent::dropped);
    }
    notify(from, id, group);
  }
}

void SimulatedEndpoints::notify(const Endpoint& from, GroupId id, Group& group) {
  for (auto& [peer, known] : group.peers) {
    if (peer == NodeId{} || peer.value > endpoints_.size()) continue;
    const Endpoint& to = endpoints_[peer.value - 1];
    const bool is_cut_off = is_silent(from, to);
    if (is_cut_off && from.silent_beats[peer.value - 1] < kSilentBeatsMax) continue;
    const auto there = to.groups.find(id);
    const std::uint64_t start = is_cut_off || there == to.groups.end() ? 0 : there->second.start;
    const std::optional<std::uint64_t> told = std::exchange(known.start, start);
    if (told == start) continue;
    if (start == 0 || told.value_or(0) != 0) group.sink->peer_changed(peer, PeerEvent::unreachable);
    if (start != 0) group.sink->peer_changed(peer, PeerEvent::reachable);
  }
}

bool SimulatedEndpoints::is_silent(const Endpoint& from, const Endpoint& to) const {
  return to.machine->is_paused() || !network_.is_passable(from.id, to.id) || !network_.is_passable(to.id, from.id);
}

}  // namespace libraft::testkit
