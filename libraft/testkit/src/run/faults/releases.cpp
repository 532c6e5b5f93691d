#include "run/faults/releases.hpp"

#include <algorithm>
#include <utility>

namespace libraft::testkit {

void draw_founding(Settings& settings) {
  const bool is_newest = stream(settings.seed, Purpose::release).chance(settings.hosts ? 900000 : 600000);
  settings.simulation.adjust = [adjust = std::move(settings.simulation.adjust), is_newest](NodeId id,
                                                                                           NodeOptions& node) {
    adjust(id, node);
    node.founds_with_newest_versions = is_newest;
  };
}

Releases::Releases(Cluster& cluster, const Settings& settings, std::uint32_t state_machine_version)
    : cluster_(cluster),
      newest_{false, state_machine_version, false},
      is_on_hosts_(settings.hosts.has_value()),
      stamps_commands_(settings.stamps_commands) {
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
  // The first release with hosts had the cluster version of comparisons.
  const std::uint32_t oldest = is_on_hosts_ ? kComparisonsClusterVersion : 3;
  if (kind < 2 && !is_on_hosts_) release = {true, 0, false};
  if (kind == 2) release.hold_versions = true;
  if (kind == 4 || kind == 5) {
    release.cluster_version = static_cast<std::uint32_t>(random.between(oldest, kNewestClusterVersion - 1));
  }
  if (kind == 3 || kind == 5 || (kind < 2 && is_on_hosts_)) {
    release.state_machine_version = static_cast<std::uint32_t>(random.between(0, newest_.state_machine_version));
  }
  // Such a service needs the newest cluster version, so only its own version can be older.
  if (stamps_commands_) release = {false, release.state_machine_version, false};
  install(id, release);
}

bool Releases::upgrade(NodeId id) {
  if (installed_.at(id) == newest_) return false;
  install(id, newest_);
  return true;
}

void Releases::install(NodeId id, const Release& release) {
  installed_[id] = release;
  if (release.is_first || release.cluster_version < kNewestClusterVersion ||
      release.state_machine_version < newest_.state_machine_version)
    was_old_.insert(id);
  cluster_.simulation().install(id, release);
}

bool Releases::is_too_old(NodeId id) const {
  const Release& release = installed_.at(id);
  if (release == newest_) return false;
  const MemberVersions own{
      {release.is_first ? kBaseClusterVersion : release.cluster_version, release.state_machine_version}};
  return std::any_of(cluster_.ids().begin(), cluster_.ids().end(), [&](NodeId other) {
    return !own.supports(cluster_.simulation().status(other).configuration.versions);
  });
}

}  // namespace libraft::testkit
