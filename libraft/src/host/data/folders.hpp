// Whole files and folders, on top of FileSystem. A folder that does not exist counts as empty.
#pragma once

#include <libraft/file_system.hpp>

#include <cstdint>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::hosting {

[[nodiscard]] Result<std::vector<std::string>> names_in(FileSystem& files, const std::string& folder);
/// Returns the size of those files that can be read.
[[nodiscard]] std::uint64_t bytes_in(FileSystem& files, const std::string& folder);
/// Removes the files durably, and then the folder unless it has others in it.
[[nodiscard]] std::error_code remove_folder(FileSystem& files, const std::string& folder);
/// Syncs the copy, but not its name. Sectors that cannot be read become zeros.
[[nodiscard]] std::error_code copy_file(FileSystem& files, const std::string& from, const std::string& to);

}  // namespace libraft::hosting
