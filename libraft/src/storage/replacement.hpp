// Replaces the data of a node within their folder, which may be a mount point or a symbolic link and so cannot be
// renamed.
//
// The subfolder `replacement` records the progress:
//
//     draft   the new data, perhaps incomplete. A crash discards them.
//     new     the complete new data. The old files move to `old`.
//     ready   the same, after the last old file has moved. The new files move to the folder.
//     old     the old files. It finally becomes `before-recovery` in the folder.
//
// Each step renames one file or folder, so finish_replacement() can continue after a crash at any point.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <filesystem>
#include <string_view>

namespace libraft::storage {

/// Both storages lock this file.
inline constexpr std::string_view kFolderLockName = "lock";

/// Returns the folder in which the caller writes the new data.
[[nodiscard]] std::filesystem::path draft_folder(const std::filesystem::path& folder);

/// Puts the data of draft_folder() in place, and returns the subfolder that has the old data. Other files stay. No
/// storage may have one of the folders open.
[[nodiscard]] Result<std::filesystem::path> replace_data(FileSystem& files, const std::filesystem::path& folder);

/// Deletes the old data of a node whose log was empty. Files that only have the same types return to the folder.
void discard_empty_data(const std::filesystem::path& kept);

/// Completes an interrupted replace_data(), or discards a draft. Call it before a storage opens the folder. Returns the
/// subfolder that has the old data, or an empty path if nothing was replaced.
[[nodiscard]] Result<std::filesystem::path> finish_replacement(FileSystem& files, const std::filesystem::path& folder);

}  // namespace libraft::storage
