#include "protocol/recovery/restore_check.hpp"

#include "base/descent.hpp"
#include "base/index_bump.hpp"
#include "core/members.hpp"
#include "core/strangers.hpp"

#include <algorithm>

namespace libraft::protocol {
namespace {

/// In election timeouts. Enough for a new connection with TLS, and for a few lost messages.
constexpr int kRestoreCheckTimeouts = 3;

}  // namespace

RestoreCheck::RestoreCheck(const NodeOptions& options, const CoreStart& start, bool is_first_start)
    : next_at_(start.now), end_at_(start.now + kRestoreCheckTimeouts * options.core.election_timeout) {
  const RecoveredState& state = start.recovered;
  if (!is_first_start || !options.bootstrap || !base::is_bumped(state.last.index)) return;
  if (core::members(state.configurations.back().value) != std::vector{options.id}) return;
  asked_ = options.bootstrap->voters;
  std::erase_if(asked_, [&options](const Peer& peer) { return peer.id == options.id; });
}

bool RestoreCheck::on_rpc(const Context& context, const rpc::Rpc& rpc) const {
  const Routing& route = rpc.route;
  const auto* const handshake = std::get_if<rpc::Handshake>(&rpc.body);
  const Incarnation own = context.members().founder;
  // A cluster that lists this node is the one that it replaces, or one that empty nodes have bootstrapped.
  if (handshake == nullptr || handshake->is_member || core::find(asked_, route.from) == nullptr) return true;
  if (!core::is_of_other_cluster(route, own) || base::supersedes(own, route.founder) ||
      base::is_child(own, route.founder, base::Descent::restore)) {
    return true;
  }
  if (rpc.is_request) return route.from > context.self.node;
  context.out.actions.emplace_back(Revelation{Revelation::Kind::split_brain, route.from, route.founder});
  return false;
}

void RestoreCheck::on_time(const Context& context) {
  if (asked_.empty() || context.now < next_at_) return;
  next_at_ = context.now + context.options.core.heartbeat_interval;
  // The handshake speaks for those that have become members.
  const auto is_over = [&](const Peer& peer) {
    return context.now >= end_at_ || core::is_member(context.members(), peer.id);
  };
  if (std::erase_if(asked_, is_over) != 0) context.out.actions.emplace_back(PeersChanged{});
  for (const Peer& peer : asked_) context.request(peer.id, rpc::Handshake{});
}

}  // namespace libraft::protocol
