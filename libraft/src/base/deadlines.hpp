// Deadlines: a heap of deadlines whose owners usually finish before they are due.
#pragma once

#include "base/memory/spares.hpp"

#include <libraft/types.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

namespace libraft::base {

/// Removing each finished request from the heap would cost more than it saves. So the deadline of a finished ("dead")
/// request stays until it is due, or until half of all deadlines are dead.
template <class Key>
class Deadlines {
 public:
  void add(TimePoint at, Key key) {
    if (at == kNever) return;
    borrow(heap_).push_back({at, key});
    std::push_heap(heap_.begin(), heap_.end(), std::greater<>());
  }

  /// The next deadline, possibly of a dead key; kNever when there is none. Looking for one that is alive would cost
  /// more than a timer that finds nothing due.
  [[nodiscard]] TimePoint next() const { return heap_.empty() ? kNever : heap_.front().at; }

  /// Removes a key that is alive and due, and returns it in `key`. False if there is none.
  template <class IsAlive>
  [[nodiscard]] bool take_due(TimePoint now, const IsAlive& is_alive, Key& key) {
    while (!heap_.empty() && heap_.front().at <= now) {
      const Item due = heap_.front();
      pop();
      if (!is_alive(due.key, due.at)) continue;
      key = due.key;
      return true;
    }
    return false;
  }

  /// Removes dead keys if at most half of the keys are alive. `alive` is the number of keys that are.
  template <class IsAlive>
  void tidy(std::size_t alive, const IsAlive& is_alive) {
    constexpr std::size_t kWorthIt = 64;
    if (heap_.size() < kWorthIt || heap_.size() < 2 * alive) return;
    std::erase_if(heap_, [&](const Item& item) { return !is_alive(item.key, item.at); });
    std::make_heap(heap_.begin(), heap_.end(), std::greater<>());
  }

  /// Call it when no key is alive, so that no timer wakes an idle owner.
  void clear() { recycle(heap_); }

  [[nodiscard]] std::size_t size() const { return heap_.size(); }

 private:
  struct Item {
    TimePoint at;
    Key key;
    friend auto operator<=>(const Item&, const Item&) = default;
  };

  void pop() {
    std::pop_heap(heap_.begin(), heap_.end(), std::greater<>());
    heap_.pop_back();
  }

  std::vector<Item> heap_;
};

}  // namespace libraft::base
