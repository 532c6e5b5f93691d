#include "node/health/peer_watch.hpp"

#include "core/members.hpp"

#include <algorithm>
#include <chrono>
#include <string>

namespace libraft::node {
PeerWatch::Heard& PeerWatch::find(NodeId peer, TimePoint now) {
  const auto found =
      std::find_if(heard_.begin(), heard_.end(), [peer](const Heard& heard) { return heard.peer == peer; });
  if (found != heard_.end()) return *found;
  heard_.push_back({peer, now, false});
  return heard_.back();
}

void PeerWatch::on_message(NodeId from, TimePoint now) {
  const auto found =
      std::find_if(heard_.begin(), heard_.end(), [from](const Heard& heard) { return heard.peer == from; });
  if (found == heard_.end()) return;
  found->at = now;
  if (!found->is_silent) return;
  found->is_silent = false;
  reporter_.log(LogLevel::info, "node {} answers again", from.value);
}

void PeerWatch::on_reachable(NodeId peer, bool is_reachable) {
  if (is_reachable) {
    unreachable_.erase(peer);
  } else {
    unreachable_.insert(peer);
  }
}

std::vector<NodeId> PeerWatch::silent() const {
  std::vector<NodeId> peers;
  for (const Heard& heard : heard_) {
    if (heard.is_silent) peers.push_back(heard.peer);
  }
  return peers;
}

std::vector<NodeId> PeerWatch::take_lost(TimePoint now) {
  std::set<NodeId> lost = unreachable_;
  for (const Heard& heard : heard_) {
    if (heard.is_silent) lost.insert(heard.peer);
  }
  std::vector<NodeId> taken;
  for (const NodeId peer : lost) {
    const auto before = taken_at_.find(peer);
    if (before != taken_at_.end() && now - before->second < silence_max_) continue;
    taken_at_[peer] = now;
    unreachable_.erase(peer);  // the transport reports the next failure, also at another address
    taken.push_back(peer);
  }
  return taken;
}

void PeerWatch::on_time(TimePoint now, const CoreStatus& status, const Configuration& members) {
  if (status.role == Role::follower) {
    if (!status.leader) return;
    heard_.clear();
    asks_since_.reset();
    return;
  }
  if (!asks_since_) asks_since_ = now;
  std::erase_if(heard_, [&members](const Heard& heard) { return !core::is_member(members, heard.peer); });
  for (const auto* group : {&members.voters, &members.outgoing_voters, &members.learners}) {
    if (group == &members.learners && status.role != Role::leader) continue;  // a candidate asks only voters
    for (const Peer& peer : *group) {
      if (peer.id == self_) continue;
      Heard& heard = find(peer.id, now);
      if (heard.is_silent || now - std::max(heard.at, *asks_since_) < silence_max_) continue;
      heard.is_silent = true;
      reporter_.log(LogLevel::warning,
                    "node {}{} has not answered for {} s. Check that it runs and that its address is right",
                    peer.id.value, peer.address.empty() ? "" : " at " + peer.address,
                    std::chrono::duration<double>(silence_max_).count());
    }
  }
}

}  // namespace libraft::node
