// Writes and reads the fields of records and files. docs/internals/formats.md has their grammars.
#pragma once

#include <libraft/error.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/little_endian.hpp"
#include "base/to_size.hpp"

namespace libraft::storage {

enum class Numbers {
  fixed,   ///< eight bytes, the lowest first
  varint,  ///< as in the binary encoding
};

template <Numbers kNumbers>
class FieldWriter {
 public:
  explicit FieldWriter(std::string& out) : out_(out) {}

  /// Appends the fields. A text follows its length.
  template <class... Fields>
  void put(const Fields&... fields) {
    (add(fields), ...);
  }

 private:
  void add(std::uint64_t number) {
    if constexpr (kNumbers == Numbers::fixed) {
      out_.resize(out_.size() + 8);
      base::put_number(out_.data() + out_.size() - 8, number);
    } else {
      for (; number >= 0x80; number >>= 7) out_.push_back(static_cast<char>(number | 0x80));
      out_.push_back(static_cast<char>(number));
    }
  }
  void add(std::string_view text) {
    add(text.size());
    out_ += text;
  }
  void add(const LogId& id) { put(id.index.value, id.term.value); }
  void add(const LogLoss& loss) { put(loss.last, loss.is_suspected); }
  void add(const Identity& of) { put(of.cluster.value, of.group.value, of.node.value, of.incarnation.value); }

  std::string& out_;
};

/// Invariant: the first error stays, and nothing is left to read after it.
template <Numbers kNumbers>
class FieldReader {
 public:
  explicit FieldReader(std::string_view data) : rest_(data) {}

  [[nodiscard]] bool is_valid() const { return !error_; }
  [[nodiscard]] std::error_code error() const { return error_; }
  [[nodiscard]] bool is_at_end() const { return rest_.empty(); }
  [[nodiscard]] std::string_view rest() const { return rest_; }

  std::uint64_t number() {
    if constexpr (kNumbers == Numbers::fixed) {
      const std::string_view bytes = take(8);
      return base::get_number(bytes, 0, bytes.size());
    }
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<unsigned char>(rest_.front());
      rest_.remove_prefix(1);
      value |= std::uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) return value;
    }
    fail();
    return 0;
  }
  std::string_view text() { return take(number()); }
  LogId id() { return {LogIndex{number()}, Term{number()}}; }
  LogLoss loss() { return {id(), number() != 0}; }
  Identity identity() { return {{number()}, {number()}, {number()}, {number()}}; }

  /// Reads the length of a list, and calls `read_item` for each item until an error occurs.
  template <class ReadItem>
  void list(ReadItem read_item) {
    for (std::uint64_t count = number(); count > 0 && is_valid(); --count) read_item();
  }
  void fail(std::error_code error = errc::corrupt_data) {
    if (!error_) error_ = error;
    rest_ = {};
  }

 private:
  std::string_view take(std::uint64_t bytes) {
    if (bytes <= rest_.size())
      return std::exchange(rest_, rest_.substr(base::to_size(bytes))).substr(0, base::to_size(bytes));
    fail();
    return {};
  }

  std::string_view rest_;
  std::error_code error_;
};

using FixedWriter = FieldWriter<Numbers::fixed>;
using FixedReader = FieldReader<Numbers::fixed>;
using VarintWriter = FieldWriter<Numbers::varint>;
using VarintReader = FieldReader<Numbers::varint>;

/// Returns the fields with fixed numbers.
template <class... Fields>
[[nodiscard]] std::string fixed_fields(const Fields&... fields) {
  std::string bytes;
  FixedWriter(bytes).put(fields...);
  return bytes;
}

}  // namespace libraft::storage
