// Sessions: names the commands that a router submits to one group, so that any replica recognizes a repeat (§6.3).
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace libraft::routing {

/// A replica keeps the 128 newest replies of a client, and 64 gaps in its sequence numbers. So a session takes no
/// further command while its oldest open one is 64 numbers behind, and another session begins.
class Sessions {
 public:
  struct Name {
    std::size_t session = 0;
    std::uint64_t sequence = 0;
  };

  [[nodiscard]] Name begin() {
    for (std::size_t tried = 0; tried < windows_.size() && windows_[current_].is_full(); ++tried) {
      current_ = (current_ + 1) % windows_.size();
    }
    if (windows_.empty() || windows_[current_].is_full()) {
      windows_.emplace_back();
      current_ = windows_.size() - 1;
    }
    Window& window = windows_[current_];
    window.open = window.open << 1 | 1;
    return {current_, ++window.last};
  }
  void end(Name name) {
    Window& window = windows_[name.session];
    window.open &= ~(std::uint64_t{1} << (window.last - name.sequence));
  }
  [[nodiscard]] bool is_unused() const { return windows_.empty(); }

 private:
  struct Window {
    std::uint64_t last = 0;  ///< the newest sequence number
    std::uint64_t open = 0;  ///< bit n stands for the number `last` - n

    [[nodiscard]] bool is_full() const { return open >> 63 != 0; }
  };

  std::vector<Window> windows_;
  std::size_t current_ = 0;
};

}  // namespace libraft::routing
