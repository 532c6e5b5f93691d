// Snapshots that lie in several files, and are read and written as one stream. See docs/internals/formats.md.
//
// The files of the state machine are in a folder. All other bytes of the stream are in one file beside it, the "rest":
// the list of the files, and the trailer. A snapshot that is no file set consists of the rest alone.
#pragma once

#include "base/digest.hpp"

#include <libraft/file_system.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::node {

struct SnapshotFolder {
  std::shared_ptr<FileSystem> files;
  std::string path;

  [[nodiscard]] std::string rest() const { return path + ".rest"; }
  /// Leaves an empty directory and no rest.
  [[nodiscard]] std::error_code clear() const;
};

/// Says in which file each byte of a snapshot is.
class FileLayout {
 public:
  struct Member {
    std::string name;
    std::uint64_t offset = 0;  ///< in the snapshot
    std::uint64_t size = 0;
  };
  struct Piece {
    std::string path;
    std::uint64_t offset = 0;     ///< in the file
    std::uint64_t bytes_max = 0;  ///< the file continues the snapshot for this long
  };

  /// `head` has the first bytes of a snapshot. Returns how many of them parse() needs; the answer can grow with `head`.
  [[nodiscard]] static Result<std::uint64_t> head_bytes(std::string_view head, std::uint64_t snapshot_size);
  /// Returns `errc::corrupt_data` if the list of files is malformed, or if a name could leave the folder.
  [[nodiscard]] static Result<FileLayout> parse(std::string_view head);

  [[nodiscard]] Piece piece_at(const SnapshotFolder& folder, std::uint64_t offset) const;
  [[nodiscard]] const std::vector<Member>& members() const { return members_; }
  /// Returns the size of all members together.
  [[nodiscard]] std::uint64_t member_bytes() const { return end_ - begin_; }
  [[nodiscard]] std::uint64_t end() const { return end_; }

 private:
  std::vector<Member> members_;
  std::uint64_t begin_ = 0;  // of the members in the snapshot
  std::uint64_t end_ = 0;
};

[[nodiscard]] Result<bool> is_file_set(SnapshotReader& snapshot);
/// Returns the rest of a file set with the files that are in the folder now, up to the trailer.
[[nodiscard]] Result<std::string> describe_files(const SnapshotFolder& folder);

/// Has at most one file open, because a set can have thousands.
class FolderReader final : public SnapshotReader {
 public:
  /// Takes the size from the files. The reader keeps `owner` alive.
  [[nodiscard]] static Result<std::shared_ptr<FolderReader>> open(SnapshotFolder folder, SnapshotMeta meta,
                                                                  std::shared_ptr<void> owner = {});

  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }
  [[nodiscard]] Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override;
  /// Call it before the reader is shared.
  void set_digest(const base::Digest128& digest) { meta_.digest = digest; }

 private:
  std::shared_ptr<void> owner_;  // may remove the files, so it ends last
  SnapshotFolder folder_;
  SnapshotMeta meta_;
  FileLayout layout_;
  std::mutex mutex_;  // guards the members below
  std::string path_;
  std::unique_ptr<File> file_;
};

/// Invariant: all files except the open one are durable.
class FolderWriter {
 public:
  FolderWriter(SnapshotFolder folder, SnapshotMeta meta) : folder_(std::move(folder)), meta_(std::move(meta)) {}

  /// Skips the bytes that an earlier writer of the same snapshot has left. finish() verifies them.
  [[nodiscard]] std::error_code resume();
  [[nodiscard]] std::uint64_t size() const { return size_; }
  [[nodiscard]] std::error_code write(std::string_view bytes);
  /// Makes the files and the names within the folder durable. Returns `errc::corrupt_data` if the digest differs.
  [[nodiscard]] std::error_code finish();

 private:
  /// Opens the file for the next bytes.
  [[nodiscard]] Result<FileLayout::Piece> open_next();
  [[nodiscard]] std::error_code open(const std::string& path);
  [[nodiscard]] std::error_code advance(std::string_view bytes);

  const SnapshotFolder folder_;
  const SnapshotMeta meta_;
  std::string head_;  // until there is a layout
  std::optional<FileLayout> layout_;
  std::uint64_t size_ = 0;
  std::uint64_t unsynced_bytes_ = 0;
  base::Digest digest_;
  std::string path_;
  std::unique_ptr<File> file_;
};

}  // namespace libraft::node
