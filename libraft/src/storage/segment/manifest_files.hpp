// MarkFiles: the two copies of the mark.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <array>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "storage/segment/manifest.hpp"

namespace libraft::wal {

inline constexpr std::string_view kMarkPrefix = "mark.";

struct FoundMark {
  std::optional<Mark> mark;
  bool is_lost = false;  ///< the folder had a mark, but no copy is left
  std::string problem;   ///< names the damaged or missing copies; mostly empty
};

/// Invariant: an update overwrites one copy after the other, and a bad copy first. So a crash or an error leaves at
/// least one intact copy, with the old mark or the new one.
///
/// Threads: verify() may run beside the other functions.
class MarkFiles {
 public:
  MarkFiles(FileSystem& files, const std::string& folder);

  /// Returns the newest intact mark, and changes nothing. After an error, `why` names the file.
  [[nodiscard]] Result<FoundMark> read(std::string& why);
  /// Opens the copies that read() found, and makes them durable. Call it before the first write().
  void resume();
  void close();

  /// Stores a mark. After errc::no_space, the old one still counts. If only the second copy finds no space, it
  /// succeeds, and needs_repair() is true.
  [[nodiscard]] std::error_code write(std::optional<Mark> current, std::optional<Mark> rebuilt = std::nullopt);
  /// Reserves the space for a mark that has `more_bytes` more than `current`.
  [[nodiscard]] std::error_code reserve(Mark current, std::uint64_t more_bytes);
  /// Returns true if a copy is missing, damaged or old. write() restores it.
  [[nodiscard]] bool needs_repair() const;
  /// Compares the copies on the device with what was written. Returns the number of bytes read.
  std::uint64_t verify();

 private:
  struct Copy {
    std::string path;
    std::string bytes;           ///< the valid contents; empty if the copy is bad
    std::unique_ptr<File> file;  ///< null if the next update must create a new file
    std::uint64_t size = 0;      ///< of `file`
  };

  [[nodiscard]] Result<std::string> load(const std::string& path, bool from_device);
  [[nodiscard]] Result<bool> has_segment_from(std::uint64_t number);
  [[nodiscard]] std::error_code update(MarkFile contents);
  [[nodiscard]] static std::error_code overwrite(Copy& copy, const std::string& bytes);
  [[nodiscard]] std::error_code replace(Copy& copy, const std::string& bytes);
  [[nodiscard]] static std::error_code grow(Copy& copy, std::uint64_t bytes);

  FileSystem& files_;
  const std::string folder_;

  mutable std::mutex mutex_;  // guards the members below
  std::array<Copy, 2> copies_;
  std::uint64_t sequence_ = 0;  // the highest one that a file may have
  std::string newest_;          // the bytes with this sequence number
};

}  // namespace libraft::wal
