// SpecifiedMembers: the configurations in a log, and questions about one configuration. It belongs to Specification.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace libraft::testkit {

/// A disk of a node. Two disks can have the same node id if one of them has replaced the other.
struct NodeDisk {
  NodeId node;
  Incarnation disk;

  friend auto operator<=>(const NodeDisk&, const NodeDisk&) = default;
};

/// Returns true if `disk` counts for `voter`. Before a disk is recorded, every disk with the id does.
inline bool counts_for(const Peer& voter, const NodeDisk& disk) {
  return voter.id == disk.node && (voter.incarnation == Incarnation{} || voter.incarnation == disk.disk);
}
inline bool lists(const std::vector<Peer>& peers, NodeId node) {
  return std::any_of(peers.begin(), peers.end(), [&](const Peer& peer) { return peer.id == node; });
}
template <class Holds>
bool any_voter(const Configuration& members, const Holds& holds) {
  return std::any_of(members.voters.begin(), members.voters.end(), holds) ||
         std::any_of(members.outgoing_voters.begin(), members.outgoing_voters.end(), holds);
}
inline bool has_voter(const Configuration& members, const NodeDisk& disk) {
  return any_voter(members, [&](const Peer& voter) { return counts_for(voter, disk); });
}
inline bool has_voter(const Configuration& members, NodeId node) {
  return lists(members.voters, node) || lists(members.outgoing_voters, node);
}
inline bool has_member(const Configuration& members, const NodeDisk& disk) {
  const auto is_disk = [&](const Peer& peer) { return counts_for(peer, disk); };
  return any_voter(members, is_disk) || std::any_of(members.learners.begin(), members.learners.end(), is_disk);
}
inline bool has_member(const Configuration& members, NodeId node) {
  return has_voter(members, node) || lists(members.learners, node);
}

/// Returns true if `contains` holds for a majority of the voters, and of the outgoing voters (§4.3).
template <class Contains>
bool is_quorum(const Configuration& members, const Contains& contains) {
  const auto is_majority = [&](const std::vector<Peer>& voters) {
    return 2 * static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), contains)) > voters.size();
  };
  return is_majority(members.voters) && (members.outgoing_voters.empty() || is_majority(members.outgoing_voters));
}

/// The members without their disks and their order.
struct PlainMembers {
  using Addresses = std::map<NodeId, std::string>;

  explicit PlainMembers(const Membership& members) : PlainMembers(members.voters, members.learners) {}
  explicit PlainMembers(const Configuration& members) : PlainMembers(members.voters, members.learners) {}
  PlainMembers(const std::vector<Peer>& voter_list, const std::vector<Peer>& learner_list) {
    for (const Peer& peer : voter_list) voters[peer.id] = peer.address;
    for (const Peer& peer : learner_list) learners[peer.id] = peer.address;
  }
  friend bool operator==(const PlainMembers&, const PlainMembers&) = default;

  Addresses voters;
  Addresses learners;
};

/// The configurations in a log, oldest first. A node uses the newest one, whether it is committed or not (§4.1).
class SpecifiedMembers {
 public:
  explicit SpecifiedMembers(std::vector<ConfigurationAt> recovered) : all_(std::move(recovered)) {
    if (all_.empty()) all_.emplace_back();
  }

  [[nodiscard]] const ConfigurationAt& newest() const { return all_.back(); }
  /// Returns the configuration that the log has at `index`.
  [[nodiscard]] const ConfigurationAt& at(LogIndex index) const {
    auto found = std::prev(all_.end());
    while (found != all_.begin() && found->at.index > index) --found;
    return *found;
  }
  /// Returns the newest configuration that is certainly committed. Each configuration waits until the one before it is
  /// (§4.3), so only the newest one can be uncommitted.
  [[nodiscard]] const ConfigurationAt& committed(LogIndex commit) const {
    return all_.size() == 1 || newest().at.index <= commit ? newest() : all_[all_.size() - 2];
  }

  /// Returns true if one of the configurations lists this node.
  [[nodiscard]] bool ever_had(NodeId node) const {
    return std::any_of(all_.begin(), all_.end(), [&](const auto& members) { return has_member(members.value, node); });
  }

  void append(ConfigurationAt members) { all_.push_back(std::move(members)); }
  /// Removes the configurations of entry `from` and of later ones. The one before them is in force again.
  void cut(LogIndex from) {
    while (all_.size() > 1 && all_.back().at.index >= from) all_.pop_back();
  }
  /// A snapshot has replaced the log.
  void replace(ConfigurationAt members) { all_ = {std::move(members)}; }

 private:
  std::vector<ConfigurationAt> all_;
};

}  // namespace libraft::testkit
