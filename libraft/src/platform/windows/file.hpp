// An open file and a lock on Windows.
#pragma once

#include "platform/windows/win32.hpp"

#include <libraft/file_system.hpp>

#include <memory>
#include <string>

namespace libraft::platform {

[[nodiscard]] std::unique_ptr<File> file_of(Handle handle, OpenMode mode);

/// Locks the file of `handle`, which has the name `path`. Returns errc::locked if somebody else holds the lock.
[[nodiscard]] Result<std::unique_ptr<FileLock>> lock_of(Handle handle, const std::wstring& path);

}  // namespace libraft::platform
