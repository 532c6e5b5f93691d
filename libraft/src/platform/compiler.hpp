// What differs between compilers.
#pragma once

#include <cstddef>
#include <string_view>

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
  __asm__ volatile("");  // g++ drops the call of a function that only prefetches
#endif
}

/// `begin` and `end` lie in one object. The processor loads these lines side by side, instead of one at each first use.
inline void prefetch_between(const void* begin, const void* end) {
  constexpr std::ptrdiff_t kLineBytes = 64;
  const auto* const first = static_cast<const char*>(begin);
  for (std::ptrdiff_t at = 0; at < static_cast<const char*>(end) - first; at += kLineBytes) prefetch(first + at);
  prefetch(end);
}
template <class T>
void prefetch_whole(const T& object) {
  prefetch_between(&object, &object + 1);
}
template <class Vector>
void prefetch_all(const Vector& elements) {
  if (!elements.empty()) prefetch_between(elements.data(), elements.data() + elements.size());
}

/// Returns the name of an enumerator of a scoped enumeration. The signature of this function ends with it.
template <auto kValue>
constexpr auto enumerator_name() {
#if defined(__GNUC__) || defined(__clang__)
  const std::string_view signature = __PRETTY_FUNCTION__;
  const std::size_t end = signature.rfind(']');
#else
  const std::string_view signature = __FUNCSIG__;
  const std::size_t end = signature.rfind('>');
#endif
  const std::size_t begin = signature.rfind(':') + 1;
  return signature.substr(begin, end - begin);
}

}  // namespace libraft::platform
