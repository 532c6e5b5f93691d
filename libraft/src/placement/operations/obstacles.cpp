#include "placement/operations/obstacles.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace libraft::placement {
namespace {

constexpr std::size_t kNamedHostsMax = 5;

}  // namespace

std::string Obstacles::of_groups(const std::vector<GroupId>& groups) const {
  for (const GroupId id : groups) {
    const GroupEntry* const group = map_.find(id);
    if (group == nullptr) continue;
    std::string found = of_quorum(id, *group);
    if (found.empty()) found = of_successor(id, *group);
    if (found.empty()) found = of_replicas(id, *group);
    if (!found.empty()) return found;
  }
  for (const GroupId id : groups) {
    const GroupEntry* const group = map_.find(id);
    if (group == nullptr || group->state != GroupEntry::State::founding || map_.lineage == Lineage{}) continue;
    return fmt::format(
        ". If group {} existed before the recovery of the placement, its hosts do not bootstrap it again. In that "
        "case, "
        "recover or restore it",
        id.value);
  }
  return {};
}

std::string Obstacles::of_hosts(NodeId first) const {
  for (const auto& [id, host] : map_.hosts) {
    if (trouble_of(first).empty() && host.state != HostEntry::State::removed) first = id;
  }
  return trouble_of(first).empty() ? "" : fmt::format(". Host {} {}", first.value, trouble_of(first));
}

std::string Obstacles::of_rebalance(const std::vector<GroupId>& unsettled) const {
  if (std::string found = of_groups(unsettled); !found.empty()) return found;
  for (const auto& [id, group] : map_.groups) {
    for (const NodeId host : group.useless) {
      if (group.needs(host)) continue;
      return fmt::format(". Host {} has failed to join group {}, and gets another attempt. See its log{}", host.value,
                         id.value, of_hosts(host));
    }
  }
  return of_hosts();
}

std::string Obstacles::of_leaver(NodeId host) const {
  std::vector<GroupId> groups;
  for (const GroupId id : map_.groups.unsettled()) {
    const GroupEntry& group = *map_.find(id);
    if (!contains(group.leavers, host)) continue;
    groups.push_back(id);
    if (group.target || !group.awaits_reader() || is_missing(host)) continue;
    return fmt::format(
        ". Host {} keeps its old replica of group {}, because the reader of the feed holds it from entry {} on. Let "
        "the reader go on, or end its hold",
        host.value, id.value, group.held_from.value);
  }
  return of_groups(groups);
}

bool Obstacles::is_missing(NodeId host) const {
  const HostEntry* const entry = map_.find(host);
  return unreachable_.contains(host) || (entry != nullptr && entry->health == HostEntry::Health::silent);
}

std::string Obstacles::trouble_of(NodeId host) const {
  const HostEntry* const entry = map_.find(host);
  if (entry == nullptr) return {};
  if (is_missing(host)) return "cannot be reached";
  if (entry->is_loading) return "is starting its groups";
  if (!entry->condition.problem.empty()) return "is held up: " + entry->condition.problem;
  return entry->health == HostEntry::Health::impaired ? "is impaired, as by a full or a stalled disk" : "";
}

std::string Obstacles::of_quorum(GroupId id, const GroupEntry& group) const {
  for (const ReplicaSet* const set : {&group.members, &group.future()}) {
    std::vector<std::uint64_t> missed;
    std::vector<std::uint64_t> declined;
    for (const NodeId host : set->voters) {
      if (contains(group.decliners, host)) {
        declined.push_back(host.value);
      } else if (is_missing(host) && group.members.has(host)) {
        missed.push_back(host.value);
      }
    }
    if (set->voters.empty() || 2 * (missed.size() + declined.size()) < set->voters.size()) continue;
    const std::vector<std::uint64_t>& named = missed.empty() ? declined : missed;
    return fmt::format(". Group {} {} no quorum without {} {}, {}", id.value,
                       set == &group.members ? "has" : "would have", named.size() == 1 ? "host" : "the hosts",
                       fmt::join(named, ", "),
                       missed.empty() ? "where `remove` was called" : "which cannot be reached");
  }
  return {};
}

/// A silent minority holds nothing up.
std::string Obstacles::of_replicas(GroupId id, const GroupEntry& group) const {
  for (const NodeId host : group.future().all()) {
    if (!group.members.has(host) && !trouble_of(host).empty())
      return fmt::format(". Group {} moves to host {}, which {}", id.value, host.value, trouble_of(host));
    if (!group.members.has(host) && contains(group.useless, host))
      return fmt::format(". Group {} moves to host {}, whose replica does not answer", id.value, host.value);
  }
  for (const std::vector<NodeId>* const hosts : {&group.members.voters, &group.leavers}) {
    for (const NodeId host : *hosts) {
      if (!is_missing(host) && !trouble_of(host).empty())
        return fmt::format(". Group {} waits for host {}, which {}", id.value, host.value, trouble_of(host));
    }
  }
  return {};
}

std::string Obstacles::of_successor(GroupId id, const GroupEntry& group) const {
  const std::vector<NodeId>& voters = group.future().voters;
  const bool do_all_stay =
      std::all_of(voters.begin(), voters.end(), [this](NodeId host) { return map_.is_active(host); });
  if (group.state != GroupEntry::State::running || group.is_gone()) return {};
  if (do_all_stay && voters.size() >= group.factor) return {};
  std::vector<std::string> reasons;
  for (const auto& [host, entry] : map_.hosts) {
    if (!map_.is_active(host) || group.future().has(host)) continue;
    const Lack lack = lack_for(map_, host, group);
    std::string why = trouble_of(host);
    if (why.empty() && !entry.has_joined) why = "has not joined";
    if (why.empty() && contains(group.leavers, host))
      why = group.awaits_reader() ? "keeps an old replica for the reader of the feed" : "still has an old replica";
    if (why.empty() && lack == Lack::none) return {};
    if (why.empty()) why = lack == Lack::space ? "lacks the space" : "has reached its `groups_max`";
    if (reasons.size() < kNamedHostsMax) reasons.push_back(fmt::format("host {} {}", host.value, why));
  }
  if (reasons.empty()) reasons.emplace_back("each one has one already. Add a host");
  return fmt::format(". No host can take a replica of group {}: {}", id.value, fmt::join(reasons, "; "));
}

}  // namespace libraft::placement
