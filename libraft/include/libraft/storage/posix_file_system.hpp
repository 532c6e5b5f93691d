// The FileSystem of the operating system.
#pragma once

#include <libraft/export.hpp>
#include <libraft/file_system.hpp>

#include <memory>

namespace libraft {

/// Returns the file system of the operating system, also on Windows. All storages of a process can share it.
///
/// ```cpp
/// auto files = libraft::posix_file_system();
/// MyStorage storage(*files, "/var/lib/my-service/node-1");
/// ```
///
/// - New files have the mode 0600 and new directories 0700, less the umask. Child processes do not inherit open files.
/// - It does not follow symbolic links.
/// - If the device or a quota is full, functions return `errc::no_space`. Other errors have the error number of the
///   system.
/// - `free_bytes` asks statvfs(3), and btrfs for the quota of a subvolume. If a write in that directory has failed
///   although they showed room for it, `free_bytes` counts from that failure on, until more space can be reserved.
/// - `lock` uses flock(2). On a network file system, this lock may not work between machines: keep logs on local disks.
/// - On Linux, `read_from_device` uses O_DIRECT. If the file system refuses or ignores that, it drops the cached bytes
///   instead. macOS and FreeBSD may still answer from their cache.
/// - On macOS, `sync` and `sync_directory` use F_FULLFSYNC to reach the medium.
/// - On Windows, paths are UTF-8, and new files inherit the permissions of their folder. Open files can be replaced and
///   removed there too. Names that end with ".raft-replaced" or ".raft-removed" are reserved for that.
/// @ingroup write_a_storage
[[nodiscard]] LIBRAFT_EXPORT std::shared_ptr<FileSystem> posix_file_system();

}  // namespace libraft
