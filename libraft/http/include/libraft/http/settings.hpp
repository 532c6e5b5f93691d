// Settings: reads named settings, such as environment variables, as people type them.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/url.hpp>
#include <libraft/logger.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::http {

/// @addtogroup http
/// @{

/// Reads named settings, such as environment variables, and remembers the first mistake.
///
/// If a setting is not set or wrong, a function returns its `fallback`. So read all settings, and then check problem()
/// once. White space and quotes around a value make no difference, and an empty value counts as not set.
///
/// **Thread safety.** Use it from one thread at a time.
class LIBRAFT_EXPORT Settings {
 public:
  /// Returns the value of a setting, or nullopt if it is not set.
  using Source = std::function<std::optional<std::string>(const char* name)>;

  explicit Settings(Source source) : source_(std::move(source)) {}  ///< reads nothing yet

  /// Returns the value, or nullopt if it is not set.
  [[nodiscard]] std::optional<std::string> text(const char* name) const;
  /// Returns the value, with the setting HOME in place of "~" at its beginning, as a shell does.
  [[nodiscard]] std::optional<std::string> path(const char* name) const;
  /// Returns a whole number from 1 to `most`. `what` is the noun for the message, such as "number of entries".
  [[nodiscard]] std::uint64_t number(const char* name, std::uint64_t fallback, std::string_view what,
                                     std::uint64_t most);
  /// Returns a port other than 0.
  [[nodiscard]] std::uint16_t port(const char* name, std::uint16_t fallback);
  /// Returns a time from 1 ms to one hour.
  [[nodiscard]] std::chrono::milliseconds milliseconds(const char* name, std::chrono::milliseconds fallback);
  /// Returns the position of the value among `words`, which are in lower case. The value may have any letter case. The
  /// first word is the fallback.
  [[nodiscard]] std::size_t choice(const char* name, const std::vector<std::string_view>& words);
  /// Returns true for 1, true, yes and on. Returns false for their opposites, and as the fallback.
  [[nodiscard]] bool flag(const char* name);
  /// Returns the level for debug, info, warning (or warn) and error.
  [[nodiscard]] LogLevel log_level(const char* name, LogLevel fallback);
  /// Returns an IP address without brackets. Takes localhost for 127.0.0.1.
  [[nodiscard]] std::string ip_address(const char* name, const std::string& fallback);
  /// Returns the result of parse_origins(). The fallback is an empty list.
  [[nodiscard]] std::vector<NodeUrl> origins(const char* name);
  /// Returns the result of parse_typed_url() for `typed`, which is the value of the setting or an element of its list.
  [[nodiscard]] std::optional<NodeUrl> url(const char* name, std::string_view typed, std::string_view scheme);

  /// Reports a mistake that you have found. Does nothing after an earlier mistake.
  void fail(std::string sentence);
  /// Returns a sentence that names the first wrong setting and the remedy, or an empty string.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  Source source_;
  std::string problem_;
};

/// Returns a sentence for each environment variable that has one of `prefixes`, in any letter case, but is not `known`.
/// The sentence names the known variable with the nearest spelling. Empty variables do not count.
///
/// `environment` has the form of `environ`: texts such as "NAME=value", and a null pointer after the last one.
[[nodiscard]] LIBRAFT_EXPORT std::vector<std::string> unknown_variables(const char* const* environment,
                                                                        const std::vector<std::string_view>& known,
                                                                        const std::vector<std::string_view>& prefixes);
/// Does the same for the environment of this process.
[[nodiscard]] LIBRAFT_EXPORT std::vector<std::string> unknown_variables(const std::vector<std::string_view>& known,
                                                                        const std::vector<std::string_view>& prefixes);

/// @}

}  // namespace libraft::http
