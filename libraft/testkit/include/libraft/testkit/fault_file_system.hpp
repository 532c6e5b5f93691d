// FaultFileSystem: a simulated disk that loses power, fills up and fails on demand.
#pragma once

#include <libraft/export.hpp>
#include <libraft/file_system.hpp>

#include <array>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::testkit {

/// @addtogroup test_your_service
/// @{

/// The functions of File and FileSystem, to count calls and to make them fail.
enum class FileCall {
  open,
  exists,
  rename,
  remove,
  create_directories,
  list,
  sync_directory,
  lock,
  write_at,
  read_at,
  size,
  truncate,
  sync,
};

/// A change that is not durable yet. A power failure keeps or loses each of these changes independently.
struct PendingChange {
  /// The kind of the change.
  enum class Kind {
    sector,      ///< the bytes that one write put into one sector
    growth,      ///< the new size of a file that a write extended; without the written bytes, it contains zeros
    truncation,  ///< a file that was shortened
    name,        ///< a file that was created, renamed or removed
  };
  Kind kind = Kind::sector;  ///< the kind
  std::string path;          ///< the path of the file; after a rename, the new path
  std::uint64_t offset = 0;  ///< for a sector: the position in the file at which it begins
};

/// A hash of all names and contents on a disk. Equal disks have equal hashes.
using DiskDigest = std::array<std::uint64_t, 2>;

/// A copy of everything on a disk, for FaultFileSystem::restore(). Copying an image is cheap.
class LIBRAFT_EXPORT DiskImage {
 public:
  struct Contents;  ///< private
  /// Creates an image. Use FaultFileSystem::image() instead.
  explicit DiskImage(std::shared_ptr<const Contents> contents) : contents_(std::move(contents)) {}
  /// Returns the contents, for FaultFileSystem.
  [[nodiscard]] const Contents& contents() const { return *contents_; }

 private:
  std::shared_ptr<const Contents> contents_;
};

/// A simulated disk in memory that loses power, fills up and fails on demand. Use it to test a storage.
///
/// ```cpp
/// FaultFileSystem disk;
/// {
///   MyStorage storage(disk, "/data");
///   // ... write something; disk.calls() counts the calls ...
/// }
/// disk.power_off_at(17);  // the 17th call and all later ones fail
/// {
///   MyStorage storage(disk, "/data");
///   // ... write until it fails ...
/// }
/// disk.crash(42);  // the power returns; some changes that were not durable are lost
/// MyStorage storage(disk, "/data");  // must find everything that it promised to keep
/// ```
///
/// The simulated disk is less forgiving than most real file systems:
/// - A write or truncation is durable only after File::sync on that file. File::sync does not make the name durable.
/// - A created, renamed or removed name is durable only after sync_directory on its directory. A rename is kept or lost
///   as a whole. create_directories is durable at once.
/// - A power failure keeps any subset of the other changes. Of one write, it keeps any subset of the 512-byte
///   sectors, or only the new size of the file.
/// - A failed sync loses the pending changes, but they remain readable until the next power failure, as on Linux.
///   A second sync then succeeds and proves nothing.
///
/// Paths may be relative. The directories "/", "." and "" always exist. The same calls and seeds produce the same
/// bytes. Thread-safe.
class LIBRAFT_EXPORT FaultFileSystem final : public FileSystem {
 public:
  FaultFileSystem();
  ~FaultFileSystem() override;
  FaultFileSystem(const FaultFileSystem&) = delete;
  FaultFileSystem& operator=(const FaultFileSystem&) = delete;

  /// @name Faults
  /// Calls are numbered from 1. All functions count, and so do calls that fail.
  /// @{

  /// Makes the call with this number fail with `error`.
  ///
  /// A write_at that fails still writes half of its bytes, and a sync that fails loses the pending changes.
  void fail_at(std::uint64_t call, std::error_code error);
  /// Makes the next call of `kind` fail, after `skip` calls that succeed. It replaces the previous fail_next().
  void fail_next(FileCall kind, std::error_code error, std::uint64_t skip = 0);
  /// Cuts the power during the call with this number. This call and all later ones fail with `errc::io_error`.
  ///
  /// If this call is a write, its bytes are pending. If it is a sync, it makes nothing durable.
  void power_off_at(std::uint64_t call);
  /// Cuts the power `calls` calls after the next call of `kind`, like power_off_at().
  void power_off_after(FileCall kind, std::uint64_t calls);
  /// Cuts the power now. All calls fail from now on.
  void power_off();
  /// Cancels the faults that have not happened yet. It does not restore the power.
  void clear_faults();

  /// Cuts the power and restores it. Durable data survives, together with a random subset of the pending changes.
  ///
  /// `seed` selects the subset: 0 keeps no pending change, and 1 keeps all. Files that were open fail from now on, and
  /// all locks are released.
  void crash(std::uint64_t seed);
  /// Returns the pending changes, in the order that crash_keeping() expects.
  [[nodiscard]] std::vector<PendingChange> pending() const;
  /// Cuts the power and restores it, like crash(), but keeps exactly the pending changes that `kept` selects.
  ///
  /// `kept` has one flag for each element of pending(); missing flags mean "lost". Use it to try every possible result
  /// of a power failure.
  void crash_keeping(const std::vector<bool>& kept);
  /// Simulates the end of the process without a power failure. Files that were open fail from now on, and all locks are
  /// released. Pending changes stay pending.
  void kill();
  /// Returns true while the power is off. crash() and restore() restore it.
  [[nodiscard]] bool power_is_off() const;

