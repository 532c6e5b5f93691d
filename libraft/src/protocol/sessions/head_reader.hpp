// HeadReader: reads the head of a command. Each node does that for each command, so it is leaner than codec::Reader.
#pragma once

#include "base/to_size.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace libraft::protocol {

/// Accepts the same bytes as codec::Reader. After an error, the results are arbitrary.
struct HeadReader {
  std::string_view rest;
  bool has_failed = false;

  std::string_view bytes(std::uint64_t count) {
    has_failed = has_failed || count > rest.size();
    const std::string_view part = rest.substr(0, base::to_size(count));
    rest.remove_prefix(part.size());
    return part;
  }
  std::uint64_t varint() {
    if (rest.empty() || static_cast<std::uint8_t>(rest.front()) >= 0x80) return long_varint();
    const auto value = static_cast<std::uint8_t>(rest.front());
    rest.remove_prefix(1);
    return value;
  }
  std::uint64_t long_varint() {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < rest.size() && i < 10; ++i) {
      const auto part = static_cast<std::uint8_t>(rest[i]);
      value |= std::uint64_t{part & 0x7fu} << (7 * i);
      if (part >= 0x80) continue;
      if ((part == 0 && i > 0) || (part > 1 && i == 9)) break;  // not the shortest form, or above 64 bits
      rest.remove_prefix(i + 1);
      return value;
    }
    has_failed = true;
    return 0;
  }
};

}  // namespace libraft::protocol
