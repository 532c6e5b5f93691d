// Spares: the memory of emptied vectors, which each thread keeps for the next vectors of that type.
//
// Thousands of nodes take turns on a thread, and each needs its buffers only for a moment. Buffers that they share are
// in the cache, cost no allocation, and take no memory in an idle node.
//
// A thread keeps no more vectors than it has asked for. Otherwise those that other threads fill would pile up unused.
// It also frees one now and then. Otherwise each would grow, in the course of time, to the size of the largest burst.
#pragma once

#include "platform/compiler.hpp"

#include <cstddef>
#include <utility>
#include <vector>

namespace libraft::base {

/// Lists the Spares of all types that a thread has. They end in the reverse order of their construction.
class SparesOfThread {
 public:
  /// Call it on a thread that may not work again for long.
  static void free_all() noexcept {
    for (SparesOfThread* each = newest(); each != nullptr; each = each->older_) each->free_vectors();
  }
  SparesOfThread(const SparesOfThread&) = delete;
  SparesOfThread& operator=(const SparesOfThread&) = delete;

 protected:
  SparesOfThread() : older_(std::exchange(newest(), this)) {}
  ~SparesOfThread() { newest() = older_; }

 private:
  virtual void free_vectors() noexcept = 0;
  [[nodiscard]] static SparesOfThread*& newest() {
    thread_local SparesOfThread* value = nullptr;
    return value;
  }

  SparesOfThread* const older_;
};

template <class T>
class Spares final : public SparesOfThread {
 public:
  /// Returns null while the thread ends, and if the compiler cannot destroy the spares of a thread.
  [[nodiscard]] static Spares* of_this_thread() {
    if (!platform::kHasThreadLocalDestructors) return nullptr;
    thread_local Spares spares;
    return has_ended() ? nullptr : &spares;
  }
  ~Spares() { has_ended() = true; }

  void lend(std::vector<T>& borrower) {
    ++wanted_;
    if (vectors_.empty()) return;
    borrower.swap(vectors_.back());
    vectors_.pop_back();
    bytes_ -= bytes_of(borrower);
  }
  void keep(std::vector<T>& vector) noexcept {
    if (wanted_ == 0) return;
    --wanted_;
    if (++returns_ % kUses == 0 && !vectors_.empty()) drop(vectors_[returns_ / kUses % vectors_.size()]);
    if (bytes_ + bytes_of(vector) > kBytesMax) return;
    bytes_ += bytes_of(vectors_.emplace_back(std::move(vector)));
  }

 private:
  /// Enough for a few elements in each of a thousand nodes.
  static constexpr std::size_t kBytesMax = 2u << 20;
  /// How often a vector is used on average.
  static constexpr std::size_t kUses = 64;

  [[nodiscard]] static bool& has_ended() {
    thread_local bool value = false;
    return value;
  }
  [[nodiscard]] static std::size_t bytes_of(const std::vector<T>& vector) {
    return sizeof vector + vector.capacity() * sizeof(T);
  }
  void free_vectors() noexcept override {
    vectors_.clear();
    bytes_ = 0;
  }
  void drop(std::vector<T>& spare) noexcept {
    bytes_ -= bytes_of(spare);
    spare.swap(vectors_.back());
    vectors_.pop_back();
  }

  std::vector<std::vector<T>> vectors_;
  std::size_t bytes_ = 0;
  std::size_t wanted_ = 0;  // calls of lend() for which no vector has come back
  std::size_t returns_ = 0;
};

/// Gives `vector` spare memory if it has none, and returns it.
template <class T>
std::vector<T>& borrow(std::vector<T>& vector) {
  if (vector.capacity() != 0) return vector;
  if (Spares<T>* const spares = Spares<T>::of_this_thread()) spares->lend(vector);
  return vector;
}

/// Empties `vector`, and takes its memory away.
template <class T>
void recycle(std::vector<T>& vector) noexcept {
  if (vector.capacity() == 0) return;
  vector.clear();
  if (Spares<T>* const spares = Spares<T>::of_this_thread()) spares->keep(vector);
  vector = std::vector<T>();
}

/// Lends a `T`, and calls its clear() in the end. So the vectors in it keep their memory for the next user.
template <class T>
class Lease {
 public:
  Lease() {
    if (Spares<Slot>* const spares = Spares<Slot>::of_this_thread()) spares->lend(slot_);
    if (slot_.empty()) slot_.emplace_back();
  }
  ~Lease() {
    (**this).clear();
    if (Spares<Slot>* const spares = Spares<Slot>::of_this_thread()) spares->keep(slot_);
  }
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;

  [[nodiscard]] T& operator*() const { return slot_.front().value; }

 private:
  struct Slot {
    mutable T value;
  };

  std::vector<Slot> slot_;
};

}  // namespace libraft::base
