// The Progress of every other member, on a leader.
#pragma once

#include "core/progress.hpp"
#include "core/quorum.hpp"

#include <map>

namespace libraft::core {

/// Invariant: holds each member except the leader itself.
class ProgressTracker {
 public:
  /// Adds the new members, and drops those that are no longer in the configuration.
  void update(const Configuration& configuration, NodeId self, LogIndex next, TimePoint now) {
    std::erase_if(peers_, [&](const auto& peer) { return !is_member(configuration, peer.first); });
    for (const auto* group : {&configuration.voters, &configuration.outgoing_voters, &configuration.learners}) {
      for (const Peer& peer : *group) {
        if (peer.id != self) peers_.emplace(peer.id, Progress(next, now, peer.incarnation));
      }
    }
  }

  [[nodiscard]] Progress* find(NodeId id) {
    const auto found = peers_.find(id);
    return found == peers_.end() ? nullptr : &found->second;
  }
  [[nodiscard]] const Progress* find(NodeId id) const {
    const auto found = peers_.find(id);
    return found == peers_.end() ? nullptr : &found->second;
  }
  [[nodiscard]] auto begin() { return peers_.begin(); }
  [[nodiscard]] auto end() { return peers_.end(); }
  [[nodiscard]] auto begin() const { return peers_.begin(); }
  [[nodiscard]] auto end() const { return peers_.end(); }

  /// Returns the greatest value that a quorum has reached. `own` is the value of this node, and `value_of(progress)`
  /// that of a follower. A disk that is not the one in the configuration does not count.
  template <class Value, class ValueOf>
  [[nodiscard]] Value quorum(const Configuration& configuration, const Disk& self, Value own,
                             const ValueOf& value_of) const {
    return quorum_value<Value>(configuration, Value{}, [&](const Peer& peer) {
      if (peer.id == self.id) return is_same(peer, self) ? own : Value{};
      const auto found = peers_.find(peer.id);
      const bool counts = found != peers_.end() && is_same(peer, {peer.id, found->second.disk()});
      return counts ? value_of(found->second) : Value{};
    });
  }

  friend bool operator==(const ProgressTracker&, const ProgressTracker&) = default;

 private:
  std::map<NodeId, Progress> peers_;
};

}  // namespace libraft::core
