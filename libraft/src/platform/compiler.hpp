// What differs between compilers.
#pragma once

namespace libraft::platform {

/// g++ for Windows frees the thread-local storage of a thread before it calls the destructors (GCC bug 83562).
#if defined(__MINGW32__) && !defined(__clang__)
inline constexpr bool kHasThreadLocalDestructors = false;
#else
inline constexpr bool kHasThreadLocalDestructors = true;
#endif

inline void prefetch([[maybe_unused]] const void* address) {
#if defined(__GNUC__)
  __builtin_prefetch(address);
#endif
}

}  // namespace libraft::platform
