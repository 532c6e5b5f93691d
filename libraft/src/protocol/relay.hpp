// Relay: takes the messages between two members through a third one while their own link is down.
//
// To Raft, this is only a network that delays, loses and reorders (§3.3), so no vote or commit depends on it. The core
// learns of each detour, because a relayed member fails with its relay. See Alfatafta et al., "Toward a Generic Fault
// Tolerance Technique for Partial Network Partitioning", OSDI 2020.
#pragma once

#include "platform/compiler.hpp"
#include "protocol/context.hpp"

#include <cstdint>
#include <functional>
#include <limits>
#include <vector>

namespace libraft::protocol {

/// The Routing::exchange of a relayed message, and so of its reply.
inline constexpr std::uint64_t kRelayedExchange = std::numeric_limits<std::uint64_t>::max();

/// If a member does not answer for an election timeout, the node probes it through some that do. Once a message of it
/// arrives that way, requests take the same way, until a direct probe is answered or the detour is silent too.
///
/// Invariant: a message passes at most one other member, and a reply takes the way of its request.
class Relay {
 public:
  /// Returns false for a member whose address may be wrong. A detour would hide that.
  using IsAddressCertain = std::function<bool(NodeId)>;

  /// Wraps the messages that take a detour, and adds probes. Their routes are complete, and they may leave now.
  void on_sending(const Context& context, std::vector<Message>& messages, const IsAddressCertain& is_address_certain);
  /// Takes each message, also one that on_rpc() has unwrapped.
  void on_message(const Context& context, const Message& message);
  void on_rpc(const Context& context, const rpc::Rpc& rpc, const IsAddressCertain& is_address_certain);
  /// Returns false if the event is about a link that is not in use, so that nothing else may see it.
  [[nodiscard]] bool on_peer_changed(const PeerChanged& change);
  /// Call it when the members have changed.
  void follow(const Configuration& members, NodeId self);
  void prefetch() const { platform::prefetch_all(links_); }

 private:
  struct Link {
    NodeId peer;
    NodeId via = {};                               ///< that passed on the last message of the peer
    TimePoint unanswered_since = kNever;           ///< the first request after the last reply
    TimePoint direct_reply_at = TimePoint::min();  ///< the last one
    TimePoint probe_at = TimePoint::min();         ///< the next one leaves no earlier
    std::uint32_t next_relay = 0;                  ///< modulo the number of links, the first that the next probe tries
    std::uint8_t probe_doublings = 0;
    std::uint8_t direct_probes = 0;  ///< on the present detour
    bool is_relayed = false;         ///< requests go through `via`
    bool is_logged = false;
  };

  /// A request that has brought one of `origin`, and whose reply will carry the answer to it.
  struct Carrier {
    NodeId origin;
    Routing route;
  };

  [[nodiscard]] std::vector<Link>::iterator position_of(NodeId peer);
  [[nodiscard]] Link* find(NodeId peer);
  /// Returns false if no carrier waits for a reply to the receiver of `message`.
  [[nodiscard]] bool answer_carrier(const Context& context, Message& message);
  void take_own(const Context& context, const rpc::Rpc& rpc, const IsAddressCertain& is_address_certain);
  void probe(const Context& context, Link& link, const Routing& route, std::vector<Message>& probes) const;
  void take_detour(const Context& context, Link& link);

  static void tell_core(const Context& context, const Link& link);

  std::vector<Link> links_;        // one for each other member, ascending
  std::vector<Carrier> carriers_;  // the oldest first
};

}  // namespace libraft::protocol
