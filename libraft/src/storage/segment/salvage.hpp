// Reads files with bad sectors, and keeps copies of damaged files for inspection.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace libraft::wal {

/// Opens a file to read it. Sectors that the device cannot read appear as bytes of 0xff, which are never a record.
[[nodiscard]] Result<std::unique_ptr<File>> open_damaged(FileSystem& files, const std::string& path);

struct DamagedFile {
  std::string name;          ///< without the folder
  std::uint64_t offset = 0;  ///< of the first damage
};

/// Copies the files to `damaged.REPAIR.NAME.OFFSET`, or their parts around the damage. Removes the copies of the oldest
/// repairs, so that all copies have at most `bytes_max` bytes. Best effort: no repair may fail because of it.
void keep_aside(FileSystem& files, const std::string& folder, const std::vector<DamagedFile>& damaged,
                std::uint64_t bytes_max);

}  // namespace libraft::wal
