// How many processors this process may use.
#pragma once

#include <libraft/export.hpp>

#include <cstddef>

namespace libraft::platform {

/// Returns those of the machine, or on Linux fewer under an affinity mask or a CPU quota. New threads inherit the mask
/// of the calling thread, so that one counts. The result is at least 1.
[[nodiscard]] LIBRAFT_EXPORT std::size_t usable_processors();

}  // namespace libraft::platform
