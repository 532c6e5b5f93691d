// XXH3 for processors with AVX2, which hash long inputs about twice as fast. The results are the same.
#pragma once

#include <cstddef>
#include <cstdint>

namespace libraft::base::avx2 {

[[nodiscard]] std::uint64_t hash64(const void* bytes, std::size_t size, std::uint64_t seed);
/// `state` is an XXH3_state_t, for 64 or 128 bits.
void update(void* state, const void* bytes, std::size_t size);

}  // namespace libraft::base::avx2
