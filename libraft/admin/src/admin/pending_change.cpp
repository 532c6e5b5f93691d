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
  const std::vector<Peer>& wanted = members.goal->voters;
  if (goal.voters.size() == wanted.size() && difference(goal.voters, wanted).empty()) return false;
  const std::vector<NodeId> leaving = leaving_voters(members);
  return std::any_of(leaving.begin(), leaving.end(), [&goal](NodeId id) { return !contains_peer(goal.voters, id); });
}

std::string in_words(const std::vector<NodeId>& nodes, const Labels& labels) {
  std::string text;
  for (const NodeId node : nodes) text += (text.empty() ? "" : ", ") + labels.in_words(node);
  return text;
}

}  // namespace libraft::admin
