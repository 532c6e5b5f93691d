#include "base/api/availability.hpp"

#include <algorithm>

namespace libraft {

std::size_t base::count_available(const Status& leader, const std::vector<Peer>& voters) {
  const auto is_available = [&leader](const Peer& voter) {
    if (voter.id == leader.identity.node)
      return leader.impairment == Impairment::none && leader.state != NodeState::stopping;
    return std::any_of(leader.progress.begin(), leader.progress.end(), [&voter](const PeerProgress& follower) {
      // In joint consensus, a voter may be listed with its lost disk too.
      const bool has_disk = voter.incarnation == Incarnation{} || voter.incarnation == follower.disk;
      return follower.id == voter.id && has_disk && follower.availability == Availability::available;
    });
  };
  return static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), is_available));
}

std::size_t may_fail(const Status& leader) {
  if (leader.role != Role::leader) return 0;
  const auto spare = [&leader](const std::vector<Peer>& voters) {
    const std::size_t needed = base::majority_of(voters);
    return std::max(base::count_available(leader, voters), needed) - needed;
  };
  const Configuration& members = leader.configuration;
  return members.outgoing_voters.empty() ? spare(members.voters)
                                         : std::min(spare(members.voters), spare(members.outgoing_voters));
}

std::string_view to_string(Availability availability) {
  switch (availability) {
    case Availability::available:
      return "available";
    case Availability::relayed:
      return "relayed";
    case Availability::applying:
      return "applying";
    case Availability::catching_up:
      return "catching_up";
    case Availability::impaired:
      return "impaired";
    case Availability::too_old:
      return "too_old";
    case Availability::stopping:
      return "stopping";
    case Availability::silent:
      return "silent";
  }
  return "unknown";
}

std::string to_string(const OptionDifference& difference) {
  return "has " + difference.option + " = " + difference.value + ", but its leader has " + difference.leader_value;
}

}  // namespace libraft
