#include "allocations.hpp"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <new>

namespace libraft::bench {
namespace {

std::atomic<bool> is_counting = false;
std::atomic<std::uint64_t> allocation_count = 0;

}  // namespace

void count_allocations() {
  is_counting = true;
}

std::uint64_t allocations() {
  return allocation_count;
}

}  // namespace libraft::bench

// A sanitizer has its own operators, and counts nothing here.
#ifndef LIBRAFT_SANITIZED

// The other forms of the operators call these. Inlined, they would seem not to match.
[[gnu::noinline]] void* operator new(std::size_t size) {
  using namespace libraft::bench;
  if (is_counting.load(std::memory_order_relaxed)) allocation_count.fetch_add(1, std::memory_order_relaxed);
  void* const memory = std::malloc(std::max<std::size_t>(size, 1));
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}

[[gnu::noinline]] void operator delete(void* memory) noexcept {
  std::free(memory);
}

[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept {
  std::free(memory);
}

#endif
