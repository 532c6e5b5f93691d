// Snapshots: the newest snapshot of a group and the one that is being written, each in a file of its own.
//
// A snapshot from a leader has a file whose name identifies it. If the transfer is interrupted, this part stays, and
// the next transfer of the same snapshot continues it.
#pragma once

#include <libraft/storage.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "storage/segment/snapshot_format.hpp"

namespace libraft::storage {

/// Writes and replaces the files. The derived class decides what stays open, and how it learns which files exist.
///
/// Threads: create(), receive(), newest() and the writers and readers may be used beside publish().
class Snapshots {
 public:
  virtual ~Snapshots() = default;

  /// Returns errc::no_snapshot if there is none.
  [[nodiscard]] virtual Expected<std::shared_ptr<SnapshotReader>> newest() = 0;
  /// Makes a finished() snapshot the newest one, durably.
  [[nodiscard]] virtual Expected<> publish(SnapshotWriter& writer) = 0;
  /// Removes the newest snapshot, which is damaged, durably.
  [[nodiscard]] virtual Expected<> remove_damaged();
  /// The name of the newest snapshot. The names of all other files begin with it.
  [[nodiscard]] virtual std::string name() const = 0;
  [[nodiscard]] std::string path() const { return directory_.path(name()); }

  [[nodiscard]] std::unique_ptr<SnapshotWriter> create();
  /// Continues the snapshot `meta` of a leader, or begins it. Removes all other parts.
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> receive(const SnapshotMeta& meta);
  /// Returns errc::invalid_argument if the snapshot was given up or is not finished.
  [[nodiscard]] Expected<SnapshotMeta> finished(const SnapshotWriter* writer) const;
  /// Removes the parts that cover no more than `covered`, except for the file `kept`.
  void remove_parts(LogIndex covered, std::string_view kept = {});

 protected:
  explicit Snapshots(const Directory& directory) : directory_(directory) {}

  /// Precedes each new writer. Returns a number that no temporary file has, because a writer removes its file late.
  virtual std::uint64_t begin_writer() = 0;
  /// Returns names of files, among them those of all parts.
  [[nodiscard]] virtual std::vector<std::string> list_parts() const = 0;
  virtual void note_part(const std::string& /*part*/) {}

  /// Gives the file of a finished() snapshot the name of the newest one, durably.
  [[nodiscard]] Expected<SnapshotFile> install(SnapshotWriter& writer);
  /// Gives up the snapshot that is being written.
  void cancel_writer();

  const Directory& directory_;
  Identity identity_;  // the derived class sets it when it opens the files

 private:
  class Writer;
  [[nodiscard]] std::unique_ptr<Writer> make_writer(std::string file);

  mutable std::mutex writer_mutex_;                  // guards is_cancelled_
  std::shared_ptr<std::atomic<bool>> is_cancelled_;  // of the only writer that may still publish
};

}  // namespace libraft::storage
