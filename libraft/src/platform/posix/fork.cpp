#include "platform/fork.hpp"

#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <mutex>
#include <vector>

namespace libraft::platform {
namespace {

/// Nobody takes a descriptor off the list. A number that was closed and used again has another inode.
struct Inheritance {
  struct Inode {
    dev_t device = 0;
    ino_t number = 0;  ///< zero for none
  };

  /// Calls only functions that are async-signal-safe.
  void enter_child() {
    ++forks;
    for (std::size_t descriptor = 0; descriptor < kept.size(); ++descriptor) {
      const Inode inode = kept[descriptor];
      struct stat now {};
      if (inode.number == 0 || ::fstat(static_cast<int>(descriptor), &now) != 0) continue;
      if (now.st_dev == inode.device && now.st_ino == inode.number) ::close(static_cast<int>(descriptor));
    }
    kept.clear();
    mutex.unlock();
  }

  unsigned forks = 0;  // changes only while a process has one thread
  std::mutex mutex;
  std::vector<Inode> kept;  // by descriptor
};

/// It is never destroyed, because the destructors of other static objects use it.
Inheritance& inheritance() {
  alignas(Inheritance) static std::array<std::byte, sizeof(Inheritance)> memory;
  static Inheritance* const state = ::new (memory.data()) Inheritance;
  [[maybe_unused]] static const int error =
      ::pthread_atfork([] { state->mutex.lock(); }, [] { state->mutex.unlock(); }, [] { state->enter_child(); });
  return *state;
}

}  // namespace

unsigned fork_count() {
  return inheritance().forks;
}

void close_in_forks(int descriptor) {
  struct stat now {};
  if (::fstat(descriptor, &now) != 0) return;
  Inheritance& state = inheritance();
  const auto at = static_cast<std::size_t>(descriptor);
  const std::lock_guard lock(state.mutex);
  if (state.kept.size() <= at) state.kept.resize(at + 1);
  state.kept[at] = {now.st_dev, now.st_ino};
}

}  // namespace libraft::platform
