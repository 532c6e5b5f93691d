// ChunkedBody: decodes the chunked transfer coding (RFC 9112, section 7.1).
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace libraft::http {

/// Works in place, on the bytes of one request as they arrive. It accepts only CRLF as the end of a line, because a
/// proxy that reads a line differently would see another request in the body.
class ChunkedBody {
 public:
  enum class State {
    incomplete,
    complete,
    malformed,
    too_large,  ///< the body, or the extensions and trailers together
  };

  ChunkedBody(std::size_t body_bytes_max, std::size_t extra_bytes_max)
      : body_bytes_max_(body_bytes_max), extra_bytes_left_(extra_bytes_max) {}

  /// `bytes` has the size() bytes decoded so far, followed by those that are not decoded. Returns the number of bytes
  /// that it has in the same layout afterwards. Bytes behind a complete body belong to the next request.
  [[nodiscard]] std::size_t decode(std::span<char> bytes);

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] std::size_t size() const { return size_; }
  /// The bytes of the current chunk that have not arrived.
  [[nodiscard]] std::size_t chunk_bytes_left() const { return chunk_left_; }

 private:
  enum class Line { size, end_of_chunk, trailer };

  [[nodiscard]] State take_line(std::string_view line);
  [[nodiscard]] State take_size(std::string_view line);
  [[nodiscard]] State charge(std::size_t extra_bytes);

  const std::size_t body_bytes_max_;
  std::size_t extra_bytes_left_;
  State state_ = State::incomplete;
  Line next_line_ = Line::size;
  std::size_t size_ = 0;
  std::size_t chunk_left_ = 0;
};

}  // namespace libraft::http
