#include "protocol/findings.hpp"

#include "core/members.hpp"
#include "core/quorum.hpp"
#include "protocol/reply_history.hpp"

#include <algorithm>

namespace libraft::protocol {
namespace {

bool is_same_subject(const Divergence& one, const Divergence& other) {
  return one.node == other.node && one.is_of_state == other.is_of_state;
}

}  // namespace

Verification Findings::judge(LogIndex at, const std::map<NodeId, Checkpoint>& checkpoints,
                             const Configuration& members) {
  Round round{checkpoints, members, {}, {}};
  for (const NodeId id : core::members(members)) round.results[id] = {id, checkpoints.contains(id), false, at};
  std::erase_if(agreements_, [&round](const auto& each) { return !round.results.contains(each.first); });
  std::erase_if(findings_, [&](const Finding& finding) {
    const auto now = checkpoints.find(finding.divergence.node);
    return now == checkpoints.end() ? !round.results.contains(finding.divergence.node)
                                    : now->second.replica != finding.replica;
  });
  compare_states(round, at);
  compare_replies(round, at);
  merge(round);
  Verification verification{at, {}, divergences()};
  for (const auto& [id, result] : round.results) verification.members.push_back(result);
  return verification;
}

std::vector<Divergence> Findings::divergences() const {
  std::vector<Divergence> all;
  all.reserve(findings_.size());
  for (const Finding& finding : findings_) all.push_back(finding.divergence);
  return all;
}

void Findings::compare_states(Round& round, LogIndex at) {
  std::map<std::uint32_t, Values> by_version;
  for (const auto& [id, checkpoint] : round.checkpoints) {
    if (checkpoint.digest) by_version[checkpoint.digest_version][id] = *checkpoint.digest;
  }
  for (const auto& [version, digests] : by_version) {
    if (digests.size() < 2) continue;
    vote(round, digests, {{}, {1}, at, true, false});
    for (const auto& [id, digest] : digests) round.results[id].has_digest = true;
  }
  for (const auto& [id, checkpoint] : round.checkpoints) {
    const auto found = std::find_if(round.found.begin(), round.found.end(),
                                    [node = id](const Divergence& each) { return each.node == node; });
    if (found == round.found.end()) {
      if (round.results[id].has_digest) agreements_[id] = {checkpoint.replica, at};
    } else if (const Agreement& last = agreements_[id]; last.replica == checkpoint.replica) {
      found->first = std::min(next(last.at), at);
    }
  }
}

void Findings::compare_replies(Round& round, LogIndex at) const {
  const std::vector<LogIndex> points = ReplyHistory::points_at(at);
  for (std::size_t older = points.size() - 1; older > 0; --older) {
    Values hashes;
    for (const auto& [id, checkpoint] : round.checkpoints) {
      const std::vector<std::uint64_t>& sums = checkpoint.reply_sums;
      if (older < sums.size()) hashes[id] = sums[older - 1] - sums[older];
    }
    if (hashes.size() < 2) continue;
    vote(round, hashes, {{}, next(points[older]), points[older - 1], false, false});
    for (const auto& [id, hash] : hashes) {
      LogIndex& after = round.results[id].replies_after;
      after = std::min(after, points[older]);
    }
  }
}

void Findings::vote(Round& round, const Values& values, const Divergence& range) const {
  Values credible = values;
  std::erase_if(credible, [&](const auto& each) { return is_discredited(round, each.first, range.is_of_state); });
  const auto winner = std::find_if(credible.begin(), credible.end(), [&](const auto& candidate) {
    return core::quorum_value(round.members, 0, [&](const Peer& voter) {
             const auto value = credible.find(voter.id);
             if (value == credible.end() || value->second != candidate.second) return 0;
             // A node that has lost its disk is no voter yet, and needs the others to become one.
             return core::is_same(voter, {voter.id, round.checkpoints.at(voter.id).disk}) ? 1 : 0;
           }) == 1;
  });
  for (const auto& [id, value] : values) {
    const auto differs = [own = value](const auto& other) { return other.second != own; };
    Divergence divergence = range;
    divergence.node = id;
    divergence.is_outvoted = winner != credible.end();
    if (divergence.is_outvoted ? !differs(*winner) : std::none_of(credible.begin(), credible.end(), differs)) continue;
    const auto earlier = std::find_if(round.found.begin(), round.found.end(),
                                      [&](const Divergence& each) { return is_same_subject(each, divergence); });
    if (earlier == round.found.end()) {
      round.found.push_back(divergence);
    } else if (divergence.is_outvoted) {
      earlier->is_outvoted = true;
    }
  }
}

/// Replies may differ on purpose, so they do not discredit a digest.
bool Findings::is_discredited(const Round& round, NodeId node, bool is_of_state) const {
  const auto discredits = [&](const Divergence& each) {
    return each.node == node && each.is_outvoted && (each.is_of_state || !is_of_state);
  };
  return std::any_of(round.found.begin(), round.found.end(), discredits) ||
         std::any_of(findings_.begin(), findings_.end(),
                     [&](const Finding& finding) { return discredits(finding.divergence); });
}

/// An earlier finding has the more exact range, because the history of replies becomes coarser with age.
void Findings::merge(const Round& round) {
  std::erase_if(findings_, [&](const Finding& finding) {
    const Divergence& old = finding.divergence;
    const bool recurs = std::any_of(round.found.begin(), round.found.end(),
                                    [&old](const Divergence& each) { return is_same_subject(each, old); });
    if (recurs) return false;
    // The evidence against an outvoted reply leaves the histories in time, but the replica is still wrong.
    const Verification::Member& result = round.results.at(old.node);
    return old.is_of_state ? result.has_digest : result.has_answered && !old.is_outvoted;
  });
  for (const Divergence& divergence : round.found) {
    const auto earlier = std::find_if(findings_.begin(), findings_.end(), [&](const Finding& finding) {
      return is_same_subject(finding.divergence, divergence);
    });
    if (earlier == findings_.end()) {
      findings_.push_back({divergence, round.checkpoints.at(divergence.node).replica});
    } else if (divergence.is_outvoted) {
      earlier->divergence.is_outvoted = true;
    }
  }
}

}  // namespace libraft::protocol
