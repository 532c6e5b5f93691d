// Placement: creates, moves and recovers the groups of a cluster of hosts, with one call on any host.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/detail/initiation.hpp>
#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/moves.hpp>
#include <libraft/result.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <system_error>
#include <tuple>
#include <type_traits>
#include <utility>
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
  /// fewer. Such a group grows with the cluster; see Placement::add_host.
  std::size_t replicas = 0;
  /// After this time, the call ends with `errc::timeout`. The cluster goes on with what it has recorded.
  Duration timeout = std::chrono::minutes(10);
  /// The groups that Placement::restore takes from its file. Empty means all.
  std::vector<GroupId> groups = {};
  /// Makes `move_replica`, `remove_host`, `rebalance` or `set_replicas` begin nothing, and only wait for an operation
  /// that has begun. If that was cancelled meanwhile, the call returns `errc::cancelled`.
  bool only_waits = false;
  /// Lets Placement::restore take `groups` back to the backup even if they have a quorum. **They then lack all later
  /// writes,** which stay in replicas that are set aside.
  bool replaces_groups = false;
};

/// The options of Placement::plan_recovery.
struct RecoveryOptions {
  /// The groups to look at. Empty means all. The plan always looks at the placement group too.
  std::vector<GroupId> groups = {};
  /// Hosts that you know to run, for example because their admin endpoints answer. The plan takes none of them for
  /// lost, even if this host cannot reach them.
  std::vector<NodeId> alive = {};
  /// How long the call waits for hosts that are silent, and for replicas that are starting. It always waits for
  /// elections.
  Duration timeout = std::chrono::seconds(30);
};

/// What a RecoveryPlan does about one group that has shown no quorum.
struct GroupRecovery {
  GroupId group;       ///< zero for the placement group
  NodeId survivor;     ///< the host that becomes its only voter; zero if the group cannot be recovered now
  std::string reason;  ///< a sentence that says why it is this host, or why there is none

  friend bool operator==(const GroupRecovery&, const GroupRecovery&) = default;
};

/// The result of Placement::plan_recovery. All lists are ascending.
struct RecoveryPlan {
  std::vector<NodeId> answering;      ///< the hosts that have shown their replicas
  std::vector<NodeId> lost;           ///< the others. **Writes that only they have are missing after the recovery.**
  std::vector<GroupRecovery> groups;  ///< empty if each group has a quorum
  RecoveryOptions options = {};       ///< with which the plan was made
};

/// The result of Placement::plan_restore. Both lists are ascending.
struct RestorePlan {
  std::vector<GroupId> groups;    ///< those of the file that the restore takes
  std::vector<GroupId> replaced;  ///< those of them that the cluster has or had. **They lose all later writes.**
  std::uint64_t bytes = 0;        ///< of their backups
};

/// How far Placement::restore is. It verifies the whole file, and then writes the groups that it takes.
struct RestoreProgress {
  bool is_verifying = true;  ///< false once it writes
  WorkProgress bytes = {};   ///< of the present one of these two steps
};

/// A host in a PlacementStatus.
struct PlacedHost {
  NodeId id;                       ///< see HostSetup::id
  std::string address;             ///< at which the other hosts reach it
  std::string zone;                ///< see HostSetup::zone
  bool has_joined = false;         ///< false until it has answered once
  bool is_draining = false;        ///< true while Placement::remove_host moves its replicas away
  bool is_in_maintenance = false;  ///< see Placement::begin_maintenance
  /// True from the end of HostSetup::replace_after until the host has been up again for as long.
  bool is_dead = false;
  std::string problem = {};  ///< why the host cannot create or delete a replica; mostly empty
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
  LogIndex held_from = {};       ///< the position of GroupHost::hold_log that the cluster has recorded, or zero
};

