// SnapshotFiles: the newest snapshot of a storage and the one that is being written, each in a file of its own.
//
// A snapshot from a leader has a file whose name identifies it. If the transfer is interrupted, the file stays, and the
// next transfer of the same snapshot continues it.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/message.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "storage/segment/retired_files.hpp"
#include "storage/wal/log_scan.hpp"

namespace libraft::wal {

inline constexpr std::string_view kSnapshotName = "snapshot";
inline constexpr std::string_view kPartSuffix = ".part";

/// Reads the description at the end of a snapshot file. If it is damaged or foreign, `why` says so.
[[nodiscard]] Result<SnapshotMeta> read_trailer(File& file, const Identity& identity, std::string& why);

/// Threads: create(), newest() and the writers and readers may be used beside publish().
class SnapshotFiles {
 public:
  /// `retired` gets each replaced snapshot when its last reader ends.
  SnapshotFiles(std::shared_ptr<FileSystem> files, const std::string& folder, std::weak_ptr<RetiredFiles> retired = {});

  /// Opens the newest snapshot, if there is one, and verifies all of it or only its description. After an error, `why`
  /// names the file.
  [[nodiscard]] std::error_code open(const Identity& identity, std::string& why, Opening opening = Opening::whole);
  /// Gives up the snapshot that is being written. Readers stay valid.
  void close();

  [[nodiscard]] std::unique_ptr<SnapshotWriter> create(const Identity& identity);
  /// Continues the snapshot `meta` of a leader, or begins it. Removes all other unfinished snapshots of leaders.
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> receive(const Identity& identity, const SnapshotMeta& meta);
  /// Removes the unfinished snapshots of leaders that cover no more than `covered`, except for the file `kept`.
  void remove_parts(LogIndex covered, std::string_view kept = {});
  /// Returns errc::invalid_argument if the snapshot was given up or is not finished.
  [[nodiscard]] Result<SnapshotMeta> finished(const SnapshotWriter* writer) const;
  /// Returns the last entry that a finished() snapshot covers, or errc::snapshot_stale if it is not newer than
  /// newest().
  [[nodiscard]] Result<LogIndex> check(const SnapshotWriter* writer) const;
  /// Makes a finished() snapshot the newest one, durably.
  [[nodiscard]] std::error_code publish(SnapshotWriter& writer);

  /// Null if there is no snapshot.
  [[nodiscard]] std::shared_ptr<SnapshotReader> newest() const;

 private:
  class Writer;
  class Reader;
  /// Shared with the writers, which may outlive this object.
  struct Shared {
    std::shared_ptr<FileSystem> files;
    std::string folder;
    std::atomic<std::uint64_t> newest_writer{0};
  };

  std::shared_ptr<Shared> shared_;
  const std::weak_ptr<RetiredFiles> retired_;
  mutable std::mutex mutex_;  // guards newest_
  std::shared_ptr<Reader> newest_;
};

}  // namespace libraft::wal
