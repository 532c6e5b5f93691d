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
  own.announced.newest = {kNewestClusterVersion, options.state_machine_version};
  own.announced.allowed = std::min({storage, transport, kNewestClusterVersion});
  if (own.announced.allowed < kNewestClusterVersion) {
    const bool is_transport = transport <= storage;
    own.hold = fmt::format("its {} declares only version {} in {}::newest_cluster_version()",
                           is_transport ? "transport" : "storage", own.announced.allowed,
                           is_transport ? "Transport" : "Storage");
  } else if (options.hold_versions) {
    own.hold = "its settings say so";
  }
  if (own.announced.allowed < kOldestClusterVersion) {
    own.refusal = {
        errc::unsupported_version,
        fmt::format("this node cannot start, because {}. Let it keep all fields of version {}, and declare that",
                    own.hold, kOldestClusterVersion)};
  }
  if (options.hold_versions) own.announced.allowed = kUnsetClusterVersion;
  return own;
}

}  // namespace libraft::node
