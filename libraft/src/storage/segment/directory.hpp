// Directory: names, lists, reads and locks the files of one log.
#pragma once

#include <libraft/export.hpp>
#include <libraft/file_system.hpp>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/failures.hpp"
#include "storage/segment/record.hpp"

namespace libraft::storage {

inline constexpr std::string_view kSegmentSuffix = ".wal";
inline constexpr std::string_view kTemporarySuffix = ".tmp";
inline constexpr std::string_view kSuperblockPrefix = "mark.";
[[nodiscard]] std::string segment_name(std::uint64_t number);

enum class Access {
  cached,
  device,   ///< shows what the device has, and not what the cache has
  damaged,  ///< sectors that the device cannot read appear as bytes of 0xff, which are never a record
};

/// A file that is open for reading.
struct InputFile {
  std::unique_ptr<File> file;
  std::uint64_t size = 0;
  Access access = Access::cached;

  /// Like File::read_at, but the error is never errc::corrupt_data.
  [[nodiscard]] Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into);
  /// Returns errc::corrupt_data if the file ends before `into` is full.
  [[nodiscard]] std::error_code read_exactly(std::uint64_t offset, std::span<char> into);
};

/// A value. It keeps its file system alive, unless it got a plain pointer.
class LIBRAFT_EXPORT Directory {
 public:
  /// If `files` is null, the directory is one of posix_file_system().
  Directory(FileSystem* files, std::string path);
  Directory(std::shared_ptr<FileSystem> files, std::string path);

  [[nodiscard]] FileSystem& files() const { return *files_; }
  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] std::string path(std::string_view name) const { return path_ + "/" + std::string(name); }
  [[nodiscard]] std::string segment_path(std::uint64_t number) const { return path(segment_name(number)); }
  [[nodiscard]] Directory child(std::string_view name) const;
  /// Returns the size to which aligned writes are padded on this volume. The directory must exist.
  [[nodiscard]] std::uint64_t page_bytes() const;

  [[nodiscard]] Expected<std::vector<std::string>> list() const;
  /// Returns the numbers of all segments, ascending.
  [[nodiscard]] Expected<std::vector<std::uint64_t>> segments() const;
  /// Returns the names of the temporary files of segments, of the superblock, and with the prefix `also`.
  [[nodiscard]] Expected<std::vector<std::string>> temporary_files(std::string_view also = kSuperblockPrefix) const;

  [[nodiscard]] Result<InputFile> open(std::string_view name, Access access = Access::cached) const;
  /// Returns errc::corrupt_data if the file is missing.
  [[nodiscard]] Expected<InputFile> open_segment(std::uint64_t number, Access access = Access::cached) const;
  /// Ends with the first error.
  [[nodiscard]] Expected<> remove(const std::vector<std::string>& names) const;
  /// Removes a file whose loss or return costs only space.
  void discard(std::string_view name) const { static_cast<void>(files_->remove(path(name))); }
  /// The names may be durable or not after an error, so the error is never errc::no_space.
  [[nodiscard]] std::error_code sync() const { return final_error(files_->sync_directory(path_)); }

  /// Puts the file and the position before the reason.
  [[nodiscard]] std::unexpected<Failure> at(const Place& place, const Failure& failure) const;
  /// Explains an error of SegmentReader::next.
  [[nodiscard]] std::unexpected<Failure> unreadable(const Place& place, std::error_code error) const;

 private:
  std::shared_ptr<FileSystem> files_;
  std::string path_;
};

/// Keeps other processes out of a directory, and notices when the directory goes away.
class DirectoryLock {
 public:
  explicit DirectoryLock(const Directory& directory) : directory_(directory) {}

  /// `if_locked` is the sentence for a directory that is in use.
  [[nodiscard]] Expected<> take(std::string_view if_locked);
  void release() { lock_.reset(); }
  [[nodiscard]] bool is_taken() const { return lock_ != nullptr; }
  /// Returns an error if the directory was deleted, moved or unmounted.
  [[nodiscard]] Expected<> check() const;
  /// Returns the error of check() instead of that of `result`, if there are both, because it is the cause.
  [[nodiscard]] Expected<> explain(Expected<> result) const;

 private:
  const Directory& directory_;
  std::unique_ptr<FileLock> lock_;
};

}  // namespace libraft::storage
