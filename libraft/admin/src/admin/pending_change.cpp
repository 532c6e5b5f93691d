#include "admin/pending_change.hpp"

#include <algorithm>

namespace libraft::admin {
namespace {

bool contains_peer(const std::vector<Peer>& peers, NodeId id) {
  return std::any_of(peers.begin(), peers.end(), [id](const Peer& peer) { return peer.id == id; });
}

std::vector<NodeId> difference(const std::vector<Peer>& all, const std::vector<Peer>& except) {
  std::vector<NodeId> ids;
  for (const Peer& peer : all) {
    if (!contains_peer(except, peer.id)) ids.push_back(peer.id);
  }
  return ids;
}

}  // namespace

std::vector<NodeId> new_voters(const Configuration& members) {
  return members.goal ? difference(members.goal->voters, members.voters) : std::vector<NodeId>();
}

std::vector<NodeId> leaving_voters(const Configuration& members) {
  return members.goal ? difference(members.voters, members.goal->voters) : std::vector<NodeId>();
}

bool alters_replacement(const Configuration& members, const Membership& goal) {
  if (!members.goal || new_voters(members).empty()) return false;
  const auto lacks_any = [&goal](const std::vector<NodeId>& ids) {
    return std::any_of(ids.begin(), ids.end(), [&goal](NodeId id) { return !contains_peer(goal.voters, id); });
  };
  if (goal.voters.size() == members.goal->voters.size() && !lacks_any(new_voters(members))) return false;
  return lacks_any(leaving_voters(members));
}

std::string in_words(const std::vector<NodeId>& nodes, const Labels& labels) {
  std::string text;
  for (const NodeId node : nodes) text += (text.empty() ? "" : ", ") + labels.in_words(node);
  return text;
}

}  // namespace libraft::admin
