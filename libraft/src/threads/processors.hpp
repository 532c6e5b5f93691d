// How many processors this process may use.
#pragma once

#include <libraft/export.hpp>

#include <cstddef>
#include <string>

namespace libraft::threads {

/// Returns those of the machine, or fewer under an affinity mask or a CPU quota. New threads inherit the mask of the
/// calling thread, so that one counts. The result is at least 1.
[[nodiscard]] LIBRAFT_EXPORT std::size_t usable_processors();

/// Returns the lowest CPU quota of the control groups of this process, rounded up to whole processors, or SIZE_MAX.
/// `root` stands before /proc and /sys.
[[nodiscard]] LIBRAFT_EXPORT std::size_t cpu_quota(const std::string& root = {});
/// Returns how many files and sockets the process may have open.
[[nodiscard]] std::size_t usable_descriptors();

}  // namespace libraft::threads
