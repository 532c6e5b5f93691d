// Measures how far a typed word is from a known one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::base {

/// Returns the Levenshtein distance.
[[nodiscard]] inline std::size_t edit_distance(std::string_view from, std::string_view to) {
  std::vector<std::size_t> row(to.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (const char letter : from) {
    std::size_t diagonal = row[0]++;
    for (std::size_t i = 1; i < row.size(); ++i) {
      const std::size_t replaced = diagonal + (letter == to[i - 1] ? 0 : 1);
      diagonal = std::exchange(row[i], std::min({replaced, row[i] + 1, row[i - 1] + 1}));
    }
  }
  return row.back();
}

/// Returns true if a slip of the fingers can turn `known` into `typed`: at most one letter in three differs.
[[nodiscard]] inline bool is_typo_of(std::string_view typed, std::string_view known) {
  return 3 * edit_distance(typed, known) <= std::max(typed.size(), known.size());
}

}  // namespace libraft::base
