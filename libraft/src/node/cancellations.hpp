// Cancellations: counts the calls that their callers have cancelled, until their holder drops them.
#pragma once

#include <libraft/detail/completion.hpp>

#include <atomic>
#include <cstddef>
#include <functional>
#include <utility>

namespace libraft::node {

/// To drop them, the holder visits all its calls. So it waits until a sixteenth of these is cancelled, and a
/// cancellation has a constant cost. Thread-safe.
class Cancellations final : public detail::CancelState::Listener {
 public:
  /// Any thread calls `wake`, which gives the holder a turn.
  explicit Cancellations(std::function<void()> wake) : wake_(std::move(wake)) {}

  /// Read it before taking the new calls of a turn, so that the holder has each call that is counted.
  [[nodiscard]] std::size_t count() const { return count_; }
  /// Returns true if the holder should now drop the `counted` ones among its `open` calls.
  [[nodiscard]] bool take(std::size_t counted, std::size_t open) {
    constexpr std::size_t kCallsPerCancelled = 16;
    if (counted * kCallsPerCancelled < open) return false;
    count_ -= counted;
    return true;
  }

 private:
  void on_cancelled() override {
    ++count_;
    wake_();
  }

  const std::function<void()> wake_;
  std::atomic<std::size_t> count_ = 0;
};

}  // namespace libraft::node
