// Converts between the paths of libraft, which are UTF-8 on Windows too, and those of std::filesystem.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

namespace libraft::platform {

[[nodiscard]] inline std::filesystem::path path_of(std::string_view text) {
#if defined(_WIN32)
  return std::u8string(text.begin(), text.end());
#else
  return text;
#endif
}

/// The result has forward slashes.
[[nodiscard]] inline std::string text_of(const std::filesystem::path& path) {
#if defined(_WIN32)
  const std::u8string text = path.generic_u8string();
  return {text.begin(), text.end()};
#else
  return path.string();
#endif
}

}  // namespace libraft::platform
