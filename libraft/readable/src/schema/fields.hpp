// Reads JSON objects with a known structure.
#pragma once

#include <libraft/http/json.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace libraft::http::json {

/// Reads the members of an object with a known structure. The first mistake is stored in `error`, and all later calls
/// return default values. So read all members first, and then check ok().
///
///     json::Fields fields(value, error);
///     const std::uint64_t term = fields.u64("term");
///     if (!fields.ok()) return refuse(error);  // "`term` is missing"
///
/// Errors name the member: "`entries[2].term` is not a number".
class Fields {
 public:
  /// `value` and `error` must outlive this object. `path`, such as "entries[2]", precedes the names in errors.
  Fields(const Value& value, std::string& error, std::string path = {});

  [[nodiscard]] bool ok() const { return error_->empty(); }
  [[nodiscard]] bool has(std::string_view name) const { return value_->find(name) != nullptr; }

  // The member must exist and have this type. Views and references are valid as long as the value.
  [[nodiscard]] std::uint64_t u64(std::string_view name);
  [[nodiscard]] bool boolean(std::string_view name);
  [[nodiscard]] std::string_view string(std::string_view name);
  [[nodiscard]] const Array& array(std::string_view name);
  [[nodiscard]] Fields object(std::string_view name);
  /// Reads a number of 16 hexadecimal digits.
  [[nodiscard]] std::uint64_t hex(std::string_view name);

  // The member may be absent.
  [[nodiscard]] std::uint64_t u64_or(std::string_view name, std::uint64_t otherwise);
  [[nodiscard]] bool boolean_or(std::string_view name, bool otherwise);
  [[nodiscard]] std::string_view string_or(std::string_view name, std::string_view otherwise);

  /// The fields of `elements[at]`, an element of the array `name`.
  [[nodiscard]] Fields element(std::string_view name, const Array& elements, std::size_t at);
  /// Reads the output of Writer::bytes().
  [[nodiscard]] std::string bytes(std::string_view name);

  /// Stores "`name` what" as the error, unless there already is one.
  void fail(std::string_view name, std::string_view what);

 private:
  [[nodiscard]] const Value* required(std::string_view name);

  const Value* value_;
  std::string* error_;
  std::string path_;
};

}  // namespace libraft::http::json
