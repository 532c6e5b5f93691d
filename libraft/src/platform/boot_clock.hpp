// A monotonic clock that also runs while the machine is suspended.
#pragma once

#include <libraft/types.hpp>

namespace libraft::platform {

[[nodiscard]] TimePoint boot_time() noexcept;

}  // namespace libraft::platform
