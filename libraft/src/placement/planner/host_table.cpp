#include "placement/planner/host_table.hpp"

#include "placement/planner/occupancy.hpp"

#include <map>
#include <string_view>

namespace libraft::placement {

HostTable::HostTable(const ClusterMap& map, const Liveness& liveness) {
  std::map<std::string_view, std::size_t> zones{{"", 0}};
  for (const auto& [id, use] : map.groups.uses()) facts_[id].use = use;
  for (const auto& [id, entry] : map.hosts) {
    HostFacts& host = facts_[id];
    host.entry = &entry;
    host.zone = zones.try_emplace(entry.zone, zones.size()).first->second;
    host.is_active = entry.state == HostEntry::State::active;
    if (host.is_active && !liveness.strangers.contains(id)) candidates_.push_back(&host);
  }
  zones_ = zones.size() - 1;
  for (auto& [id, host] : facts_) {
    host.id = id;
    host.is_up = liveness.up.contains(id);
    host.is_down = liveness.down.contains(id);
    host.is_dead = liveness.dead.contains(id);
    host.is_full = liveness.full.contains(id);
    // A host that has yet to join for the first time may be starting together with the others.
    const bool is_away = host.entry != nullptr && host.entry->has_joined && (!host.is_up || host.entry->is_loading);
    host.is_unfit = host.is_down || liveness.impaired.contains(id) || is_away;
  }
}

HostTable::Zones HostTable::zones_of(const std::vector<NodeId>& voters) const {
  Zones zones;
  zones.voters.reserve(voters.size());
  for (const NodeId voter : voters) zones.voters.push_back(&facts_.at(voter));
  return zones;
}

std::vector<const HostFacts*> HostTable::emptiest_of_zones() const {
  const auto is_emptier = [](const HostFacts* a, const HostFacts* b) { return a->use.planned < b->use.planned; };
  const GroupEntry smallest;
  std::vector<const HostFacts*> emptiest(zones_ + 1);
  for (const HostFacts* const host : candidates_) {
    if (!host->entry->has_joined || host->is_unfit || host->entry->is_in_maintenance) continue;
    if (host->is_full || lack_for(*host->entry, host->use, smallest) != Lack::none) continue;
    if (emptiest[host->zone] == nullptr || is_emptier(host, emptiest[host->zone])) emptiest[host->zone] = host;
  }
  std::erase(emptiest, nullptr);
  std::sort(emptiest.begin(), emptiest.end(), is_emptier);
  return emptiest;
}

}  // namespace libraft::placement
