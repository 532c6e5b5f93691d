#include "protocol/relay.hpp"

#include "codec/previous_wire.hpp"
#include "codec/rpc_codec.hpp"
#include "core/members.hpp"
#include "core/queries.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace libraft::protocol {
namespace {

/// The pause between two probes of a member that is simply down grows to eight election timeouts.
constexpr std::uint8_t kProbeDoublingsMax = 3;
/// All others in a group of five. In a larger one, the probes take the members in turn, so that the loss of many
/// members does not cost the square of their number.
constexpr std::size_t kRelaysProbed = 3;
/// A node that has just started may answer on a detour first. So the log names one when a direct probe has failed.
constexpr std::uint8_t kQuietProbes = 2;
/// As many as a leader has messages in flight by default. Beyond it, the oldest carrier gets no reply.
constexpr std::size_t kCarriersMax = 64;
/// The Routing::exchange of a message that this node passes on, until it leaves.
constexpr std::uint64_t kPassedOnExchange = kRelayedExchange - 1;

Routing from_sender_of(const Routing& route, NodeId to, Incarnation founder) {
  return {route.cluster, route.group, route.from, to, route.from_incarnation, {}, founder};
}

/// The relay passes the message on as it is, so it must be in a wire that its receiver can read.
rpc::Relayed for_relay(const Context& context, Message message) {
  codec::to_wire(context.cluster_version(), message);
  return {std::move(message)};
}

Message wrapped(const Context& context, Message message, NodeId via) {
  const Routing route = from_sender_of(message.route, via, context.status.founder);
  return codec::pack({route, for_relay(context, std::move(message))});
}

}  // namespace

std::vector<Relay::Link>::iterator Relay::position_of(NodeId peer) {
  return std::partition_point(links_.begin(), links_.end(), [peer](const Link& link) { return link.peer < peer; });
}

Relay::Link* Relay::find(NodeId peer) {
  const auto found = position_of(peer);
  return found == links_.end() || found->peer != peer ? nullptr : &*found;
}

void Relay::follow(const Configuration& members, NodeId self) {
  std::erase_if(links_, [&members](const Link& link) { return !core::is_member(members, link.peer); });
  for (const NodeId id : core::members(members)) {
    if (id != self && find(id) == nullptr) links_.insert(position_of(id), {id});
  }
  for (Link& link : links_) link.is_relayed = link.is_relayed && find(link.via) != nullptr;
}

// Sending.

void Relay::on_sending(const Context& context, std::vector<Message>& messages,
                       const IsAddressCertain& is_address_certain) {
  const TimePoint overdue = context.now - context.options.core.election_timeout;
  const bool awaits_replies = !core::awaits_no_replies(context.core);
  std::vector<Message> probes;
  for (Message& message : messages) {
    Link* const link = find(message.route.to);
    const bool is_reply_to_detour = message.route.exchange == kRelayedExchange;
    const bool is_passed_on = message.route.exchange == kPassedOnExchange;
    if (is_reply_to_detour || is_passed_on) message.route.exchange = 0;
    if (is_passed_on && link != nullptr && link->is_relayed) continue;  // the link may have healed unnoticed
    if ((is_reply_to_detour && answer_carrier(context, message)) || link == nullptr) continue;
    const bool asks = is_request(message.body);
    if (asks && awaits_replies) link->unanswered_since = std::min(link->unanswered_since, context.now);
    const bool is_silent = link->unanswered_since <= overdue;
    if (is_silent || link->is_relayed) {
      const bool may_relay = is_address_certain(link->peer);
      if (is_silent || !may_relay) link->is_relayed = false;
      if (may_relay && context.now >= link->probe_at) probe(context, *link, message.route, probes);
    }
    if (asks ? link->is_relayed : is_reply_to_detour && link->via != NodeId{}) {
      message = wrapped(context, std::move(message), link->via);
    }
  }
  std::move(probes.begin(), probes.end(), std::back_inserter(messages));
}

/// The newest carrier goes first, because a transport may have given up the older ones.
bool Relay::answer_carrier(const Context& context, Message& message) {
  const auto carrier = std::find_if(carriers_.rbegin(), carriers_.rend(),
                                    [&message](const Carrier& each) { return each.origin == message.route.to; });
  if (carrier == carriers_.rend()) return false;
  const Routing own = message.route;
  rpc::Rpc reply = rpc::reply_to(carrier->route, context.status.founder, for_relay(context, std::move(message)));
  reply.route.cluster = own.cluster;
  reply.route.group = own.group;
  reply.route.from = own.from;
  reply.route.from_incarnation = own.from_incarnation;
  message = codec::pack(reply);
  carriers_.erase(std::next(carrier).base());
  return true;
}

