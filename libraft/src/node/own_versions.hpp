// The versions of a node.
#pragma once

#include <libraft/components.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/versions.hpp>

#include <optional>
#include <string>

namespace libraft::node {

/// The versions that a node supports and allows.
struct OwnVersions {
  MemberVersions announced;
  std::string hold;  ///< why it allows less than it supports; empty if it does not
  /// Set if its storage or its transport would lose parts of each cluster version that this release runs.
  std::optional<Failure> refusal = {};

  /// Returns the failure of this node in a cluster with `versions`, or nullopt if the node supports them.
  [[nodiscard]] std::optional<Failure> failure_in(const Versions& versions) const;
};

/// A storage or transport that declares the previous version holds the cluster back. It does not make the node too old
/// for a cluster version, because such a part is often a wrapper around one that can do more.
[[nodiscard]] OwnVersions own_versions(const NodeOptions& options, const Components& components);

}  // namespace libraft::node
