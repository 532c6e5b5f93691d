// Mailbox: the queue that passes work between threads. Many threads put items, and one taker gets all of them at once.
#pragma once

#include "base/memory/spares.hpp"
#include "base/runtime.hpp"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <utility>
#include <vector>

namespace libraft::base {

struct MailboxLimits {
  std::size_t items_max = SIZE_MAX;
  std::size_t bytes_max = SIZE_MAX;
};

/// The first item begins a turn of the taker, and only the thread that has put it wakes the taker. So any number of
/// items cost one wake-up, and that thread may also run the turn itself.
///
/// Invariant: the taker has a turn while items wait. Thread-safe. Keeps the order of the items of each thread.
template <class Item>
class Mailbox {
 public:
  struct Receipt {
    bool is_accepted = false;  ///< if not, the item has not changed
    bool begins_turn = false;

    explicit operator bool() const { return is_accepted; }
  };

  /// The thread that begins a turn must wake the taker.
  explicit Mailbox(MailboxLimits limits = {}) : limits_(limits) {}
  /// Posts `job`, which calls take(), for each turn. It does so under the lock, and thus never after close(). So
  /// completions can share the mailbox, although they may run after the taker is gone.
  Mailbox(Runtime& runtime, Job& job) : runtime_(&runtime), job_(&job) {}

  /// Ignores the limits, and fails only after close().
  Receipt put(Item&& item) {
    const std::lock_guard lock(mutex_);
    return add(item, 0);
  }
  /// Also fails if the mailbox is full. An empty one accepts any item, or one above the limit could never pass.
  [[nodiscard]] Receipt try_put(Item& item, std::size_t bytes) {
    const std::lock_guard lock(mutex_);
    const bool fits =
        items_.size() < limits_.items_max && bytes_ <= limits_.bytes_max && bytes <= limits_.bytes_max - bytes_;
    return fits || items_.empty() ? add(item, bytes) : Receipt{};
  }
  /// Like put() and close(), with no item in between.
  Receipt put_last(Item&& item) {
    const std::lock_guard lock(mutex_);
    const Receipt receipt = add(item, 0);
    is_closed_ = true;
    return receipt;
  }
  /// The items that wait are still taken.
  void close() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }

  /// Moves all items to `into`, which must be empty, and ends the turn. The memory of `into` serves the next items.
  /// Returns the bytes that try_put() has counted. For a taker on a lane, whose turns cannot overlap.
  std::size_t take(std::vector<Item>& into) {
    if (!has_items_.load(std::memory_order_relaxed)) return 0;
    const std::lock_guard lock(mutex_);
    // A host has such mailboxes for its whole life, so they do not keep the memory of a burst.
    if (job_ != nullptr && into.capacity() > kOversized * items_.size() + kKept) into = std::vector<Item>();
    has_turn_ = false;
    return hand_over(into);
  }
  /// Like take(), but the turn lasts until end_turn().
  void take_within_turn(std::vector<Item>& into) {
    const std::lock_guard lock(mutex_);
    hand_over(into);
  }
  /// Returns false, and lets the turn go on, if items wait.
  [[nodiscard]] bool end_turn() {
    const std::lock_guard lock(mutex_);
    has_turn_ = !items_.empty();
    return !has_turn_;
  }
  /// Returns `wait(lock, is_idle)`, which waits on a condition variable. The taker notifies that after end_turn().
  template <class Wait>
  auto wait_idle(const Wait& wait) {
    std::unique_lock lock(mutex_);
    return wait(lock, [this] { return !has_turn_; });
  }

 private:
  static constexpr std::size_t kKept = 128;
  static constexpr std::size_t kOversized = 64;

  // Call these with the lock.
  Receipt add(Item& item, std::size_t bytes) {
    if (is_closed_) return {};
    borrow(items_).push_back(std::move(item));
    bytes_ += bytes;
    has_items_.store(true, std::memory_order_relaxed);
    const bool begins_turn = !std::exchange(has_turn_, true);
    if (begins_turn && job_ != nullptr) runtime_->post(*job_);
    return {true, begins_turn};
  }
  std::size_t hand_over(std::vector<Item>& into) {
    has_items_.store(false, std::memory_order_relaxed);
    items_.swap(into);
    return std::exchange(bytes_, 0);
  }

  const MailboxLimits limits_ = {};
  Runtime* const runtime_ = nullptr;
  Job* const job_ = nullptr;
  std::atomic<bool> has_items_ = false;  // changes under the lock

  // By mutex_.
  bool has_turn_ = false;
  bool is_closed_ = false;
  std::mutex mutex_;
  std::vector<Item> items_;
  std::size_t bytes_ = 0;
};

}  // namespace libraft::base
