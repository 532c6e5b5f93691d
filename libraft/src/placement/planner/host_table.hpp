// HostTable: all that the planner knows about each host during one round, including the effects of its own commands.
#pragma once

#include "placement/planner/planner.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

namespace libraft::placement {

struct HostFacts {
  NodeId id;
  const HostEntry* entry = nullptr;  ///< null if the map lacks it
  std::size_t zone = 0;              ///< equal for the hosts of one zone; zero without one
  HostUse use = {};
  std::size_t incoming = 0;
  std::uint64_t incoming_bytes = 0;
  bool is_active = false;
  // See Liveness.
  bool is_up = false;
  bool is_down = false;
  bool is_dead = false;
  bool is_full = false;
  bool is_unfit = false;  ///< for a new replica, or to lead

  void store(const GroupEntry& group) {
    ++use.stored;
    use.bytes += group.bytes;
  }
  void receive(const GroupEntry& group) {
    ++incoming;
    incoming_bytes += group.bytes != 0 ? group.bytes : kUnknownReplicaBytes;
  }
  [[nodiscard]] bool is_busy() const { return incoming >= kIncomingMovesMax || incoming_bytes >= kIncomingBytesMax; }
};

class HostTable {
 public:
  /// The zones of some voters.
  struct Zones {
    std::vector<const HostFacts*> voters;

    /// A host without a zone shares none.
    [[nodiscard]] std::size_t mates_in(std::size_t zone) const {
      const auto is_there = [zone](const HostFacts* voter) { return zone != 0 && voter->zone == zone; };
      return static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), is_there));
    }
    /// Returns how many other voters are in the zone of `host`.
    [[nodiscard]] std::size_t mates_of(const HostFacts& host) const {
      return mates_in(host.zone) - (host.zone != 0 && contains(voters, &host) ? 1 : 0);
    }
  };

  /// `map` outlives the table.
  HostTable(const ClusterMap& map, const Liveness& liveness);
  HostTable(const HostTable&) = delete;
  HostTable& operator=(const HostTable&) = delete;

  /// The map lists the host, or one of its groups does.
  [[nodiscard]] HostFacts& operator[](NodeId host) { return facts_.at(host); }
  [[nodiscard]] const HostFacts& operator[](NodeId host) const { return facts_.at(host); }
  /// Returns the active hosts in whose place no stranger answers, in ascending order.
  [[nodiscard]] const std::vector<const HostFacts*>& candidates() const { return candidates_; }
  [[nodiscard]] Zones zones_of(const std::vector<NodeId>& voters) const;
  /// Returns the host with the fewest replicas of each zone that a rebalance may fill, the emptiest first.
  [[nodiscard]] std::vector<const HostFacts*> emptiest_of_zones() const;

 private:
  std::unordered_map<NodeId, HostFacts> facts_;
  std::vector<const HostFacts*> candidates_;
  std::size_t zones_ = 0;  // the highest number
};

}  // namespace libraft::placement
