#include "run/faults/releases.hpp"

#include "simulation/node_access.hpp"

#include <algorithm>

namespace libraft::testkit {

Releases::Releases(Cluster& cluster, const Settings& settings, std::uint32_t state_machine_version)
    : cluster_(cluster), newest_{.state_machine_version = state_machine_version} {
  for (const NodeId id : cluster_.ids()) {
    if (settings.faults.contains(Fault::upgrade)) {
      install_any(id, stream(settings.seed, Purpose::release, id.value).draw());
    } else {
      install(id, newest_);
    }
  }
}

void Releases::install_any(NodeId id, std::uint64_t draw) {
  Random random(draw, 0);
  Release release = newest_;
  const std::uint64_t kind = random.below(10);
  release.hold_versions = kind == 0 || kind == 1;
  if (kind >= 2 && kind <= 4) release.cluster_version = kOldestClusterVersion;
  if (kind == 4 || kind == 5) {
    release.state_machine_version = static_cast<std::uint32_t>(random.between(0, newest_.state_machine_version));
  }
  install(id, release);
}

bool Releases::upgrade(NodeId id) {
  if (installed_.at(id) == newest_) return false;
  install(id, newest_);
  return true;
}

void Releases::install(NodeId id, const Release& release) {
  installed_[id] = release;
  if (release.cluster_version < kNewestClusterVersion || release.state_machine_version < newest_.state_machine_version)
    was_old_.insert(id);
  cluster_.simulation().install(id, release);
}

Versions Releases::newest() const {
  return {storage_version_of(cluster_.simulation()), newest_.state_machine_version};
}

bool Releases::is_too_old(NodeId id) const {
  const Release& release = installed_.at(id);
  if (release == newest_) return false;
  const MemberVersions own{{release.cluster_version, release.state_machine_version}};
  return std::any_of(cluster_.ids().begin(), cluster_.ids().end(), [&](NodeId other) {
    return !own.supports(cluster_.simulation().status(other).configuration.versions);
  });
}

}  // namespace libraft::testkit
