#include "core/members.hpp"

#include <algorithm>

namespace libraft::core {

namespace {

bool contains(const std::vector<Peer>& voters, const Disk& disk) {
  return std::any_of(voters.begin(), voters.end(), [&](const Peer& peer) { return is_same(peer, disk); });
}

bool have_same_peers(const std::vector<Peer>& a, const std::vector<Peer>& b) {
  return a.size() == b.size() && std::all_of(a.begin(), a.end(), [&](const Peer& peer) {
           const Peer* other = find(b, peer.id);
           return other != nullptr && other->address == peer.address;
         });
}

}  // namespace

const Peer* find(const std::vector<Peer>& members, NodeId id) {
  const auto found = std::find_if(members.begin(), members.end(), [id](const Peer& peer) { return peer.id == id; });
  return found == members.end() ? nullptr : &*found;
}

const Peer* find(const Configuration& configuration, NodeId id) {
  for (const auto* group : {&configuration.voters, &configuration.outgoing_voters, &configuration.learners}) {
    if (const Peer* peer = find(*group, id)) return peer;
  }
  return nullptr;
}

bool is_voter(const Configuration& configuration, const Disk& disk) {
  return contains(configuration.voters, disk) || contains(configuration.outgoing_voters, disk);
}

bool is_member(const Configuration& configuration, NodeId id) {
  return find(configuration, id) != nullptr;
}

bool is_joiner(const Configuration& configuration, NodeId id) {
  return std::find(configuration.joiners.begin(), configuration.joiners.end(), id) != configuration.joiners.end();
}

std::vector<NodeId> members(const Configuration& configuration) {
  std::vector<NodeId> ids;
  for (const auto* group : {&configuration.voters, &configuration.outgoing_voters, &configuration.learners}) {
    for (const Peer& peer : *group) ids.push_back(peer.id);
  }
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

bool is_equal(const Membership& a, const Membership& b) {
  return have_same_peers(a.voters, b.voters) && have_same_peers(a.learners, b.learners);
}

bool is_reached(const Configuration& configuration, const Membership& goal) {
  return configuration.outgoing_voters.empty() && is_equal({configuration.voters, configuration.learners}, goal);
}

/// Joint consensus only ends with its new voters (§4.3). To return to the old ones would be another change, which
/// removes voters.
std::optional<Membership> goal_that_cancels(const Configuration& configuration) {
  if (!configuration.goal) return std::nullopt;
  Membership goal{configuration.voters, configuration.learners};
  if (!configuration.outgoing_voters.empty() && is_equal(goal, *configuration.goal)) return std::nullopt;
  std::erase_if(goal.learners, [&](const Peer& learner) { return is_joiner(configuration, learner.id); });
  return goal;
}

}  // namespace libraft::core
