// The CPU quota of control groups.
#pragma once

#include <cstddef>
#include <string>

namespace libraft::platform {

/// Returns the lowest CPU quota of the control groups of this process, rounded up to whole processors, or SIZE_MAX.
/// `root` stands before /proc and /sys.
[[nodiscard]] std::size_t cpu_quota(const std::string& root = {});

}  // namespace libraft::platform
