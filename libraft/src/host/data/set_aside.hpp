// SetAside: the replicas that a host keeps until an operator discards them, in its folder `set_aside`.
//
// Each has a record and a copy. The place of a group is its storage in the ReplicaStore. A recovery takes the same way:
// it sets the replica aside, makes the new history from the copy, and drops the copy if that history has all of it. So
// after a crash, the place has a whole replica or none, and no start completes a recovery by itself.
#pragma once

#include "host/data/replica_store.hpp"
#include "host/data/set_aside_record.hpp"
#include "host/data/tombstones.hpp"
#include "placement/verdict.hpp"

#include <libraft/export.hpp>
#include <libraft/group_host.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::hosting {

/// Invariant: no node runs in the place of a group that is not settled.
///
/// Thread-safe, as long as one thread at a time changes each group.
class LIBRAFT_EXPORT SetAside {
 public:
  struct Item {
    std::string id;
    SetAsideRecord record;
    std::uint64_t bytes = 0;
    bool is_in_the_way = false;
    bool is_listed = true;      ///< false while the call that makes it runs
    std::string lost_log = {};  ///< the path of a whole log, which has no record on the disk
    LogId last_in_place = {};   ///< takes the place of `record.last` while the copy fails

    [[nodiscard]] bool is_placement() const { return record.group == GroupId{} && lost_log.empty(); }
    [[nodiscard]] LogId last() const {
      return record.step == SetAsideRecord::Step::stopped ? last_in_place : record.last;
    }
  };

  SetAside(const HostSetup& setup, Process& process, ReplicaStore& store, Tombstones& tombstones)
      : setup_(setup),
        process_(process),
        store_(store),
        tombstones_(tombstones),
        folder_(setup.folder + "/set_aside") {}

  /// Reads the records, and sets the outdated replicas of LogFolders::repeated() aside.
  [[nodiscard]] Expected<> open();

  /// Sets a replica aside whose node has ended. `record` has its group, and what is known of its history. After a
  /// failure, the group is not settled.
  [[nodiscard]] Expected<> add(SetAsideRecord record, const placement::Verdict& verdict);
  /// Completes or undoes the steps that a crash or an error has interrupted.
  [[nodiscard]] Expected<> settle(GroupId group);
  /// Like add(), and fills the place with a recovery from the newest copy of the parent of `founder`. `branch`
  /// receives the end of that copy.
  [[nodiscard]] Expected<> recover(SetAsideRecord record, Incarnation founder, placement::Branch& branch);
  /// Returns a storage in which this host is the only voter of a copy, so that a node can apply all of its entries.
  [[nodiscard]] Expected<std::unique_ptr<Storage>> replay(const std::string& id);
  /// Frees the place of a replica that is about to be discarded. That needs no room for a copy.
  [[nodiscard]] Expected<> free_place_of(const Item& item);
  /// The verdict must be `deleted`.
  [[nodiscard]] Expected<> discard(Item item, const placement::Verdict& verdict);
  void note_in_the_way(GroupId group);

  /// Ascending by group, and then by age.
  [[nodiscard]] std::vector<Item> items() const;
  /// Leaves out those that a call is still copying, or that are being deleted. They are of no use to an operator.
  [[nodiscard]] std::vector<Item> listed() const;
  [[nodiscard]] std::vector<Item> items_of(GroupId group) const;
  [[nodiscard]] std::optional<Item> find(std::string_view id) const;
  [[nodiscard]] std::vector<GroupId> unsettled() const;
  [[nodiscard]] bool has_lost_log() const;
  /// Returns true if a recovery has begun with this item, and the group has no newer replica here yet.
  [[nodiscard]] bool is_needed_by_recovery(const Item& item) const;
  /// Returns true if the durable state of the group, if there is one, belongs to this item.
  [[nodiscard]] bool owns_state(const Item& item) const;

 private:
  using Step = SetAsideRecord::Step;

  [[nodiscard]] Expected<> read(const std::string& name);
  [[nodiscard]] Expected<> choose_among_repeated(GroupId group);
  /// Takes the first replica of the group, unless `record` names one.
  [[nodiscard]] Expected<> add_unlisted(SetAsideRecord record, const placement::Verdict& verdict);
  void list(GroupId group);
  [[nodiscard]] Expected<> recover(GroupId group, Incarnation founder, placement::Branch& branch);
  [[nodiscard]] Expected<> settle(Item item);
  [[nodiscard]] Expected<> copy(Item& item);
  /// Keeps a copy whose place is free, or drops it.
  [[nodiscard]] Expected<> judge(Item& item, bool is_contained);
  [[nodiscard]] Expected<> erase(const Item& item);
  /// Makes the step durable, and then shows it.
  [[nodiscard]] Expected<> write(Item& item, Step step);
  void show(const Item& item);
  [[nodiscard]] std::string folder_of(const Item& item) const { return folder_ + '/' + item.id; }
  [[nodiscard]] std::string replay_folder_of(const Item& item) const { return folder_of(item) + "/replayed"; }

  const HostSetup& setup_;
  Process& process_;
  ReplicaStore& store_;
  Tombstones& tombstones_;
  const std::string folder_;
  mutable std::mutex mutex_;
  // By mutex_:
  std::map<GroupId, std::vector<Item>> items_;  // ascending by sequence
  std::vector<Item> lost_logs_;
  std::uint64_t last_sequence_ = 0;
};

/// Returns "group 7" or "the placement group".
[[nodiscard]] std::string name_of(GroupId group);

}  // namespace libraft::hosting
