// Sessions: names the commands that a router submits to one group, so that any replica recognizes a repeat (§6.3).
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace libraft::routing {

/// A replica keeps 64 gaps in the sequence numbers of a session. So a session takes no further command while its oldest
/// open one is 64 numbers behind, and another session begins.
class Sessions {
 public:
  struct Name {
    std::size_t session = 0;
    std::uint64_t sequence = 0;
    std::uint32_t window = 0;  ///< see protocol::Stamp
    bool was_idle = false;     ///< end() has reported the session
  };
  /// A session without open commands.
  struct Idle {
    std::uint64_t sequence = 0;
    std::size_t kept_bytes = 0;  ///< of the replies that no command has acknowledged
  };

  /// A new session continues after the sequence number `used`.
  [[nodiscard]] Name begin(std::uint64_t used = 0) {
    for (std::size_t tried = 0; tried < windows_.size() && windows_[current_].is_full(); ++tried) {
      current_ = (current_ + 1) % windows_.size();
    }
    if (windows_.empty() || windows_[current_].is_full()) {
      windows_.push_back({.last = used});
      current_ = windows_.size() - 1;
    }
    Window& window = windows_[current_];
    window.open = window.open << 1 | 1;
    window.kept_bytes = 0;
    const auto span = static_cast<std::uint32_t>(64 - std::countl_zero(window.open));
    return {current_, ++window.last, span, std::exchange(window.is_reported, false)};
  }
  /// Returns the session if it is idle now, and has left replies of at least `idle_bytes_min`.
  [[nodiscard]] std::optional<Idle> end(Name name, std::size_t reply_bytes, std::size_t idle_bytes_min) {
    Window& window = windows_[name.session];
    window.open &= ~(std::uint64_t{1} << (window.last - name.sequence));
    window.kept_bytes += reply_bytes;
    window.is_reported = window.open == 0 && window.kept_bytes >= idle_bytes_min;
    return window.is_reported ? std::optional(Idle{window.last, window.kept_bytes}) : std::nullopt;
  }

  [[nodiscard]] bool are_idle() const {
    return std::all_of(windows_.begin(), windows_.end(), [](const Window& each) { return each.open == 0; });
  }
  [[nodiscard]] std::uint64_t highest_sequence() const {
    std::uint64_t highest = 0;
    for (const Window& window : windows_) highest = std::max(highest, window.last);
    return highest;
  }

 private:
  struct Window {
    std::uint64_t last = 0;  ///< the newest sequence number
    std::uint64_t open = 0;  ///< bit n stands for the number `last` - n
    std::size_t kept_bytes = 0;
    bool is_reported = false;

    [[nodiscard]] bool is_full() const { return open >> 63 != 0; }
  };

  std::vector<Window> windows_;
  std::size_t current_ = 0;
};

}  // namespace libraft::routing
