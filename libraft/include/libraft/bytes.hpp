// Bytes: immutable, reference-counted memory. TextOrBytes: the text or bytes that a call accepts.
#pragma once

#include <libraft/detail/one_of.hpp>

#include <concepts>
#include <cstddef>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace libraft {

/// @cond
namespace detail {

template <class Pointer, class Element = std::remove_const_t<std::remove_pointer_t<Pointer>>>
concept BytePointer = OneOf<Element, char, signed char, unsigned char, std::byte>;

/// An array of char is left out, because it is a string that ends with a null character.
template <class Range>
concept ByteRange = !std::is_convertible_v<const Range&, const char*> && requires(const Range& range) {
  { std::ranges::data(range) } -> BytePointer;
  std::ranges::size(range);
};

template <ByteRange Range>
[[nodiscard]] std::string_view view_of(const Range& bytes) {
  return {reinterpret_cast<const char*>(std::ranges::data(bytes)), std::ranges::size(bytes)};
}

}  // namespace detail
/// @endcond

/// @addtogroup common_types
/// @{

/// Immutable bytes in shared memory, such as a command or a reply.
///
/// A copy shares the memory, so a command reaches the log, the disk, the network and the state machine without being
/// copied. The memory is freed with the last copy or slice. Threads may share it, because nobody can change it.
///
/// It is a contiguous range of `char`, so it converts to `std::span<const char>`, and `std::as_bytes` can view that.
class Bytes {
 public:
  using value_type = char;             ///< for the standard library
  using iterator = const char*;        ///< for the standard library
  using const_iterator = const char*;  ///< for the standard library

  Bytes() = default;
  /// Takes over the memory of `text`.
  explicit Bytes(std::string text) : owner_(std::make_shared<const std::string>(std::move(text))), view_(*owner_) {}
  /// Copies `text`.
  explicit Bytes(std::string_view text) : Bytes(std::string(text)) {}
  /// Copies a string that ends with a null character.
  explicit Bytes(const char* text) : Bytes(std::string(text)) {}
  /// Copies a span, a vector or another contiguous range of `char`, `unsigned char` or `std::byte`.
  template <class Range>
  requires(!std::is_base_of_v<Bytes, Range> && detail::ByteRange<Range>) explicit Bytes(const Range& bytes)
      : Bytes(detail::view_of(bytes)) {}
  /// Shares `text`, which must not be null and must not change while it is shared. With a deleter of your own, the
  /// memory can return to a pool.
  [[nodiscard]] static Bytes sharing(std::shared_ptr<const std::string> text) {
    Bytes shared;
    shared.view_ = *text;
    shared.owner_ = std::move(text);
    return shared;
  }

  /// Returns the bytes. The view is valid as long as this object or a copy of it exists.
  [[nodiscard]] std::string_view view() const noexcept { return view_; }
  [[nodiscard]] std::size_t size() const noexcept { return view_.size(); }  ///< returns the number of bytes
  [[nodiscard]] bool empty() const noexcept { return view_.empty(); }       ///< returns true if there are no bytes
  [[nodiscard]] const char* data() const noexcept { return view_.data(); }  ///< returns the first byte; may be null
  [[nodiscard]] iterator begin() const noexcept { return data(); }          ///< returns an iterator to the first byte
  [[nodiscard]] iterator end() const noexcept { return data() + size(); }   ///< returns the end of the bytes
  /// Returns the byte at `position`, which must be less than size().
  [[nodiscard]] const char& operator[](std::size_t position) const { return view_[position]; }
  /// Returns the position of the first `byte` from `offset` on, or `std::string_view::npos`. By this function, fmt
  /// tells text from other ranges.
  [[nodiscard]] std::size_t find_first_of(char byte, std::size_t offset = 0) const noexcept {
    return view_.find(byte, offset);
  }

  /// Returns up to `length` bytes from `offset` on. They share this memory.
  [[nodiscard]] Bytes slice(std::size_t offset, std::size_t length) const {
    Bytes part;
    part.owner_ = owner_;
    part.view_ = offset < view_.size() ? view_.substr(offset, length) : std::string_view{};
    return part;
  }

  /// Compares the bytes.
  friend bool operator==(const Bytes& a, const Bytes& b) noexcept { return a.view_ == b.view_; }

 private:
  std::shared_ptr<const std::string> owner_;
  std::string_view view_;
};

/// The argument of calls that take a command, a query or a reply. Text and bytes of each kind convert to it, so you
/// need not name this type.
///
/// It owns its bytes, so the source may end when the call returns, also if the call is asynchronous. A command or a
/// reply shares the memory of a Bytes. All calls take over the memory of a `std::string` that you move. They copy a
/// literal, a `std::string_view`, and a span or vector of `char`, `unsigned char` or `std::byte`.
class TextOrBytes {
 public:
  // NOLINTBEGIN(google-explicit-constructor)
  TextOrBytes() = default;
  /// Takes text or bytes. An array of `char` ends at its first null character.
  template <class Source, class Plain = std::remove_cvref_t<Source>>
  requires(!std::same_as<Plain, TextOrBytes> &&
           (std::convertible_to<Source, Bytes> || std::convertible_to<Source, std::string> ||
            std::convertible_to<Source, std::string_view> || detail::ByteRange<Plain>)) TextOrBytes(Source&& source) {
    if constexpr (std::convertible_to<Source, std::string>) {
      text_ = implicitly<std::string>(std::forward<Source>(source));
    } else if constexpr (std::convertible_to<Source, Bytes>) {
      bytes_ = implicitly<Bytes>(std::forward<Source>(source));
    } else if constexpr (detail::ByteRange<Plain>) {
      text_ = detail::view_of(source);
    } else {
      text_ = implicitly<std::string_view>(std::forward<Source>(source));
    }
  }
  /// Copies `size` characters.
  TextOrBytes(const char* data, std::size_t size) : text_(data, size) {}
  /// Copies the characters from `first` up to `last`.
  template <std::input_iterator Iterator>
  TextOrBytes(Iterator first, Iterator last) : text_(first, last) {}
  /// Copies `characters`.
  TextOrBytes(std::initializer_list<char> characters) : text_(characters) {}
  // NOLINTEND(google-explicit-constructor)

  /// Moves the bytes out, without a copy.
  [[nodiscard]] Bytes to_bytes() && { return text_.empty() ? std::move(bytes_) : Bytes(std::move(text_)); }
  /// Moves the bytes out. It copies them if they came from a Bytes.
  [[nodiscard]] std::string to_string() && { return bytes_.empty() ? std::move(text_) : std::string(bytes_.view()); }

 private:
  template <class T>
  static T implicitly(std::type_identity_t<T> value) {
    return value;
  }

  // At most one of the two has bytes.
  std::string text_;
  Bytes bytes_;
};

/// @}

}  // namespace libraft
