// The votes of one election.
#pragma once

#include "core/quorum.hpp"

#include <cstdint>
#include <map>

namespace libraft::core {

enum class ElectionOutcome { undecided, won, lost };

/// Invariant: only the first answer of each disk counts (thesis §3.4).
class VoteTally {
 public:
  void record(const Disk& from, bool granted) { answers_.emplace(from, granted); }
  /// Returns the answers of all other disks.
  [[nodiscard]] VoteTally without(const Disk& disk) const {
    VoteTally others = *this;
    others.answers_.erase(disk);
    return others;
  }

  [[nodiscard]] ElectionOutcome outcome(const Configuration& configuration) const {
    const auto reached = [&](bool wanted) {
      return quorum_value<int>(configuration, 0, [&](const Peer& peer) {
        const auto answer = find(peer);
        return answer != answers_.end() && answer->second == wanted ? 1 : 0;
      });
    };
    if (reached(true) == 1) return ElectionOutcome::won;
    return reached(false) == 1 ? ElectionOutcome::lost : ElectionOutcome::undecided;
  }

  /// The disk that answered for a member; none if there was no answer.
  [[nodiscard]] Incarnation disk_of(const Peer& peer) const {
    const auto answer = find(peer);
    return answer == answers_.end() ? Incarnation{} : answer->first.incarnation;
  }
  [[nodiscard]] bool has_granted(const Peer& peer) const { return answer_of(peer) == 2; }
  /// 0: no answer, 1: refused, 2: granted.
  [[nodiscard]] std::uint64_t answer_of(const Peer& peer) const {
    const auto answer = find(peer);
    return answer == answers_.end() ? 0 : answer->second ? 2 : 1;
  }

  friend bool operator==(const VoteTally&, const VoteTally&) = default;

 private:
  using Answers = std::map<Disk, bool>;

  [[nodiscard]] Answers::const_iterator find(const Peer& peer) const {
    const auto answer = answers_.lower_bound({peer.id, peer.incarnation});
    return answer != answers_.end() && is_same(peer, answer->first) ? answer : answers_.end();
  }

  Answers answers_;
};

}  // namespace libraft::core