/// The hosts and the groups of a cluster. Both lists are ascending, and empty until the placement is first used.
struct PlacementStatus {
  std::vector<PlacedHost> hosts;    ///< without removed ones
  std::vector<PlacedGroup> groups;  ///< without deleted ones
  bool is_rebalancing = false;      ///< true while a rebalance is under way
  LogId log_last = {};              ///< the end of the log of the placement on this host; zero if it has none
  std::optional<RestoreProgress> restore = {};  ///< only on the host that runs a restore
  std::vector<PlacementWork> work = {};         ///< that is under way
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
/// The hosts replicate the placement in a Raft group of their own. The first call bootstraps it, among
/// HostSetup::members, and it adopts the groups that exist. All calls need a majority of it. The other groups serve
/// without it.
///
/// **Errors.** Each call waits until its operation is complete, and may be repeated, also on another host. An operation
/// goes on after a timeout and after the crash of any host. `reason`, if given, receives a sentence about an error;
/// after `errc::timeout`, it says what the operation waits for. A call that cannot be carried out returns
/// `errc::invalid_argument`, or `errc::overloaded` if the hosts lack room, and changes nothing.
///
/// **Thread safety.** Any thread may call any function. Those that return an error block. In an observer, a state
/// machine, a function of HostSetup, or a handler without an executor, they return `errc::would_deadlock`. Use their
/// asynchronous forms there.
///
/// The guide is docs/using/placement.md.
class LIBRAFT_EXPORT Placement {
 public:
  Placement(const Placement&) = delete;
  Placement& operator=(const Placement&) = delete;

  /// Creates groups on the hosts with the fewest replicas, and waits until each has had a leader. It skips groups that
  /// exist, but refuses if PlacementOptions::replicas names another number than they have. An id is not zero, and is
  /// never reused for another group.
  ///
  /// Returns `errc::invalid_options` if HostSetup::adjust of this host gives one of the new groups invalid options.
  [[nodiscard]] std::error_code create_groups(std::vector<GroupId> groups, PlacementOptions options = {},
                                              std::string* reason = nullptr);
  /// Deletes groups for good. It skips unknown ones. Each host deletes its data when it learns of that, which may be
  /// after the call.
  [[nodiscard]] std::error_code delete_groups(std::vector<GroupId> groups, PlacementOptions options = {},
                                              std::string* reason = nullptr);
  /// Adds or removes voters until each of the groups has `replicas` of them.
  [[nodiscard]] std::error_code set_replicas(std::vector<GroupId> groups, std::size_t replicas,
                                             PlacementOptions options = {}, std::string* reason = nullptr);
  /// Moves one replica, or redirects it if it is moving. The old one leaves when the new one has all data. Returns
  /// `errc::cancelled` if the cluster gives the move up, because the new host is down, full or being removed.
  [[nodiscard]] std::error_code move_replica(ReplicaMove move, PlacementOptions options = {},
                                             std::string* reason = nullptr);

  /// Adds a host, and waits until it answers. It gets new groups from then on, and others by rebalance(). For a known
  /// host, the call changes the address, and ends a removal that is under way.
  ///
  /// In a cluster of fewer than three hosts, each group that has a voter on all of them gets one on the new host too.
  ///
  /// It refuses if another host or a Stranger answers at the address. A new host that runs may have the address of a
  /// lost one. A known host gets no address at which it is silent while it answers at its present one.
  [[nodiscard]] std::error_code add_host(Peer host, PlacementOptions options = {}, std::string* reason = nullptr);
  /// Moves all replicas off a host, which may be down, and removes it for good. It refuses if too few hosts would
  /// remain, or if the host runs and has set replicas of your groups aside. Save and discard those first.
  [[nodiscard]] std::error_code remove_host(NodeId host, PlacementOptions options = {}, std::string* reason = nullptr);
  /// Spreads the replicas, and then the leaders, evenly over the hosts that have room and are neither down nor in
  /// maintenance. It waits for such a host that restarts or is impaired, and repeats the moves that fail.
  [[nodiscard]] std::error_code rebalance(PlacementOptions options = {}, std::string* reason = nullptr);
  /// Returns the moves that remove_host() would make, with those under way, or refuses as it would. It changes nothing.
  /// The real call may choose other groups and hosts. `from` or `to` is zero if a group only gains or loses a voter.
  [[nodiscard]] Result<std::vector<ReplicaMove>> plan_remove_host(NodeId host, PlacementOptions options = {},
                                                                  std::string* reason = nullptr);
  /// Does the same for rebalance().
  [[nodiscard]] Result<std::vector<ReplicaMove>> plan_rebalance(PlacementOptions options = {},
                                                                std::string* reason = nullptr);
  /// Ends the rebalance and all removals of hosts, and takes the moves under way back. Their calls return
  /// `errc::cancelled`. A move goes on if it changes the number of voters, or leaves a host that is silent or impaired.
  [[nodiscard]] std::error_code cancel_moves(PlacementOptions options = {}, std::string* reason = nullptr);

