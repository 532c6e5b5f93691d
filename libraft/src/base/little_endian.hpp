// Numbers in files and messages of a fixed layout: the lowest byte comes first.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace libraft::base {

/// Writes the lowest `bytes` bytes of `value` to `to`. `bytes` is at most 8.
inline void put_number(char* to, std::uint64_t value, std::size_t bytes = 8) {
  if constexpr (std::endian::native == std::endian::little) {
    std::memcpy(to, &value, bytes);  // g++ does not turn the loop into one store
  } else {
    for (std::size_t i = 0; i < bytes; ++i) to[i] = static_cast<char>(value >> (8 * i));
  }
}

/// Reads `bytes` bytes of `from` at the position `at`. They must exist.
inline std::uint64_t get_number(std::string_view from, std::size_t at, std::size_t bytes = 8) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < bytes; ++i) value |= std::uint64_t{static_cast<unsigned char>(from[at + i])} << (8 * i);
  return value;
}

}  // namespace libraft::base
