// ReplicaRecords: all that a host remembers about the replica of a group besides its data.
//
//   record      folder      it says                                                 it ends
//   founded     founded/    the group exists, so this host never bootstraps it      when it is deleted
//   tombstone   founded/    what the last replica has promised                      when it is deleted
//   deleted     founded/    like founded, and no host has a replica any more        never
//   declined    declined/   the user has removed the replica                        when the user creates it again
//   foreign     foreign/    the replica comes from a cluster that the host has left when it is admitted, or is gone
//   set aside   set_aside/  see SetAside                                            when the operator discards it
//
// Each record is durable before the step that it explains. So after a crash, a record may describe a replica that is
// still in its place, which does no harm, but no replica is gone without its records.
#pragma once

#include "host/data/deleted_groups.hpp"
#include "host/data/group_set.hpp"
#include "host/data/replica_store.hpp"
#include "host/data/set_aside.hpp"
#include "host/data/tombstones.hpp"

#include <libraft/export.hpp>

#include <span>
#include <vector>

namespace libraft::hosting {

/// Thread-safe after open(), as long as one thread at a time changes each group. No node may run in the place of a
/// replica that a function takes away.
class LIBRAFT_EXPORT ReplicaRecords {
 public:
  using Groups = std::span<const GroupId>;

  ReplicaRecords(const HostSetup& setup, Process& process, ReplicaStore& store)
      : setup_(setup), store_(store), set_aside_(setup, process, store, tombstones_) {}

  /// Call it when the store is open.
  [[nodiscard]] Expected<> open();

  [[nodiscard]] Result<bool> is_founded(GroupId group) const;
  /// Leaves out the deleted ones.
  [[nodiscard]] std::vector<GroupId> founded_groups() const { return founded_.all(); }
  [[nodiscard]] bool is_deleted(GroupId group) const { return deleted_.contains(group); }
  [[nodiscard]] core::Tombstone tombstone_of(GroupId group) const;
  /// The placement must not create these again.
  [[nodiscard]] GroupSet& declined() { return declined_; }
  /// The next cluster of the host must adopt none of these, unless it finds them to be its own.
  [[nodiscard]] GroupSet& foreign() { return foreign_; }
  [[nodiscard]] SetAside& set_aside() { return set_aside_; }

  /// Call it before a replica joins a group that exists, and before one stops for good. A host that removes a replica
  /// forgets its votes and entries. If a majority did so and created the group again, it would bootstrap a second one.
  [[nodiscard]] Expected<> note_founded(Groups groups);
  /// Call it before delete_replica(). Leaves out of `groups` those that the host could still bootstrap.
  [[nodiscard]] Expected<> prepare_deletion(std::vector<GroupId>& groups);
  [[nodiscard]] Expected<> delete_replica(GroupId group);
  /// Completes or undoes what a crash or an error has interrupted. Call it before a node starts in that place, and
  /// after a replica has left it.
  [[nodiscard]] Expected<> settle(GroupId group);
  /// No host has a replica of these groups, so their ids replace their records. What an error leaves does no
  /// harm, and goes after the next start.
  void forget(std::vector<GroupId> groups, const placement::GroupRanges& all_forgotten);

 private:
  const HostSetup& setup_;
  ReplicaStore& store_;
  GroupSet founded_{setup_.folder + "/founded"};
  GroupSet declined_{setup_.folder + "/declined"};
  GroupSet foreign_{setup_.folder + "/foreign"};
  DeletedGroups deleted_;
  Tombstones tombstones_;
  SetAside set_aside_;
};

}  // namespace libraft::hosting
