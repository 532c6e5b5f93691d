// Reads the primitives of the binary encoding (docs/internals/formats.md) from bytes that may be anything.
//
// After the first error, all reads return zero. So a decoder can read a whole structure and check for errors once.
// Loops must stop at an error (see failed()), because a forged count could make them long.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/codec.hpp>
#include <libraft/error.hpp>
#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace libraft::codec {

/// The version of commit 03cd840. Storages of users may still hold values in it, so it is read but never written.
inline constexpr std::uint8_t kFirstVersion = 1;

class LIBRAFT_EXPORT Reader {
 public:
  Reader(const Bytes& bytes, const CodecLimits& limits, std::string* reason)
      : bytes_(bytes), limits_(limits), reason_(reason) {}

  [[nodiscard]] const CodecLimits& limits() const { return limits_; }
  [[nodiscard]] bool failed() const { return error_ != errc{}; }
  [[nodiscard]] errc error() const { return error_; }

  /// Keeps the first error. The reason consists of `what` and the position of the byte.
  void fail(errc error, std::string_view what, std::size_t at);
  void fail(errc error, std::string_view what) { fail(error, what, at_); }

  /// A version byte and its position.
  struct Version {
    std::uint8_t value = kCodecVersion;
    std::size_t at = 0;
  };

  /// Checks the version byte and the size of the input.
  void header();
  /// The version byte that header() has read.
  [[nodiscard]] std::uint8_t version() const { return version_.value; }
  void refuse_version();
  /// Reads the version byte of an encoding within this one. Returns the version for leave_nested().
  [[nodiscard]] Version enter_nested();
  void leave_nested(Version outer) { version_ = outer; }
  /// Checks that the whole input was read.
  void finish();

  [[nodiscard]] std::uint8_t byte(std::string_view what) {
    return need(1, what) ? static_cast<std::uint8_t>(bytes_.view()[at_++]) : 0;
  }
  [[nodiscard]] bool boolean(std::string_view what);
  [[nodiscard]] std::uint64_t fixed(std::string_view what);
  [[nodiscard]] std::uint64_t varint(std::string_view what);
  /// Reads a count of elements. It is at most `count_max`, and the input must have room for `bytes_min` bytes each.
  [[nodiscard]] std::size_t count(std::string_view what, std::size_t count_max, std::size_t bytes_min);
  /// A slice of the input.
  [[nodiscard]] Bytes bytes(std::string_view what, std::size_t length_max);

  [[nodiscard]] std::size_t at() const { return at_; }

 private:
  [[nodiscard]] std::size_t left() const { return bytes_.size() - at_; }
  [[nodiscard]] bool need(std::size_t length, std::string_view what) {
    if (length > left()) fail_cut_off(what);
    return !failed();
  }
  void fail_cut_off(std::string_view what);
  void read_version();

  const Bytes& bytes_;
  const CodecLimits& limits_;
  std::string* reason_;
  std::size_t at_ = 0;
  Version version_;
  errc error_{};
};

}  // namespace libraft::codec
