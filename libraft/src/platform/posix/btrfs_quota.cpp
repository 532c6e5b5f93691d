#include "platform/posix/btrfs_quota.hpp"

#if defined(__linux__) && __has_include(<linux/btrfs.h>)

#include <dirent.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <memory>

namespace libraft::platform {
namespace {

/// The request is an int with musl, and an unsigned long with glibc.
template <class Request>
bool control(int (*ioctl)(int, Request, ...), int file, unsigned long request, void* argument) {
  return ioctl(file, static_cast<Request>(request), argument) == 0;
}

/// Returns the folder in /sys with the numbers of the subvolume, or an empty string. Neither call needs privileges.
std::string qgroup_folder(int directory) {
  constexpr std::uint64_t kRootInode = 256;
  btrfs_ioctl_fs_info_args volume{};
  btrfs_ioctl_ino_lookup_args subvolume{};
  subvolume.objectid = kRootInode;
  if (!control(::ioctl, directory, BTRFS_IOC_FS_INFO, &volume)) return {};
  if (!control(::ioctl, directory, BTRFS_IOC_INO_LOOKUP, &subvolume)) return {};
  std::string uuid;
  for (std::size_t i = 0; i < sizeof volume.fsid; ++i) {
    uuid += fmt::format("{}{:02x}", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", volume.fsid[i]);
  }
  return fmt::format("/sys/fs/btrfs/{}/qgroups/0_{}/", uuid, subvolume.treeid);
}

struct QgroupRoom {
  std::uint64_t free = 0;
  std::uint64_t limit = 0;
};

std::optional<QgroupRoom> room_in_qgroup(const std::string& folder) {
  const auto number = [&folder](const char* name) {
    std::uint64_t value = 0;
    std::ifstream(folder + name) >> value;
    return value;
  };
  const std::uint64_t limits = number("limit_flags");
  std::optional<QgroupRoom> room;
  const auto bound_by = [&](const char* limit, const char* usage) {
    const std::uint64_t most = number(limit);
    const std::uint64_t used =
        number("rsv_data") + number("rsv_meta_pertrans") + number("rsv_meta_prealloc") + number(usage);
    const std::uint64_t free = most - std::min(most, used);
    if (most != 0 && (!room || free < room->free)) room = QgroupRoom{free, most};
  };
  if ((limits & BTRFS_QGROUP_LIMIT_MAX_RFER) != 0) bound_by("max_referenced", "referenced");
  if ((limits & BTRFS_QGROUP_LIMIT_MAX_EXCL) != 0) bound_by("max_exclusive", "exclusive");
  return room;
}

}  // namespace

std::optional<std::uint64_t> room_in_btrfs_quota(const std::string& directory, bool has_freed) {
  struct statfs volume {};
  if (::statfs(directory.c_str(), &volume) != 0) return std::nullopt;
  if (static_cast<std::uint32_t>(volume.f_type) != BTRFS_SUPER_MAGIC) return std::nullopt;
  const auto close = [](DIR* open) { ::closedir(open); };
  const std::unique_ptr<DIR, decltype(close)> opened(::opendir(directory.c_str()), close);
  const std::string folder = opened ? qgroup_folder(::dirfd(opened.get())) : std::string();
  if (folder.empty()) return std::nullopt;
  std::optional<QgroupRoom> room = room_in_qgroup(folder);
  // Not BTRFS_IOC_START_SYNC, which can block until the next regular commit.
  if (room && has_freed && room->free < room->limit / 2 && ::syncfs(::dirfd(opened.get())) == 0) {
    room = room_in_qgroup(folder);
  }
  return room ? std::optional(room->free) : std::nullopt;
}

}  // namespace libraft::platform

#else

std::optional<std::uint64_t> libraft::platform::room_in_btrfs_quota(const std::string&, bool) {
  return std::nullopt;
}

#endif
