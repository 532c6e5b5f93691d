#include "placement/map/entries.hpp"

namespace libraft::placement {

std::vector<NodeId> ReplicaSet::all() const {
  std::vector<NodeId> hosts = voters;
  hosts.insert(hosts.end(), learners.begin(), learners.end());
  return hosts;
}

void ReplicaSet::replace(NodeId from, NodeId to) {
  for (std::vector<NodeId>* hosts : {&voters, &learners}) {
    std::replace(hosts->begin(), hosts->end(), from, to);
    std::sort(hosts->begin(), hosts->end());
  }
}

ReplicaSet replica_set_of(const std::vector<Peer>& voters, const std::vector<Peer>& learners) {
  const auto ids_of = [](const std::vector<Peer>& peers) {
    std::vector<NodeId> ids(peers.size());
    std::transform(peers.begin(), peers.end(), ids.begin(), [](const Peer& peer) { return peer.id; });
    std::sort(ids.begin(), ids.end());
    return ids;
  };
  return {ids_of(voters), ids_of(learners)};
}

}  // namespace libraft::placement
