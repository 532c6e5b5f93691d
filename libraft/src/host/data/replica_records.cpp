#include "host/data/replica_records.hpp"

#include <cstdint>
#include <limits>

namespace libraft::hosting {

Expected<> ReplicaRecords::open() {
  FileSystem& files = store_.files();
  // A process that was killed leaves changes that a power failure could still undo. An earlier step of a record would
  // then take the next replica in that place for the one that it is about.
  for (const char* const name : {"/founded", "/declined", "/foreign", "/set_aside"}) {
    const std::error_code error = files.sync_directory(setup_.folder + name);
    if (error && error != std::errc::no_such_file_or_directory)
      return failure_of(error, "the host could not write to " + setup_.folder + name);
  }
  for (GroupSet* const set : {&founded_, &declined_, &foreign_}) {
    if (auto done = set->open(files); !done) return done;
  }
  std::error_code error = tombstones_.open(files, founded_.folder());
  if (!error) error = deleted_.open(files, founded_.folder());
  if (error) return failure_of(error, founded_.folder());
  return set_aside_.open();
}

/// In this order, because forget() may run at the same time.
Result<bool> ReplicaRecords::is_founded(GroupId group) const {
  Result<bool> is_noted = founded_.has_file(group);
  if (!is_noted || *is_noted) return is_noted;
  return deleted_.contains(group);
}

/// A placement that is recovered from an old copy can bring a deleted group back. This host no longer knows what it has
/// promised there, so it votes for no log until a leader has recorded its new replica.
core::Tombstone ReplicaRecords::tombstone_of(GroupId group) const {
  constexpr std::uint64_t kHighest = std::numeric_limits<std::uint64_t>::max();
  const core::Tombstone known = tombstones_.find(group);
  return known == core::Tombstone() && deleted_.contains(group) ? core::Tombstone{{}, {{kHighest}, {kHighest}}} : known;
}

Expected<> ReplicaRecords::note_founded(Groups groups) {
  deleted_.withdraw(groups);
  return founded_.add(groups);
}

Expected<> ReplicaRecords::prepare_deletion(std::vector<GroupId>& groups) {
  std::erase_if(groups, [this](GroupId group) {
    const Result<bool> is_noted = is_founded(group);
    return !is_noted || !*is_noted;
  });
  return tombstones_.add_for(*store_.logs(), groups, Tombstones::Log::plain);
}

Expected<> ReplicaRecords::delete_replica(GroupId group) {
  // The place may have a part of a replica that is being set aside, and whose copy is not complete yet.
  Expected<> done = set_aside_.settle(group);
  if (!done) return done;
  for (const Incarnation replica : store_.replicas_of(group)) keep_first(done, store_.remove(group, replica));
  return done;
}

/// A mark must not outlive its replica, because it would keep the next one from serving.
Expected<> ReplicaRecords::settle(GroupId group) {
  Expected<> done = set_aside_.settle(group);
  return done && foreign_.contains(group) && store_.replicas_of(group).empty() ? foreign_.erase({&group, 1}) : done;
}

void ReplicaRecords::forget(std::vector<GroupId> groups, const placement::GroupRanges& all_forgotten) {
  std::erase_if(groups, [this](GroupId group) { return !founded_.contains(group); });
  const std::vector<GroupId> stored = deleted_.add(groups, all_forgotten);
  if (!tombstones_.erase(stored) && declined_.erase(stored)) static_cast<void>(founded_.erase(stored));
}

}  // namespace libraft::hosting
