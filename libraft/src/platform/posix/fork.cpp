#include "platform/fork.hpp"

#include <pthread.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <mutex>
#include <utility>
#include <vector>

namespace libraft::platform {
namespace {

/// Returns zeros for a descriptor that is not open.
std::pair<std::uint64_t, std::uint64_t> inode_of(int descriptor) {
  struct stat now {};
  if (::fstat(descriptor, &now) != 0) return {};
  return {now.st_dev, now.st_ino};
}

/// Nobody takes a socket off the list: a number that was closed and used again has another inode. A file system reuses
/// its inodes, so a lock is listed only while the library owns its descriptor.
struct Inheritance {
  /// Calls only functions that are async-signal-safe.
  void enter_child() {
    ++forks;
    for (std::size_t descriptor = 0; descriptor < kept.size(); ++descriptor) {
      const int number = static_cast<int>(descriptor);
      if (kept[descriptor].second != 0 && kept[descriptor] == inode_of(number)) ::close(number);
    }
    kept.clear();
    for (LockedDescriptor* const lock : locks) {
      if (!lock->is_unused && lock->inode == inode_of(lock->number)) ::close(std::exchange(lock->number, -1));
    }
    mutex.unlock();
  }

  unsigned forks = 0;  // changes only while a process has one thread
  std::mutex mutex;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> kept;  // the sockets, by descriptor
  std::vector<LockedDescriptor*> locks;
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

void close_in_forks(int socket) {
  if (socket < 0) return;
  Inheritance& state = inheritance();
  const auto at = static_cast<std::size_t>(socket);
  const std::lock_guard lock(state.mutex);
  if (state.kept.size() <= at) state.kept.resize(at + 1);
  state.kept[at] = inode_of(socket);
}

void set_lock_unused(const std::string& path, bool is_unused) {
  const std::lock_guard guard(inheritance().mutex);
  for (LockedDescriptor* const lock : inheritance().locks) {
    if (lock->is_at(path)) lock->is_unused = is_unused;
  }
}

LockedDescriptor::LockedDescriptor(int locked) : number(locked), inode(inode_of(locked)) {
  const std::lock_guard guard(inheritance().mutex);
  inheritance().locks.push_back(this);
}

/// Closing would not release the lock while a child that has only just begun has its copy.
LockedDescriptor::~LockedDescriptor() {
  const std::lock_guard guard(inheritance().mutex);
  std::erase(inheritance().locks, this);
  if (inode != inode_of(number)) return;
  if (!is_unused) ::flock(number, LOCK_UN);
  ::close(number);
}

bool LockedDescriptor::is_at(const std::string& path) const {
  struct stat held {};
  struct stat named {};
  return ::fstat(number, &held) == 0 && ::lstat(path.c_str(), &named) == 0 && held.st_dev == named.st_dev &&
         held.st_ino == named.st_ino;
}

}  // namespace libraft::platform
