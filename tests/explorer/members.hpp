// The members of the explored cluster, and one change of them.
#pragma once

#include "explorer/packed_log.hpp"

#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>

#include <cstddef>
#include <cstdint>

namespace libraft::testkit::explore {

/// The members of the cluster and their options, which are the same for all.
struct Shape {
  std::size_t voters = 3;     ///< ids 1, 2, ...
  std::size_t learners = 0;   ///< ids after the voters'
  std::size_t newcomers = 0;  ///< ids after the voters', without learners; new nodes that only a change adds
  std::size_t goal = 0;       ///< a change makes the last `goal` nodes the voters; zero: no change
  /// A second incarnation of node 1 runs too, with an empty disk. It is known as the node after all others. The voters
  /// begin with recorded disks and one entry of term 1. Only with voters, and without a change.
  bool has_twin = false;
  /// The nodes keep metadata, exchange handshakes and repair their disks. They begin like the voters beside a twin, and
  /// only with three voters. After a rollback, node 1 becomes the incarnation that the twin would be.
  bool has_metadata = false;
  bool has_patience = false;  ///< CoreOptions::torn_write_patience is finite; only with metadata
  bool quiesces = false;      ///< NodeOptions::sleep_interval is set
  bool pre_vote = true;
  bool bootstraps_with_majority = true;  ///< see CoreStart; it allows the most orders of elections
  bool disks_lie = false;                ///< a deliberate bug: disks report writes that they have not done

  [[nodiscard]] std::size_t size() const { return voters + learners + newcomers + (has_twin ? 1 : 0); }
  [[nodiscard]] bool is_twin(std::uint64_t node) const { return has_twin && node == size(); }
  [[nodiscard]] bool records_disks() const { return has_twin || has_metadata; }
  /// The id and the incarnation that the cores see.
  [[nodiscard]] NodeId id_of(std::uint64_t node) const { return {is_twin(node) ? 1 : node}; }
  [[nodiscard]] Incarnation incarnation_of(std::uint64_t node) const { return {records_disks() ? node : 0}; }
  [[nodiscard]] std::uint64_t second_incarnation() const { return voters + 1; }
  [[nodiscard]] bool is_in_goal(std::size_t id) const { return id + goal > size(); }
};

/// The members that the change leads to.
[[nodiscard]] Membership goal_of(const Shape& shape);
/// The configuration of node `id` with this log. A new node has none until it gets one from the leader.
[[nodiscard]] Configuration configuration_of(const Shape& shape, NodeId id, PackedLog log);
/// The entry at `index`, also if it is a configuration.
[[nodiscard]] Entry entry_at(const Shape& shape, PackedLog log, std::size_t index);

/// Returns true if these nodes, a bit for each id from 1 on, are a majority of the voters after `log`, and in joint
/// consensus also of the outgoing voters. Shares no code with the core.
[[nodiscard]] bool is_quorum(const Shape& shape, PackedLog log, std::uint32_t nodes);

}  // namespace libraft::testkit::explore
