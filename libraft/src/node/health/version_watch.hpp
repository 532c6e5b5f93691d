// VersionWatch: logs the versions of the cluster, and why they do not rise.
#pragma once

#include "node/reporter.hpp"

#include <libraft/status.hpp>
#include <libraft/versions.hpp>

#include <map>
#include <span>
#include <string>

namespace libraft::node {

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
