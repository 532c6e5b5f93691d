// Descriptor: owns a file descriptor.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <utility>

namespace libraft::platform {

/// Returns how much of `bytes` one read or write may ask for. macOS refuses more than INT_MAX.
constexpr std::size_t bytes_of_call(std::size_t bytes) {
  return std::min(bytes, std::size_t{1} << 30);
}

class Descriptor {
 public:
  explicit Descriptor(int number) : number_(number) {}
  Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  // Do not retry close() after EINTR: another thread may already use the same number for its own file.
  ~Descriptor() {
    if (number_ >= 0) ::close(number_);
  }

  /// Forgets the descriptor without closing it.
  void release() { number_ = -1; }
  [[nodiscard]] int get() const { return number_; }
  [[nodiscard]] bool valid() const { return number_ >= 0; }

 private:
  int number_;
};

}  // namespace libraft::platform
