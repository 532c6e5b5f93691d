// Reads JSON.
#include <libraft/http/json.hpp>
#include <libraft/http/typed_input.hpp>

#include <rapidjson/error/en.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/reader.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace libraft::http::json {
namespace {

using Names = std::initializer_list<std::string_view>;

/// The names of one object, packed, so that finding a repeated one needs little more memory than their text.
class MemberNames {
 public:
  void add(std::string_view name) {
    places_.emplace_back(static_cast<std::uint32_t>(text_.size()), static_cast<std::uint32_t>(name.size()));
    text_ += name;
  }

  /// Sorts the names, so that an object with many members does not take quadratic time.
  std::optional<std::string_view> find_repeated() {
    std::sort(places_.begin(), places_.end(), [this](Place a, Place b) { return at(a) < at(b); });
    const auto same =
        std::adjacent_find(places_.begin(), places_.end(), [this](Place a, Place b) { return at(a) == at(b); });
    return same == places_.end() ? std::nullopt : std::optional(at(*same));
  }

 private:
  using Place = std::pair<std::uint32_t, std::uint32_t>;  // the offset and the size

  [[nodiscard]] std::string_view at(Place place) const {
    return std::string_view(text_).substr(place.first, place.second);
  }

  std::string text_;
  std::vector<Place> places_;
};

/// Builds the tree from the events of the RapidJSON reader. To stop the reader, it sets `error_` and returns false.
class Builder {
 public:
  /// Without `wanted`, it keeps all values.
  Builder(const ReadLimits& limits, const Names* wanted) : limits_(limits), wanted_(wanted) {}

  bool Null() { return add(Value{}); }
  bool Bool(bool value) { return add(Value(value)); }
  bool RawNumber(const char* text, rapidjson::SizeType length, bool) {
    // RapidJSON 1.1 refuses a whole part that no double holds, and later versions do not.
    constexpr std::size_t kWholeDigitsMax = 309;
    const std::string_view digits = std::string_view(text, length).substr(text[0] == '-' ? 1 : 0);
    if (digits.substr(0, digits.find_first_of(".eE")).size() > kWholeDigitsMax) return fail("a number is too large");
    return add(keeps_next() ? Value(Value::Number{std::string(text, length)}) : Value());
  }
  bool String(const char* text, rapidjson::SizeType length, bool) {
    return check_text({text, length}) && add(keeps_next() ? Value(std::string(text, length)) : Value());
  }
  bool Key(const char* text, rapidjson::SizeType length, bool) {
    const std::string_view name(text, length);
    Container& object = open_.back();
    object.names.add(name);
    object.keeps_next = wanted_ == nullptr || (open_.size() == 1 && is_wanted(name));
    if (object.keeps_next) object.key = name;
    // Each repetition would be kept until the end of the object.
    if (wanted_ != nullptr && object.keeps_next && object.value.find(name) != nullptr) return repeated(name);
    return check_text(name);
  }
  bool StartObject() { return open(Value(Object{})); }
  bool StartArray() { return open(Value(Array{})); }
  bool EndObject(rapidjson::SizeType) {
    const auto name = open_.back().names.find_repeated();
    return name ? repeated(*name) : close();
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
    bool keeps_next = false;
    std::string key = {};  ///< the name of the next member
    MemberNames names = {};
  };

  bool fail(std::string why) {
    error_ = std::move(why);
    return false;
  }

  bool repeated(std::string_view name) { return fail("duplicate member `" + std::string(name) + "`"); }
  /// Finds lone low surrogates such as "\\udc00", which RapidJSON accepts.
  bool check_text(std::string_view text) { return is_valid_utf8(text) || fail("a string is not valid Unicode"); }
  bool count() { return ++values_ <= limits_.values_max || fail("too many values"); }
  [[nodiscard]] bool keeps_next() const { return open_.empty() || open_.back().keeps_next; }

  [[nodiscard]] bool is_wanted(std::string_view name) const {
    return std::any_of(wanted_->begin(), wanted_->end(), [name](std::string_view each) {
      return each.size() == name.size() && in_lower_case(each) == in_lower_case(name);
    });
  }

  bool open(Value container) {
    if (open_.size() >= limits_.depth_max) return fail("nested too deeply");
    if (!count()) return false;
    open_.push_back({std::move(container), wanted_ == nullptr});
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
    if (!keeps_next()) return;
    if (open_.empty()) {
      root_ = std::move(value);
    } else if (Array* array = open_.back().value.array()) {
      array->push_back(std::move(value));
    } else if (Object* object = open_.back().value.object()) {
      object->push_back({std::move(open_.back().key), std::move(value)});
    }
  }

  const ReadLimits limits_;
  const Names* const wanted_;
  std::vector<Container> open_;
  std::size_t values_ = 0;
  Value root_;
  std::string error_;
};

std::optional<Value> read_text(std::string_view text, Builder builder, std::string& error) {
  const auto refuse = [&error](std::string_view what, std::size_t offset) {
    error = "not JSON: " + std::string(what) + " (byte " + std::to_string(offset) + ")";
    return std::nullopt;
  };
  error.clear();
  if (text.size() > UINT32_MAX) return refuse("too long", UINT32_MAX);  // RapidJSON asserts that a string is shorter
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) return refuse("it is UTF-16, and not UTF-8", 0);
  // Parses iteratively, so that nesting cannot exhaust the stack. Reads numbers as strings, because RapidJSON's
  // conversion to double has an integer overflow.
  constexpr unsigned kFlags =
      rapidjson::kParseIterativeFlag | rapidjson::kParseValidateEncodingFlag | rapidjson::kParseNumbersAsStringsFlag;
  rapidjson::MemoryStream stream(text.data(), text.size());
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  while (text.starts_with(kByteOrderMark) && stream.Tell() < kByteOrderMark.size()) stream.Take();
  rapidjson::Reader reader;
  const rapidjson::ParseResult result = reader.Parse<kFlags>(stream, builder);
  if (!builder.error().empty()) return refuse(builder.error(), result.Offset());
  if (result.IsError()) return refuse(rapidjson::GetParseError_En(result.Code()), result.Offset());
  if (stream.Tell() != text.size()) return refuse("there are bytes after the end", stream.Tell());  // a NUL stops it
  return builder.take();
}

}  // namespace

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

std::optional<Value> parse(std::string_view text, std::string& error, const ReadLimits& limits) {
  return read_text(text, Builder(limits, nullptr), error);
}

std::optional<Value> parse_members(std::string_view text, Names names, std::string& error, const ReadLimits& limits) {
  return read_text(text, Builder(limits, &names), error);
}

}  // namespace libraft::http::json
