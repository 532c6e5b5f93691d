#include "node/health/version_watch.hpp"

#include <utility>

namespace libraft::node {

void VersionWatch::on_time(const Versions& cluster, std::span<const PeerProgress> followers) {
  if (std::exchange(logged_, cluster) != cluster) {
    reporter_.log(LogLevel::info, "the cluster has version {} and state machine version {}", cluster.cluster,
                  cluster.state_machine);
  }
  const bool could_rise = cluster.cluster < own_.newest.cluster || cluster.state_machine < own_.newest.state_machine;
  std::map<NodeId, std::string> reasons;
  for (const PeerProgress& follower : followers) {
    if (!follower.versions) continue;
    const bool is_too_old = !follower.versions->supports(cluster);
    if (!is_too_old && !could_rise) continue;
    std::string reason =
        is_too_old ? why_too_old(*follower.versions, cluster) : why_held_back(*follower.versions, own_.newest);
    if (reason.empty()) continue;
    if (reasons_[follower.id] != reason && is_too_old) {
      // For a release before the floor, the reason has the step.
      reporter_.log(LogLevel::warning, "node {} is refused: it {}{}", follower.id.value, reason,
                    follower.versions->supports({}) ? ". Upgrade it or remove it" : "");
    } else if (reasons_[follower.id] != reason) {
      reporter_.log(LogLevel::info, "the cluster keeps its version, because node {} {}", follower.id.value, reason);
    }
    reasons.emplace(follower.id, std::move(reason));
  }
  reasons_ = std::move(reasons);
}

}  // namespace libraft::node
