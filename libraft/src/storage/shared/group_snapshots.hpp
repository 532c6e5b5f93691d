// GroupSnapshots: the snapshots of one group of a shared log. wal::SnapshotFiles writes and verifies them.
#pragma once

#include <libraft/identity.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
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
  GroupSnapshots(SnapshotFolder& folder, Faults& faults) : folder_(folder), faults_(faults) {}

  /// Returns the description of the newest snapshot, if there is one. Verifies its data, unless `opening` is lazy.
  [[nodiscard]] Result<std::optional<SnapshotMeta>> open(const Owner& owner, const Identity& identity, std::string& why,
                                                         wal::Opening opening = wal::Opening::whole);
  /// Gives up the snapshot that is being written. Readers stay valid.
  void close();

  [[nodiscard]] std::unique_ptr<SnapshotWriter> create();
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> receive(const SnapshotMeta& meta);
  /// Returns errc::invalid_argument if the snapshot was given up or is not finished.
  [[nodiscard]] Result<SnapshotMeta> finished(const SnapshotWriter* writer) const;
  /// Returns true if the newest snapshot covers `last`.
  [[nodiscard]] bool covers(LogIndex last) const;
  /// Makes a finished() snapshot the newest one, durably.
  [[nodiscard]] Fault publish(SnapshotWriter& writer);
  /// Removes a snapshot that open() has refused, durably.
  [[nodiscard]] Fault remove_damaged();
  [[nodiscard]] Result<std::shared_ptr<SnapshotReader>> newest(std::string& why);

 private:
  class View;
  class Session;
  class Writer;
  class Reader;

  [[nodiscard]] std::shared_ptr<Session> begin_session();
  [[nodiscard]] std::error_code detach_reader();
  [[nodiscard]] Fault fail_to_replace(std::error_code error);

  SnapshotFolder& folder_;
  Faults& faults_;
  Owner owner_;
  Identity identity_;

  mutable std::mutex mutex_;        // guards the members below; held while the file is replaced
  std::optional<LogId> newest_;     // the last entry that it covers
  std::weak_ptr<Reader> reader_;    // of the newest snapshot
  std::weak_ptr<Session> session_;  // of the only writer that may still publish
};

}  // namespace libraft::shared
