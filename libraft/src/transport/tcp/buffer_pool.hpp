// BufferPool: memory for large frames. The allocator returns such blocks to the system, which clears them page by page
// for the next frame.
#pragma once

#include <libraft/bytes.hpp>

#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace libraft::transport {

/// Thread-safe. Invariant: the unused buffers take at most `kBytesMax`. Buffers in use may outlive the pool.
class BufferPool : public std::enable_shared_from_this<BufferPool> {
 public:
  /// The allocator keeps smaller blocks by itself.
  static constexpr std::size_t kBufferBytesMin = 64u << 10;
  /// As much as a leader has in flight with default options.
  static constexpr std::size_t kBytesMax = 16u << 20;

  /// Returns the capacity that lets a buffer for `size` bytes serve similar sizes too: at most a quarter more.
  [[nodiscard]] static std::size_t capacity_for(std::size_t size);

  /// Returns an empty buffer that was used before and has capacity_for(`size`), if there is one.
  [[nodiscard]] std::optional<std::string> take(std::size_t size);
  /// Shares `buffer`. It returns to this pool with the last copy.
  [[nodiscard]] Bytes share(std::string buffer);

 private:
  void put(std::string buffer) noexcept;

  std::mutex mutex_;
  std::deque<std::string> unused_;  // the oldest first
  std::size_t unused_bytes_ = 0;
};

}  // namespace libraft::transport
