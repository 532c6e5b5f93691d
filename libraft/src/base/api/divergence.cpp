#include <libraft/divergence.hpp>

#include "base/digest.hpp"

namespace libraft {

std::string to_string(const Divergence& divergence) {
  const std::string last = std::to_string(divergence.last.value);
  const bool is_single = divergence.first == divergence.last;
  const std::string range =
      is_single ? "entry " + last : "entries " + std::to_string(divergence.first.value) + " to " + last;
  const std::string others = divergence.is_outvoted ? "the majority" : "other members, and no majority agrees";
  if (divergence.is_of_state) return "its state after " + range + " differs from that of " + others;
  return is_single ? "its reply to " + range + " differs from that of " + others
                   : "its replies to " + range + " differ from those of " + others;
}

std::uint64_t stable_hash(std::string_view bytes, std::uint64_t seed) {
  return base::digest64(bytes, seed);
}

}  // namespace libraft
