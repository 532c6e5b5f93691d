#include "placement/map/group_map.hpp"

#include <utility>

namespace libraft::placement {
namespace {

bool is_settled(const GroupEntry& group) {
  if (group.state != GroupEntry::State::running || group.target || !group.leavers.empty()) return false;
  const auto is_needed = [&group](NodeId host) { return group.needs(host); };
  return group.is_gone() ||
         (group.seen_at != LogIndex{} && group.members.voters.size() >= group.factor && !group.is_shrinking &&
          std::none_of(group.useless.begin(), group.useless.end(), is_needed));
}

}  // namespace

std::vector<GroupId> GroupMap::unsettled() const {
  std::vector<GroupId> groups;
  groups.reserve(unsettled_.size());
  for (const auto& each : unsettled_) groups.push_back(each.first);
  return groups;
}

HostUse GroupMap::use_of(NodeId host) const {
  const auto found = uses_.find(host);
  return found == uses_.end() ? HostUse() : found->second;
}

Demand GroupMap::demand() const {
  Demand demand;
  for (const auto& [factor, groups] : factors_) demand += {groups, groups * factor, factor};
  return demand;
}

void GroupMap::put(GroupId group, GroupEntry entry) {
  if (const GroupEntry* const before = find(group)) count(*before, Sign::minus);
  count(entry, Sign::plus);
  if (is_settled(entry)) {
    unsettled_.erase(group);
  } else if (unsettled_.find(group) == nullptr) {
    unsettled_.put(group, {});
  }
  entries_.put(group, std::move(entry));
}

void GroupMap::erase(GroupId group) {
  if (const GroupEntry* const before = find(group)) count(*before, Sign::minus);
  unsettled_.erase(group);
  entries_.erase(group);
}

void GroupMap::count(const GroupEntry& entry, Sign sign) {
  const auto add = [this, sign](NodeId host, std::uint64_t HostUse::*field, std::uint64_t amount) {
    HostUse& use = uses_[host];
    use.*field = sign == Sign::plus ? use.*field + amount : use.*field - amount;
    if (use == HostUse()) uses_.erase(host);
  };
  std::vector<NodeId> stored = entry.members.all();
  for (const NodeId host : entry.future().all()) {
    add(host, &HostUse::planned, 1);
    if (!entry.members.has(host)) stored.push_back(host);
  }
  stored.insert(stored.end(), entry.leavers.begin(), entry.leavers.end());
  for (const NodeId host : stored) {
    add(host, &HostUse::stored, 1);
    add(host, &HostUse::bytes, entry.bytes);
  }
  if (entry.leader != NodeId{}) add(entry.leader, &HostUse::leads, 1);
  if (entry.is_gone()) return;
  std::uint64_t& groups = factors_[entry.factor];
  if ((sign == Sign::plus ? ++groups : --groups) == 0) factors_.erase(entry.factor);
}

}  // namespace libraft::placement
