#include "http/chunked_body.hpp"

#include "base/to_size.hpp"
#include "http/http_head.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <cstring>

namespace libraft::http {
namespace {

constexpr std::size_t kChunkSizeDigitsMax = 16;
/// An incomplete line is searched again after each read, so it must stay short.
constexpr std::size_t kChunkLineBytesMax = 4096;

}  // namespace

std::size_t ChunkedBody::decode(std::span<char> bytes) {
  std::string_view rest(bytes.data() + size_, bytes.size() - size_);
  while (state_ == State::incomplete && !rest.empty()) {
    if (chunk_left_ > 0) {
      const std::size_t count = std::min(chunk_left_, rest.size());
      std::memmove(bytes.data() + size_, rest.data(), count);
      size_ += count;
      chunk_left_ -= count;
      rest.remove_prefix(count);
      continue;
    }
    const std::size_t end = rest.find('\n');
    if (std::min(end, rest.size()) > kChunkLineBytesMax) state_ = State::malformed;
    if (state_ != State::incomplete || end == std::string_view::npos) break;
    const bool has_return = end > 0 && rest[end - 1] == '\r';
    state_ = has_return ? take_line(rest.substr(0, end - 1)) : State::malformed;
    rest.remove_prefix(end + 1);
  }
  if (!rest.empty()) std::memmove(bytes.data() + size_, rest.data(), rest.size());
  return size_ + rest.size();
}

ChunkedBody::State ChunkedBody::take_line(std::string_view line) {
  if (has_control_character(line)) return State::malformed;
  switch (next_line_) {
    case Line::size:
      return take_size(line);
    case Line::end_of_chunk:
      next_line_ = Line::size;
      return line.empty() ? State::incomplete : State::malformed;
    case Line::trailer:
      break;
  }
  if (line.empty()) return State::complete;
  return is_harmless_trailer(line) ? charge(line.size()) : State::malformed;
}

ChunkedBody::State ChunkedBody::take_size(std::string_view line) {
  std::string_view digits = line.substr(0, line.find(';'));
  // Blanks may stand before an extension, but not before the end of the line (RFC 9112, section 7.1.1).
  if (digits.size() < line.size()) digits = digits.substr(0, digits.find_last_not_of(" \t") + 1);
  std::uint64_t bytes = 0;
  const char* const end = digits.data() + digits.size();
  const auto [stop, error] = std::from_chars(digits.data(), end, bytes, 16);
  if (error != std::errc() || stop != end || digits.size() > kChunkSizeDigitsMax) return State::malformed;
  if (bytes > body_bytes_max_ - size_) return State::too_large;
  chunk_left_ = base::to_size(bytes);
  next_line_ = bytes == 0 ? Line::trailer : Line::end_of_chunk;
  return charge(line.size() - digits.size());
}

ChunkedBody::State ChunkedBody::charge(std::size_t extra_bytes) {
  if (extra_bytes > extra_bytes_left_) return State::too_large;
  extra_bytes_left_ -= extra_bytes;
  return State::incomplete;
}

}  // namespace libraft::http