  /// Prepares a host for a stop, and waits until it has handed its leaderships over. Until end_maintenance(), it keeps
  /// its replicas, gets new ones only as the last choice, and is never replaced because it is silent.
  [[nodiscard]] std::error_code begin_maintenance(NodeId host, PlacementOptions options = {},
                                                  std::string* reason = nullptr);
  /// Ends the maintenance of a host, whose leaderships then return.
  [[nodiscard]] std::error_code end_maintenance(NodeId host, PlacementOptions options = {},
                                                std::string* reason = nullptr);

  /// Restores the groups of a file that `raftctl backup` has made, and spreads them over the hosts. It verifies the
  /// whole file first, so that must not be a pipe. The other groups serve meanwhile.
  ///
  /// The cluster must not have these groups, unless the call repeats one that has not succeeded. But a group that
  /// PlacementOptions::groups names may exist without a quorum, or may have been deleted. Its remaining replicas are
  /// then set aside. The backup of a single group also replaces a group of which no answering host has any data. For a
  /// group with a quorum, see PlacementOptions::replaces_groups.
  ///
  /// Unlike the other operations, a restore pauses when the call ends. Repeat it on the same host. The timeout begins
  /// anew with each step, and PlacementStatus::restore shows the progress.
  [[nodiscard]] std::error_code restore(File& backup, PlacementOptions options = {}, std::string* reason = nullptr);
  /// Verifies the file, and returns what restore() would do, or its refusal. It changes no group.
  [[nodiscard]] Result<RestorePlan> plan_restore(File& backup, PlacementOptions options = {},
                                                 std::string* reason = nullptr);

  /// Asks all hosts for their replicas, and returns what recover() would do. It changes nothing.
  ///
  /// The plan leaves a group alone if any host shows a quorum within three election timeouts. For each other group, it
  /// chooses the host with the newest log. It chooses none while the log of a replica is unknown, or if that host lacks
  /// the room or the snapshots for a recovery.
  ///
  /// Returns `errc::no_majority` if a recovery is needed, but a host that runs does not answer this one. Ask another
  /// host then. It needs no placement, and bootstraps none.
  [[nodiscard]] Result<RecoveryPlan> plan_recovery(RecoveryOptions options = {}, std::string* reason = nullptr);
  /// Carries a plan out: makes each survivor the only voter of its group. The cluster then adds voters on the hosts
  /// that are up, and sets the other replicas aside. The other groups serve meanwhile.
  ///
  /// **Acknowledged writes that only the lost hosts have are missing afterwards.** So call it only if these hosts are
  /// lost for good.
  ///
  /// It asks the hosts once more. It skips a group that has a quorum by now. If any has none and other hosts answer
  /// than before, it returns `errc::cancelled` and changes nothing. The result lists the groups that it has recovered,
  /// and those that still lack a quorum. It may list more than the plan, because only a placement with a quorum knows
  /// all groups.
  [[nodiscard]] Result<RecoveryPlan> recover(const RecoveryPlan& plan, PlacementOptions options = {},
                                             std::string* reason = nullptr);
  /// Plans a recovery of `groups` and of the placement with this host as their survivor, and carries it out. Prefer
  /// plan_recovery(), which finds the newest logs. Returns `errc::invalid_argument` if this host has no usable data of
  /// one of the groups.
  [[nodiscard]] std::error_code recover_groups(std::vector<GroupId> groups, PlacementOptions options = {},
                                               std::string* reason = nullptr);

