// The snapshots of the groups of a shared log. All their files are in one directory.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "storage/segment/snapshots.hpp"
#include "storage/shared/journal.hpp"

namespace libraft::storage::shared {

/// The name of a file begins with its group and generation, so a group that is created again never finds an old file.
[[nodiscard]] std::string snapshot_name(const Owner& owner);

/// Invariant: after survey(), it knows the files of each group, so that no call has to list those of all groups.
///
/// Thread-safe.
class SnapshotDirectory {
 public:
  struct Files {
    std::uint64_t version = 0;  ///< zero without a snapshot; each new one gets another number
    std::uint64_t bytes = 0;    ///< of the snapshot; zero until its group has been opened
    std::string part;           ///< the name of an unfinished snapshot of a leader; the file may be gone
  };

  explicit SnapshotDirectory(const Directory& of_log) : directory_(of_log.child("snapshots")) {}

  /// Finds the files of the groups in `log`, and changes none. A salvaged log learns the generations that it has lost.
  [[nodiscard]] Expected<> survey(Replayed& log);
  /// Creates the directory, makes its names durable, and removes the files that belong to no group.
  [[nodiscard]] Expected<> resume();

  [[nodiscard]] Files files_of(const Owner& owner) const;
  /// Returns the sum of Files::bytes.
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  /// Returns the next group after `owner` that has a snapshot.
  [[nodiscard]] std::optional<Owner> next_with_snapshot(const Owner& owner) const;
  /// Returns the description of the group's snapshot, if it has one. Changes nothing.
  [[nodiscard]] Expected<std::optional<SnapshotMeta>> verify(const Owner& owner, const Identity& identity,
                                                             Opening opening) const;
  /// Removes the files of a group whose tombstone is durable. If that fails, the next start removes them.
  void remove(const Owner& owner);
  [[nodiscard]] const Directory& directory() const { return directory_; }

 private:
  friend class GroupSnapshots;

  const Directory directory_;
  std::vector<std::string> leftovers_;     // from survey() to resume()
  std::atomic<std::uint64_t> numbers_{0};  // for versions and temporary files
  std::atomic<std::uint64_t> bytes_{0};

  mutable std::mutex mutex_;  // guards groups_
  std::map<Owner, Files> groups_;
};

/// Invariant: only a writer, or a reader whose file may lose its name, has a file open between two calls. So a group at
/// rest needs no descriptor.
///
/// Thread-safe, except for open() and close().
class GroupSnapshots final : public Snapshots {
 public:
  GroupSnapshots(SnapshotDirectory& all, Faults& faults) : Snapshots(all.directory()), all_(all), faults_(faults) {}

  /// Returns the description of the newest snapshot, if there is one.
  [[nodiscard]] Expected<std::optional<SnapshotMeta>> open(const Owner& owner, const Identity& identity,
                                                           Opening opening);
  /// Gives up the snapshot that is being written. Readers stay valid.
  void close();

  Expected<std::shared_ptr<SnapshotReader>> newest() override;
  Expected<> publish(SnapshotWriter& writer) override;
  Expected<> remove_damaged() override;
  [[nodiscard]] std::string name() const override { return snapshot_name(owner_); }

 private:
  class Reader;

  std::uint64_t begin_writer() override { return ++all_.numbers_; }
  [[nodiscard]] std::vector<std::string> list_parts() const override { return {all_.files_of(owner_).part}; }
  void note_part(const std::string& part) override;
  void note_bytes(std::uint64_t bytes);
  [[nodiscard]] Expected<> note_version(std::uint64_t version, Expected<> change);

  SnapshotDirectory& all_;
  Faults& faults_;
  Owner owner_;

  std::mutex mutex_;              // guards the members below; held while the file is replaced
  std::optional<LogId> newest_;   // the last entry that it covers
  std::weak_ptr<Reader> reader_;  // of the newest snapshot
};

}  // namespace libraft::storage::shared
