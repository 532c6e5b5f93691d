// The backups of several groups in one file. docs/internals/formats.md has the grammar.
#pragma once

#include "base/expected.hpp"

#include <libraft/backup.hpp>
#include <libraft/export.hpp>
#include <libraft/file_system.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace libraft::hosting {

/// The backup of one group within a file.
struct BackupPart {
  BackupInfo info;
  std::uint64_t offset = 0;
};

struct BackupContents {
  std::vector<BackupPart> parts;  ///< ascending by group
  bool is_set = false;            ///< false for a file with a single backup
  std::uint64_t size = 0;
};

/// Gets the number of bytes of each read.
using OnRead = std::function<void(std::uint64_t)>;

/// Returns the beginning of a file with this many backups. Each of them follows its head_of_part().
[[nodiscard]] LIBRAFT_EXPORT std::string head_of_set(std::uint64_t count);
[[nodiscard]] LIBRAFT_EXPORT std::string head_of_part(std::uint64_t size);

/// Reads a file of either kind once, in order, and compares it with its checksums. See verify_backup().
[[nodiscard]] LIBRAFT_EXPORT Expected<BackupContents> verify_backups(File& file, const OnRead& on_read = {});
/// Returns what `older` has and `newer` lacks, such as "group 7". It is empty if `newer` continues each history of it.
[[nodiscard]] LIBRAFT_EXPORT std::string lack_of_backup(const BackupContents& newer, const BackupContents& older);
/// Returns one part as a file of its own. `file` must outlive it.
[[nodiscard]] std::unique_ptr<File> open_part(File& file, const BackupPart& part, OnRead on_read = {});

}  // namespace libraft::hosting
