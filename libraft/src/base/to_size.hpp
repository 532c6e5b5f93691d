// Offsets, sizes on disk and log indexes have 64 bits, also where std::size_t has 32.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace libraft::base {

/// A number that does not fit becomes SIZE_MAX. So it stays too large for every container, and never wraps around.
[[nodiscard]] constexpr std::size_t to_size(std::uint64_t number) {
  return static_cast<std::size_t>(std::min<std::uint64_t>(number, SIZE_MAX));
}

}  // namespace libraft::base
