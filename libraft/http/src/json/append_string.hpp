// Writes a single JSON string, for texts that are too large to be held by a Writer.
#pragma once

#include <libraft/export.hpp>

#include <string>
#include <string_view>

namespace libraft::http::json {

/// Appends `utf8` as a JSON string with quotes. Returns false and appends nothing if it is not valid UTF-8.
[[nodiscard]] LIBRAFT_EXPORT bool append_string(std::string& out, std::string_view utf8);

}  // namespace libraft::http::json
