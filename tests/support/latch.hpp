// Latch: a std::latch whose waits ThreadSanitizer understands.
#pragma once

#include <latch>

namespace libraft::test {

/// The last load of a wait is inside libstdc++, which is not instrumented. So each wait repeats it here.
struct Latch : std::latch {
  using std::latch::latch;

  void wait() const {
    std::latch::wait();
    static_cast<void>(try_wait());
  }
  void arrive_and_wait() {
    count_down();
    wait();
  }
};

}  // namespace libraft::test
