#include "placement/voter_watch.hpp"

#include <algorithm>
#include <utility>

namespace libraft::placement {
namespace {

/// A replica that catches up or applies makes progress. So does one whose snapshot waits for a permit behind others. A
/// new one may restore for long, so only its silence counts.
bool is_of_no_use(const PeerProgress& voter, bool is_member) {
  if (voter.availability < Availability::impaired) return false;
  if (voter.availability == Availability::silent) return true;
  return is_member && (voter.state != ProgressState::snapshot || voter.impairment != Impairment::stalled_replication);
}

bool is_excused(const ClusterMap& map, NodeId id) {
  const HostEntry* const host = map.find(id);
  return host != nullptr &&
         (host->is_in_maintenance || (host->is_loading && host->health != HostEntry::Health::silent));
}

}  // namespace

/// If half of the hosts are silent, that is more likely a fault of the network.
void VoterWatch::begin_round(const ClusterMap& map, TimePoint now) {
  now_ = now;
  int surplus = 0;
  for (const auto& [id, host] : map.hosts) {
    if (host.state != HostEntry::State::removed) surplus += host.health == HostEntry::Health::silent ? -1 : 1;
  }
  is_suspended_ = surplus <= 0;
}

void VoterWatch::look(const ClusterMap& map, const GroupEntry& entry, const Status& leader,
                      std::vector<Command>& verdicts) {
  const GroupId group = leader.identity.group;
  auto before = groups_.extract(group);
  const auto judge = [&](NodeId host, bool is_useless) {
    if (contains(entry.useless, host) != is_useless)
      verdicts.emplace_back(JudgeVoter{group, entry.revision, host, is_useless});
  };
  if (entry.needs(leader.identity.node) && leader.impairment == Impairment::none) judge(leader.identity.node, false);
  for (const PeerProgress& voter : leader.progress) {
    const bool is_member = contains(entry.members.voters, voter.id);
    if (!is_member && !contains(entry.future().voters, voter.id)) continue;
    const Duration delay = is_member ? delays_.voter.value_or(Duration::max())
                                     : std::min(delays_.newcomer, delays_.voter.value_or(Duration::max()));
    const bool fails = is_of_no_use(voter, is_member);
    const bool may_count = delay != Duration::max() && !is_suspended_ && !is_excused(map, voter.id);
    Debt debt =
        may_count && before && before.mapped().contains(voter.id) ? before.mapped().at(voter.id) : Debt{{}, now_};
    const Duration passed = std::min(now_ - std::exchange(debt.at, now_), delays_.gap_max);
    debt.amount = std::clamp(fails ? debt.amount + passed : debt.amount - passed, Duration::zero(), delay);
    debt.is_judged = fails && contains(entry.useless, voter.id);
    if (may_count && (fails || debt.amount > Duration::zero())) groups_[group][voter.id] = debt;
    if (debt.amount == delay) judge(voter.id, true);
    // A new leader counts each follower as active at first.
    if (!fails && voter.versions && debt.amount <= delay / 2) judge(voter.id, false);
  }
}

bool VoterWatch::has_suspects() const {
  return std::any_of(groups_.begin(), groups_.end(), [](const auto& group) {
    return std::any_of(group.second.begin(), group.second.end(),
                       [](const auto& each) { return !each.second.is_judged; });
  });
}

}  // namespace libraft::placement
