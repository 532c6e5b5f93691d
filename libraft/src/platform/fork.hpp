// What a child of fork() inherits. It has the objects and the descriptors of its parent, but none of the threads.
#pragma once

#include <libraft/export.hpp>

namespace libraft::platform {

/// Returns a number that differs between a process and each child that it forks after the first call.
[[nodiscard]] LIBRAFT_EXPORT unsigned fork_count();

/// Tells an object whether it was made before a fork() that has led to this process. Its destructor must then leave it
/// as it is, because it would wait for threads that do not exist.
class ForkGuard {
 public:
  [[nodiscard]] bool is_inherited() const { return forks_ != fork_count(); }

 private:
  unsigned forks_ = fork_count();
};

#if !defined(_WIN32)
/// A child of fork() closes the descriptor, if it still refers to the same socket or file. This is best effort.
void close_in_forks(int descriptor);
#endif

}  // namespace libraft::platform