  /// Limits the size of all files together. A write beyond it writes the part that fits and returns `errc::no_space`.
  void set_bytes_max(std::uint64_t bytes_max);
  /// Works like set_bytes_max(), but free_bytes() does not show the limit, as under a quota of btrfs.
  void set_quota(std::uint64_t bytes_max);
  /// Sets what block_bytes() returns, which is 4096 at first. The disk still keeps or loses each sector by itself.
  void set_block_bytes(std::uint64_t bytes);
  /// Makes the disk full at its present size.
  void set_full();
  static constexpr std::uint64_t kUnlimited =
      std::numeric_limits<std::uint64_t>::max();  ///< no limit for set_bytes_max()

  /// @}
  /// @name Counters
  /// @{

  /// Returns the number of calls so far.
  [[nodiscard]] std::uint64_t calls() const;
  /// Returns the number of calls of one kind so far.
  [[nodiscard]] std::uint64_t calls(FileCall kind) const;
  /// Returns the number of bytes that were passed to write_at.
  [[nodiscard]] std::uint64_t bytes_written() const;
  /// Returns the size of all files together.
  [[nodiscard]] std::uint64_t bytes_used() const;

  /// @}
  /// @name Contents of the disk
  /// These functions never fail and are not counted as calls.
  /// @{

  /// Returns the paths of all files, sorted.
  [[nodiscard]] std::vector<std::string> paths() const;
  /// Returns the contents that a reader sees now, or nullopt if the file does not exist.
  [[nodiscard]] std::optional<std::string> contents(const std::string& path) const;
  /// Returns the contents after a power failure that loses all pending changes.
  [[nodiscard]] std::optional<std::string> durable_contents(const std::string& path) const;
  /// Damages a file by replacing some of its bytes durably. Returns false if the file does not exist.
  bool overwrite(const std::string& path, std::uint64_t offset, std::string_view bytes);
  /// Damages a file by cutting it durably to at most `size` bytes. Returns false if the file does not exist.
  bool shorten(const std::string& path, std::uint64_t size);
  /// Destroys the 512-byte sector of a file that contains `offset`. Returns false if the file has no such byte.
  ///
  /// Each read_at that includes a part of the sector fails with `std::errc::io_error`, until a write touches it. The
  /// bytes that this write leaves out are garbage.
  bool spoil_sector(const std::string& path, std::uint64_t offset);
  /// Watches one byte of a file, even if the file is renamed. Returns false if the file does not exist.
  ///
  /// Only one byte is watched at a time, and restore() ends it.
  bool watch(const std::string& path, std::uint64_t offset);
  /// Returns a durable path of the watched file, or nullopt if it has none any more.
  [[nodiscard]] std::optional<std::string> watched_path() const;
  /// Returns true if a read_at has returned the watched byte since watch().
  [[nodiscard]] bool watched_was_read() const;
  /// Damages the watched file. See overwrite().
  bool overwrite_watched(std::uint64_t offset, std::string_view bytes);
  /// Creates or replaces a file durably.
  void put(const std::string& path, std::string contents);
  /// Removes a file durably. If it is open, it stays usable. Returns false if the file does not exist.
  bool erase(const std::string& path);
  /// Removes all files and directories durably, as `rm -r` does. Open files stay usable, and locks are lost.
  void erase_all();

  /// Returns a hash of all paths and contents.
  [[nodiscard]] DiskDigest digest() const;

  /// Returns a copy of everything on the disk.
  [[nodiscard]] DiskImage image() const;
  /// Replaces everything on the disk with `image` and restores the power.
  ///
  /// Files that were open fail from now on, and all locks are released.
  void restore(const DiskImage& image);

  /// @}

  [[nodiscard]] Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  [[nodiscard]] Result<bool> exists(const std::string& path) override;
  [[nodiscard]] std::error_code rename(const std::string& from, const std::string& to) override;
  [[nodiscard]] std::error_code remove(const std::string& path) override;
  [[nodiscard]] std::error_code create_directories(const std::string& path) override;
  [[nodiscard]] Result<std::vector<std::string>> list(const std::string& path) override;
  [[nodiscard]] std::error_code sync_directory(const std::string& path) override;
  [[nodiscard]] Result<std::unique_ptr<FileLock>> lock(const std::string& path) override;
  /// Returns what set_bytes_max() leaves. It does not count as a call, and no fault strikes it.
  [[nodiscard]] Result<std::uint64_t> free_bytes(const std::string& path) override;
  /// It does not count as a call, and no fault strikes it.
  [[nodiscard]] std::uint64_t block_bytes(const std::string& path) override;

  struct Impl;  ///< private

 private:
  std::shared_ptr<Impl> impl_;
};

/// @}

}  // namespace libraft::testkit
