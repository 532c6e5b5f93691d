// What a child of fork() inherits. It has the objects and the descriptors of its parent, but none of the threads.
#pragma once

#include <libraft/export.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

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

/// Owns an object with a thread. A child of fork() leaves it as it is, and makes its own at the first use. Thread-safe.
template <class Object>
class PerProcess {
 public:
  explicit PerProcess(std::function<std::shared_ptr<Object>()> make) : make_(std::move(make)) {}
  ~PerProcess() {
    if (!is_inherited()) delete made_.load();
  }
  PerProcess(const PerProcess&) = delete;
  PerProcess& operator=(const PerProcess&) = delete;

  [[nodiscard]] bool is_inherited() const { return made_.load()->fork.is_inherited(); }
  [[nodiscard]] Object& get() const {
    if (is_inherited()) {
      const std::lock_guard lock(mutex_);
      if (is_inherited()) made_ = new Made{make_()};
    }
    return *made_.load()->object;
  }

 private:
  struct Made {
    std::shared_ptr<Object> object;
    ForkGuard fork = {};
  };

  const std::function<std::shared_ptr<Object>()> make_;
  mutable std::mutex mutex_;
  mutable std::atomic<Made*> made_{new Made{make_()}};
};

/// Says whether the lock that this process holds on the file `path` waits for its user. That may be a child, if the
/// program becomes a daemon. So each process keeps its copy, and none releases the lock for the others.
void set_lock_unused(const std::string& path, bool is_unused);

#if !defined(_WIN32)
/// A child of fork() closes the descriptor, if it still refers to the same socket. This is best effort.
void close_in_forks(int socket);

/// Owns a descriptor with a flock(2). While the lock is in use, a child of fork() closes its copy, so that the end of
/// this process releases the lock. A lock of fcntl(2) needs no such handler. But a daemon would not inherit it, and a
/// program that only reads the file, as for a backup, would release it.
struct LockedDescriptor {
  explicit LockedDescriptor(int locked);
  ~LockedDescriptor();
  LockedDescriptor(const LockedDescriptor&) = delete;
  LockedDescriptor& operator=(const LockedDescriptor&) = delete;

  /// Returns true if `path` still names the open file.
  [[nodiscard]] bool is_at(const std::string& path) const;

  int number;  ///< negative in such a child
  std::atomic<bool> is_unused = false;
  /// A daemon may close all descriptors, and get the number again for a file of its own.
  std::pair<std::uint64_t, std::uint64_t> inode;
};
#endif

}  // namespace libraft::platform
