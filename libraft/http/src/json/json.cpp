#include <libraft/http/json.hpp>

#include "json/append_string.hpp"
#include "json/base64.hpp"

#include <rapidjson/error/en.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/prettywriter.h>
#include <rapidjson/reader.h>
#include <rapidjson/writer.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace libraft::readable::json {
namespace {

/// Builds the tree from the events of the RapidJSON reader. To stop the reader, it sets `error_` and returns false.
class Builder {
 public:
  explicit Builder(const ReadLimits& limits) : limits_(limits) {}

  bool Null() { return add(Value{}); }
  bool Bool(bool value) { return add(Value(value)); }
  bool RawNumber(const char* text, rapidjson::SizeType length, bool) {
    return add(Value(Value::Number{std::string(text, length)}));
  }
  bool String(const char* text, rapidjson::SizeType length, bool) {
    return check_text({text, length}) && add(Value(std::string(text, length)));
  }
  bool Key(const char* text, rapidjson::SizeType length, bool) {
    open_.back().key.assign(text, length);
    return check_text({text, length});
  }
  bool StartObject() { return open(Value(Object{})); }
  bool StartArray() { return open(Value(Array{})); }
  bool EndObject(rapidjson::SizeType) {
    if (const std::string* name = duplicate_name(*open_.back().value.object())) {
      return fail("duplicate member `" + *name + "`");
    }
    return close();
  }
  bool EndArray(rapidjson::SizeType) { return close(); }

  // RapidJSON requires these functions but calls only RawNumber().
  bool Int(int) { return fail("unexpected number"); }
  bool Uint(unsigned) { return fail("unexpected number"); }
  bool Int64(std::int64_t) { return fail("unexpected number"); }
  bool Uint64(std::uint64_t) { return fail("unexpected number"); }
  bool Double(double) { return fail("unexpected number"); }

  [[nodiscard]] const std::string& error() const { return error_; }
  [[nodiscard]] Value take() { return std::move(root_); }

 private:
  struct Container {
    Value value;
    std::string key;  ///< the name of the next member
  };

  bool fail(std::string why) {
    error_ = std::move(why);
    return false;
  }

  /// Finds lone low surrogates such as "\\udc00", which RapidJSON accepts.
  bool check_text(std::string_view text) { return is_valid_utf8(text) || fail("a string is not valid Unicode"); }

  bool count() { return ++values_ <= limits_.values_max || fail("too many values"); }

  bool open(Value container) {
    if (open_.size() >= limits_.depth_max) return fail("nested too deeply");
    if (!count()) return false;
    open_.push_back({std::move(container), {}});
    return true;
  }

  bool close() {
    Value closed = std::move(open_.back().value);
    open_.pop_back();
    place(std::move(closed));
    return true;
  }

  bool add(Value value) {
    if (!count()) return false;
    place(std::move(value));
    return true;
  }

  void place(Value value) {
    if (open_.empty()) {
      root_ = std::move(value);
    } else if (Array* array = open_.back().value.array()) {
      array->push_back(std::move(value));
    } else if (Object* object = open_.back().value.object()) {
      object->push_back({std::move(open_.back().key), std::move(value)});
    }
  }

  /// Sorts the names, so that an object with many members does not take quadratic time.
  static const std::string* duplicate_name(const Object& object) {
    std::vector<const std::string*> names;
    names.reserve(object.size());
    for (const Member& member : object) names.push_back(&member.name);
    std::sort(names.begin(), names.end(), [](const auto* a, const auto* b) { return *a < *b; });
    const auto same =
        std::adjacent_find(names.begin(), names.end(), [](const auto* a, const auto* b) { return *a == *b; });
    return same == names.end() ? nullptr : *same;
  }

  ReadLimits limits_;
  std::vector<Container> open_;
  std::size_t values_ = 0;
  Value root_;
  std::string error_;
};

std::string at_byte(std::string_view what, std::size_t offset) {
  return "not JSON: " + std::string(what) + " (byte " + std::to_string(offset) + ")";
}

/// An output stream for RapidJSON that appends to a string.
struct StringSink {
  using Ch = char;
  std::string* out;

  void Put(char c) { out->push_back(c); }
  void Flush() {}
};

}  // namespace

// --- Value ---------------------------------------------------------------------------------------------------------

std::optional<std::uint64_t> Value::u64() const {
  const Number* digits = number();
  if (digits == nullptr) return std::nullopt;
  std::uint64_t value = 0;
  const char* const end = digits->text.data() + digits->text.size();
  const auto [stopped, failure] = std::from_chars(digits->text.data(), end, value);
  if (failure != std::errc{} || stopped != end) return std::nullopt;
  return value;
}

const Value* Value::find(std::string_view name) const {
  const Object* members = object();
  if (members == nullptr) return nullptr;
  const auto found =
      std::find_if(members->begin(), members->end(), [name](const Member& member) { return member.name == name; });
  return found == members->end() ? nullptr : &found->value;
}

Value* Value::find(std::string_view name) {
  return const_cast<Value*>(std::as_const(*this).find(name));
}

// --- Reading -------------------------------------------------------------------------------------------------------

