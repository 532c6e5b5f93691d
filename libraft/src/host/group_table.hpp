// GroupTable: the nodes of a host, and which of them a call is creating or removing.
#pragma once

#include "node/node.hpp"
#include "task/future.hpp"

#include <libraft/export.hpp>
#include <libraft/group_host.hpp>
#include <libraft/raft_node.hpp>

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::hosting {

/// The member of one group on this host.
struct Replica {
  GroupId group;
  std::shared_ptr<node::Node> node = {};
  std::shared_ptr<RaftNode> handle = {};  ///< owns `node`, and is what users get; null in the simulator
  bool has_own_preference = false;        ///< see GroupOptions
  NodeId own_leader = {};                 ///< the preferred one unless the placement chooses another; may be zero
};

/// Invariant: only the holder of a claim on a group adds or erases its replica, until the table is closed. Thread-safe.
class LIBRAFT_EXPORT GroupTable : public std::enable_shared_from_this<GroupTable> {
 public:
  struct Contents {
    std::vector<Replica> replicas;  ///< ascending
    Metrics erased;                 ///< the sums over all former replicas
  };

  explicit GroupTable(const HostBudget& budget) : budget_(budget) {}

  /// Keeps other calls from working on some groups, until it is destroyed.
  class Claim {
   public:
    Claim(GroupTable& table, std::vector<GroupId> groups) : table_(&table), groups_(std::move(groups)) {}
    Claim(Claim&& other) noexcept : table_(std::exchange(other.table_, nullptr)), groups_(std::move(other.groups_)) {}
    Claim& operator=(Claim&&) = delete;
    ~Claim() {
      if (table_ != nullptr) table_->release(groups_);
    }
    /// Ascending, so that the waves of all hosts meet.
    [[nodiscard]] const std::vector<GroupId>& groups() const { return groups_; }

   private:
    GroupTable* table_;
    std::vector<GroupId> groups_;
  };

  /// Waits until no other call has claimed any of `groups`, and claims them. Returns `errc::stopped` after close().
  [[nodiscard]] task::Task<Result<Claim>> claim(std::vector<GroupId> groups);
  [[nodiscard]] task::Task<Result<Claim>> claim(GroupId group) { return claim(std::vector{group}); }
  /// Keeps room for replicas of these claimed groups until they are released. Returns false if there is too little.
  [[nodiscard]] bool reserve(std::span<const GroupId> groups);
  /// Refuses further claims, and waits until all are released.
  [[nodiscard]] task::Task<task::Done> close();

  void add(Replica replica);
  /// The caller must hold the node, so that it is not destroyed under the lock.
  void erase(const Replica& replica);
  /// Returns a replica without a node if there is none.
  [[nodiscard]] Replica find(GroupId group) const;
  [[nodiscard]] Contents contents() const;
  /// Calls `use` with the replica, under the lock, so that the caller never destroys a node. Returns false if there is
  /// none.
  template <class Use>
  bool visit(GroupId group, const Use& use) const {
    const std::lock_guard lock(mutex_);
    const auto found = replicas_.find(group);
    if (found != replicas_.end()) use(found->second);
    return found != replicas_.end();
  }
  /// Returns the ids in ascending order.
  [[nodiscard]] std::vector<GroupId> groups() const;

  /// A replica, or the work on it, has changed. The placement group only wakes.
  void note_change(GroupId group);
  /// Calls `wake` after each change, under the lock. It may be empty.
  void watch(std::function<void()> wake);
  /// Returns groups that have changed since the last call, but only a few hundred.
  [[nodiscard]] std::vector<GroupId> take_changes();

  /// Asks `group` for a snapshot when its turn has come. It never blocks.
  void request_snapshot(GroupId group);

 private:
  /// Without a placement, nobody takes them.
  static constexpr std::size_t kChangesMax = 256;

  void release(std::span<const GroupId> groups);
  void add_change(GroupId group);
  void begin_snapshots();

  const HostBudget budget_;
  mutable std::mutex mutex_;
  task::Signal released_;
  // Guarded by mutex_:
  std::map<GroupId, Replica> replicas_;
  Metrics erased_;
  std::vector<GroupId> changes_;
  std::function<void()> wake_;
  std::set<GroupId> claimed_;
  std::set<GroupId> reserved_;  // claimed groups that will get a replica
  bool is_closed_ = false;
  std::deque<GroupId> snapshot_queue_;
  std::set<GroupId> snapshots_wanted_;  // the groups in the queue, and those that have been asked
};

}  // namespace libraft::hosting
