// Settings and arguments as people type them.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/url.hpp>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::http {

/// @addtogroup http
/// @{

/// Removes white space at both ends, and a pair of quotes around the whole text. Files with settings leave both.
[[nodiscard]] LIBRAFT_EXPORT std::string_view unwrapped(std::string_view text);

/// Returns the unwrapped() elements of a list, without empty ones. Each of `separators` ends an element.
[[nodiscard]] LIBRAFT_EXPORT std::vector<std::string> split_list(std::string_view list,
                                                                 std::string_view separators = ", \t\r\n");

/// Converts the letters of ASCII.
[[nodiscard]] LIBRAFT_EXPORT std::string in_lower_case(std::string_view text);

/// Returns the text as a log or a terminal can show it, on one line. Each byte of a control character or of invalid
/// UTF-8 becomes an escape such as `\x1b`. Control characters include the line separators, the directional controls and
/// the invisible characters of Unicode.
[[nodiscard]] LIBRAFT_EXPORT std::string printable(std::string_view text);

/// Returns the text as a message can show it: in quotes, shortened, and printable().
[[nodiscard]] LIBRAFT_EXPORT std::string in_quotes(std::string_view text);

/// Parses an unwrapped() URL as parse_node_url() does. Also accepts host:port, which gets `scheme`.
[[nodiscard]] LIBRAFT_EXPORT std::optional<NodeUrl> parse_typed_url(std::string_view text, std::string_view scheme,
                                                                    std::string& why);

/// Returns a phrase that says why `name` cannot be the name of a node, or an empty string if it can.
///
/// A name has 1 to 128 bytes of UTF-8 without the control characters of ASCII, and can name a folder.
[[nodiscard]] LIBRAFT_EXPORT std::string node_name_problem(std::string_view name);

/// Returns a sentence about the first character of `value` that makes it look like another text: an unusual space, an
/// invisible character, an accent that is a character of its own, or invalid UTF-8. The sentence begins with `setting`.
///
/// Use it for a text whose hash is an id, as with cluster_id_of(). Line feeds do not count.
[[nodiscard]] LIBRAFT_EXPORT std::optional<std::string> lookalike_warning(std::string_view setting,
                                                                          std::string_view value);

/// @}

}  // namespace libraft::http