std::optional<Value> parse(std::string_view text, std::string& error, const ReadLimits& limits) {
  error.clear();
  if (text.size() > UINT32_MAX) {  // RapidJSON asserts that a string is shorter
    error = at_byte("too long", UINT32_MAX);
    return std::nullopt;
  }
  // Parses iteratively, so that nesting cannot exhaust the stack. Reads numbers as strings, because RapidJSON's
  // conversion to double has an integer overflow.
  constexpr unsigned kFlags =
      rapidjson::kParseIterativeFlag | rapidjson::kParseValidateEncodingFlag | rapidjson::kParseNumbersAsStringsFlag;
  rapidjson::MemoryStream stream(text.data(), text.size());
  rapidjson::Reader reader;
  Builder builder(limits);
  const rapidjson::ParseResult result = reader.Parse<kFlags>(stream, builder);
  if (!builder.error().empty()) {
    error = at_byte(builder.error(), result.Offset());
    return std::nullopt;
  }
  if (result.IsError()) {
    error = at_byte(rapidjson::GetParseError_En(result.Code()), result.Offset());
    return std::nullopt;
  }
  // The reader stops at a NUL.
  if (stream.Tell() != text.size()) {
    error = at_byte("there are bytes after the end", stream.Tell());
    return std::nullopt;
  }
  return builder.take();
}

// --- Writing -------------------------------------------------------------------------------------------------------

struct Writer::Impl {
  explicit Impl(Style style) {
    if (style == Style::pretty) {
      pretty.emplace(sink);
      pretty->SetIndent(' ', 2);
    } else {
      compact.emplace(sink);
    }
  }

  /// A value must stand alone, in an array or after a key. Otherwise an assertion of RapidJSON would end the process.
  bool may_place_value() const { return open.empty() ? !done : open.back() == 'a' || has_key; }

  template <class Action>
  void value(Action action) {
    if (!right || !may_place_value()) {
      right = false;
      return;
    }
    right = pretty ? action(*pretty) : action(*compact);
    has_key = false;
    done = open.empty();
  }

  template <class Action>
  void begin(char kind, Action action) {
    value(action);
    if (!right) return;
    open.push_back(kind);
    done = false;
  }

  template <class Action>
  void end(char kind, Action action) {
    if (!right || has_key || open.empty() || open.back() != kind) {
      right = false;
      return;
    }
    right = pretty ? action(*pretty) : action(*compact);
    open.pop_back();
    done = open.empty();
  }

  std::string text;
  StringSink sink{&text};
  std::optional<rapidjson::Writer<StringSink>> compact;
  std::optional<rapidjson::PrettyWriter<StringSink>> pretty;
  std::string open;  ///< 'o' for each open object, 'a' for each open array
  bool has_key = false;
  bool done = false;
  bool right = true;  // false after the first mistake
};

Writer::Writer(Style style) : impl_(std::make_unique<Impl>(style)) {}
Writer::~Writer() = default;

Writer& Writer::begin_object() {
  impl_->begin('o', [](auto& out) { return out.StartObject(); });
  return *this;
}

Writer& Writer::end_object() {
  impl_->end('o', [](auto& out) { return out.EndObject(); });
  return *this;
}

Writer& Writer::begin_array() {
  impl_->begin('a', [](auto& out) { return out.StartArray(); });
  return *this;
}

Writer& Writer::end_array() {
  impl_->end('a', [](auto& out) { return out.EndArray(); });
  return *this;
}

Writer& Writer::key(std::string_view name) {
  Impl& to = *impl_;
  to.right = to.right && !to.open.empty() && to.open.back() == 'o' && !to.has_key && is_valid_utf8(name);
  if (!to.right) return *this;
  const auto length = static_cast<rapidjson::SizeType>(name.size());
  to.right = to.pretty ? to.pretty->Key(name.data(), length) : to.compact->Key(name.data(), length);
  to.has_key = true;
  return *this;
}

Writer& Writer::null() {
  impl_->value([](auto& out) { return out.Null(); });
  return *this;
}

Writer& Writer::boolean(bool value) {
  impl_->value([value](auto& out) { return out.Bool(value); });
  return *this;
}

Writer& Writer::u64(std::uint64_t value) {
  impl_->value([value](auto& out) { return out.Uint64(value); });
  return *this;
}

Writer& Writer::string(std::string_view utf8) {
  // RapidJSON would notice an invalid string only after it has written a part of it.
  const bool writable = utf8.size() <= UINT32_MAX && is_valid_utf8(utf8);
  impl_->value([utf8, writable](auto& out) {
    return writable && out.String(utf8.data(), static_cast<rapidjson::SizeType>(utf8.size()));
  });
  return *this;
}

Writer& Writer::bytes(std::string_view name, std::string_view value) {
  if (is_valid_utf8(value)) return member(name, value);
  return member(name, base64_encode(value)).member("encoding", "base64");
}

bool Writer::ok() const {
  return impl_->right && impl_->done;
}

std::optional<std::string> Writer::take() {
  if (!ok()) return std::nullopt;
  impl_->right = false;
  return std::move(impl_->text);
}

bool append_string(std::string& out, std::string_view utf8) {
  if (utf8.size() > UINT32_MAX || !is_valid_utf8(utf8)) return false;
  StringSink sink{&out};
  rapidjson::Writer<StringSink> writer(sink);
  return writer.String(utf8.data(), static_cast<rapidjson::SizeType>(utf8.size()));
}

}  // namespace libraft::readable::json
