// MachineLimits: a fault of a disk strikes all groups on its machine, so it must stay within the FaultLimits of each.
#pragma once

#include "run/cluster.hpp"
#include "run/faults/fault_limits.hpp"
#include "simulation/corruption.hpp"

#include <libraft/identity.hpp>

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

namespace libraft::testkit {

/// A group that has data on a machine, or will have.
struct Tenant {
  GroupId group;
  Cluster* cluster = nullptr;
  const FaultLimits* limits = nullptr;
  bool is_leaving = false;  ///< its data are about to be removed, so no node will start from them
};

class MachineLimits {
 public:
  using Backups = std::map<GroupId, Backup>;

  MachineLimits(Cluster& first, const FaultLimits& limits) : first_{kFirstGroup, &first, &limits} {}

  /// Returns the further groups of a host. Empty unless the machines are hosts.
  std::function<std::vector<Tenant>(NodeId)> guests_of;

  // See FaultLimits.
  [[nodiscard]] bool is_impaired(NodeId id) const;
  [[nodiscard]] bool can_corrupt(NodeId id, std::span<const Corruption> corruptions) const;
  /// Returns whether a sector that a power failure garbles must cost no acknowledged data.
  [[nodiscard]] bool must_survive_garbling(NodeId id) const;
  [[nodiscard]] bool can_lose_disk(NodeId id) const;
  /// Hosts swap no disks.
  [[nodiscard]] bool can_swap_disk(NodeId id) const { return first_.limits->can_swap_disk(id); }
  [[nodiscard]] std::optional<Backups> back_up(NodeId id) const;
  /// Also requires that the machine has the same groups as in the backup.
  [[nodiscard]] bool can_restore(NodeId id, const Backups& backups) const;

  /// Returns the first group, and then the others.
  [[nodiscard]] std::vector<Tenant> tenants_of(NodeId id) const;

 private:
  /// Returns whether `holds` is true for each group that is not leaving.
  [[nodiscard]] bool holds_for_all(NodeId id, const std::function<bool(const Tenant&)>& holds) const;

  const Tenant first_;
};

}  // namespace libraft::testkit
