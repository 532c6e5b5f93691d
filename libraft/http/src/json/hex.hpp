// 64-bit numbers as text. Many tools read JSON numbers as floating point and would round them.
#pragma once

#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace libraft::http {

inline constexpr std::size_t kHexDigits = 16;

/// Returns 16 lower-case hexadecimal digits.
[[nodiscard]] LIBRAFT_EXPORT std::string to_hex(std::uint64_t number);
/// Reads the output of to_hex(). Returns nullopt for any other text.
[[nodiscard]] LIBRAFT_EXPORT std::optional<std::uint64_t> from_hex(std::string_view text);

}  // namespace libraft::http
