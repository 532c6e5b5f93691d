#include "simulation/simulated_network.hpp"

#include "base/digest.hpp"
#include "codec/previous_wire.hpp"
#include "codec/rpc_codec.hpp"

#include <libraft/codec.hpp>

#include <algorithm>
#include <bit>
#include <optional>

namespace libraft::testkit {
namespace {

// Purposes of random streams. The first ones are in simulated_runtime.cpp.
constexpr std::uint64_t kDelay = 11;
constexpr std::uint64_t kTail = 12;
constexpr std::uint64_t kLoss = 13;
constexpr std::uint64_t kBurst = 14;
constexpr std::uint64_t kDuplication = 15;
constexpr std::uint64_t kDamage = 16;
constexpr std::uint64_t kHint = 17;

/// The capacity of a clogged link, in frames. Beyond it, the oldest frames are lost.
constexpr std::size_t kHeldMax = 4096;
/// A clogged link with this many frames is reported as saturated.
constexpr std::size_t kHeldMany = 64;

std::string flip_bits(std::string bytes, RandomStream& random) {
  if (bytes.empty()) return bytes;
  const std::string intact = bytes;
  // Two flips of the same bit undo each other.
  for (auto flips = static_cast<int>(1 + random.below(4)); flips > 0 || bytes == intact; --flips) {
    char& byte = bytes[random.below(bytes.size())];
    byte = static_cast<char>(static_cast<unsigned char>(byte) ^ (1u << random.below(8)));
  }
  return bytes;
}

bool is_readable_by(std::uint32_t release, const Bytes& encoding, const Message& message) {
  if (release == kNewestClusterVersion) return true;
  const auto is_known = [release](const Bytes& bytes) {
    return !bytes.empty() && static_cast<std::uint8_t>(bytes.view().front()) <= release;
  };
  const auto* append = std::get_if<AppendEntries>(&message.body);
  return is_known(encoding) && !codec::is_too_new_for_previous_wire(message.body) &&
         (append == nullptr || std::all_of(append->entries.begin(), append->entries.end(), [&](const Entry& entry) {
            return entry.kind != EntryKind::configuration || is_known(entry.data);
          }));
}

/// Returns the message that `carrier` relays, if any.
std::optional<Message> relayed_in(const Message& carrier) {
  if (carrier.note.empty()) return std::nullopt;
  codec::Unpacked unpacked = codec::unpack(carrier);
  auto* const relayed = std::get_if<rpc::Relayed>(&unpacked.rpc.body);
  return relayed == nullptr ? std::nullopt : std::optional(std::move(relayed->message));
}

bool is_large(const Message& message) {
  const auto* append = std::get_if<AppendEntries>(&message.body);
  return append != nullptr ? !append->entries.empty() : std::holds_alternative<InstallSnapshot>(message.body);
}

}  // namespace

SimulatedNetwork::Link::Link(std::uint64_t seed, std::uint64_t place)
    : delay(seed, kDelay, place),
      tail(seed, kTail, place),
      loss(seed, kLoss, place),
      burst(seed, kBurst, place),
      duplication(seed, kDuplication, place),
      damage(seed, kDamage, place),
      hint(seed, kHint, place) {}

SimulatedNetwork::SimulatedNetwork(EventHeap& heap, Watchers& watchers, std::uint64_t seed, std::size_t nodes,
                                   const LinkFaults& faults)
    : heap_(heap), watchers_(watchers), sinks_(nodes), places_(nodes) {
  links_.reserve(nodes * nodes);
  for (std::uint64_t place = 0; place < nodes * nodes; ++place) links_.emplace_back(seed, place);
  set_all(faults);
}

// Addresses.

void SimulatedNetwork::set_place(NodeId node, std::string place) {
  places_[node.value - 1] = std::move(place);
  for (std::uint64_t from = 1; from <= sinks_.size(); ++from) connect({from}, node);
}

void SimulatedNetwork::set_peers(NodeId from, std::span<const Peer> peers) {
  for (std::uint64_t to = 1; to <= sinks_.size(); ++to) {
    const auto peer = std::find_if(peers.begin(), peers.end(), [to](const Peer& each) { return each.id.value == to; });
    const std::string_view address = peer == peers.end() ? std::string_view() : peer->address;
    if (link(from, {to}).address == address) continue;
    link(from, {to}).address = address;
    connect(from, {to});
  }
}

void SimulatedNetwork::connect(NodeId from, NodeId to) {
  Link& way = link(from, to);
  MessageSink* const sink = sinks_[from.value - 1];
  if (sink == nullptr || way.address.empty() || place(to).empty()) return;
  if (!is_at(to, way.address)) {
    way.is_reported_dead = true;
    sink->peer_changed(to, PeerEvent::unreachable);
  } else if (sinks_[to.value - 1] != nullptr && !is_down(way) && std::exchange(way.is_reported_dead, false)) {
    sink->peer_changed(to, PeerEvent::reachable);
  }
}

// Frames.

void SimulatedNetwork::send(NodeId from, const Message& message) {
  watchers_of(message).on_sent(message);
  const std::optional<Message> relayed = relayed_in(message);
  if (relayed && relayed->route.from == from) watchers_of(message).on_sent(*relayed);
  const NodeId to = message.route.to;
  if (!is_member(to)) return;
  if (const std::string& address = link(from, to).address; is_request(message.body) && !is_at(to, address)) {
    if (on_wrong_address && !address.empty()) on_wrong_address(from, {to, address});
    return note("network.wrong_address", from, to);
  }
  if (link(from, to).loses_large && is_large(relayed ? *relayed : message)) return note("network.large_loss", from, to);
  Frame frame = frame_of(from, message);
  Link& way = link(from, to);
  const bool is_sent_twice = way.duplication.chance(way.faults.duplication_ppm);
  if (is_sent_twice) {
    note("network.duplication", from, to);
    transmit(way, frame);
  }
  transmit(way, std::move(frame));
}

void SimulatedNetwork::duplicate(const Message& message) {
  const Routing& route = message.route;
  note("network.duplication", route.from, route.to);
  transmit(link(route.from, route.to), frame_of(route.from, message));
}

SimulatedNetwork::Frame SimulatedNetwork::frame_of(NodeId from, const Message& message) {
  std::string encoded;
  encode(message, encoded);
  const std::uint64_t checksum = base::digest64(encoded);
  return {Bytes(std::move(encoded)), checksum, from, message.route.to};
}

void SimulatedNetwork::transmit(Link& link, Frame frame) {
  const Duration delay =
      draw_delay(link, frame);  // also drawn for lost frames, so that a loss does not change later delays
  if (loses(link, frame)) {
    if (!link.hint.chance(link.faults.hint_ppm)) return;
    link.is_reported_dead = is_down(link);
    return hint(frame, link.is_reported_dead ? PeerEvent::unreachable : PeerEvent::dropped);
  }
  if (is_at(frame.to, link.address) && std::exchange(link.is_reported_dead, false)) hint(frame, PeerEvent::reachable);
  damage(link, frame);
  if (link.is_clogged && link.held.size() == kHeldMany) hint(frame, PeerEvent::saturated);
  const std::size_t slot = keep(std::move(frame));
  if (!link.is_clogged) return heap_.at(heap_.now() + delay, *this, slot);
  if (link.held.size() == kHeldMax) {
    static_cast<void>(take(link.held.front()));
    link.held.pop_front();
  }
  link.held.push_back(slot);
}

void SimulatedNetwork::close_connections(NodeId node) {
  for (std::uint64_t id = 1; id <= sinks_.size(); ++id) {
    MessageSink* const sink = sinks_[id - 1];
    Link& way = link({id}, node);
    if (sink == nullptr || id == node.value || !way.hint.chance(way.faults.hint_ppm)) continue;
    way.is_reported_dead = true;
    sink->peer_changed(node, PeerEvent::unreachable);
  }
}

void SimulatedNetwork::hint(const Frame& frame, PeerEvent event) const {
  if (MessageSink* const sink = sinks_[frame.from.value - 1]; sink != nullptr) sink->peer_changed(frame.to, event);
}

Duration SimulatedNetwork::draw_delay(Link& link, const Frame& frame) {
  const LinkFaults& faults = link.faults;
  Duration delay = link.delay.between(faults.delay_min, faults.delay_max);
  if (!link.tail.chance(faults.tail_ppm)) return delay;
  // Each doubling of the delay is half as likely as the one before. This gives a heavy tail without floating point.
  const int doublings = 1 + std::min(std::countr_zero(link.tail.draw()), 20);
  delay = std::max(delay, Duration(1));
  for (int i = 0; i < doublings && delay < faults.tail_max; ++i) delay *= 2;
  note("network.delay", frame.from, frame.to);
  return std::min(delay, std::max(faults.tail_max, faults.delay_max));
}

bool SimulatedNetwork::is_down(const Link& link) const {
  if (link.is_cut) return true;
  const bool is_flapping = link.down > Duration::zero();
  return is_flapping && (heap_.now() - link.flapping_since) % (link.up + link.down) >= link.up;
}

bool SimulatedNetwork::loses(Link& link, const Frame& frame) {
  const LinkFaults& faults = link.faults;
  // The model of Gilbert and Elliott: the link changes between a good and a bad state.
  if (faults.burst_ppm != 0) {
    link.is_in_burst =
        link.is_in_burst ? !link.burst.chance(faults.burst_end_ppm) : link.burst.chance(faults.burst_ppm);
  }
  if (faults.burst_ppm == 0) link.is_in_burst = false;
  const bool is_lost = link.loss.chance(faults.loss_ppm);
  if (is_down(link)) return true;
  if (is_lost) {
    note("network.loss", frame.from, frame.to);
    return true;
  }
  if (link.is_in_burst && link.burst.chance(faults.burst_loss_ppm)) {
    note("network.burst_loss", frame.from, frame.to);
    return true;
  }
  return false;
}

void SimulatedNetwork::damage(Link& link, Frame& frame) {
  const LinkFaults& faults = link.faults;
  if (link.damage.chance(faults.corruption_ppm)) {
    frame.bytes = Bytes(flip_bits(std::string(frame.bytes.view()), link.damage));
    frame.is_damaged = true;
    note("network.corruption", frame.from, frame.to);
  }
  if (link.damage.chance(faults.truncation_ppm)) {
    frame.bytes = frame.bytes.slice(0, link.damage.below(frame.bytes.size()));
    frame.is_damaged = true;
    note("network.truncation", frame.from, frame.to);
  }
}

void SimulatedNetwork::on_event(std::uint64_t what) {
  const Frame frame = take(what);
  MessageSink* const sink = sinks_[frame.to.value - 1];
  if (sink == nullptr) return;
  // The checksum of an undamaged frame needs no check.
  if (frame.is_damaged && base::digest64(frame.bytes.view()) != frame.checksum) return refuse(frame);
  heap_.mix(frame.checksum);
  auto message = decode_message(frame.bytes);
  if (!message) return refuse(frame);
  const auto release = releases_.find({message->route.group, frame.to});
  if (release != releases_.end() && !is_readable_by(release->second, frame.bytes, *message))
    return note("network.refused_by_old_release", frame.from, frame.to);
  watchers_of(*message).on_delivered(*message);
  const std::optional<Message> relayed = relayed_in(*message);
  if (relayed && relayed->route.to == frame.to) watchers_of(*message).on_delivered(*relayed);
  sink->receive(std::span(&*message, 1));
}

void SimulatedNetwork::refuse(const Frame& frame) {
  // Without the checksum, the node would have received a damaged message that can be decoded.
  const bool decodes = static_cast<bool>(decode_message(frame.bytes));
  note(decodes ? "network.refused_by_checksum" : "network.refused_by_codec", frame.from, frame.to);
}

std::size_t SimulatedNetwork::keep(Frame frame) {
  if (free_.empty()) {
    frames_.push_back(std::move(frame));
    return frames_.size() - 1;
  }
  const std::size_t slot = free_.back();
  free_.pop_back();
  frames_[slot] = std::move(frame);
  return slot;
}

SimulatedNetwork::Frame SimulatedNetwork::take(std::size_t slot) {
  free_.push_back(slot);
  return std::move(frames_[slot]);
}

void SimulatedNetwork::note(std::string_view kind, NodeId from, NodeId to) const {
  if (!watchers_.empty()) watchers_.on_fault({kind, from, to, {}});
}

Watchers& SimulatedNetwork::watchers_of(const Message& message) const {
  const auto found = group_watchers_.find(message.route.group);
  return found == group_watchers_.end() ? watchers_ : *found->second;
}

// Faults.

void SimulatedNetwork::set_link(NodeId from, NodeId to, const LinkFaults& faults) {
  link(from, to).faults = faults;
  note("network.link", from, to);
}

void SimulatedNetwork::cut(NodeId from, NodeId to, bool is_cut) {
  bool& was_cut = link(from, to).is_cut;
  if (is_cut == was_cut) return;
  was_cut = is_cut;
  note(is_cut ? "network.cut" : "network.mend", from, to);
}

void SimulatedNetwork::flap(NodeId from, NodeId to, Duration up, Duration down) {
  Link& way = link(from, to);
  way.flapping_since = heap_.now();
  way.up = up;
  way.down = down;
  note(down > Duration::zero() ? "network.flap" : "network.steady", from, to);
}

void SimulatedNetwork::clog(NodeId from, NodeId to) {
  bool& is_clogged = link(from, to).is_clogged;
  if (std::exchange(is_clogged, true)) return;
  note("network.clog", from, to);
}

void SimulatedNetwork::release(NodeId from, NodeId to) {
  Link& way = link(from, to);
  if (!std::exchange(way.is_clogged, false)) return;
  note("network.release", from, to);
  if (way.held.size() > kHeldMany) hint(frames_[way.held.front()], PeerEvent::writable);
  for (const std::size_t slot : way.held) heap_.at(heap_.now() + draw_delay(way, frames_[slot]), *this, slot);
  way.held.clear();
}

void SimulatedNetwork::heal() {
  for (std::uint64_t from = 1; from <= sinks_.size(); ++from) {
    for (std::uint64_t to = 1; to <= sinks_.size(); ++to) {
      cut({from}, {to}, false);
      lose_large({from}, {to}, false);
      release({from}, {to});
      link({from}, {to}).down = Duration::zero();
    }
  }
}

}  // namespace libraft::testkit
