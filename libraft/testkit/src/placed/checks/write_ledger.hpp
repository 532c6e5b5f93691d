// WriteLedger: follows each write through all histories of its group, across recoveries and restores.
//
//   iM1  no state has a write twice, or one that was refused
//   iM3  a write follows those that its history has acknowledged before it began, and the last state of its group has
//        it, unless the operator has given it up
//   iM4  a group keeps its number of voters, and no host takes the replica of a voter away
//   iM7  each acknowledged write is in a replica that is in its place or set aside, unless all disks that had it are
//        lost or its group was deleted
//   iM14 a write is acknowledged only by the cluster of the host that it was sent to
#pragma once

#include "placed/checks/stored_replicas.hpp"
#include "placed/stage.hpp"

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <system_error>
#include <vector>

namespace libraft::testkit::placed {

/// Where a write is applied.
struct Origin {
  NodeId host;                 ///< the number of its machine
  Incarnation founder;         ///< of the history of its group
  Incarnation placement;       ///< the founder of the placement group on that host
  bool is_foreign = false;     ///< the host has left the placement of this replica
  bool is_only_voter = false;  ///< by the configuration of this replica
};

/// The host that a write is sent to.
struct Gateway {
  NodeId host;
  Incarnation placement;
};

/// A call of the operator that may replace histories: a recovery or a restore.
struct Replacement {
  TimePoint begun_at;
  std::map<GroupId, NodeId> survivors;
  std::set<std::uint64_t> kept = {};  ///< the writes that it must not lose
  TimePoint ended_at = kNever;
};

class LIBRAFT_EXPORT WriteLedger {
 public:
  using Replicas = std::span<const StoredReplica>;

  explicit WriteLedger(Stage& stage) : stage_(stage) {}

  // From the clients and the replicas.

  /// Returns the number of the write.
  [[nodiscard]] std::uint64_t begin(GroupId group, Gateway gateway);
  [[nodiscard]] std::uint64_t next_write() const { return writes_.size(); }
  /// `placement` is the one that the gateway has by now.
  void end(std::uint64_t number, std::error_code error, LogIndex index, Incarnation placement);
  [[nodiscard]] StateId advance(StateId before, std::uint64_t number, LogId at, const Origin& origin);
  void on_committed(GroupId group, LogIndex commit, const Configuration& members);
  /// A replica has been deleted or set aside.
  void on_replica_gone(GroupId group, NodeId host);

  // For the readers of the feed.

  /// Returns the state that the write has led to as this entry, directly after `before` if that is known.
  [[nodiscard]] std::optional<StateId> state_after(std::optional<StateId> before, std::uint64_t number, LogId at) const;
  /// Returns the highest index of the writes that were acknowledged before `time`.
  [[nodiscard]] LogIndex acknowledged_before(GroupId group, TimePoint time) const;

  // From the operator and the faults.

  void expect_deletion(GroupId group) { groups_[group].may_be_deleted = true; }
  /// The group may have more than one history from now on.
  void expect_histories(GroupId group) { groups_[group].has_histories = true; }
  /// An old copy of a disk may go on from an earlier state. Its writes must be kept, but not in the group.
  void expect_fork(GroupId group, NodeId host);
  /// So must those of a cluster beside the real one.
  void expect_other_cluster(Incarnation placement) { other_clusters_.insert(placement); }
  [[nodiscard]] bool is_other_cluster(Incarnation placement) const { return other_clusters_.contains(placement); }
  /// The result stays valid.
  Replacement& add(Replacement replacement) { return replacements_.emplace_back(std::move(replacement)); }
  /// Returns the writes that were acknowledged before `time`, and that a recovery from `replicas` can keep.
  [[nodiscard]] std::set<std::uint64_t> writes_in(Replicas replicas, TimePoint time);
  /// Call it after a fault or the operator has destroyed data, and check_kept() before.
  void excuse_lost(Replicas replicas);

  void check_kept(Replicas replicas);
  /// `last` is a write that was acknowledged after all others of its group.
  void check_last(std::uint64_t last);
  /// Returns true if a backup with this state has all acknowledged writes of the replica.
  [[nodiscard]] bool covers(StateId state, const StoredReplica& replica) const;

 private:
  struct State {
    StateId parent = 0;
    std::size_t length = 0;
    LogId at = {};
    Origin origin = {};
    std::uint64_t write = 0;  ///< that has led to it
  };
  struct Write {
    GroupId group;
    Gateway gateway = {};
    StateId floor = 0;                 ///< the newest acknowledged state when it began
    std::vector<StateId> states = {};  ///< that it has led to
    StateId acknowledged = 0;          ///< one of them
    TimePoint ended_at = kNever;
    bool is_refused = false;
    bool is_lost = false;
    bool is_in_refused_recovery = false;  ///< writes_in() has passed over such a copy
  };
  struct History {
    TimePoint decided_at = kNever;  ///< no later than this
    const Replacement* maker = nullptr;
    Incarnation placement;
    LogIndex commit;
    Configuration members;  ///< at `commit`
  };
  struct Fork {
    StateId newest = 0;     ///< when the disk was rolled back
    NodeId host;            ///< of that disk, or zero if that was still the only voter
    bool is_voter = false;  ///< so the host may also be the first to execute a write of the real group
  };
  struct Group {
    std::map<Incarnation, History> histories;
    StateId newest = 0;
    std::vector<Fork> forks;
    bool may_be_deleted = false;
    bool has_histories = false;
  };

  [[nodiscard]] bool descends(StateId state, StateId ancestor) const;
  [[nodiscard]] bool has(StateId state, const Write& write) const;
  [[nodiscard]] bool has(const StoredReplica& replica, std::uint64_t number) const;
  [[nodiscard]] bool is_voter(GroupId group, Incarnation founder, NodeId host);
  [[nodiscard]] bool is_of_old_copy(StateId state, const Group& group) const;
  /// Returns true if a placement was recovered without the write, and has chosen the old copy that leads to `last`.
  [[nodiscard]] bool has_old_copy_prevailed(std::uint64_t number, StateId last) const;
  [[nodiscard]] bool is_given_up(std::uint64_t number, const Origin& last);
  /// Returns true for a cluster beside the real one.
  [[nodiscard]] bool is_beside(NodeId host, Incarnation placement) const {
    return is_neighbour(host) || other_clusters_.contains(placement);
  }
  [[nodiscard]] bool is_served_by_stranger(const Write& write, Incarnation placement) const;
  void note_history(GroupId group, const Origin& origin);

  Stage& stage_;
  std::vector<State> states_ = std::vector<State>(1);
  std::vector<Write> writes_ = std::vector<Write>(1);
  std::map<GroupId, Group> groups_;
  std::deque<Replacement> replacements_;
  std::set<Incarnation> other_clusters_;
};

}  // namespace libraft::testkit::placed
