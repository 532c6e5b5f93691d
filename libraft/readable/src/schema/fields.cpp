#include "schema/fields.hpp"

#include "json/base64.hpp"
#include "json/hex.hpp"

#include <optional>
#include <utility>

namespace libraft::http::json {

Fields::Fields(const Value& value, std::string& error, std::string path)
    : value_(&value), error_(&error), path_(std::move(path)) {
  if (value.object() != nullptr || !ok()) return;
  *error_ = (path_.empty() ? "the JSON text" : "`" + path_ + "`") + " is not an object";
}

void Fields::fail(std::string_view name, std::string_view what) {
  if (!ok()) return;
  *error_ = "`" + path_ + (path_.empty() ? "" : ".") + std::string(name) + "` " + std::string(what);
}

const Value* Fields::required(std::string_view name) {
  const Value* found = value_->find(name);
  if (found == nullptr) fail(name, "is missing");
  return found;
}

std::uint64_t Fields::u64(std::string_view name) {
  const Value* found = required(name);
  if (found == nullptr) return 0;
  const auto value = found->u64();
  if (!value) fail(name, found->number() != nullptr ? "is not an integer from 0 to 2^64-1" : "is not a number");
  return value.value_or(0);
}

bool Fields::boolean(std::string_view name) {
  const Value* found = required(name);
  if (found == nullptr) return false;
  const bool* value = found->boolean();
  if (value == nullptr) fail(name, "is not true or false");
  return value != nullptr && *value;
}

std::string_view Fields::string(std::string_view name) {
  const Value* found = required(name);
  if (found == nullptr) return {};
  const std::string* value = found->string();
  if (value == nullptr) fail(name, "is not a string");
  return value != nullptr ? std::string_view(*value) : std::string_view{};
}

const Array& Fields::array(std::string_view name) {
  static const Array kEmpty;
  const Value* found = required(name);
  if (found == nullptr) return kEmpty;
  const Array* value = found->array();
  if (value == nullptr) fail(name, "is not an array");
  return value != nullptr ? *value : kEmpty;
}

Fields Fields::object(std::string_view name) {
  static const Value kNull;
  const Value* found = required(name);
  return {found != nullptr ? *found : kNull, *error_, path_ + (path_.empty() ? "" : ".") + std::string(name)};
}

std::uint64_t Fields::hex(std::string_view name) {
  const auto number = from_hex(string(name));
  if (!number) fail(name, "is not a number of 16 hexadecimal digits");
  return number.value_or(0);
}

std::uint64_t Fields::u64_or(std::string_view name, std::uint64_t otherwise) {
  return has(name) ? u64(name) : otherwise;
}

bool Fields::boolean_or(std::string_view name, bool otherwise) {
  return has(name) ? boolean(name) : otherwise;
}

std::string_view Fields::string_or(std::string_view name, std::string_view otherwise) {
  return has(name) ? string(name) : otherwise;
}

Fields Fields::element(std::string_view name, const Array& elements, std::size_t at) {
  return {elements.at(at), *error_,
          path_ + (path_.empty() ? "" : ".") + std::string(name) + "[" + std::to_string(at) + "]"};
}

std::string Fields::bytes(std::string_view name) {
  const std::string_view text = string(name);
  if (!has("encoding")) return std::string(text);
  if (string("encoding") != "base64") {
    fail("encoding", "is not `base64`");
    return {};
  }
  auto decoded = base64_decode(text);
  if (!decoded) fail(name, "is not base64");
  return decoded ? std::move(*decoded) : std::string{};
}

}  // namespace libraft::http::json
