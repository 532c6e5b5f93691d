// How the history of a group names the one that it came from (docs/decisions/0053).
//
// Configuration::founder identifies a history. After a recovery or a restore, its upper half is random, and its lower
// half is a checksum of that half, the kind of the descent and the founder of the parent. Each message carries the
// founder. So a node recognizes the children of its own history, and no clock or index orders two histories.
#pragma once

#include "base/digest.hpp"
#include "base/little_endian.hpp"

#include <libraft/types.hpp>

#include <array>
#include <cstdint>

namespace libraft::base {

enum class Descent : std::uint8_t {
  recovery = 1,  ///< replaces its parent
  restore = 2,   ///< is another cluster beside its parent
};

/// Returns the founder of a child of `parent`. It is never zero. If `random` is such a founder already, it stays.
[[nodiscard]] inline Incarnation child_of(Incarnation parent, Descent descent, Incarnation random) {
  constexpr std::uint64_t kLowerHalf = 0xffffffffu;
  const std::uint64_t upper =
      random.value >> 32 != 0 ? random.value & ~kLowerHalf : (random.value << 32) | (1ull << 63);
  std::array<char, 16> bytes{};
  put_number(bytes.data(), parent.value);
  put_number(bytes.data() + 8, upper | static_cast<std::uint64_t>(descent));
  return {upper | (digest64({bytes.data(), bytes.size()}) & kLowerHalf)};
}

[[nodiscard]] inline bool is_child(Incarnation founder, Incarnation parent, Descent descent) {
  return parent != Incarnation{} && founder == child_of(parent, descent, founder);
}

/// Returns true if the history of `founder` began with a recovery from that of `parent`.
[[nodiscard]] inline bool supersedes(Incarnation founder, Incarnation parent) {
  return is_child(founder, parent, Descent::recovery);
}

}  // namespace libraft::base
