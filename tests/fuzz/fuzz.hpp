// Shared by all fuzzers: the entry point for libFuzzer, and random choices from input bytes.
#pragma once

#include "checks/invariant_names.hpp"

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

/// Tests one input. Ends the process if a rule is broken. libFuzzer prescribes the name and the signature.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

namespace libraft::fuzz {

/// Returns the first inputs, which the code under test creates.
std::vector<std::string> seeds();

/// Crashes the process if the rule does not hold.
inline void require(bool holds, const char* rule) {
  if (holds) return;
  std::fprintf(stderr, "violated: %s\n", testkit::with_invariant_name(rule).c_str());
  std::abort();
}

/// Takes choices from the input. After its end, all choices are zero.
class Choices {
 public:
  Choices(const std::uint8_t* data, std::size_t size) : rest_(reinterpret_cast<const char*>(data), size) {}
  explicit Choices(std::string_view bytes) : rest_(bytes) {}

  [[nodiscard]] bool at_end() const { return rest_.empty(); }

  std::uint8_t byte() {
    if (rest_.empty()) return 0;
    const auto value = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    return value;
  }
  /// Returns a number below `bound`, from two bytes.
  std::size_t below(std::size_t bound) {
    const std::size_t high = bound > 256 ? byte() : 0u;
    return bound == 0 ? 0 : (high * 256 + byte()) % bound;
  }
  std::uint64_t number() {
    std::uint64_t value = 0;
    for (int i = 0; i < 8; ++i) value = value << 8 | byte();
    return value;
  }
  /// Returns the next `count` bytes, or fewer at the end.
  std::string_view bytes(std::size_t count) {
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  std::string_view rest() { return bytes(rest_.size()); }

 private:
  std::string_view rest_;
};

}  // namespace libraft::fuzz
