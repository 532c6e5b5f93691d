// The versions of a node, and the log lines about those of its cluster.
#pragma once

#include "node/reporter.hpp"

#include <libraft/components.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/versions.hpp>

#include <map>
#include <optional>
#include <span>
#include <string>

namespace libraft::node {

/// The versions that a node supports and allows.
struct OwnVersions {
  MemberVersions announced;
  std::string hold;  ///< why it allows less than it supports; empty if it does not
  /// The newest cluster version that its storage and its transport declare.
  std::uint32_t of_parts = kBaseClusterVersion;

  /// Returns the failure of this node in a cluster with `versions`, or nullopt if the node supports them.
  [[nodiscard]] std::optional<Failure> failure_in(const Versions& versions) const;
};

/// A storage or transport that declares an old version holds the cluster back. It does not make the node too old for a
/// cluster version, because such a part is often a wrapper around one that can do more.
[[nodiscard]] OwnVersions own_versions(const NodeOptions& options, const Components& components);

/// Invariant: each reason is logged once, until it changes.
class VersionWatch {
 public:
  VersionWatch(const MemberVersions& own, Reporter& reporter) : own_(own), reporter_(reporter) {}

  /// Call it from time to time. `followers` is empty unless this node leads.
  void on_time(const Versions& cluster, std::span<const PeerProgress> followers);

 private:
  const MemberVersions own_;
  Reporter& reporter_;
  Versions logged_;
  std::map<NodeId, std::string> reasons_;
};

}  // namespace libraft::node
