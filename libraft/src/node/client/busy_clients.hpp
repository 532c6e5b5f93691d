// BusyClients: counts the ordered clients of a node or a router that have open calls, so that a stop can drain them.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <utility>

namespace libraft::node {

/// An ordered client holds calls back and repeats them, so its target cannot tell from its own requests when all have
/// ended. Thread-safe.
class BusyClients {
 public:
  /// Any thread may call `wake`, when the last client becomes idle during a drain.
  explicit BusyClients(std::function<void()> wake) : wake_(std::move(wake)) {}

  /// A client enters before it looks at is_draining(). So either the drain waits for its call, or it refuses the call.
  void enter() { ++count_; }
  void leave() {
    if (--count_ == 0 && is_draining_) wake_();
  }

  void begin_drain() { is_draining_ = true; }
  [[nodiscard]] bool is_draining() const { return is_draining_; }
  [[nodiscard]] bool are_idle() const { return count_ == 0; }

 private:
  const std::function<void()> wake_;
  std::atomic<std::size_t> count_ = 0;
  std::atomic<bool> is_draining_ = false;
};

}  // namespace libraft::node
