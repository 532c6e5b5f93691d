// prefetch: begins to load an object into the cache of the processor.
#pragma once

#include <cstddef>

namespace libraft::base {

/// The loads overlap, while code that meets cold data waits for one line after the other.
inline void prefetch(const void* address, std::size_t size) {
  constexpr std::size_t kLineBytes = 64;
  for (std::size_t at = 0; at < size; at += kLineBytes) __builtin_prefetch(static_cast<const char*>(address) + at);
}

template <class Object>
void prefetch(const Object& object) {
  prefetch(&object, sizeof object);
}

}  // namespace libraft::base
