// ByteBudget: bounds the memory that the large buffers of all connections take together.
#pragma once

#include <atomic>
#include <cstddef>
#include <utility>

namespace libraft::http {

/// Thread-safe. Invariant: the shares together stay within the maximum, unless there is only one.
class ByteBudget {
 public:
  /// Smaller buffers do not count, so that small requests are served whatever others do. With 8192 connections, they
  /// take at most 128 MiB.
  static constexpr std::size_t kFreeBytes = 16u << 10;

  /// The part of one buffer. Call one function at a time.
  class Share {
   public:
    explicit Share(ByteBudget& budget) : budget_(budget) {}
    ~Share() { release(); }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    /// Returns false and changes nothing if the budget has no room for a buffer of this size.
    [[nodiscard]] bool grow_to(std::size_t bytes) {
      if (bytes <= kFreeBytes || bytes <= bytes_) return true;
      std::size_t used = budget_.used_;
      do {
        if (used != bytes_ && used - bytes_ + bytes > budget_.bytes_max_) return false;
      } while (!budget_.used_.compare_exchange_weak(used, used - bytes_ + bytes));
      bytes_ = bytes;
      return true;
    }
    void release() {
      if (bytes_ > 0) budget_.used_ -= std::exchange(bytes_, 0);
    }

   private:
    ByteBudget& budget_;
    std::size_t bytes_ = 0;
  };

  explicit ByteBudget(std::size_t bytes_max) : bytes_max_(bytes_max) {}

 private:
  const std::size_t bytes_max_;
  std::atomic<std::size_t> used_{0};
};

}  // namespace libraft::http
