// FileSystem: the files on which a storage keeps its data.
#pragma once

#include <libraft/export.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace libraft {

/// @addtogroup write_a_storage
/// @{

/// An open file. The destructor closes it but does not call sync(). Use it from one thread at a time.
struct File {
  virtual ~File() = default;

  /// Writes all of `bytes` at `offset` and extends the file if necessary.
  ///
  /// After `errc::no_space`, any part of the bytes may have been written.
  [[nodiscard]] virtual std::error_code write_at(std::uint64_t offset, std::string_view bytes) = 0;
  /// Reads `into.size()` bytes from `offset` on, or fewer if the file ends before that. Returns the number of bytes
  /// read.
  [[nodiscard]] virtual Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) = 0;
  /// Returns the size in bytes, including data that is not durable yet.
  [[nodiscard]] virtual Result<std::uint64_t> size() = 0;
  /// Shortens the file, or extends it with zeros, to `size` bytes. The change is durable after sync().
  ///
  /// An extension reserves the space, so that later writes within the file do not find the device full. If there is not
  /// enough space, the size does not change.
  [[nodiscard]] virtual std::error_code truncate(std::uint64_t size) = 0;
  /// Makes the contents and the size of the file durable, like fdatasync(2).
  ///
  /// After an error, the state of the file on disk is unknown, and a second call proves nothing even if it succeeds. Do
  /// not use the file any more.
  [[nodiscard]] virtual std::error_code sync() = 0;
  /// Returns true if the file has no name any more, so that its contents end with this object. It must be cheap.
  [[nodiscard]] virtual bool is_removed() { return false; }
  /// Advises the system to drop these bytes from its cache. It may keep any of them.
  virtual void forget_cache(std::uint64_t offset, std::uint64_t bytes) { static_cast<void>(offset + bytes); }
  /// Reads like read_at(), but from the device and not from a cache, to notice damage that the cache hides.
  ///
  /// If possible, the cached bytes stay, because they may be the last intact copy. The default only calls
  /// forget_cache() and read_at(), so a File that wraps another one must forward this function.
  [[nodiscard]] virtual Result<std::size_t> read_from_device(std::uint64_t offset, std::span<char> into) {
    forget_cache(offset, into.size());
    return read_at(offset, into);
  }
};

/// A lock on a path. The destructor releases it.
struct FileLock {
  virtual ~FileLock() = default;

  /// Returns true if the path does not lead to the locked file any more: its folder was deleted, moved or unmounted.
  [[nodiscard]] virtual bool is_lost() { return false; }
};

/// How FileSystem::open opens a file.
enum class OpenMode {
  read,                ///< opens an existing file to read it
  write,               ///< opens an existing file to read and write it
  create,              ///< creates a file that must not exist yet, to read and write it
  create_or_truncate,  ///< creates a file, or removes the contents of an existing one, to read and write it
};

/// The files on which a storage keeps its data.
///
/// If your storage uses only this interface for its files, you can test it on a simulated disk that loses power, fills
/// up and fails: see libraft::testkit::FaultFileSystem. In production, use posix_file_system().
///
/// A power failure can lose any part of the changes that were not made durable, in any combination. File::sync makes
/// the contents of a file durable. sync_directory() makes its name durable.
///
/// **Thread safety.** Threads may call all functions at the same time, even for the same path. Only an open File
/// belongs to one thread at a time.
struct LIBRAFT_EXPORT FileSystem {
  virtual ~FileSystem() = default;

  /// Opens or creates a regular file. The name of a new file is durable after sync_directory().
  [[nodiscard]] virtual Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) = 0;
  /// Returns true if a file or directory with this path exists.
  [[nodiscard]] virtual Result<bool> exists(const std::string& path) = 0;
  /// Renames a file and atomically replaces `to` if it exists. The change is durable after sync_directory().
  [[nodiscard]] virtual std::error_code rename(const std::string& from, const std::string& to) = 0;
  /// Removes a file, and succeeds if it does not exist. The change is durable after sync_directory().
  [[nodiscard]] virtual std::error_code remove(const std::string& path) = 0;
  /// Creates the directory `path` and its missing parents, and makes them durable.
  [[nodiscard]] virtual std::error_code create_directories(const std::string& path) = 0;
  /// Returns the names of the regular files in the directory `path`, sorted.
  [[nodiscard]] virtual Result<std::vector<std::string>> list(const std::string& path) = 0;
  /// Makes the names of the files in the directory `path` durable: new, renamed and removed files.
  [[nodiscard]] virtual std::error_code sync_directory(const std::string& path) = 0;
  /// Locks `path` exclusively, and creates the file if necessary.
  ///
  /// Returns `errc::locked` if another process or instance holds the lock. A crash releases the lock.
  [[nodiscard]] virtual Result<std::unique_ptr<FileLock>> lock(const std::string& path) = 0;
  /// Returns how many more bytes the files in the directory `path` can take, or `std::errc::not_supported`.
  [[nodiscard]] virtual Result<std::uint64_t> free_bytes(const std::string& path) {
    static_cast<void>(path);
    return std::make_error_code(std::errc::not_supported);
  }
  /// Returns true if the volume of the directory `path` has a limit on its number of files, and has reached it.
  [[nodiscard]] virtual bool lacks_inodes(const std::string& path) {
    static_cast<void>(path);
    return false;
  }
  /// Removes a directory if it exists and is empty. The change need not be durable. By default, the directory stays.
  virtual void remove_empty_directory(const std::string& path) { static_cast<void>(path); }
  /// Returns how many bytes the system sends to the device if one byte of a file in the directory `path` changes.
  ///
  /// The logs pad their writes to this unit, so that a power failure cannot garble an earlier one. They round it to a
  /// power of two from 4 KiB to 64 KiB. A FileSystem that wraps another one must forward this function.
  [[nodiscard]] virtual std::uint64_t block_bytes(const std::string& path) {
    static_cast<void>(path);
    return 4096;
  }
};

/// Reads a whole file. Returns `errc::message_too_large` if it is longer than `bytes_max`.
[[nodiscard]] LIBRAFT_EXPORT Result<std::string> read_file(FileSystem&, const std::string& path,
                                                           std::uint64_t bytes_max);

/// Replaces the contents of `directory/name` atomically and makes the change durable.
///
/// It writes the file `name` + ".tmp" and renames it. After an error, the file has either the old or the new contents.
/// After `errc::no_space`, it has the old contents.
[[nodiscard]] LIBRAFT_EXPORT std::error_code replace_file(FileSystem&, const std::string& directory,
                                                          const std::string& name, std::string_view contents);

/// @}

}  // namespace libraft
