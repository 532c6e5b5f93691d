// ExtentReader: reads the entries of a group from the segments of a shared log.
#pragma once

#include <libraft/entry.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "storage/shared/journal.hpp"

namespace libraft::storage::shared {

/// Has at most one file open, until it is destroyed.
class ExtentReader {
 public:
  explicit ExtentReader(const Journal& journal) : journal_(journal) {}

  /// Returns the entries of `extent`. They are valid until the next call.
  [[nodiscard]] Expected<std::span<const EntryView>> read(GroupId group, const Extent& extent);
  /// See Storage::read(). It may run beside the writes of the log.
  [[nodiscard]] Expected<std::vector<Entry>> read(GroupId group, LogIndex first, LogIndex last, std::size_t bytes_max);
  /// Verifies the entries of a claimed group in the segments of which the start has read only the hint files.
  [[nodiscard]] Expected<> verify_skipped(GroupId group);

 private:
  [[nodiscard]] bool is_outdated(GroupId group, const Extent& extent, const LogId& last) const;
  [[nodiscard]] Result<std::vector<Extent>> locate(GroupId group, LogIndex first, LogIndex last,
                                                   std::size_t bytes_max) const;

  const Journal& journal_;
  std::unique_ptr<File> file_;
  std::uint64_t segment_ = 0;  // of file_
  std::string record_;
  Change change_;
};

}  // namespace libraft::storage::shared
