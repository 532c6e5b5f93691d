// Lists of groups as people type them, such as "1-64, 70".
#pragma once

#include <libraft/types.hpp>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::placement {

inline constexpr std::uint64_t kGroupListMax = 1'000'000;
inline constexpr std::string_view kGroupListRule =
    "must be at most a million numbers from 1 on, alone or in ranges, such as 1-64,70, with no thousands separator and "
    "no leading zero. Write 1024 for one group, and 1,24 for two";

/// Returns the groups in ascending order, or nullopt if the text breaks that rule. Commas or white space separate.
[[nodiscard]] inline std::optional<std::vector<GroupId>> parse_group_list(std::string_view text) {
  const auto skip = [&text](std::string_view signs) {
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(signs)));
  };
  const auto take_number = [&] {
    std::uint64_t number = 0;  // stays after an error
    if (text.starts_with('0')) return number;
    const char* const end = std::from_chars(text.data(), text.data() + text.size(), number).ptr;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    skip(" \t");
    return number;
  };
  std::vector<GroupId> groups;
  for (skip(", \t\r\n"); !text.empty(); skip(", \t\r\n")) {
    const std::uint64_t first = take_number();
    std::uint64_t last = first;
    if (text.starts_with('-')) {
      text.remove_prefix(1);
      skip(" \t");
      last = take_number();
    }
    if (first == 0 || last < first || last - first >= kGroupListMax - groups.size()) return std::nullopt;
    for (std::uint64_t i = 0; i <= last - first; ++i) groups.push_back({first + i});
  }
  std::sort(groups.begin(), groups.end());
  groups.erase(std::unique(groups.begin(), groups.end()), groups.end());
  return groups;
}

/// `groups` is ascending.
[[nodiscard]] inline std::string group_list_text(const std::vector<GroupId>& groups) {
  std::string text;
  for (std::size_t first = 0, end = 1; first < groups.size(); first = end++) {
    while (end < groups.size() && groups[end].value == groups[end - 1].value + 1) ++end;
    text += (text.empty() ? "" : ",") + std::to_string(groups[first].value);
    if (end - first > 1) text += '-' + std::to_string(groups[end - 1].value);
  }
  return text;
}

}  // namespace libraft::placement
