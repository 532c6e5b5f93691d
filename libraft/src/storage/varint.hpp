// The varint of the binary encoding (docs/internals/formats.md), for the files of the storages.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace libraft::storage {

inline void put_varint(std::string& out, std::uint64_t number) {
  for (; number >= 0x80; number >>= 7) out.push_back(static_cast<char>(number | 0x80));
  out.push_back(static_cast<char>(number));
}

/// Removes a number from the beginning of `rest`. Returns false if it is cut off or too long.
[[nodiscard]] inline bool take_varint(std::string_view& rest, std::uint64_t& number) {
  number = 0;
  for (unsigned shift = 0; shift < 64 && !rest.empty(); shift += 7) {
    const auto byte = static_cast<unsigned char>(rest.front());
    rest.remove_prefix(1);
    number |= std::uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return true;
  }
  return false;
}

}  // namespace libraft::storage