  /// Makes this host leave its cluster for that of a Stranger, whose Stranger::placement is `other`. The host sets its
  /// placement aside at once. When the other cluster reaches it, the host also sets aside each replica that this
  /// cluster does not know. If that cluster does not list the host yet, call add_host() there afterwards.
  [[nodiscard]] std::error_code give_way(Incarnation other, PlacementOptions options = {},
                                         std::string* reason = nullptr);

  /// Returns the placement as this host knows it. It may be out of date, above all just after a start.
  [[nodiscard]] PlacementStatus status() const;

  /// @name Asynchronous forms
  /// Each takes a completion token, as RaftNode::async_submit() does. If the host stops, the open calls end.
  ///
  /// Handler: `void(std::error_code, std::string reason)`, or `void(std::error_code, T, std::string reason)` where the
  /// blocking form returns `Result<T>`.
  /// @{

  /// See create_groups().
  template <class Token = detail::DefaultToken>
  auto async_create_groups(std::vector<GroupId> groups, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_create_groups, std::move(groups),
                                 std::move(options));
  }
  /// See delete_groups().
  template <class Token = detail::DefaultToken>
  auto async_delete_groups(std::vector<GroupId> groups, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_delete_groups, std::move(groups),
                                 std::move(options));
  }
  /// See set_replicas().
  template <class Token = detail::DefaultToken>
  auto async_set_replicas(std::vector<GroupId> groups, std::size_t replicas, PlacementOptions options,
                          Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_set_replicas, std::move(groups),
                                 replicas, std::move(options));
  }
  /// See move_replica().
  template <class Token = detail::DefaultToken>
  auto async_move_replica(ReplicaMove move, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_move_replica, move, std::move(options));
  }
  /// See add_host().
  template <class Token = detail::DefaultToken>
  auto async_add_host(Peer host, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_add_host, std::move(host),
                                 std::move(options));
  }
  /// See remove_host().
  template <class Token = detail::DefaultToken>
  auto async_remove_host(NodeId host, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_remove_host, host, std::move(options));
  }
  /// See rebalance().
  template <class Token = detail::DefaultToken>
  auto async_rebalance(PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_rebalance, std::move(options));
  }
  /// See plan_remove_host().
  template <class Token = detail::DefaultToken>
  auto async_plan_remove_host(NodeId host, PlacementOptions options, Token&& token = {}) {
    return initiate<std::vector<ReplicaMove>, std::string>(
        std::forward<Token>(token), &Placement::begin_plan_remove_host, host, std::move(options));
  }
  /// See plan_rebalance().
  template <class Token = detail::DefaultToken>
  auto async_plan_rebalance(PlacementOptions options, Token&& token = {}) {
    return initiate<std::vector<ReplicaMove>, std::string>(std::forward<Token>(token), &Placement::begin_plan_rebalance,
                                                           std::move(options));
  }
  /// See cancel_moves().
  template <class Token = detail::DefaultToken>
  auto async_cancel_moves(PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_cancel_moves, std::move(options));
  }
  /// See begin_maintenance().
  template <class Token = detail::DefaultToken>
  auto async_begin_maintenance(NodeId host, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_set_maintenance, host, true,
                                 std::move(options));
  }
  /// See end_maintenance().
  template <class Token = detail::DefaultToken>
  auto async_end_maintenance(NodeId host, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_set_maintenance, host, false,
                                 std::move(options));
  }
  /// See restore(). `backup` must live until the call has completed, so it ignores a cancellation.
  template <class Token = detail::DefaultToken>
  auto async_restore(File& backup, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_restore, &backup, std::move(options));
  }
  /// See plan_restore() and async_restore().
  template <class Token = detail::DefaultToken>
  auto async_plan_restore(File& backup, PlacementOptions options, Token&& token = {}) {
    return initiate<RestorePlan, std::string>(std::forward<Token>(token), &Placement::begin_plan_restore, &backup,
                                              std::move(options));
  }
  /// See plan_recovery().
  template <class Token = detail::DefaultToken>
  auto async_plan_recovery(RecoveryOptions options, Token&& token = {}) {
    return initiate<RecoveryPlan, std::string>(std::forward<Token>(token), &Placement::begin_plan_recovery,
                                               std::move(options));
  }
  /// See recover().
  template <class Token = detail::DefaultToken>
  auto async_recover(RecoveryPlan plan, PlacementOptions options, Token&& token = {}) {
    return initiate<RecoveryPlan, std::string>(std::forward<Token>(token), &Placement::begin_recover, std::move(plan),
                                               std::move(options));
  }
  /// See recover_groups().
  template <class Token = detail::DefaultToken>
  auto async_recover_groups(std::vector<GroupId> groups, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_recover_groups, std::move(groups),
                                 std::move(options));
  }
  /// See give_way().
  template <class Token = detail::DefaultToken>
  auto async_give_way(Incarnation other, PlacementOptions options, Token&& token = {}) {
    return initiate<std::string>(std::forward<Token>(token), &Placement::begin_give_way, other, std::move(options));
  }

  /// @}

 private:
  friend hosting::HostCluster;
  using Completion = detail::Completion<std::error_code, std::string>;
  using PlanCompletion = detail::Completion<std::error_code, RecoveryPlan, std::string>;
  using MovesCompletion = detail::Completion<std::error_code, std::vector<ReplicaMove>, std::string>;

  explicit Placement(hosting::HostCluster& cluster) : cluster_(cluster) {}
  ~Placement() = default;

  template <class... Results, class Token, class Begin, class... Arguments>
  auto initiate(Token&& token, Begin begin, Arguments... arguments) {
    constexpr bool kBorrows = (std::is_pointer_v<Arguments> || ...);
    return detail::initiate<Results...>(
        [this] { return &handler_queue(); },
        [this, begin, given = std::make_tuple(std::move(arguments)...)](
            detail::Completion<std::error_code, Results...> done) mutable {
          std::apply([&](Arguments&... each) { (this->*begin)(std::move(each)..., std::move(done)); }, given);
        },
        std::forward<Token>(token), kBorrows ? detail::Cancellation::is_ignored : detail::Cancellation::ends_wait);
  }

  void begin_create_groups(std::vector<GroupId> groups, PlacementOptions options, Completion done);
  void begin_delete_groups(std::vector<GroupId> groups, PlacementOptions options, Completion done);
  void begin_move_replica(ReplicaMove move, PlacementOptions options, Completion done);
  void begin_add_host(Peer host, PlacementOptions options, Completion done);
  void begin_remove_host(NodeId host, PlacementOptions options, Completion done);
  void begin_rebalance(PlacementOptions options, Completion done);
  void begin_plan_remove_host(NodeId host, PlacementOptions options, MovesCompletion done);
  void begin_plan_rebalance(PlacementOptions options, MovesCompletion done);
  void begin_set_replicas(std::vector<GroupId> groups, std::size_t replicas, PlacementOptions options, Completion done);
  void begin_cancel_moves(PlacementOptions options, Completion done);
  void begin_set_maintenance(NodeId host, bool is_on, PlacementOptions options, Completion done);
  void begin_restore(File* backup, PlacementOptions options, Completion done);
  void begin_plan_restore(File* backup, PlacementOptions options,
                          detail::Completion<std::error_code, RestorePlan, std::string> done);
  void begin_plan_recovery(RecoveryOptions options, PlanCompletion done);
  void begin_recover(RecoveryPlan plan, PlacementOptions options, PlanCompletion done);
  void begin_recover_groups(std::vector<GroupId> groups, PlacementOptions options, Completion done);
  void begin_give_way(Incarnation other, PlacementOptions options, Completion done);
  [[nodiscard]] detail::HandlerQueue& handler_queue() const;

  hosting::HostCluster& cluster_;
};

/// @}

}  // namespace libraft
