#include "checks/ledger.hpp"

namespace libraft::testkit {

bool has_reached(const Configuration& now, const Membership& goal) {
  const auto ids_of = [](const std::vector<Peer>& peers) {
    std::set<NodeId> ids;
    for (const Peer& peer : peers) ids.insert(peer.id);
    return ids;
  };
  return !now.goal && now.outgoing_voters.empty() && ids_of(now.voters) == ids_of(goal.voters) &&
         ids_of(now.learners) == ids_of(goal.learners);
}

bool Ledger::is_intact(const Peer& voter) const {
  const auto disk = disks.find(voter.id);
  if (disk == disks.end() || disk->second.is_old_copy || disk->second.is_deleted) return false;
  return is_disk_of(voter, disk->second.incarnation);
}

bool Ledger::was_durable_on_quorum(const Configuration& configuration, LogId id) const {
  return is_quorum(configuration, [&](const Peer& voter) {
    const auto has = [&](const auto& disk) {
      return is_disk_of(voter, disk.second.incarnation) && disk.second.log.covers(id);
    };
    const auto present = disks.find(voter.id);
    if (present != disks.end() && has(*present)) return true;
    const auto [begin, end] = lost_disks.equal_range(voter.id);
    return std::any_of(begin, end, has);
  });
}

bool Ledger::is_committed_durable(const std::set<NodeId>& without_superblocks) const {
  const LogIndex committed = history.committed();
  if (committed == LogIndex{}) return true;
  const LogId last{committed, history.committed_at(committed).term};
  return is_quorum(history.committed_configuration().value, [&](const Peer& voter) {
    return (is_intact(voter) || without_superblocks.contains(voter.id)) && disks.at(voter.id).log.covers(last);
  });
}

bool Ledger::is_member(NodeId id) const {
  const Configuration& members = history.committed_configuration().value;
  const auto contains = [id](const std::vector<Peer>& peers) {
    return std::any_of(peers.begin(), peers.end(), [id](const Peer& peer) { return peer.id == id; });
  };
  return contains(members.voters) || contains(members.outgoing_voters) || contains(members.learners);
}

bool Ledger::can_decide(const std::set<NodeId>& nodes) const {
  const std::vector<const Configuration*> possible = history.possible_configurations();
  return std::all_of(possible.begin(), possible.end(), [&](const Configuration* members) {
    const auto helps = [&](const Peer& voter) { return nodes.contains(voter.id) && is_intact(voter); };
    // The bootstrap needs all first voters.
    if (history.committed() == LogIndex{} && !std::ranges::all_of(members->voters, helps)) return false;
    return is_quorum(*members, helps) && (!members->goal || can_reach(nodes, members->goal->voters));
  });
}

bool Ledger::can_reach(const std::set<NodeId>& nodes, const std::vector<Peer>& voters) const {
  const std::vector<Peer>& present = history.committed_configuration().value.voters;
  return is_majority(voters, [&](const Peer& wanted) {
    // The disks in a goal are not recorded. Voters that stay keep theirs.
    const auto voter =
        std::find_if(present.begin(), present.end(), [&](const Peer& peer) { return peer.id == wanted.id; });
    return nodes.contains(wanted.id) && is_intact(voter == present.end() ? wanted : *voter);
  });
}

bool Ledger::can_lose_disk(NodeId node, const std::set<NodeId>& told) const {
  const LogIndex committed = history.committed();
  if (committed == LogIndex{}) return false;
  const LogId last{committed, history.committed_at(committed).term};
  for (const Configuration* members : history.possible_configurations()) {
    const auto is_unrecorded = [&](const Peer& peer) { return peer.id == node && peer.incarnation == Incarnation{}; };
    if (std::any_of(members->voters.begin(), members->voters.end(), is_unrecorded)) return false;
  }
  std::set<NodeId> others;
  for (const auto& [id, disk] : disks) {
    if (id != node) others.insert(id);
  }
  if (!can_decide(others)) return false;
  // The new disk has no entries, and will vote for anybody who still counts it.
  const auto is_emptied = [&](NodeId id) { return id == node || disks.at(id).is_deleted; };
  const auto lacks_committed = [&](NodeId id) { return is_emptied(id) || !disks.at(id).log.covers(last); };
  const auto would_bootstrap = [&](const Peer& voter) {
    return !told.contains(voter.id) && disks.contains(voter.id) && lacks_committed(voter.id);
  };
  const auto can_win = [&](LogId end) {
    if (end == LogId{}) return std::ranges::all_of(history.configuration_of(end).value.voters, would_bootstrap);
    return is_quorum(history.configuration_of(end).value, [&](const Peer& voter) {
      const bool is_empty = disks.contains(voter.id) && is_emptied(voter.id);
      const bool counts = is_empty ? voter.incarnation == Incarnation{} : is_intact(voter);
      return counts && lacks_committed(voter.id);
    });
  };
  // An empty log may get the first entry and no other, or have it from a write that has failed.
  const LogId first{{1}, history.committed_at({1}).term};
  return std::none_of(disks.begin(), disks.end(), [&](const auto& candidate) {
    const auto& [id, disk] = candidate;
    if (!lacks_committed(id)) return false;
    const LogId end = is_emptied(id) ? LogId{} : disk.log.last();
    return can_win(end) || (end == LogId{} && first != last && can_win(first));
  });
}

}  // namespace libraft::testkit
