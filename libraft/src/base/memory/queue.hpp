// Queue: first in, first out, in contiguous memory. Unlike a std::deque, it has no memory while it is empty.
#pragma once

#include "base/memory/spares.hpp"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>
#include <vector>

namespace libraft::base {

/// Each change invalidates all iterators and references.
///
/// Invariant: the elements before `first_` are moved from, and are fewer than the others or than `kDroppedMin`.
template <class T>
class Queue {
 public:
  using const_iterator = typename std::vector<T>::const_iterator;

  Queue() = default;
  Queue(const Queue& other) : items_(other.begin(), other.end()) {}
  Queue(Queue&& other) noexcept { swap(other); }
  Queue& operator=(Queue other) noexcept {
    swap(other);
    return *this;
  }
  ~Queue() = default;

  [[nodiscard]] bool empty() const { return items_.empty(); }
  [[nodiscard]] std::size_t size() const { return items_.size() - first_; }
  [[nodiscard]] auto begin() { return items_.begin() + static_cast<std::ptrdiff_t>(first_); }
  [[nodiscard]] auto begin() const { return items_.begin() + static_cast<std::ptrdiff_t>(first_); }
  [[nodiscard]] auto end() { return items_.end(); }
  [[nodiscard]] auto end() const { return items_.end(); }
  [[nodiscard]] auto rbegin() { return std::reverse_iterator(end()); }
  [[nodiscard]] auto rend() { return std::reverse_iterator(begin()); }
  [[nodiscard]] T& operator[](std::size_t position) { return items_[first_ + position]; }
  [[nodiscard]] const T& operator[](std::size_t position) const { return items_[first_ + position]; }
  [[nodiscard]] T& front() { return items_[first_]; }
  [[nodiscard]] const T& front() const { return items_[first_]; }
  [[nodiscard]] T& back() { return items_.back(); }
  [[nodiscard]] const T& back() const { return items_.back(); }

  void push_back(const T& item) { borrow(items_).push_back(item); }
  void push_back(T&& item) { borrow(items_).push_back(std::move(item)); }
  void pop_front() {
    if (size() == 1) return clear();
    [[maybe_unused]] const T dropped = std::move(items_[first_++]);
    if (first_ < kDroppedMin || first_ < size()) return;
    items_.erase(items_.begin(), begin());
    first_ = 0;
    if (items_.capacity() > kOversized * items_.size() + kDroppedMin) items_.shrink_to_fit();
  }
  void pop_back() { size() == 1 ? clear() : items_.pop_back(); }
  template <class Predicate>
  void erase_if(const Predicate& is_erased) {
    items_.erase(std::remove_if(begin(), end(), is_erased), end());
    if (items_.size() == first_) clear();
  }
  void clear() {
    recycle(items_);
    first_ = 0;
  }
  void swap(Queue& other) noexcept {
    items_.swap(other.items_);
    std::swap(first_, other.first_);
  }

  friend bool operator==(const Queue& a, const Queue& b) { return std::equal(a.begin(), a.end(), b.begin(), b.end()); }

 private:
  static constexpr std::size_t kDroppedMin = 8;
  /// A queue that never runs empty gives its memory back when it uses less than this fraction.
  static constexpr std::size_t kOversized = 256;

  std::vector<T> items_;
  std::size_t first_ = 0;
};

}  // namespace libraft::base
