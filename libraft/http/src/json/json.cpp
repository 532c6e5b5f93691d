// Writes JSON.
#include <libraft/http/json.hpp>

#include "json/append_string.hpp"
#include "json/base64.hpp"

#include <rapidjson/prettywriter.h>
#include <rapidjson/writer.h>

#include <utility>

namespace libraft::http::json {
namespace {

/// An output stream for RapidJSON that appends to a string.
struct StringSink {
  using Ch = char;
  std::string* out;

  void Put(char c) { out->push_back(c); }
  void Flush() {}
};

}  // namespace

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

}  // namespace libraft::http::json
