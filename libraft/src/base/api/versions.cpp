// Differences between versions, for people.
#include <libraft/versions.hpp>

namespace libraft {

std::string why_too_old(const MemberVersions& member, const Versions& cluster) {
  if (member.supports(cluster)) return {};
  if (member.newest.cluster < kOldestClusterVersion) {
    return "supports only version " + std::to_string(member.newest.cluster) +
           ", as a release before 0.13.0 does. Stop all nodes of that release, and upgrade them together";
  }
  const bool is_library = member.newest.cluster < cluster.cluster;
  const std::string kind = is_library ? "version " : "state machine version ";
  return "supports only " + kind + std::to_string(is_library ? member.newest.cluster : member.newest.state_machine) +
         ", and the cluster has " + kind + std::to_string(is_library ? cluster.cluster : cluster.state_machine);
}

std::string why_held_back(const MemberVersions& member, const Versions& wanted) {
  if (member.newest.cluster < wanted.cluster) return "supports only version " + std::to_string(member.newest.cluster);
  if (member.allowed < wanted.cluster) return "holds it back";
  if (member.newest.state_machine < wanted.state_machine) {
    return "supports only state machine version " + std::to_string(member.newest.state_machine);
  }
  return {};
}

}  // namespace libraft
