#include "node/own_versions.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>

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

}  // namespace libraft::node
