// Releases: which software each node of a run has. It acts like an administrator who upgrades a cluster.
#pragma once

#include "run/cluster.hpp"
#include "run/settings.hpp"

#include <libraft/testkit/simulation.hpp>
#include <libraft/versions.hpp>

#include <cstdint>
#include <map>
#include <set>

namespace libraft::testkit {

/// A release takes effect at the next start of its node.
class Releases {
 public:
  /// Without the fault `upgrade`, all nodes get the newest release. With it, each draws its own.
  Releases(Cluster& cluster, const Settings& settings, std::uint32_t state_machine_version);

  /// Installs a release that `draw` decides. It may be the previous one, and too old for the cluster.
  void install_any(NodeId id, std::uint64_t draw);
  /// Installs the newest release, without a hold. Returns false if the node has it already.
  bool upgrade(NodeId id);

  /// Returns true if some running node has a configuration for which the release of this node is too old.
  [[nodiscard]] bool is_too_old(NodeId id) const;
  /// Returns true if the node has ever had a release that could be too old.
  [[nodiscard]] bool was_old(NodeId id) const { return was_old_.contains(id); }
  /// The versions of a cluster in which all nodes have the newest release. A storage of the user may declare less.
  [[nodiscard]] Versions newest() const;

 private:
  void install(NodeId id, const Release& release);

  Cluster& cluster_;
  const Release newest_;
  std::map<NodeId, Release> installed_;
  std::set<NodeId> was_old_;
};

}  // namespace libraft::testkit
