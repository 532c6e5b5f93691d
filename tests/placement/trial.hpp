// A trial: an operator changes the placement at random while faults strike and clients work. Then all faults end, and
// each operation must complete.
#pragma once

#include <cstdint>
#include <string>

namespace placement_test {

/// Returns the first violation of an invariant, or an empty text. The seed decides everything.
[[nodiscard]] std::string run_trial(std::uint64_t seed, bool traces);

}  // namespace placement_test