void Relay::probe(const Context& context, Link& link, const Routing& route, std::vector<Message>& probes) const {
  const Duration timeout = context.options.core.election_timeout;
  link.probe_at = context.now + timeout * (1 << link.probe_doublings);
  const Message probe{from_sender_of(route, link.peer, {}), ProbeRequest{}};
  if (link.is_relayed) {
    if (link.direct_probes < kQuietProbes) ++link.direct_probes;
    return probes.push_back(probe);
  }
  const std::size_t before = probes.size();
  for (std::size_t tried = 0; tried < links_.size() && probes.size() < before + kRelaysProbed; ++tried) {
    const Link& other = links_[link.next_relay++ % links_.size()];
    const bool answers = other.direct_reply_at != TimePoint::min() && other.unanswered_since > context.now - timeout;
    if (answers && !other.is_relayed) probes.push_back(wrapped(context, probe, other.peer));
  }
  if (probes.size() > before && link.probe_doublings < kProbeDoublingsMax) ++link.probe_doublings;
}

// Receiving.

void Relay::on_message(const Context& context, const Message& message) {
  Link* const link = is_request(message.body) ? nullptr : find(message.route.from);
  if (link == nullptr) return;
  link->unanswered_since = kNever;
  link->probe_doublings = 0;
  if (message.route.exchange == kRelayedExchange) return;
  link->direct_reply_at = context.now;
  link->is_relayed = false;
  tell_core(context, *link);
  if (!std::exchange(link->is_logged, false)) return;
  context.out.log(LogLevel::info, "node {} answers directly again", link->peer.value);
}

void Relay::on_rpc(const Context& context, const rpc::Rpc& rpc, const IsAddressCertain& is_address_certain) {
  const auto* const relayed = std::get_if<rpc::Relayed>(&rpc.body);
  if (relayed == nullptr) return;
  const Routing& route = relayed->message.route;
  const bool is_of_group = route.cluster == context.self.cluster && route.group == context.self.group;
  const bool is_valid = is_of_group && rpc.route.exchange != kRelayedExchange;
  const bool is_for_this_disk = route.to == context.self.node && (route.to_incarnation == Incarnation{} ||
                                                                  route.to_incarnation == context.self.incarnation);
  const bool has_passed_another = route.from != rpc.route.from && route.from != context.self.node;
  if (is_valid && is_for_this_disk && has_passed_another) return take_own(context, rpc, is_address_certain);
  if (rpc.is_request) context.reply(rpc.route, rpc::Declined{});
  if (!is_valid || find(rpc.route.from) == nullptr) return;
  if (route.from != rpc.route.from || find(route.to) == nullptr) return;
  context.request(route.to, *relayed);
  context.out.messages.back().message.route.exchange = kPassedOnExchange;
}

/// A node that is empty or far behind may have no address for the relay. So its answer returns as the reply.
void Relay::take_own(const Context& context, const rpc::Rpc& rpc, const IsAddressCertain& is_address_certain) {
  Message message = std::get<rpc::Relayed>(rpc.body).message;
  Link* const link = find(rpc.route.from) != nullptr ? find(message.route.from) : nullptr;
  if (link == nullptr && rpc.is_request && is_request(message.body)) {
    if (carriers_.size() == kCarriersMax) carriers_.erase(carriers_.begin());
    carriers_.push_back({message.route.from, rpc.route});
  } else {
    if (rpc.is_request) context.reply(rpc.route, rpc::Declined{});
    if (link == nullptr) return;
    std::erase_if(carriers_, [link](const Carrier& each) { return each.origin == link->peer; });
    link->via = rpc.route.from;
    if (is_address_certain(link->peer)) take_detour(context, *link);
    tell_core(context, *link);
    if (link->is_relayed && link->direct_probes == kQuietProbes && !std::exchange(link->is_logged, true)) {
      context.out.log(LogLevel::warning, "node {} answers only through node {}. Check the network and its address",
                      link->peer.value, link->via.value);
    }
  }
  message.route.exchange = kRelayedExchange;
  context.out.events.emplace_back(MessageReceived{std::move(message)});
}

/// The core keeps the last way on which the peer was heard, also while the peer is silent.
void Relay::tell_core(const Context& context, const Link& link) {
  const NodeId via = link.is_relayed ? link.via : NodeId{};
  if (core::relay_of(context.core, link.peer) != via) context.out.notices.emplace_back(Detour{link.peer, via});
}

/// The last messages on a detour arrive after the link has answered again.
void Relay::take_detour(const Context& context, Link& link) {
  const Duration timeout = context.options.core.election_timeout;
  if (link.is_relayed || link.direct_reply_at > context.now - timeout) return;
  link.is_relayed = true;
  link.unanswered_since = kNever;
  link.probe_doublings = link.direct_probes = 0;
  link.probe_at = std::min(link.probe_at, context.now + timeout);
  context.out.mark(Mark::detour_taken);
  context.out.events.emplace_back(PeerChanged{link.peer, PeerEvent::reachable});
}

bool Relay::on_peer_changed(const PeerChanged& change) {
  for (Link& link : links_) {
    if (link.via == change.peer && change.event == PeerEvent::unreachable) link.is_relayed = false;
  }
  const Link* const link = find(change.peer);
  return link == nullptr || !link->is_relayed || change.event == PeerEvent::reachable;
}

}  // namespace libraft::protocol
