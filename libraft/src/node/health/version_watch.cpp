#include "node/health/version_watch.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::node {

std::optional<Failure> OwnVersions::failure_in(const Versions& versions) const {
  if (announced.supports(versions)) return std::nullopt;
  return Failure{errc::unsupported_version,
                 fmt::format("this node is too old: it {}{}. Upgrade it, and keep its data",
                             why_too_old(announced, versions), hold.empty() ? "" : " (" + hold + ")")};
}

OwnVersions own_versions(const NodeOptions& options, const Components& components) {
  const std::uint32_t storage = components.storage->newest_cluster_version();
  const std::uint32_t transport = components.transport->newest_cluster_version();
  OwnVersions own;
  own.announced.newest.cluster = kNewestClusterVersion;
  own.of_parts = std::clamp(std::min(storage, transport), kBaseClusterVersion, kNewestClusterVersion);
  own.announced.allowed = own.of_parts;
  // Parts of the base version may lose the version of the state machine, and the replicas would then diverge.
  if (own.announced.allowed > kBaseClusterVersion) own.announced.newest.state_machine = options.state_machine_version;
  if (own.announced.allowed < kNewestClusterVersion) {
    const bool is_transport = transport <= storage;
    own.hold = fmt::format("its {} declares only version {} in {}::newest_cluster_version()",
                           is_transport ? "transport" : "storage", own.announced.allowed,
                           is_transport ? "Transport" : "Storage");
  } else if (options.hold_versions) {
    own.hold = "its settings say so";
  }
  if (options.hold_versions) own.announced.allowed = kBaseClusterVersion;
  return own;
}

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
      reporter_.log(LogLevel::warning, "node {} is refused: it {}. Upgrade it or remove it", follower.id.value, reason);
    } else if (reasons_[follower.id] != reason) {
      reporter_.log(LogLevel::info, "the cluster keeps its version, because node {} {}", follower.id.value, reason);
    }
    reasons.emplace(follower.id, std::move(reason));
  }
  reasons_ = std::move(reasons);
}

}  // namespace libraft::node
