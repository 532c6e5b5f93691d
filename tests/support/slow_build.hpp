// Tells how much work a large test does: less in debug builds and with sanitizers, more in the full run.
#pragma once

#include <cstdlib>

namespace libraft::test {

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
constexpr bool kIsSlowBuild = true;
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer) || !defined(NDEBUG)
constexpr bool kIsSlowBuild = true;
#else
constexpr bool kIsSlowBuild = false;
#endif
#elif !defined(NDEBUG)
constexpr bool kIsSlowBuild = true;
#else
constexpr bool kIsSlowBuild = false;
#endif

/// True in `scripts/test.sh --full`, in which the longest searches go further.
inline bool is_full_run() {
  const char* const value = std::getenv("LIBRAFT_FULL_RUN");
  return value != nullptr && *value != '\0';
}

/// A long search takes each of its cases in the full run, and otherwise one in this many.
inline unsigned search_stride() {
  return is_full_run() ? 1 : 7;
}

/// True if a long test runs only a sample of its cases: in a slow build, except in the full run.
inline bool is_sampled() {
  return kIsSlowBuild && !is_full_run();
}

}  // namespace libraft::test
