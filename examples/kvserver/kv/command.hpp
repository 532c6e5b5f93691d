// The commands that the kvserver replicates, and their encoding.
//
// The encoding is text if the key and the value are text, so that the log and the messages stay readable:
//
//     1 set <key size> <value size> <key> <value>        1 set 4 5 name luffy
//     1 delete <key size> <key>                          1 delete 4 name
//
// The first number is the version of the format. Sizes are in bytes. docs/internals/formats.md has the grammar.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

namespace kvserver {

inline constexpr std::size_t kKeyBytesMax = 1024;
inline constexpr std::size_t kValueBytesMax = 1u << 20;
/// No encoded command is longer.
inline constexpr std::size_t kCommandBytesMax = kKeyBytesMax + kValueBytesMax + 64;

/// Sets `key` to `value`. The caller owns the bytes.
struct SetCommand {
  std::string_view key;
  std::string_view value;

  friend bool operator==(const SetCommand&, const SetCommand&) = default;
};

/// Removes `key`, if it exists.
struct DeleteCommand {
  std::string_view key;

  friend bool operator==(const DeleteCommand&, const DeleteCommand&) = default;
};

using Command = std::variant<SetCommand, DeleteCommand>;

[[nodiscard]] std::string encode(const Command& command);
/// Decodes the output of encode(). Returns nullopt for other bytes. The result refers to `bytes`.
[[nodiscard]] std::optional<Command> decode(std::string_view bytes);

/// Reads a text field by field.
class FieldReader {
 public:
  explicit FieldReader(std::string_view text) : rest_(text) {}

  /// Reads up to the next `end` and skips it. Returns nullopt if there is none.
  [[nodiscard]] std::optional<std::string_view> word(char end);
  /// Reads a decimal number without leading zeros, up to `end`.
  [[nodiscard]] std::optional<std::size_t> number(char end);
  /// Reads `count` bytes. Returns nullopt if there are fewer.
  [[nodiscard]] std::optional<std::string_view> bytes(std::size_t count);
  /// Reads the sizes of a key and a value, and then both.
  [[nodiscard]] std::optional<SetCommand> pair();
  /// Skips the next character if it is `expected`. Returns false otherwise.
  [[nodiscard]] bool skip(char expected);
  [[nodiscard]] bool at_end() const { return rest_.empty(); }

 private:
  std::string_view rest_;
};

}  // namespace kvserver
