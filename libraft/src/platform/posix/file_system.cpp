// The FileSystem of Linux, macOS and FreeBSD.
#include "platform/errors.hpp"
#include "platform/files.hpp"
#include "platform/fork.hpp"
#include "platform/posix/btrfs_quota.hpp"
#include "platform/posix/descriptor.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#if defined(__APPLE__) || defined(__FreeBSD__)
#include <sys/mount.h>
#endif
#include <sys/statvfs.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <limits>
#include <optional>
#include <string>
#include <thread>
#include <utility>

namespace libraft::platform {
namespace {

static_assert(sizeof(off_t) == sizeof(std::uint64_t), "define _FILE_OFFSET_BITS=64");

constexpr mode_t kFileMode = 0600;
constexpr mode_t kDirectoryMode = 0700;

std::error_code last_error() {
  return file_error(errno);
}

/// Repeats `call` while signals interrupt it.
template <class Call>
auto uninterrupted(Call call) {
  auto result = call();
  while (result == -1 && errno == EINTR) result = call();
  return result;
}

/// Returns the directory that contains `path`. `path` must not end with a slash.
std::string parent_of(const std::string& path) {
  const auto slash = path.find_last_of('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

/// Gives what root has just created to the owner of its directory, whose service could not open it otherwise. That
/// user may have put a link to a file of root there, so a file with data or with another name stays as it is.
void inherit_owner(const Descriptor& created, const std::string& path) {
  struct stat own {};
  struct stat parent {};
  if (::geteuid() != 0 || ::stat(parent_of(path).c_str(), &parent) != 0 || parent.st_uid == 0) return;
  if (::fstat(created.get(), &own) != 0 || own.st_uid != 0) return;
  if (!S_ISDIR(own.st_mode) && !(S_ISREG(own.st_mode) && own.st_size == 0 && own.st_nlink == 1)) return;
  [[maybe_unused]] const int result = ::fchown(created.get(), parent.st_uid, parent.st_gid);  // a volume may forbid it
}

/// Opens a file without waiting, as opening a pipe would. Does not follow a symbolic link.
Descriptor open_file(const std::string& path, int flags) {
  Descriptor file(
      uninterrupted([&] { return ::open(path.c_str(), flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, kFileMode); }));
  if (!file.valid() && errno == EMLINK) errno = ELOOP;  // FreeBSD reports a link in this way
  if (file.valid() && (flags & O_CREAT) != 0) inherit_owner(file, path);
  return file;
}

/// Makes a file or directory durable, with all its metadata.
std::error_code sync_fully(int descriptor) {
#if defined(__APPLE__)
  // On macOS, fsync leaves the data in the cache of the drive. Some file systems do not support F_FULLFSYNC. After any
  // other error, a second sync would prove nothing.
  if (uninterrupted([&] { return ::fcntl(descriptor, F_FULLFSYNC); }) != -1) return {};
  if (errno != ENOTSUP && errno != ENOTTY && errno != EINVAL) return last_error();
#endif
  return uninterrupted([&] { return ::fsync(descriptor); }) == 0 ? std::error_code{} : last_error();
}

/// Makes the contents and the size of a file durable. fdatasync(2) of FreeBSD does not promise the size.
std::error_code sync_data(int descriptor) {
#if defined(__linux__)
  return uninterrupted([&] { return ::fdatasync(descriptor); }) == 0 ? std::error_code{} : last_error();
#else
  return sync_fully(descriptor);
#endif
}

std::error_code sync_directory_at(const std::string& path) {
  // A symbolic link to a directory is allowed, because people use it to move data to another disk.
  const auto open = [&] {
    return uninterrupted([&] { return ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
  };
  int opened = open();
  // The caller has changed the directory and cannot go on without the sync, so it waits for a file descriptor.
  constexpr int kTriesMax = 1000;
  for (int i = 0; opened == -1 && (errno == EMFILE || errno == ENFILE) && i < kTriesMax; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    opened = open();
  }
  const Descriptor directory(opened);
  if (!directory.valid()) return last_error();
  return sync_fully(directory.get());
}

/// Returns false if the end is too large for off_t.
bool fits(std::uint64_t offset, std::uint64_t length) {
  constexpr auto kMax = static_cast<std::uint64_t>(std::numeric_limits<off_t>::max());
  return offset <= kMax && length <= kMax - offset;
}

std::size_t page_bytes() {
  return static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
}

#if defined(__linux__)
/// Returns how many bytes this thread has fetched from devices, or 0 if the kernel does not count them.
std::uint64_t bytes_from_devices() {
  constexpr std::uint64_t kUnitBytes = 512;
  struct rusage usage {};
  return ::getrusage(RUSAGE_THREAD, &usage) == 0 ? static_cast<std::uint64_t>(usage.ru_inblock) * kUnitBytes : 0;
}

/// Reads with O_DIRECT, which leaves the cache as it is. Returns nullopt unless all bytes came from the device.
///
/// Offset, length and address must be multiples of the logical block size, which is rarely more than a page. A file
/// system that cannot do the read fails with EINVAL, or silently uses the cache, as btrfs does for compressed data.
Result<std::optional<std::size_t>> read_directly(int descriptor, std::uint64_t offset, std::span<char> into) {
  constexpr std::optional<std::size_t> kRefused;
  const std::size_t page = page_bytes();
  const auto before = static_cast<std::size_t>(offset % page);
  const std::size_t length = (before + into.size() + page - 1) / page * page;
  // Not from the heap: open(2) forbids a direct read into private memory while another thread forks. Populated,
  // because btrfs answers from its cache if the pages of the buffer are not present.
  void* const memory =
      ::mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
  if (memory == MAP_FAILED) return last_error();
  const auto unmap = [length](char* address) { ::munmap(address, length); };
  const std::unique_ptr<char, decltype(unmap)> buffer(static_cast<char*>(memory), unmap);

  const int flags = ::fcntl(descriptor, F_GETFL);
  if (flags == -1 || ::fcntl(descriptor, F_SETFL, flags | O_DIRECT) != 0) return kRefused;
  const std::uint64_t fetched = bytes_from_devices();
  const ssize_t count =
      uninterrupted([&] { return ::pread(descriptor, buffer.get(), length, static_cast<off_t>(offset - before)); });
  const int error = errno;
  if (::fcntl(descriptor, F_SETFL, flags) != 0) return last_error();
  if (count < 0 && error != EINVAL) return file_error(error);
  if (count < 0 || bytes_from_devices() - fetched < static_cast<std::uint64_t>(count)) return kRefused;

  const auto got = static_cast<std::size_t>(count);
  const std::size_t wanted = std::min(got - std::min(got, before), into.size());
  std::copy_n(buffer.get() + before, wanted, into.data());
  return std::optional(wanted);
}
#endif

class PosixFile final : public File {
 public:
  explicit PosixFile(Descriptor descriptor) : descriptor_(std::move(descriptor)) {}

  std::error_code write_at(std::uint64_t offset, std::string_view bytes) override {
    if (!fits(offset, bytes.size())) return file_error(EFBIG);
    while (!bytes.empty()) {
      const ssize_t written = uninterrupted([&] {
        return ::pwrite(descriptor_.get(), bytes.data(), bytes_of_call(bytes.size()), static_cast<off_t>(offset));
      });
      if (written < 0) return last_error();
      if (written == 0) return errc::io_error;  // POSIX forbids this; a retry could loop forever
      bytes.remove_prefix(static_cast<std::size_t>(written));
      offset += static_cast<std::uint64_t>(written);
    }
    return {};
  }

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (!fits(offset, into.size())) return file_error(EOVERFLOW);
    std::size_t done = 0;
    while (done < into.size()) {
      const auto rest = into.subspan(done, bytes_of_call(into.size() - done));
      const ssize_t count = uninterrupted(
          [&] { return ::pread(descriptor_.get(), rest.data(), rest.size(), static_cast<off_t>(offset + done)); });
      if (count < 0) return last_error();
      if (count == 0) break;
      done += static_cast<std::size_t>(count);
    }
    return done;
  }

  Result<std::uint64_t> size() override {
    struct stat status {};
    if (::fstat(descriptor_.get(), &status) != 0) return last_error();
    return static_cast<std::uint64_t>(status.st_size);
  }

  std::error_code truncate(std::uint64_t size) override {
    if (!fits(size, 0)) return file_error(EFBIG);
    const auto before = this->size();
    if (!before) return before.error();
    if (size > *before) {
      if (const auto error = reserve(*before, size - *before)) {
        static_cast<void>(resize(*before));  // after an error, a part may have been reserved
        return error;
      }
    }
    return resize(size);
  }

  std::error_code sync() override { return sync_data(descriptor_.get()); }

  bool is_removed() override {
#ifdef STATX_NLINK
    // After a query of its timestamps, Linux updates the inode with the next write.
    struct statx links {};
    if (::statx(descriptor_.get(), "", AT_EMPTY_PATH, STATX_NLINK, &links) == 0 &&
        (links.stx_mask & STATX_NLINK) != 0) {
      return links.stx_nlink == 0;
    }
#endif
    struct stat status {};
    if (::fstat(descriptor_.get(), &status) != 0) return errno == ESTALE || errno == ENOENT;  // network file systems
    return status.st_nlink == 0;
  }

  void forget_cache([[maybe_unused]] std::uint64_t offset, [[maybe_unused]] std::uint64_t bytes) override {
#if defined(POSIX_FADV_DONTNEED)
    if (bytes == 0 || !fits(offset, bytes)) return;
    // The system keeps a page that the range covers only in part. The last one may be the end of a log, which the next
    // write needs.
    const std::uint64_t before = offset % page_bytes();
    static_cast<void>(::posix_fadvise(descriptor_.get(), static_cast<off_t>(offset - before),
                                      static_cast<off_t>(before + bytes), POSIX_FADV_DONTNEED));
#endif
  }

  Result<std::size_t> read_from_device(std::uint64_t offset, std::span<char> into) override {
    constexpr std::size_t kPieceBytes = 1u << 20;  // bounds the second buffer
    if (!fits(offset, into.size())) return file_error(EOVERFLOW);
    std::size_t done = 0;
    while (done < into.size()) {
      const auto count = read_piece(offset + done, into.subspan(done, std::min(kPieceBytes, into.size() - done)));
      if (!count) return count.error();
      if (*count == 0) break;
      done += *count;
    }
    return done;
  }

 private:
  Result<std::size_t> read_piece(std::uint64_t offset, std::span<char> into) {
#if defined(__linux__)
    const auto direct = read_directly(descriptor_.get(), offset, into);
    if (!direct) return direct.error();
    if (*direct) return **direct;
#endif
    // Linux keeps a folio that the range covers only in part. The largest one has the size of a huge page.
    const std::uint64_t folio = page_bytes() * (page_bytes() / sizeof(std::uint64_t));
    const std::uint64_t before = offset % folio;
    forget_cache(offset - before, (before + into.size() + folio - 1) / folio * folio);
    return read_at(offset, into);
  }

  std::error_code resize(std::uint64_t size) {
    const int result = uninterrupted([&] { return ::ftruncate(descriptor_.get(), static_cast<off_t>(size)); });
    return result == 0 ? std::error_code{} : last_error();
  }

  /// Reserves space on the device, in one piece if possible.
  std::error_code reserve(std::uint64_t offset, std::uint64_t length) {
#if defined(__linux__)
    const int result = uninterrupted(
        [&] { return ::fallocate(descriptor_.get(), 0, static_cast<off_t>(offset), static_cast<off_t>(length)); });
    if (result == 0) return {};
    if (errno != EOPNOTSUPP) return last_error();
#endif
    constexpr std::uint64_t kPieceBytes = 1u << 20;
    const std::string zeros(static_cast<std::size_t>(std::min(length, kPieceBytes)), '\0');
    for (std::uint64_t done = 0; done < length; done += zeros.size()) {
      const std::string_view piece{zeros.data(), static_cast<std::size_t>(std::min(length - done, kPieceBytes))};
      if (const auto error = write_at(offset + done, piece)) return error;
    }
    return {};
  }

  Descriptor descriptor_;
};

class PosixLock final : public FileLock {
 public:
  PosixLock(Descriptor& descriptor, std::string path) : path_(std::move(path)), locked_(descriptor.get()) {
    descriptor.release();
  }

  /// An unused lock counts as lost, so that a storage writes nothing when it closes: a child may use the folder by now.
  bool is_lost() override {
    errno = 0;
    // These two errors say nothing about the file.
    return locked_.is_unused || (!locked_.is_at(path_) && errno != ENOMEM && errno != EACCES);
  }

 private:
  std::string path_;
  LockedDescriptor locked_;
};

int flags_of(OpenMode mode) {
  switch (mode) {
    case OpenMode::read:
      return O_RDONLY;
    case OpenMode::write:
      return O_RDWR;
    case OpenMode::create:
      return O_RDWR | O_CREAT | O_EXCL;
    case OpenMode::create_or_truncate:
      return O_RDWR | O_CREAT | O_TRUNC;
  }
  return O_RDONLY;
}

bool is_directory(const std::string& path) {
  struct stat status {};
  return ::stat(path.c_str(), &status) == 0 && S_ISDIR(status.st_mode);
}

Result<std::uint64_t> free_bytes_of_volume(const std::string& path) {
#if defined(__APPLE__) || defined(__FreeBSD__)
  // statvfs() cuts the counts to 32 bits on macOS. On FreeBSD it loses the sign of a count that is below root's
  // reserve.
  struct statfs volume {};
  if (::statfs(path.c_str(), &volume) != 0) return last_error();
  const std::uint64_t free = volume.f_bavail > 0 ? static_cast<std::uint64_t>(volume.f_bavail) * volume.f_bsize : 0;
#else
  struct statvfs volume {};
  if (::statvfs(path.c_str(), &volume) != 0) return last_error();
  const std::uint64_t free = std::uint64_t{volume.f_bavail} * volume.f_frsize;
#endif
  if (volume.f_blocks == 0) return std::make_error_code(std::errc::not_supported);  // ramfs, some FUSE systems
  return free;
}

/// Returns the size of the blocks of a file system that overwrites them in place, or else 0.
///
/// st_blksize would not do: XFS can report the width of a stripe there.
std::uint64_t block_bytes_of_volume(const std::string& path) {
  // Larger numbers are the transfer size of a network file system, or the record size of one that copies on write.
  constexpr std::uint64_t kBlockBytesMax = 64u << 10;
#if defined(__APPLE__) || defined(__FreeBSD__)
  struct statfs volume {};
  if (::statfs(path.c_str(), &volume) != 0) return 0;
  const auto bytes = static_cast<std::uint64_t>(volume.f_iosize);  // f_bsize is only a fragment of a block of UFS
#else
  struct statvfs volume {};
  if (::statvfs(path.c_str(), &volume) != 0) return 0;
  const std::uint64_t bytes = volume.f_frsize;
#endif
  return bytes <= kBlockBytesMax ? bytes : 0;
}

class PosixFileSystem final : public FileSystem {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    Descriptor descriptor = open_file(path, flags_of(mode));
    if (!descriptor.valid()) return last_error();
    struct stat status {};
    if (::fstat(descriptor.get(), &status) != 0) return last_error();
    if (S_ISDIR(status.st_mode)) return file_error(EISDIR);
    if (!S_ISREG(status.st_mode)) return file_error(EINVAL);  // pipes and devices have no offsets
    return std::make_unique<PosixFile>(std::move(descriptor));
  }

  Result<bool> exists(const std::string& path) override {
    struct stat status {};
    if (::lstat(path.c_str(), &status) == 0) return true;
    if (errno == ENOENT || errno == ENOTDIR) return false;
    return last_error();
  }

  std::error_code rename(const std::string& from, const std::string& to) override {
    return ::rename(from.c_str(), to.c_str()) == 0 ? std::error_code{} : last_error();
  }

  std::error_code remove(const std::string& path) override {
    calls_after_removal_ = kCallsAfterRemoval;
    if (::unlink(path.c_str()) == 0 || errno == ENOENT) return {};
    return last_error();
  }

  void remove_empty_directory(const std::string& path) override { static_cast<void>(::rmdir(path.c_str())); }

  std::error_code create_directories(const std::string& path) override {
    std::string trimmed = path;
    while (trimmed.size() > 1 && trimmed.back() == '/') trimmed.pop_back();
    if (trimmed.empty()) return file_error(ENOENT);
    return make_directory(trimmed);
  }

  Result<std::vector<std::string>> list(const std::string& path) override;

  std::error_code sync_directory(const std::string& path) override { return sync_directory_at(path); }

  Result<std::uint64_t> free_bytes(const std::string& path) override {
    const auto free = free_bytes_of_volume(path);
    if (!free) return free.error();
    const bool has_freed = calls_after_removal_ > 0 && calls_after_removal_-- > 0;
    return std::min(*free, room_in_btrfs_quota(path, has_freed).value_or(*free));
  }

  bool lacks_inodes(const std::string& path) override {
    struct statvfs volume {};
    return ::statvfs(path.c_str(), &volume) == 0 && volume.f_files != 0 && volume.f_favail == 0;
  }

  /// Some file systems know only that a page is dirty, and not which of its blocks.
  std::uint64_t block_bytes(const std::string& path) override {
    return std::max<std::uint64_t>(block_bytes_of_volume(path), page_bytes());
  }

  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override {
    Descriptor descriptor = open_file(path, O_RDWR | O_CREAT);
    if (!descriptor.valid()) return last_error();
    if (uninterrupted([&] { return ::flock(descriptor.get(), LOCK_EX | LOCK_NB); }) != 0) {
      return errno == EWOULDBLOCK ? make_error_code(errc::locked) : last_error();
    }
    std::unique_ptr<FileLock> held = std::make_unique<PosixLock>(descriptor, path);
    // If the file was removed or replaced after we opened it, others can lock the new file.
    if (held->is_lost()) return errc::locked;
    return held;
  }

 private:
  /// Creates `path` and its missing parents. Makes each one durable before it creates the next.
  static std::error_code make_directory(const std::string& path) {
    const std::string parent = parent_of(path);
    if (is_directory(path)) {
      // A crash may have prevented the sync after an earlier mkdir. We did not create `path` if we may not read the
      // parent, or if its file system is read-only or cannot sync, as squashfs.
      const auto error = sync_directory_at(parent);
      const bool is_foreign = error == std::errc::permission_denied || error == std::errc::read_only_file_system ||
                              error == std::errc::invalid_argument;
      return is_foreign ? std::error_code{} : error;
    }
    if (!is_directory(parent)) {
      if (const auto error = make_directory(parent)) return error;
    }
    if (::mkdir(path.c_str(), kDirectoryMode) != 0) {
      if (errno != EEXIST) return last_error();
      if (!is_directory(path)) return file_error(ENOTDIR);
    } else if (::geteuid() == 0) {
      inherit_owner(open_file(path, O_RDONLY | O_DIRECTORY), path);
    }
    return sync_directory_at(parent);
  }

  /// A file that is still open frees its space later than its name.
  static constexpr int kCallsAfterRemoval = 2;
  std::atomic<int> calls_after_removal_{0};  // of free_bytes(), which are still to come
};

/// Returns true for a regular file. Some file systems do not store the type in the directory.
bool is_regular(DIR* directory, const dirent& entry) {
  if (entry.d_type != DT_UNKNOWN) return entry.d_type == DT_REG;
  struct stat status {};
  return ::fstatat(::dirfd(directory), entry.d_name, &status, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(status.st_mode);
}

Result<std::vector<std::string>> PosixFileSystem::list(const std::string& path) {
  struct Close {
    void operator()(DIR* directory) const { ::closedir(directory); }
  };
  const std::unique_ptr<DIR, Close> directory(::opendir(path.c_str()));
  if (!directory) return last_error();
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* entry = ::readdir(directory.get())) {
    if (is_regular(directory.get(), *entry)) names.emplace_back(entry->d_name);
    errno = 0;
  }
  if (errno != 0) return last_error();
  std::sort(names.begin(), names.end());
  return names;
}

}  // namespace

std::shared_ptr<FileSystem> system_files() {
  return std::make_shared<PosixFileSystem>();
}

std::error_code check_folder_access(const std::string& path) {
  if (::access(path.c_str(), R_OK | W_OK | X_OK) == 0 || errno == ENOENT) return {};
  return {errno, std::generic_category()};
}

}  // namespace libraft::platform
