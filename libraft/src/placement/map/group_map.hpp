// GroupMap: the groups of a ClusterMap, with the sums that would otherwise need a look at each of them.
#pragma once

#include "placement/map/entries.hpp"
#include "placement/map/persistent_map.hpp"

#include <libraft/export.hpp>

#include <algorithm>
#include <cstdint>
#include <map>
#include <variant>
#include <vector>

namespace libraft::placement {

/// What some groups ask of the hosts.
struct Demand {
  std::uint64_t groups = 0;
  std::uint64_t replicas = 0;
  std::uint64_t factor_max = 1;

  Demand& operator+=(const Demand& more) {
    return *this = {groups + more.groups, replicas + more.replicas, std::max(factor_max, more.factor_max)};
  }
};

/// What the groups take of one host.
struct HostUse {
  std::uint64_t planned = 0;  ///< its replicas after the moves under way
  std::uint64_t leads = 0;    ///< the groups that prefer it as their leader
  std::uint64_t stored = 0;   ///< each replica from the beginning of its move until the host has deleted it
  std::uint64_t bytes = 0;    ///< of those

  friend bool operator==(const HostUse&, const HostUse&) = default;
};

/// A copy or a change takes no longer with more groups, apart from a logarithm.
///
/// Invariant: all other members follow from `entries_`.
class LIBRAFT_EXPORT GroupMap {
 public:
  [[nodiscard]] auto begin() const { return entries_.begin(); }
  [[nodiscard]] auto end() const { return entries_.end(); }
  [[nodiscard]] std::size_t size() const { return entries_.size(); }
  [[nodiscard]] const GroupEntry* find(GroupId group) const { return entries_.find(group); }
  /// See PersistentMap::changes_since().
  [[nodiscard]] std::vector<GroupId> changes_since(const GroupMap& other) const {
    return entries_.changes_since(other.entries_);
  }

  /// Returns the groups that need a step even if all hosts are well, in ascending order.
  [[nodiscard]] std::vector<GroupId> unsettled() const;
  /// Leaves out the hosts that no group uses.
  [[nodiscard]] const std::map<NodeId, HostUse>& uses() const { return uses_; }
  [[nodiscard]] HostUse use_of(NodeId host) const;
  /// Of the groups that are not gone.
  [[nodiscard]] Demand demand() const;
  /// Returns how many of those have each GroupEntry::factor.
  [[nodiscard]] const std::map<std::uint64_t, std::uint64_t>& factors() const { return factors_; }

  void put(GroupId group, GroupEntry entry);
  void erase(GroupId group);

  friend bool operator==(const GroupMap& a, const GroupMap& b) { return a.entries_ == b.entries_; }

 private:
  enum class Sign : std::uint8_t { plus, minus };
  void count(const GroupEntry& entry, Sign sign);

  PersistentMap<GroupEntry> entries_;
  PersistentMap<std::monostate> unsettled_;
  std::map<NodeId, HostUse> uses_;
  std::map<std::uint64_t, std::uint64_t> factors_;
};

}  // namespace libraft::placement
