// Mailbox: many threads add items, and one takes all of them at once. It limits their number and size.
#pragma once

#include "base/memory/spares.hpp"

#include <atomic>
#include <cstddef>
#include <mutex>
#include <utility>
#include <vector>

namespace libraft::base {

struct MailboxLimits {
  std::size_t items_max = 0;
  std::size_t bytes_max = 0;
};

/// Thread-safe. Keeps the order of the items of each thread. Items are created and used without the lock.
template <class T>
class Mailbox {
 public:
  explicit Mailbox(MailboxLimits limits) : limits_(limits) {}

  /// Adds `item`, which counts as `bytes`. Returns false if the mailbox is full; `item` does not change then.
  [[nodiscard]] bool put(T& item, std::size_t bytes) {
    const std::lock_guard lock(mutex_);
    if (!has_room(bytes)) return false;
    borrow(items_).push_back(std::move(item));
    bytes_ += bytes;
    has_items_.store(true, std::memory_order_relaxed);
    return true;
  }

  /// Adds `item` even if the mailbox is full.
  void put_always(T&& item) {
    const std::lock_guard lock(mutex_);
    borrow(items_).push_back(std::move(item));
    has_items_.store(true, std::memory_order_relaxed);
  }

  /// Moves all items to `into`, which must be empty. The mailbox reuses its memory. Returns the size of the items.
  std::size_t take_all(std::vector<T>& into) {
    if (!has_items_.load(std::memory_order_relaxed)) return 0;
    const std::lock_guard lock(mutex_);
    has_items_.store(false, std::memory_order_relaxed);
    items_.swap(into);
    return std::exchange(bytes_, 0);
  }

 private:
  /// An empty mailbox accepts any item. Otherwise, an item above the limit could never be added.
  [[nodiscard]] bool has_room(std::size_t bytes) const {
    if (items_.empty()) return true;
    return items_.size() < limits_.items_max && bytes_ <= limits_.bytes_max && bytes <= limits_.bytes_max - bytes_;
  }

  const MailboxLimits limits_;
  std::atomic<bool> has_items_ = false;  // changes under the lock
  std::mutex mutex_;
  std::vector<T> items_;   // by mutex_
  std::size_t bytes_ = 0;  // by mutex_
};

}  // namespace libraft::base
