// Who belongs to a configuration.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <compare>
#include <cstddef>
#include <optional>
#include <vector>

namespace libraft::core {

/// A node with its disk. After the loss of its disk, a node is another member: it may have forgotten its vote.
struct Disk {
  NodeId id;
  Incarnation incarnation = {};
  friend auto operator<=>(const Disk&, const Disk&) = default;
};

/// Returns true if `disk` is the member that the configuration lists as `peer`. Until the cluster has recorded the disk
/// of a member, each disk with its id is taken for it.
[[nodiscard]] inline bool is_same(const Peer& peer, const Disk& disk) {
  return peer.id == disk.id && (peer.incarnation == disk.incarnation || peer.incarnation == Incarnation{});
}

/// Returns the member with this id, or null.
[[nodiscard]] LIBRAFT_EXPORT const Peer* find(const std::vector<Peer>& members, NodeId id);
/// Returns the voter or learner with this id, or null.
[[nodiscard]] LIBRAFT_EXPORT const Peer* find(const Configuration& configuration, NodeId id);
/// Returns true for a member of `voters` or `outgoing_voters`.
[[nodiscard]] bool is_voter(const Configuration& configuration, const Disk& disk);
/// Returns true for a voter or a learner, with any disk.
[[nodiscard]] LIBRAFT_EXPORT bool is_member(const Configuration& configuration, NodeId id);
/// Returns true for a learner that the change in progress has added.
[[nodiscard]] bool is_joiner(const Configuration& configuration, NodeId id);
/// Returns all members of the configuration, each once, ascending by id.
[[nodiscard]] LIBRAFT_EXPORT std::vector<NodeId> members(const Configuration& configuration);

/// Returns true if the first voters are a minority of so many voters. After a loss of their disks alone, they would
/// bootstrap a second cluster. `first_voters` is zero if they never bootstrap one.
[[nodiscard]] constexpr bool outgrows(std::size_t voters, std::size_t first_voters) {
  return first_voters != 0 && 2 * first_voters < voters;
}

/// Compares members by id and address, as users state them. Their order and their disks do not matter.
[[nodiscard]] LIBRAFT_EXPORT bool is_equal(const Membership& a, const Membership& b);
/// Returns true if the configuration has exactly the members of `goal`, and is not joint.
[[nodiscard]] LIBRAFT_EXPORT bool is_reached(const Configuration& configuration, const Membership& goal);
/// Returns the goal that cancels the change in progress, or nullopt if no step is left to cancel.
[[nodiscard]] LIBRAFT_EXPORT std::optional<Membership> goal_that_cancels(const Configuration& configuration);

}  // namespace libraft::core
