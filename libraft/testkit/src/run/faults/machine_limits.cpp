#include "run/faults/machine_limits.hpp"

#include "simulation/log_folder.hpp"

#include <algorithm>
#include <utility>

namespace libraft::testkit {

std::vector<Tenant> MachineLimits::tenants_of(NodeId id) const {
  std::vector<Tenant> tenants = guests_of ? guests_of(id) : std::vector<Tenant>{};
  tenants.insert(tenants.begin(), first_);
  return tenants;
}

bool MachineLimits::holds_for_all(NodeId id, const std::function<bool(const Tenant&)>& holds) const {
  const std::vector<Tenant> tenants = tenants_of(id);
  return std::all_of(tenants.begin(), tenants.end(),
                     [&](const Tenant& tenant) { return tenant.is_leaving || holds(tenant); });
}

bool MachineLimits::is_impaired(NodeId id) const {
  return !holds_for_all(id, [id](const Tenant& tenant) { return !tenant.limits->is_impaired(id); });
}

/// The groups that do not use the file are not asked, so the checks notice if the damage reaches them.
bool MachineLimits::can_corrupt(NodeId id, std::span<const Corruption> corruptions) const {
  return !corruptions.empty() && holds_for_all(id, [&](const Tenant& tenant) {
    const auto reaches = [&](const Corruption& each) { return !guests_of || is_used_by(each.path, tenant.group); };
    return std::none_of(corruptions.begin(), corruptions.end(), reaches) || tenant.limits->can_corrupt(id, corruptions);
  });
}

bool MachineLimits::must_survive_garbling(NodeId id) const {
  return holds_for_all(id, [id](const Tenant& tenant) { return tenant.limits->must_survive_garbling(id); });
}

bool MachineLimits::can_lose_disk(NodeId id) const {
  return holds_for_all(id, [=](const Tenant& tenant) { return tenant.limits->can_lose_disk(id); });
}

std::optional<MachineLimits::Backups> MachineLimits::back_up(NodeId id) const {
  Backups backups;
  for (const Tenant& tenant : tenants_of(id)) {
    std::optional<Backup> backup = tenant.is_leaving ? std::nullopt : tenant.limits->back_up(id);
    if (!backup) return std::nullopt;
    if (tenant.cluster->has_durable_machines())
      backup->state = tenant.cluster->simulation().state_machine_disk(id).image();
    backups.emplace(tenant.group, *std::move(backup));
  }
  return backups;
}

bool MachineLimits::can_restore(NodeId id, const Backups& backups) const {
  const std::vector<Tenant> tenants = tenants_of(id);
  return tenants.size() == backups.size() && std::all_of(tenants.begin(), tenants.end(), [&](const Tenant& tenant) {
           const auto backup = backups.find(tenant.group);
           return !tenant.is_leaving && backup != backups.end() && tenant.limits->can_restore(id, backup->second);
         });
}

}  // namespace libraft::testkit
