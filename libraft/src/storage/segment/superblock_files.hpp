// SuperblockFiles: the two copies of the superblock.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "storage/segment/directory.hpp"
#include "storage/segment/superblock.hpp"

namespace libraft::storage {

struct FoundSuperblock {
  std::optional<Superblock> superblock;
  std::optional<Superblock> older;  ///< of an intact copy that the last update has not reached
  bool is_lost = false;             ///< the directory had a superblock, but no copy is left
  std::string problem;              ///< names the damaged or missing copies; mostly empty

  /// Returns sentences about `problem` for a start that goes on.
  [[nodiscard]] std::string remark() const;
};

/// Says what a write of the superblock needs to succeed.
enum class Purpose : std::uint8_t {
  /// A vote rests on it, so each intact copy must have its end of the log. Otherwise, damage to the newer copy would
  /// let the older one pass for the newest, and hide the vote (§3.8).
  promise,
  upkeep,  ///< one copy is enough on a full disk; needs_repair() is then true
};

/// Invariant: an update overwrites one copy after the other, and a bad copy first. So a crash or an error leaves at
/// least one intact copy, with the old superblock or the new one.
///
/// Threads: verify() may run beside the other functions.
class SuperblockFiles {
 public:
  explicit SuperblockFiles(const Directory& directory);

  /// Returns the newest intact superblock, and changes nothing.
  [[nodiscard]] Expected<FoundSuperblock> read();
  /// Opens the copies that read() found, and makes them durable. Call it before the first write().
  void resume();
  void close();

  /// Stores a superblock. After errc::no_space, the old one still counts. With Purpose::promise, either may.
  [[nodiscard]] Expected<> write(Purpose purpose, std::optional<Superblock> current,
                                 std::optional<Superblock> rebuilt = std::nullopt);
  /// Reserves the space for a superblock that has `more_bytes` more than `current`.
  [[nodiscard]] Expected<> reserve(Superblock current, std::uint64_t more_bytes);
  /// Gives up each copy whose file was deleted or cut, because it has lost its reserved space. write() restores it.
  [[nodiscard]] Expected<> check_files();
  /// Returns true if both copies have a file.
  [[nodiscard]] bool has_files() const;
  /// Returns true if a copy is missing, damaged or old. write() restores it.
  [[nodiscard]] bool needs_repair() const;
  /// Compares the copies on the device with what was written. Returns the number of bytes read.
  std::uint64_t verify();

 private:
  struct Copy {
    std::string name;
    std::string bytes;           ///< the valid contents; empty if the copy is bad
    std::unique_ptr<File> file;  ///< null if the next update must create a new file
    std::uint64_t size = 0;      ///< of `file`
  };

  [[nodiscard]] Result<std::string> load(const Copy& copy) const;
  [[nodiscard]] Expected<> explained(std::error_code error) const {
    return with_path(directory_.path("mark.*"), error);
  }
  [[nodiscard]] std::error_code open(Copy& copy) const;
  [[nodiscard]] std::error_code restore(Copy& copy);
  [[nodiscard]] std::error_code update(SuperblockFile contents);
  [[nodiscard]] static std::error_code overwrite(Copy& copy, const std::string& bytes);
  [[nodiscard]] std::error_code replace(Copy& copy, const std::string& bytes);
  [[nodiscard]] static std::error_code grow(Copy& copy, std::uint64_t bytes);

  const Directory& directory_;

  mutable std::mutex mutex_;  // guards the members below
  std::array<Copy, 2> copies_;
  std::uint64_t sequence_ = 0;  // the highest one that a file may have
  std::string newest_;          // the bytes with this sequence number
  Place end_in_each_copy_;      // no intact copy ends before it
};

}  // namespace libraft::storage
