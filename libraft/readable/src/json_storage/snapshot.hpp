// The file snapshot.json: a snapshot that people can read.
//
// Text is written as an array of lines, other bytes in base64. The newest snapshot also stays in memory.
#pragma once

#include "json_storage/format.hpp"

#include <libraft/file_system.hpp>
#include <libraft/identity.hpp>
#include <libraft/message.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>

namespace libraft::readable::storage {

/// Immutable, and shared by its readers.
struct Snapshot {
  SnapshotMeta meta;
  std::string data;
  std::uint64_t format = kFormatVersion;  ///< of the file that was read; write_snapshot() ignores it
};

/// RapidJSON cannot read a larger file, because it counts in 32 bits.
inline constexpr std::uint64_t kSnapshotFileBytesMax = 0xFFFF'0000u;

/// Writes `snapshot` to `file` and syncs it. Fails with errc::message_too_large beyond kSnapshotFileBytesMax.
[[nodiscard]] std::error_code write_snapshot(File& file, const Snapshot& snapshot, const Identity& identity,
                                             const NodeNames& names);

/// Reads a snapshot and checks its seal, cluster, size and digest. Adds the names beside the ids to `names`. On an
/// error, sets `why`.
[[nodiscard]] Result<Snapshot> read_snapshot(std::string text, const Identity& identity, NodeNames& names,
                                             std::string& why);

/// Makes a reader for a snapshot in memory.
[[nodiscard]] std::shared_ptr<SnapshotReader> reader_of(std::shared_ptr<const Snapshot> snapshot);

/// Collects a snapshot in memory. finish() writes it to a temporary file.
class SnapshotDraft final : public SnapshotWriter {
 public:
  /// Shared by all drafts of a storage. A new draft cancels the one before.
  struct Shared {
    std::shared_ptr<FileSystem> files;
    std::string directory;
    Identity identity;
    std::shared_ptr<const NodeNames> names;
    std::atomic<std::uint64_t> newest{0};
  };

  SnapshotDraft(std::shared_ptr<Shared> shared, std::uint64_t number);
  SnapshotDraft(const SnapshotDraft&) = delete;
  SnapshotDraft& operator=(const SnapshotDraft&) = delete;
  ~SnapshotDraft() override;

  std::error_code write(std::string_view bytes) override;
  std::error_code finish(const SnapshotMeta& meta) override;

  /// True if the draft is finished and was not cancelled.
  [[nodiscard]] bool may_publish(const Shared& storage) const;
  [[nodiscard]] const SnapshotMeta& meta() const { return snapshot_.meta; }
  /// Renames the temporary file to snapshot.json. The caller syncs the directory.
  [[nodiscard]] std::error_code rename_into_place();
  [[nodiscard]] Snapshot take() { return std::move(snapshot_); }

 private:
  [[nodiscard]] bool is_cancelled() const { return shared_->newest.load() != number_; }

  std::shared_ptr<Shared> shared_;
  std::uint64_t number_;
  std::string temporary_path_;
  Snapshot snapshot_;
  bool has_file_ = false;
  bool finished_ = false;
};

}  // namespace libraft::readable::storage
