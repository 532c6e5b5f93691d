// Base64 with the standard alphabet and padding (RFC 4648, section 4).
#pragma once

#include <libraft/export.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace libraft::http {

[[nodiscard]] LIBRAFT_EXPORT std::string base64_encode(std::string_view bytes);

/// Decodes the output of base64_encode(). Returns nullopt for any other text, for example with spaces or without
/// padding.
[[nodiscard]] LIBRAFT_EXPORT std::optional<std::string> base64_decode(std::string_view text);

}  // namespace libraft::http
