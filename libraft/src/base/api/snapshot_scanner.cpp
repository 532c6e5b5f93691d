// SnapshotScanner. It reads each byte once and in order, because only then does the node verify the digest.
#include "base/to_size.hpp"

#include <libraft/error.hpp>
#include <libraft/snapshot_scanner.hpp>

#include <algorithm>
#include <charconv>
#include <span>

namespace libraft {
namespace {

constexpr std::uint64_t kBufferBytes = 64u << 10;
constexpr std::size_t kDigitsMax = 20;

}  // namespace

Result<std::string_view> SnapshotScanner::bytes(std::uint64_t count) {
  if (const std::error_code error = fetch(count)) return error;
  const std::string_view field = unread().substr(0, base::to_size(count));
  begin_ += field.size();
  return field;
}

Result<std::string_view> SnapshotScanner::word(char end, std::size_t bytes_max) {
  std::size_t length = unread().find(end);
  while (length == std::string_view::npos) {
    const std::size_t searched = unread().size();
    if (searched > bytes_max || searched == remaining()) return errc::corrupt_data;
    // Doubling keeps the time for a long word linear.
    if (const std::error_code error = fetch(std::min<std::uint64_t>(2 * searched + 1, remaining()))) return error;
    length = unread().find(end, searched);
  }
  if (length > bytes_max) return errc::corrupt_data;
  const std::string_view field = unread().substr(0, length);
  begin_ += length + 1;
  return field;
}

Result<std::uint64_t> SnapshotScanner::number(char end) {
  const auto digits = word(end, kDigitsMax);
  if (!digits) return digits.error();
  if (digits->size() > 1 && digits->front() == '0') return errc::corrupt_data;
  std::uint64_t value = 0;
  const char* const last = digits->data() + digits->size();
  const auto [stop, error] = std::from_chars(digits->data(), last, value);
  if (error != std::errc{} || stop != last) return errc::corrupt_data;
  return value;
}

/// Reads until the buffer has at least `count` unread bytes.
std::error_code SnapshotScanner::fetch(std::uint64_t count) {
  if (count <= unread().size()) return {};
  const std::uint64_t wanted = std::min(std::max(count, kBufferBytes), remaining());
  if (count > wanted || wanted > buffer_.max_size()) return errc::corrupt_data;
  if (begin_ != 0) std::copy(buffer_.data() + begin_, buffer_.data() + end_, buffer_.data());
  end_ -= begin_;
  begin_ = 0;
  const auto size = base::to_size(wanted);
  if (buffer_.size() < size) buffer_.resize(size);
  while (end_ < count) {
    const auto got = snapshot_->read_at(fetched_, std::span(buffer_).subspan(end_, size - end_));
    if (!got) return got.error();
    if (*got == 0) return errc::corrupt_data;
    fetched_ += *got;
    end_ += *got;
  }
  return {};
}

}  // namespace libraft
