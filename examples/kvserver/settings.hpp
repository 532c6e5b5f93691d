// Settings: reads single environment variables as people type them.
#pragma once

#include "config.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvserver {

/// A function that reads a value leaves it as it is if the variable is not set. After a mistake, it returns false, and
/// sentence() names the variable, the problem and the remedy.
class Settings {
 public:
  explicit Settings(const Environment& environment) : environment_(environment) {}

  [[nodiscard]] std::optional<std::string> literal(const char* name) const { return environment_(name); }
  /// Returns the value without white space and quotes around it. An empty variable counts as not set.
  [[nodiscard]] std::optional<std::string> text(const char* name) const;
  /// Also replaces "~/" at the beginning, as a shell does.
  [[nodiscard]] std::optional<std::string> path(const char* name) const;
  /// `what` is the noun for the message, such as "port".
  bool number(const char* name, std::uint64_t most, std::string_view what, std::uint64_t& value);
  /// Sets `chosen` to the position of the value, which may have any letter case.
  bool choice(const char* name, const std::vector<std::string_view>& values, std::size_t& chosen);
  /// Takes 1, true, yes or on, and their opposites.
  bool flag(const char* name, bool& is_set);

  bool fail(std::string sentence);
  [[nodiscard]] const std::string& sentence() const { return sentence_; }

 private:
  const Environment& environment_;
  std::string sentence_;
};

}  // namespace kvserver
