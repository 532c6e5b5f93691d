// GroupSnapshots: the snapshots of one group of a shared log. wal::SnapshotFiles writes and verifies them.
#pragma once

#include <libraft/identity.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "storage/shared/snapshot_folder.hpp"

namespace libraft::shared {

/// Invariant: only a writer, or a reader whose file may lose its name, has a file open between two calls. After an
/// error, `why` names the file.
///
/// Thread-safe, except for open() and close().
class GroupSnapshots {
 public:
  explicit GroupSnapshots(SnapshotFolder& folder) : folder_(folder) {}

  /// Verifies the newest snapshot, and returns its description if there is one.
  [[nodiscard]] Result<std::optional<SnapshotMeta>> open(const Owner& owner, const Identity& identity,
                                                         std::string& why);
  /// Gives up the snapshot that is being written. Readers stay valid.
  void close();

  [[nodiscard]] std::unique_ptr<SnapshotWriter> create();
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> receive(const SnapshotMeta& meta);
  /// Returns the last entry that the snapshot covers. Returns errc::snapshot_stale if it is not newer than the newest
  /// one, and errc::invalid_argument if it was given up or is not finished.
  [[nodiscard]] Result<LogIndex> check(const SnapshotWriter* writer) const;
  /// Makes a snapshot that has passed check() the newest one, durably.
  [[nodiscard]] std::error_code publish(SnapshotWriter& writer, std::string& why);
  [[nodiscard]] Result<std::shared_ptr<SnapshotReader>> newest(std::string& why);

 private:
  class View;
  class Session;
  class Writer;
  class Reader;

  [[nodiscard]] std::shared_ptr<Session> begin_session();
  [[nodiscard]] std::error_code detach_reader();

  SnapshotFolder& folder_;
  Owner owner_;
  Identity identity_;

  mutable std::mutex mutex_;        // guards the members below; held while the file is replaced
  std::optional<LogId> newest_;     // the last entry that it covers
  std::weak_ptr<Reader> reader_;    // of the newest snapshot
  std::weak_ptr<Session> session_;  // of the only writer that may still publish
};

}  // namespace libraft::shared
