// QuotaTracker: a file system that believes a failed write more than the free space which the system reports.
//
// The system does not report every quota, such as that of a user, or of several btrfs subvolumes together. If a write
// finds no space although the system reports room for it, the tracker takes the directory for full. From then on, it
// counts the bytes that files there take and give back. To notice more room, it tries to reserve some while nothing is
// written.
#pragma once

#include "storage/forwarding_files.hpp"

#include <libraft/export.hpp>

#include <cstdint>
#include <memory>
#include <string>

namespace libraft::storage {

struct QuotaProbes {
  /// If this much more than the known room can be reserved, the system's number counts again. With 1 GiB, a log of
  /// default options seldom meets the new quota.
  std::uint64_t trusted_bytes = std::uint64_t{1} << 30;
  /// The calls of free_bytes() between two attempts. A node makes up to ten in a second, and an attempt that fails
  /// makes btrfs commit a transaction.
  unsigned pause_max = 32;
};

/// Tracks each directory that free_bytes() was called for, with its subdirectories. Thread-safe.
class LIBRAFT_EXPORT QuotaTracker final : public ForwardingFileSystem {
 public:
  /// Open files keep `below` alive.
  explicit QuotaTracker(const std::shared_ptr<FileSystem>& below, QuotaProbes probes = {});

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  std::error_code rename(const std::string& from, const std::string& to) override;
  std::error_code remove(const std::string& path) override;
  Result<std::uint64_t> free_bytes(const std::string& path) override;

 private:
  class Accounts;
  class TrackedFile;

  /// Returns the size of a file, or 0 if no quota is known or the file is missing.
  [[nodiscard]] std::uint64_t charged_bytes(const std::string& path);

  const std::shared_ptr<Accounts> accounts_;
};

}  // namespace libraft::storage
