// Placement: creates, moves and recovers the groups of a cluster of hosts, with one call on any host.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <string>
#include <system_error>
#include <vector>

namespace libraft {

/// @cond
namespace hosting {
class HostCluster;
}  // namespace hosting
/// @endcond

/// @addtogroup run_a_node
/// @{

/// The options of the calls of Placement.
struct PlacementOptions {
  /// The number of voters of each group that the call creates or restores. Zero means 3, or all hosts if there are
  /// fewer.
  std::size_t replicas = 0;
  /// After this time, the call ends with `errc::timeout`. The cluster goes on with what it has recorded.
  Duration timeout = std::chrono::minutes(10);
};

/// Names the replica that Placement::move_replica moves.
struct ReplicaMove {
  GroupId group;  ///< the group
  NodeId from;    ///< a host that has a replica of it
  NodeId to;      ///< a host that has none
};

/// A host in a PlacementStatus.
struct PlacedHost {
  NodeId id;                 ///< see HostSetup::id
  std::string address;       ///< at which the other hosts reach it
  std::string zone;          ///< see HostSetup::zone
  bool has_joined = false;   ///< false until it has answered once
  bool is_draining = false;  ///< true while Placement::remove_host moves its replicas away
};

/// A group in a PlacementStatus.
struct PlacedGroup {
  GroupId id;                    ///< the group
  bool is_running = false;       ///< false until it has had a leader
  std::size_t replicas = 0;      ///< the number of voters that it should have
  std::vector<NodeId> voters;    ///< ascending
  std::vector<NodeId> learners;  ///< ascending
  std::vector<NodeId> target;    ///< its voters after the move under way; empty without a move
  NodeId leader;                 ///< the preferred leader; zero if the placement has chosen none
};

/// The hosts and the groups of a cluster. Both lists are ascending, and empty until the placement is first used.
struct PlacementStatus {
  std::vector<PlacedHost> hosts;    ///< without removed ones
  std::vector<PlacedGroup> groups;  ///< without deleted ones
  bool is_rebalancing = false;      ///< true while a rebalance is under way
  LogId log_last = {};              ///< the end of the log of the placement on this host; zero if it has none
};

/// Decides where the groups of a cluster live. Get it from GroupHost::placement() of any host.
///
/// ```cpp
/// libraft::Placement& placement = host->placement();
/// if (auto error = placement.create_groups({{1}, {2}, {3}})) return error;
/// if (auto error = placement.add_host({{4}, "10.0.0.4:7000"})) return error;
/// if (auto error = placement.rebalance()) return error;
/// ```
///
/// The hosts replicate the placement in a Raft group of their own. The first call founds it, among HostSetup::members,
/// and it adopts the groups that exist. All calls need a majority of it. The other groups serve without it.
///
/// **Errors.** Each call waits until its operation is complete, and may be repeated, also on another host. An operation
/// goes on after a timeout and after the crash of any host. `reason`, if given, receives a sentence about an error;
/// after `errc::timeout`, it says what the operation waits for. A call that cannot be carried out returns
/// `errc::invalid_argument`, or `errc::overloaded` if the hosts lack room, and changes nothing.
///
/// **Thread safety.** Any thread may call any function. All but status() block. In an observer, a state machine, a
/// function of HostSetup, or a handler without an executor, they return `errc::would_deadlock`.
///
/// The guide is docs/using/placement.md.
class LIBRAFT_EXPORT Placement {
 public:
  Placement(const Placement&) = delete;
  Placement& operator=(const Placement&) = delete;

  /// Creates groups on the hosts with the fewest replicas, and waits until each has had a leader. It skips groups that
  /// exist. An id is not zero, and is never reused for another group.
  [[nodiscard]] std::error_code create_groups(std::vector<GroupId> groups, PlacementOptions options = {},
                                              std::string* reason = nullptr);
  /// Deletes groups for good. It skips unknown ones. Each host deletes its data when it learns of that, which may be
  /// after the call.
  [[nodiscard]] std::error_code delete_groups(std::vector<GroupId> groups, PlacementOptions options = {},
                                              std::string* reason = nullptr);
  /// Moves one replica. The old one leaves when the new one has all data. Returns `errc::cancelled` if the cluster
  /// gives the move up, because the new host is down or is being removed.
  [[nodiscard]] std::error_code move_replica(ReplicaMove move, PlacementOptions options = {},
                                             std::string* reason = nullptr);

  /// Adds a host, and waits until it answers. It gets new groups from then on, and others by rebalance(). For a known
  /// host, the call changes the address, and ends a removal that is under way.
  [[nodiscard]] std::error_code add_host(Peer host, PlacementOptions options = {}, std::string* reason = nullptr);
  /// Moves all replicas off a host, which may be down, and removes it for good. It refuses if too few hosts would
  /// remain.
  [[nodiscard]] std::error_code remove_host(NodeId host, PlacementOptions options = {}, std::string* reason = nullptr);
  /// Spreads the replicas, and then the leaders, evenly over the hosts that are up.
  [[nodiscard]] std::error_code rebalance(PlacementOptions options = {}, std::string* reason = nullptr);

  /// Restores all groups of a file that `raftctl backup` has made, and spreads them over the hosts. It verifies the
  /// whole file first, so that must not be a pipe. The cluster must not have these groups, unless from the same file.
  ///
  /// Unlike the other operations, a restore pauses when the call ends. Repeat it on the same host.
  [[nodiscard]] std::error_code restore(File& backup, PlacementOptions options = {}, std::string* reason = nullptr);
  /// Makes this host the only voter of those of `groups` that have no quorum, and does the same for the placement. The
  /// cluster then adds voters on the hosts that are up. The other groups serve meanwhile.
  ///
  /// **Acknowledged writes that this host had not received are lost.** So call it only if a majority is lost for good,
  /// and on the survivor with the newest log. Other replicas stop when they hear of the recovery, and are deleted.
  ///
  /// It first waits three election timeouts for a quorum. It needs no placement, and founds none. If several hosts
  /// survive, call it first without groups on the one with the newest PlacementStatus::log_last.
  [[nodiscard]] std::error_code recover_groups(std::vector<GroupId> groups, PlacementOptions options = {},
                                               std::string* reason = nullptr);

  /// Returns the placement as this host knows it. It may be out of date, above all just after a start.
  [[nodiscard]] PlacementStatus status() const;

 private:
  friend hosting::HostCluster;
  explicit Placement(hosting::HostCluster& cluster) : cluster_(cluster) {}
  ~Placement() = default;

  hosting::HostCluster& cluster_;
};

/// @}

}  // namespace libraft
