// ReplicaRecords: all that a host remembers about the replica of a group besides its data, and the only way to change
// that. placement/verdict.cpp decides the fate of a replica, and this class carries it out.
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
#include "host/data/foreign_marks.hpp"
#include "host/data/group_set.hpp"
#include "host/data/replica_store.hpp"
#include "host/data/set_aside.hpp"
#include "host/data/tombstones.hpp"

#include <libraft/export.hpp>

#include <memory>
#include <optional>
#include <span>
#include <string>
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
  /// Leaves out the deleted ones, and all after an error.
  [[nodiscard]] std::vector<GroupId> founded_groups() const;
  [[nodiscard]] Result<bool> is_declined(GroupId group) const { return declined_->contains(group); }
  [[nodiscard]] core::Tombstone tombstone_of(GroupId group) const;
  [[nodiscard]] const ForeignMarks& foreign() const { return foreign_; }
  [[nodiscard]] const SetAside& set_aside() const { return set_aside_; }

  // A replica stays in its place.

  /// Call it before a replica joins a group that exists, and before one stops for good. A host that removes a replica
  /// forgets its votes and entries. If a majority did so and created the group again, it would bootstrap a second one.
  [[nodiscard]] Expected<> note_founded(Groups groups);
  /// The user removes these replicas, so the placement must not create them again.
  [[nodiscard]] Expected<> decline(Groups groups);
  [[nodiscard]] Expected<> end_decline(Groups groups);
  /// The host leaves its cluster. The next one must adopt none of these replicas.
  [[nodiscard]] Expected<> mark_foreign(Groups groups);
  /// The placement has found these replicas to be its own.
  [[nodiscard]] Expected<> admit(std::vector<GroupId> groups);
  /// The durable state of the newest replica that is set aside keeps the group from starting.
  void note_in_the_way(GroupId group) { set_aside_.note_in_the_way(group); }

  // A replica leaves its place.

  /// Call it before delete_replica(). Leaves out of `groups` those that the host could still bootstrap.
  [[nodiscard]] Expected<> prepare_deletion(std::vector<GroupId>& groups);
  [[nodiscard]] Expected<> delete_replica(GroupId group);
  /// See SetAside::add().
  [[nodiscard]] Expected<> set_aside(SetAsideRecord record);
  /// Completes or undoes what a crash or an error has interrupted. Call it before a node starts in that place.
  [[nodiscard]] Expected<> settle(GroupId group);

  /// No host has a replica of these groups, so their ids replace their records. What an error leaves does no
  /// harm, and goes after the next start.
  void forget(std::vector<GroupId> groups, const placement::GroupRanges& all_forgotten);

  // A replica is set aside.

  /// See SetAside::recover().
  [[nodiscard]] Expected<> recover(SetAsideRecord record, Incarnation founder, placement::Branch& branch);
  /// See SetAside::replay().
  [[nodiscard]] Expected<std::unique_ptr<Storage>> replay(const std::string& id) { return set_aside_.replay(id); }
  /// Frees the place of a replica that is about to be discarded. That needs no room for a copy.
  [[nodiscard]] Expected<> prepare_discard(const SetAside::Item& item);
  [[nodiscard]] Expected<> discard(const std::string& id) { return set_aside_.discard(id); }

 private:
  /// A mark must not outlive its replica, because it would keep the next one from serving.
  [[nodiscard]] Expected<> unmark_if_gone(GroupId group);

  const HostSetup& setup_;
  ReplicaStore& store_;
  std::optional<GroupSet> founded_;
  std::optional<GroupSet> declined_;
  DeletedGroups deleted_;
  ForeignMarks foreign_;
  Tombstones tombstones_;
  SetAside set_aside_;
};

}  // namespace libraft::hosting
