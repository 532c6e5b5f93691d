#include "protocol/relay.hpp"

#include "codec/rpc_codec.hpp"
#include "core/members.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace libraft::protocol {
namespace {

/// The pause between two probes of a member that is simply down grows to eight election timeouts.
constexpr std::uint8_t kProbeDoublingsMax = 3;
/// A node that has just started may answer on a detour first. So the log names one when a direct probe has failed.
constexpr std::uint8_t kQuietProbes = 2;

/// Returns a request to `to` from the sender of `route`.
Message message_with(rpc::Body body, NodeId to, const Routing& route, Incarnation founder) {
  return codec::pack(
      {{route.cluster, route.group, route.from, to, route.from_incarnation, {}, founder}, std::move(body)});
}

Message wrapped(const Context& context, Message message, NodeId via) {
  const Routing route = message.route;
  return message_with(rpc::Relayed{std::move(message)}, via, route, context.status.founder);
}

}  // namespace

Relay::Link* Relay::find(NodeId peer) {
  const auto found = std::find_if(links_.begin(), links_.end(), [peer](const Link& link) { return link.peer == peer; });
  return found == links_.end() ? nullptr : &*found;
}

void Relay::follow(const Configuration& members, NodeId self) {
  std::erase_if(links_, [&members](const Link& link) { return !core::is_member(members, link.peer); });
  for (const NodeId id : core::members(members)) {
    if (id != self && find(id) == nullptr) links_.push_back({id});
  }
  for (Link& link : links_) link.is_relayed = link.is_relayed && find(link.via) != nullptr;
}

// Sending.

void Relay::on_sending(const Context& context, std::vector<Message>& messages,
                       const IsAddressCertain& is_address_certain) {
  const TimePoint overdue = context.now - context.options.core.election_timeout;
  std::vector<Message> probes;
  for (Message& message : messages) {
    Link* const link = find(message.route.to);
    const bool is_reply_to_detour = message.route.exchange == kRelayedExchange;
    if (is_reply_to_detour) message.route.exchange = 0;
    if (link == nullptr) continue;
    const bool asks = is_request(message.body);
    if (asks) link->unanswered_since = std::min(link->unanswered_since, context.now);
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

void Relay::probe(const Context& context, Link& link, const Routing& route, std::vector<Message>& probes) const {
  const Duration timeout = context.options.core.election_timeout;
  link.probe_at = context.now + timeout * (1 << link.probe_doublings);
  const Message probe = message_with(rpc::Probe{}, link.peer, route, {});
  if (link.is_relayed) {
    if (link.direct_probes < kQuietProbes) ++link.direct_probes;
    return probes.push_back(probe);
  }
  // A member of an older release could not read the RPC.
  if (context.core.committed_configuration().value.versions.cluster < kRelayClusterVersion) return;
  const std::size_t before = probes.size();
  for (const Link& other : links_) {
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
  if (!std::exchange(link->is_logged, false)) return;
  context.out.log(LogLevel::info, "node {} answers directly again", link->peer.value);
}

void Relay::on_rpc(const Context& context, const rpc::Rpc& rpc, const IsAddressCertain& is_address_certain) {
  const auto* const relayed = std::get_if<rpc::Relayed>(&rpc.body);
  if (relayed == nullptr) return;
  context.reply(rpc.route, rpc::Declined{});
  if (context.members().versions.cluster < kRelayClusterVersion) return;  // this node has yet to catch up
  const Routing& route = relayed->message.route;
  const bool is_of_group = route.cluster == context.self.cluster && route.group == context.self.group;
  if (!is_of_group || rpc.route.exchange == kRelayedExchange || find(rpc.route.from) == nullptr) return;
  if (route.to != context.self.node) {
    const Link* const onward = find(route.to);
    if (route.from == rpc.route.from && onward != nullptr && !onward->is_relayed) context.request(route.to, *relayed);
    return;
  }
  Link* const link = find(route.from);
  const bool is_for_this_disk =
      route.to_incarnation == Incarnation{} || route.to_incarnation == context.self.incarnation;
  if (link == nullptr || route.from == rpc.route.from || !is_for_this_disk) return;
  link->via = rpc.route.from;
  if (is_address_certain(link->peer)) take_detour(context, *link);
  if (link->is_relayed && link->direct_probes == kQuietProbes && !std::exchange(link->is_logged, true)) {
    context.out.log(LogLevel::warning, "node {} answers only through node {}. Check the network and its address",
                    link->peer.value, link->via.value);
  }
  Message message = relayed->message;
  message.route.exchange = kRelayedExchange;
  context.out.events.emplace_back(MessageReceived{std::move(message)});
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
