#include "placement/survey.hpp"

#include "base/descent.hpp"
#include "base/peer_address.hpp"
#include "core/members.hpp"
#include "placement/standing.hpp"

#include <libraft/error.hpp>

#include <utility>

namespace libraft::placement {
namespace {

using State = GroupEntry::State;

/// The map takes the address of a host that it lacks from a report. If the group has its addresses from before a move
/// of this host, they may be those of the original of a copy (decision 70).
std::vector<Peer> for_map(std::vector<Peer> peers, const ClusterMap& map, const Status& status) {
  const HostEntry* const host = map.find(status.identity.node);
  const Peer* const member = core::find(status.configuration, status.identity.node);
  const bool has_moved = host != nullptr && (host->has_moved || !status.address_mismatch.empty());
  if (!has_moved || (member != nullptr && base::is_same_place(member->address, host->address))) return peers;
  for (Peer& peer : peers) peer.address.resize(base::without_place(peer.address).size());
  return peers;
}

}  // namespace

Survey survey_of(const ClusterMap& map, const SeenReplica& seen) {
  const Status& status = seen.status;
  const Configuration& members = status.configuration;
  const GroupId group = status.identity.group;
  const NodeId self = status.identity.node;
  const GroupEntry* const entry = map.find(group);
  if (entry == nullptr || entry->state == State::wanted || entry->state == State::deleted || seen.is_foreign) return {};
  if (status.failure && status.failure->error == errc::identity_mismatch) return {};
  const bool is_sound = status.state == NodeState::running && status.repair.empty();
  const Incarnation history = history_of(seen);
  Survey survey{.is_ahead = base::supersedes(history, entry->founder) && !(is_sound && status.log_last == LogId{})};
  const bool is_of_entry = history == entry->founder || entry->founder == Incarnation{};
  if (!is_sound || !knows_leader(status) || !(survey.is_ahead || is_of_entry)) return survey;

  // A leader on a host that the map lacks cannot read it, and so cannot report.
  if (status.role != Role::leader) {
    const Peer* const leader = core::find(members, *status.leader);
    const bool has_left = !survey.is_ahead && (status.is_removed || contains(entry->leavers, self));
    if (leader != nullptr && !has_left && map.lineage != Lineage{} && map.find(leader->id) == nullptr)
      survey.corrections.emplace_back(ReportHost{leader->id, for_map({*leader}, map, status).front().address});
    return survey;
  }
  // The map knows only the first member of a new history, or not even that. It must learn of the others although their
  // change is open, or it could remove a host that the quorum needs.
  const bool is_new =
      history == entry->founder && (entry->state == State::recovering || entry->state == State::restoring);
  const bool has_spread = members.goal || replica_set_of(members.voters, members.learners) != entry->members;
  const bool is_committed = members.outgoing_voters.empty() && status.configuration_at.index <= status.commit;
  if (!is_committed || status.commit == LogIndex{} || !(survey.is_ahead || (is_new && has_spread))) return survey;
  if (survey.is_ahead) {
    survey.corrections.emplace_back(ReplaceGroup{group, entry->founder, history, self});
  } else if (entry->state == State::restoring) {  // only a report of the first member ends a restore
    survey.corrections.emplace_back(ReportGroup{group, {{entry->members.voters.front(), {}}}, {}, history, {1}, {}});
  }
  survey.corrections.emplace_back(report_of(map, status, status.commit));
  return survey;
}

std::map<GroupId, Incarnation> deleted_histories(const ClusterMap& map,
                                                 const std::function<bool(GroupId)>& is_deleted) {
  std::map<GroupId, Incarnation> histories;
  for (const auto& [id, group] : map.groups) {
    const bool is_gone = group.state == State::deleted || (is_deleted(id) && !map.forgotten.contains(id));
    if (is_gone && group.founder != Incarnation{}) histories.emplace(id, group.founder);
  }
  return histories;
}

ReportGroup report_of(const ClusterMap& map, const Status& status, LogIndex commit, LogIndex revision) {
  const Configuration& members = status.configuration;
  std::vector<Peer> voters = for_map(members.voters, map, status);
  std::vector<Peer> learners = for_map(members.learners, map, status);
  return {status.identity.group, std::move(voters), std::move(learners), members.founder, commit, revision};
}

}  // namespace libraft::placement
