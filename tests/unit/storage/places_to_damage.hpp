// Chooses the bytes of a file that a test damages one by one.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

namespace libraft::test {

/// Returns each `step`th position. Padding and filler make up most of a segment, so of the positions deep inside a long
/// run of equal bytes, it returns only a few.
inline std::vector<std::size_t> places_to_damage(std::string_view bytes, std::size_t step = 1) {
  constexpr std::size_t kMargin = 64;
  constexpr std::size_t kStepsInRun = 61;
  std::vector<std::size_t> places;
  for (std::size_t at = 0; at < bytes.size(); at += step) {
    const bool is_in_run =
        at >= kMargin && bytes.substr(at - kMargin, 2 * kMargin).find_first_not_of(bytes[at]) == std::string_view::npos;
    if (!is_in_run || at / step % kStepsInRun == 0) places.push_back(at);
  }
  return places;
}

}  // namespace libraft::test
