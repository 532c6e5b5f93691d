#include "node/sender.hpp"

#include "base/memory/spares.hpp"
#include "codec/previous_wire.hpp"

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

/// A pre-vote names a term that has not begun, and rests on no write.
bool is_of_older_term(const MessageBody& body, Term term) {
  return !std::holds_alternative<PreVote>(body) && term_of(body) < term;
}

std::vector<Peer> others(const Configuration& configuration, NodeId self) {
  std::vector<Peer> peers;
  for (const auto* group : {&configuration.voters, &configuration.outgoing_voters, &configuration.learners}) {
    for (const Peer& peer : *group) {
      const bool is_known =
          std::any_of(peers.begin(), peers.end(), [&](const Peer& known) { return known.id == peer.id; });
      if (peer.id != self && !is_known) peers.push_back(peer);
    }
  }
  return peers;
}

}  // namespace

void Sender::set_peers(const Configuration& members) {
  transport_.set_peers(others(members, self_.node));
}

void Sender::submit(Outgoing outgoing) {
  if (outgoing.after <= persisted_) {
    make_ready(std::move(outgoing.message));
  } else if (held_.size() < kHeldMax) {
    base::borrow(held_).push_back(std::move(outgoing));
  } else {
    ++metrics_.messages_dropped;
  }
}

void Sender::on_persisted(PersistId upto) {
  if (upto <= persisted_) return;
  persisted_ = upto;
  std::size_t kept = 0;
  for (Outgoing& outgoing : held_) {
    if (outgoing.after <= persisted_) {
      make_ready(std::move(outgoing.message));
    } else {
      Outgoing& place = held_[kept++];
      if (&place != &outgoing) place = std::move(outgoing);
    }
  }
  kept == 0 ? base::recycle(held_) : held_.resize(kept);
}

std::size_t Sender::drop_older_than(Term term) {
  return std::erase_if(held_,
                       [term](const Outgoing& outgoing) { return is_of_older_term(outgoing.message.body, term); });
}

void Sender::flush() {
  if (ready_.empty()) return;
  if (route_) route_(ready_);
  for (Message& message : ready_) codec::to_wire(cluster_version_, message);
  metrics_.messages_sent += ready_.size();
  if (!ready_.empty()) transport_.send(ready_);
  base::recycle(ready_);
}

void Sender::make_ready(Message&& message) {
  Routing& route = message.route;
  route.cluster = self_.cluster;
  route.group = self_.group;
  route.from = self_.node;
  route.from_incarnation = self_.incarnation;
  base::borrow(ready_).push_back(std::move(message));
}

}  // namespace libraft::node
