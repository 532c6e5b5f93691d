#include "host/data/replica_records.hpp"

#include <cstdint>
#include <limits>
#include <utility>

namespace libraft::hosting {
namespace {

Expected<> outcome_of_write(std::error_code error, const std::string& folder) {
  return error ? failure_of(error, "the host could not write to " + folder) : Expected<>();
}

}  // namespace

Expected<> ReplicaRecords::open() {
  FileSystem& files = store_.files();
  // A process that was killed leaves changes that a power failure could still undo. An earlier step of a record would
  // then take the next replica in that place for the one that it is about.
  for (const char* const name : {"/founded", "/declined", "/foreign", "/set_aside"}) {
    const std::error_code error = files.sync_directory(setup_.folder + name);
    if (error != std::errc::no_such_file_or_directory && error) return outcome_of_write(error, setup_.folder + name);
  }
  founded_.emplace(files, setup_.folder + "/founded");
  declined_.emplace(files, setup_.folder + "/declined");
  if (const auto error = tombstones_.open(files, founded_->folder())) return failure_of(error, founded_->folder());
  if (const auto error = deleted_.open(files, founded_->folder())) return failure_of(error, founded_->folder());
  if (const auto error = foreign_.open(files, setup_.folder + "/foreign")) return failure_of(error, setup_.folder);
  return set_aside_.open();
}

/// In this order, because forget() may run at the same time.
Result<bool> ReplicaRecords::is_founded(GroupId group) const {
  Result<bool> is_noted = founded_->contains(group);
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

std::vector<GroupId> ReplicaRecords::founded_groups() const {
  Result<std::vector<GroupId>> groups = founded_->all();
  return groups ? *std::move(groups) : std::vector<GroupId>();
}

// A replica stays in its place.

Expected<> ReplicaRecords::note_founded(Groups groups) {
  deleted_.withdraw(groups);
  return outcome_of_write(founded_->add(groups), founded_->folder());
}

Expected<> ReplicaRecords::decline(Groups groups) {
  return outcome_of_write(declined_->add(groups), declined_->folder());
}

Expected<> ReplicaRecords::end_decline(Groups groups) {
  return outcome_of_write(declined_->erase(groups), declined_->folder());
}

Expected<> ReplicaRecords::mark_foreign(Groups groups) {
  return outcome_of_write(foreign_.add(groups), setup_.folder);
}

Expected<> ReplicaRecords::admit(std::vector<GroupId> groups) {
  return outcome_of_write(foreign_.erase(std::move(groups)), setup_.folder);
}

// A replica leaves its place.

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

Expected<> ReplicaRecords::set_aside(SetAsideRecord record) {
  const GroupId group = record.group;
  return set_aside_.add(std::move(record)).and_then([&] { return unmark_if_gone(group); });
}

Expected<> ReplicaRecords::settle(GroupId group) {
  return set_aside_.settle(group).and_then([&] { return unmark_if_gone(group); });
}

void ReplicaRecords::forget(std::vector<GroupId> groups, const placement::GroupRanges& all_forgotten) {
  std::erase_if(groups, [this](GroupId group) {
    const Result<bool> is_noted = founded_->contains(group);
    return !is_noted || !*is_noted;
  });
  const std::vector<GroupId> stored = deleted_.add(groups, all_forgotten);
  if (tombstones_.erase(stored) || declined_->erase(stored)) return;
  static_cast<void>(founded_->erase(stored));
}

Expected<> ReplicaRecords::unmark_if_gone(GroupId group) {
  return foreign_.contains(group) && store_.replicas_of(group).empty() ? admit({group}) : Expected<>();
}

// A replica is set aside.

Expected<> ReplicaRecords::recover(SetAsideRecord record, Incarnation founder, placement::Branch& branch) {
  return set_aside_.recover(std::move(record), founder, branch);
}

Expected<> ReplicaRecords::prepare_discard(const SetAside::Item& item) {
  const SetAsideRecord& record = item.record;
  if (record.step != SetAsideRecord::Step::stopped || record.group == GroupId{}) return settle(record.group);
  // Without room for a tombstone, the replica counts as a lost disk.
  Expected<> written = tombstones_.add_for(*store_.logs(), {&record.group, 1}, log_of(record));
  if (!written && written.error().error != errc::no_space) return written;
  return store_.remove(record.group, record.occupant);
}

}  // namespace libraft::hosting
