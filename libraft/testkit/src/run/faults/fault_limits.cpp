#include "run/faults/fault_limits.hpp"

#include "protocol/metadata.hpp"

#include <algorithm>

namespace libraft::testkit {

const DiskShadow& FaultLimits::shadow_of(NodeId id) const {
  static const DiskShadow kUnformatted;
  const auto found = ledger_.disks.find(id);
  return found == ledger_.disks.end() ? kUnformatted : found->second;
}

std::string FaultLimits::memo_of(NodeId id) const {
  const auto found = memos_.find(id);
  return found == memos_.end() ? std::string() : found->second;
}

DiskSurvey FaultLimits::survey(NodeId id, std::span<const Corruption> corruptions) const {
  return survey_of(*simulation_.disk(id), service_.storage, id, corruptions);
}

// The state of the cluster.

bool FaultLimits::is_impaired(NodeId id) const {
  const DiskShadow& disk = shadow_of(id);
  if (disk.is_old_copy || disk.is_deleted || disk.has_forgotten()) return true;
  // Without salvage, Nemesis mends the damage.
  if (disk.harm == DiskShadow::Harm::none || !cluster_.can_salvage()) return false;
  // An open log does not fall back on an older record, as the survey would.
  if (!simulation_.status(id).repair.empty()) return true;
  const DiskSurvey found = survey(id);
  return found.is_damaged || found.last() < disk.log.last();
}

std::set<NodeId> FaultLimits::sound_of(std::span<const NodeId> nodes) const {
  std::set<NodeId> sound;
  for (const NodeId id : nodes) {
    if (!is_impaired(id)) sound.insert(id);
  }
  return sound;
}

/// After a torn write, a node waits for each voter that repairs a newer log.
std::set<NodeId> FaultLimits::able_of(std::span<const NodeId> nodes) const {
  std::set<NodeId> able = sound_of(nodes);
  if (able.size() < nodes.size()) std::erase_if(able, [this](NodeId id) { return suspects_loss(id); });
  return able;
}

std::vector<NodeId> FaultLimits::awaited_outsiders(NodeId id, const std::set<NodeId>& nodes) const {
  if (!cluster_.is_up(id) || simulation_.status(id).abstention.empty()) return {};
  std::vector<NodeId> outsiders = cluster_.ids();
  std::erase_if(outsiders, [&](NodeId other) {
    return nodes.contains(other) || !cluster_.is_up(other) || shadow_of(other).log.last() <= shadow_of(id).log.last();
  });
  return outsiders;
}

bool FaultLimits::can_decide(const std::set<NodeId>& nodes) const {
  const std::vector<Membership> goals = caretaker_.open_goals();
  const auto can_reach = [&](const Membership& goal) { return ledger_.can_reach(nodes, goal.voters); };
  return ledger_.can_decide(nodes) && std::all_of(goals.begin(), goals.end(), can_reach);
}

bool FaultLimits::needs_old_disk_of(const std::set<NodeId>& nodes) const {
  const std::vector<Peer>& voters = ledger_.history.committed_configuration().value.voters;
  return std::any_of(voters.begin(), voters.end(), [&](const Peer& voter) {
    return nodes.contains(voter.id) && !ledger_.is_intact(voter) && !can_do_without(voter.id);
  });
}

bool FaultLimits::has_old_copy() const {
  return std::any_of(ledger_.disks.begin(), ledger_.disks.end(),
                     [](const auto& disk) { return disk.second.is_old_copy; });
}

bool FaultLimits::are_members_settled() const {
  const Configuration& members = ledger_.history.committed_configuration().value;
  return ledger_.history.possible_configurations().size() == 1 && !members.goal && members.outgoing_voters.empty() &&
         caretaker_.open_goals().empty();
}

/// The sound nodes are a quorum, so one of them took part in each commit.
bool FaultLimits::can_do_without(NodeId id) const {
  std::set<NodeId> others = sound_of(cluster_.ids());
  others.erase(id);
  return can_decide(others);
}

bool FaultLimits::is_log_on_others(NodeId id) const {
  std::set<NodeId> holders = sound_of(cluster_.ids());
  const LogId last = shadow_of(id).log.last();
  std::erase_if(holders, [&](NodeId other) { return other == id || !shadow_of(other).log.covers(last); });
  return can_decide(holders);
}

// Damage.

bool FaultLimits::can_corrupt(NodeId id, std::span<const Corruption> corruptions) const {
  const DiskShadow& disk = shadow_of(id);
  if (corruptions.empty() || disk.formatted_as == Incarnation{} || disk.is_old_copy || disk.is_deleted) return false;
  const DiskSurvey after = survey(id, corruptions);
  // A storage must survive the damage of any one file. Further damage may take the last copy of its term and vote.
  const bool is_further = disk.harm != DiskShadow::Harm::none;
  if (is_further && (after.is_lost || after.hard_state != disk.hard_state || after.memo != memo_of(id))) return false;
  // A volume that has been full since the first start had no room for the marks.
  if (after.is_lost && memo_of(id).empty() && cluster_.can_salvage()) return false;
  // A crash may have torn one mark, which leaves the other as the last copy.
  if (!cluster_.is_up(id) && (!disk.is_sealed || torn_.contains(id)) && after.memo != memo_of(id)) return false;
  // If the end of the log is not recorded yet, a loss there may look like a torn write, or like nothing at all.
  if (std::max(after.last(), after.loss.last) < disk.log.last()) {
    if (disk.is_sealed && is_further) return false;
    if (!disk.is_sealed && !(settings_.is_patient && after.loss.is_suspected) && !is_log_on_others(id)) return false;
  }
  if (can_do_without(id)) return true;
  // A running node may still make a snapshot of a file that does not matter yet.
  if (!after.is_damaged && after.last() >= disk.log.last()) return !cluster_.is_up(id);
  return can_piece_together(id, after);
}

bool FaultLimits::must_survive_garbling(NodeId id) const {
  const DiskShadow& disk = shadow_of(id);
  return service_.storage.survives_garbled_sectors && disk.harm == DiskShadow::Harm::none && !disk.is_old_copy &&
         !disk.is_deleted && !failing_syncs_.contains(id);
}

bool FaultLimits::can_piece_together(NodeId id, const DiskSurvey& after) const {
  const LogHistory& history = ledger_.history;
  const auto& [members_at, members] = history.committed_configuration();
  if (!are_members_settled() || members_at == LogId{}) return false;
  std::map<NodeId, DiskSurvey> surveys;
  LogIndex covered;
  for (const Peer& voter : members.voters) {
    const DiskShadow& disk = shadow_of(voter.id);
    if (!ledger_.is_intact(voter) || disk.has_forgotten() || !disk.log.covers(members_at)) return false;
    const DiskSurvey& found = surveys[voter.id] = voter.id == id ? after : survey(voter.id);
    covered = std::max(covered, found.snapshot.index);
  }
  for (const auto& [voter, own] : surveys) {
    const TermLog& log = shadow_of(voter).log;
    for (LogIndex index = next(covered); index <= log.last().index; index = next(index)) {
      const LogId entry{index, index < log.start().index ? history.committed_at(index).term : *log.term_at(index)};
      // A running node may not have noticed the damage of its snapshot yet, and can still compact its log up to it.
      const auto has_copy = [&](const auto& each) {
        const bool may_compact = cluster_.is_up(each.first) && index <= shadow_of(each.first).snapshot.index;
        return each.second.can_read(entry) && !may_compact;
      };
      if (std::any_of(surveys.begin(), surveys.end(), has_copy)) continue;
      // The node drops such an entry and all later ones, if it still knows which ones they are.
      if (!is_on_minority(entry) || own.last() < log.last()) return false;
      break;
    }
    // A crash may have kept a write that the ledger learns of only at the next start.
    for (LogIndex index = next(std::max(covered, log.last().index)); index <= own.last().index; index = next(index)) {
      const LogId entry{index, own.log.term_at(index).value_or(Term{})};
      const auto has = [&](const Peer& peer) { return surveys.at(peer.id).log.matches(entry); };
      const auto has_copy = [&](const auto& each) { return each.second.can_read(entry); };
      if (Ledger::is_majority(members.voters, has) && std::none_of(surveys.begin(), surveys.end(), has_copy))
        return false;
    }
  }
  return true;
}

bool FaultLimits::is_on_minority(LogId entry) const {
  const auto has = [&](const Peer& voter) {
    const auto memory = ledger_.memories.find(voter.id);
    return shadow_of(voter.id).log.covers(entry) ||
           (memory != ledger_.memories.end() && memory->second.log.covers(entry));
  };
  return entry.index > ledger_.history.committed() &&
         !Ledger::is_majority(ledger_.history.committed_configuration().value.voters, has);
}

// Whole disks.

bool FaultLimits::can_lose_disk(NodeId id) const {
  // The disk may be a witness against the old copy.
  if (has_old_copy() || !ledger_.can_lose_disk(id, cluster_.told())) return false;
  return sound_of(cluster_.ids()).size() == cluster_.ids().size() || can_do_without(id);
}

bool FaultLimits::can_swap_disk(NodeId id) const {
  return shadow_of(id).harm == DiskShadow::Harm::none && !is_impaired(id) && can_lose_disk(id);
}

bool FaultLimits::can_change_to(const Membership& goal) const {
  const std::set<NodeId> sound = sound_of(cluster_.ids());
  if (sound.size() == cluster_.ids().size()) return true;
  return !has_old_copy() && can_decide(sound) && ledger_.can_reach(sound, goal.voters);
}

std::optional<Backup> FaultLimits::back_up(NodeId id) const {
  const DiskShadow& disk = shadow_of(id);
  const LogId members_at = ledger_.history.committed_configuration().at;
  if (disk.harm != DiskShadow::Harm::none || is_impaired(id)) return std::nullopt;
  if (members_at == LogId{} || !disk.log.covers(members_at)) return std::nullopt;
  Backup backup{simulation_.disk(id)->image(), memo_of(id), disk.incarnation, members_at};
  if (cluster_.has_durable_machines()) backup.state = simulation_.state_machine_disk(id).image();
  return backup;
}

bool FaultLimits::can_restore(NodeId id, const Backup& backup) const {
  const ConfigurationAt& members = ledger_.history.committed_configuration();
  const auto copied = protocol::decode_metadata(backup.memo);
  if (!copied || copied->starts.empty() || shadow_of(id).incarnation != backup.incarnation) return false;
  if (!are_members_settled() || members.at != backup.members_at || !ledger_.is_member(id)) return false;
  const auto is_later = [&](const rpc::SeenStart& seen) {
    return seen.node == id && seen.incarnation == backup.incarnation &&
           seen.start.number > copied->starts.back().number;
  };
  for (const NodeId other : cluster_.ids()) {
    if (other == id || !ledger_.is_member(other)) continue;
    const auto memo = protocol::decode_metadata(memo_of(other));
    if (!memo || !shadow_of(other).log.covers(members.at) || is_impaired(other)) return false;
    if (std::none_of(memo->seen.begin(), memo->seen.end(), is_later)) return false;
  }
  return can_lose_disk(id);
}

}  // namespace libraft::testkit
