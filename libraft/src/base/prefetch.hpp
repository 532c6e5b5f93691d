// prefetch: begins to load an object into the cache of the processor.
#pragma once

#include <cstddef>

namespace libraft::base {

/// The loads overlap, while code that meets cold data waits for one line after the other.
template <class Object>
void prefetch(const Object& object) {
  constexpr std::size_t kLineBytes = 64;
  const auto* const bytes = static_cast<const char*>(static_cast<const void*>(&object));
  for (std::size_t at = 0; at < sizeof object; at += kLineBytes) __builtin_prefetch(bytes + at);
}

}  // namespace libraft::base
