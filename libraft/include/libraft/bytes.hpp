// Bytes: immutable, reference-counted memory.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace libraft {

/// @addtogroup common_types
/// @{

/// Immutable bytes in shared memory, such as a command or a reply.
///
/// A copy shares the memory, so a command reaches the log, the disk, the network and the state machine without being
/// copied. The memory is freed with the last copy or slice. Threads may share it, because nobody can change it.
class Bytes {
 public:
  Bytes() = default;
  /// Takes over the memory of `text`.
  explicit Bytes(std::string text) : owner_(std::make_shared<const std::string>(std::move(text))), view_(*owner_) {}
  /// Copies `text`.
  explicit Bytes(std::string_view text) : Bytes(std::string(text)) {}
  /// Copies a string that ends with a null character.
  explicit Bytes(const char* text) : Bytes(std::string(text)) {}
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

/// @}

}  // namespace libraft
