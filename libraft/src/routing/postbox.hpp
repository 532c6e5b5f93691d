// Postbox: brings items from any thread to the protocol lane of a runtime.
#pragma once

#include "base/runtime.hpp"

#include <cstddef>
#include <mutex>
#include <utility>
#include <vector>

namespace libraft::routing {

/// Completions share it, because a node may end a request after the owner is gone.
///
/// Invariant: `job` is posted while items wait, and never after close().
template <class Item>
class Postbox {
 public:
  /// `job` calls take().
  Postbox(Runtime& runtime, Job& job) : runtime_(runtime), job_(job) {}

  /// Returns false, and leaves `item` as it is, after close().
  bool put(Item&& item) {
    const std::lock_guard lock(mutex_);
    if (is_closed_) return false;
    items_.push_back(std::move(item));
    if (items_.size() == 1) runtime_.post(job_);
    return true;
  }
  /// `into` must be empty. Its memory serves the next items, unless it is left over from a burst.
  void take(std::vector<Item>& into) {
    const std::lock_guard lock(mutex_);
    if (into.capacity() > kOversized * items_.size() + kKept) into = std::vector<Item>();
    items_.swap(into);
  }
  /// The items that wait are still taken.
  void close() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }

 private:
  static constexpr std::size_t kKept = 128;
  static constexpr std::size_t kOversized = 64;

  Runtime& runtime_;
  Job& job_;
  std::mutex mutex_;
  // By mutex_:
  std::vector<Item> items_;
  bool is_closed_ = false;
};

/// A Job that calls a member function. `kOnException` runs in the catch block if that throws.
template <class Owner, void (Owner::*kFunction)(), void (Owner::*kOnException)()>
struct MemberJob final : Job {
  explicit MemberJob(Owner& object) : owner(object) {}
  void run() noexcept override {
    try {
      (owner.*kFunction)();
    } catch (...) {
      (owner.*kOnException)();
    }
  }
  Owner& owner;
};

}  // namespace libraft::routing
