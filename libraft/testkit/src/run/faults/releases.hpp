// Releases: which software each node of a run has. It acts like an administrator who upgrades a cluster.
#pragma once

#include "run/cluster.hpp"
#include "simulation/node_access.hpp"

#include <libraft/testkit/simulation.hpp>
#include <libraft/versions.hpp>

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>

namespace libraft::testkit {

/// A release takes effect at the next start of its node.
class Releases : private Part {
 public:
  /// Without the fault `upgrade`, all nodes get the newest release. With it, each draws its own.
  explicit Releases(Cluster& cluster) : Part(cluster) {
    for (const NodeId id : cluster_.ids()) {
      if (settings_.has(Fault::upgrade)) {
        install_any(id, stream(settings_.seed, Purpose::release, id.value).draw());
      } else {
        install(id, newest_);
      }
    }
  }

  /// Installs a release that `draw` decides. It may be the previous one, and too old for the cluster.
  void install_any(NodeId id, std::uint64_t draw) {
    Random random(draw, 0);
    Release release = newest_;
    const std::uint64_t kind = random.below(10);
    release.hold_versions = kind == 0 || kind == 1;
    if (kind >= 2 && kind <= 4) release.cluster_version = kOldestClusterVersion;
    if (kind == 4 || kind == 5)
      release.state_machine_version = static_cast<std::uint32_t>(random.between(0, newest_.state_machine_version));
    install(id, release);
  }

  /// Installs the newest release, without a hold. Returns false if the node has it already.
  bool upgrade(NodeId id) {
    if (installed_.at(id) == newest_) return false;
    install(id, newest_);
    return true;
  }

  /// Returns true if some running node has a configuration for which the release of this node is too old.
  [[nodiscard]] bool is_too_old(NodeId id) const {
    const Release& release = installed_.at(id);
    if (release == newest_) return false;
    const MemberVersions own{{release.cluster_version, release.state_machine_version}};
    return std::any_of(cluster_.ids().begin(), cluster_.ids().end(),
                       [&](NodeId other) { return !own.supports(simulation_.status(other).configuration.versions); });
  }

  /// Returns true if the node has ever had a release that could be too old.
  [[nodiscard]] bool was_old(NodeId id) const { return was_old_.contains(id); }
  /// The versions of a cluster in which all nodes have the newest release. A storage of the user may declare less.
  [[nodiscard]] Versions newest() const { return {storage_version_of(simulation_), newest_.state_machine_version}; }

 private:
  void install(NodeId id, const Release& release) {
    installed_[id] = release;
    if (release.cluster_version < kNewestClusterVersion ||
        release.state_machine_version < newest_.state_machine_version)
      was_old_.insert(id);
    simulation_.install(id, release);
  }

  const Release newest_{.state_machine_version = service_.state_machine_version};
  std::map<NodeId, Release> installed_;
  std::set<NodeId> was_old_;
};

}  // namespace libraft::testkit
