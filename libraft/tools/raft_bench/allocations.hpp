// Counts the calls of operator new in this process.
#pragma once

#include <cstdint>

namespace libraft::bench {

/// Begins to count.
void count_allocations();
[[nodiscard]] std::uint64_t allocations();

}  // namespace libraft::bench
