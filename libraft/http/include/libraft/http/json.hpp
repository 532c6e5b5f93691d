// JSON from untrusted sources: a strict reader and a writer.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/namespace.hpp>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

/// Strict JSON.
///
/// The reader accepts exactly one JSON text (RFC 8259), and ignores a byte order mark before it.
/// Unlike many others, it refuses invalid UTF-8, lone surrogates,
/// repeated names in an object, deep nesting and bytes after the end.
///
/// ```cpp
/// std::string error;
/// const auto body = json::parse(text, error);
/// if (!body) return refuse(error);  // "not JSON: Missing a comma ... (byte 17)"
/// const json::Value* key = body->find("key");
///
/// json::Writer out;
/// out.begin_object().member("ok", true).member("term", 5u).end_object();
/// send(out.take().value());
/// ```
namespace libraft::http::json {

/// @addtogroup http
/// @{

struct Member;
class Value;
using Array = std::vector<Value>;    ///< the elements of an array
using Object = std::vector<Member>;  ///< the members of an object, in the order of the text; their names are unique

/// A JSON value. Use it to read a text, with parse(). The accessors return nullptr or nullopt if the value has another
/// type.
class Value {
 public:
  /// The value `null`.
  struct Null {};
  /// A number as it was written.
  struct Number {
    std::string text;  ///< the digits, such as "1.5e3"
  };

  Value() = default;
  explicit Value(bool value);         ///< makes `true` or `false`
  explicit Value(Number value);       ///< makes a number
  explicit Value(std::string value);  ///< makes a string
  explicit Value(Array value);        ///< makes an array
  explicit Value(Object value);       ///< makes an object

  /// Returns true for `null`.
  [[nodiscard]] bool is_null() const { return std::holds_alternative<Null>(data_); }
  /// Returns the value of `true` or `false`.
  [[nodiscard]] const bool* boolean() const { return std::get_if<bool>(&data_); }
  /// Returns a number.
  [[nodiscard]] const Number* number() const { return std::get_if<Number>(&data_); }
  /// Returns the value of a whole number from 0 to 2^64-1 without sign, point or exponent.
  [[nodiscard]] LIBRAFT_EXPORT std::optional<std::uint64_t> u64() const;
  /// Returns a string in UTF-8. You may move it out of the value.
  [[nodiscard]] const std::string* string() const { return std::get_if<std::string>(&data_); }
  [[nodiscard]] std::string* string() { return std::get_if<std::string>(&data_); }  ///< see above
  /// Returns the elements of an array.
  [[nodiscard]] const Array* array() const { return std::get_if<Array>(&data_); }
  [[nodiscard]] Array* array() { return std::get_if<Array>(&data_); }  ///< see above
  /// Returns the members of an object.
  [[nodiscard]] const Object* object() const { return std::get_if<Object>(&data_); }
  [[nodiscard]] Object* object() { return std::get_if<Object>(&data_); }  ///< see above
  /// Returns the value of the member `name`, or nullptr if this is not an object or has no such member.
  [[nodiscard]] LIBRAFT_EXPORT const Value* find(std::string_view name) const;
  [[nodiscard]] LIBRAFT_EXPORT Value* find(std::string_view name);  ///< see above
  /// Returns the string in the member `name`, or nullptr if there is no such member or it is not a string.
  [[nodiscard]] const std::string* find_string(std::string_view name) const {
    const Value* const member = find(name);
    return member == nullptr ? nullptr : member->string();
  }

 private:
  std::variant<Null, bool, Number, std::string, Array, Object> data_;
};

/// A member of an object.
struct Member {
  std::string name;  ///< the name
  Value value;       ///< the value
};

inline Value::Value(bool value) : data_(value) {}
inline Value::Value(Number value) : data_(std::move(value)) {}
inline Value::Value(std::string value) : data_(std::move(value)) {}
inline Value::Value(Array value) : data_(std::move(value)) {}
inline Value::Value(Object value) : data_(std::move(value)) {}

/// Limits the memory that a text can use. Each value needs about 80 bytes.
struct ReadLimits {
  std::size_t depth_max = 32;          ///< the depth of nested arrays and objects
  std::size_t values_max = 1u << 20u;  ///< the number of values in the whole text
};

/// Parses a JSON text. Returns nullopt if it is not valid; `error` then says what is wrong and where.
[[nodiscard]] LIBRAFT_EXPORT std::optional<Value> parse(std::string_view text, std::string& error,
                                                        const ReadLimits& limits = {});

/// Validates a JSON text as parse() does, but keeps only those members of the outermost object that are among `names`,
/// in any letter case. Arrays and objects below that level, and an outermost array, come back empty.
///
/// Use it for request bodies. It needs at most about three times the size of the text; parse() needs up to forty.
[[nodiscard]] LIBRAFT_EXPORT std::optional<Value> parse_members(std::string_view text,
                                                                std::initializer_list<std::string_view> names,
                                                                std::string& error, const ReadLimits& limits = {});

/// The layout of a text.
enum class Style {
  compact,  ///< one line without spaces
  pretty,   ///< one line for each member, indented by two spaces
};

/// Writes a JSON text. Use it for replies and files.
///
/// After a mistake, such as a string that is not UTF-8 or an array that is not closed, take() returns nullopt.
class LIBRAFT_EXPORT Writer {
 public:
  explicit Writer(Style style = Style::compact);  ///< begins a text
  ~Writer();
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  Writer& begin_object();              ///< begins an object; write members next
  Writer& end_object();                ///< ends an object
  Writer& begin_array();               ///< begins an array; write values next
  Writer& end_array();                 ///< ends an array
  Writer& key(std::string_view name);  ///< writes the name of a member; write its value next

  Writer& null();                         ///< writes `null`
  Writer& boolean(bool value);            ///< writes `true` or `false`
  Writer& u64(std::uint64_t value);       ///< writes a number
  Writer& string(std::string_view utf8);  ///< writes a string

  /// Writes the name and the value of a member.
  Writer& member(std::string_view name, std::string_view value) { return key(name).string(value); }
  Writer& member(std::string_view name, const char* value) { return key(name).string(value); }  ///< see above
  /// Writes the name and the value of a member.
  Writer& member(std::string_view name, std::same_as<bool> auto value) { return key(name).boolean(value); }
  /// Writes the name and the value of a member.
  template <std::unsigned_integral T>
  requires(!std::same_as<T, bool>) Writer& member(std::string_view name, T value) { return key(name).u64(value); }
  /// Writes bytes as a string if they are valid UTF-8. Otherwise writes them in base64 and adds the member
  /// `"encoding":"base64"`.
  Writer& bytes(std::string_view name, std::string_view value);

  /// Returns true if the text is complete and correct.
  [[nodiscard]] bool ok() const;
  /// Returns the text, or nullopt if it is not ok(). Do not use the writer afterwards.
  [[nodiscard]] std::optional<std::string> take();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

/// Returns true if `bytes` are valid UTF-8: no overlong forms, no surrogates, nothing above U+10FFFF (Unicode, table
/// 3-7).
[[nodiscard]] LIBRAFT_EXPORT bool is_valid_utf8(std::string_view bytes);

/// @}

}  // namespace libraft::http::json
