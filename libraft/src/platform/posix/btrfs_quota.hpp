// The quota of a btrfs subvolume, which statvfs(3) does not show.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace libraft::platform {

/// Returns the bytes that the quota of the subvolume of `directory` leaves. Returns nullopt for another file system,
/// without a quota, or if the system does not show it: that needs Linux 5.9 and /sys.
///
/// btrfs counts freed space only with its next commit, which may be 30 s away. If `has_freed` and more than half of
/// the quota seems to be in use, this function commits first.
[[nodiscard]] std::optional<std::uint64_t> room_in_btrfs_quota(const std::string& directory, bool has_freed);

}  // namespace libraft::platform
