// Watchdog: notices that a strand no longer runs. Nothing on that strand could say so.
#pragma once

#include "threads/thread_pool.hpp"

#include <libraft/logger.hpp>

#include <asio/any_io_executor.hpp>

#include <functional>
#include <memory>
#include <string>

namespace libraft::threads {

/// One thread of the process posts a function to each strand once a second. It counts its own looks, and not the time,
/// so a process that was suspended is not stuck. Thread-safe.
class Watchdog {
 public:
  struct Subject {
    asio::any_io_executor strand;
    std::shared_ptr<ThreadPool> pool;  ///< of the strand; null if that runs on an executor of the user
    std::shared_ptr<Logger> logger;
    std::string name;                      ///< for the log, such as "worker 1"
    std::function<bool()> is_in_use = {};  ///< if it returns false, the strand need not run
  };

  /// Watches nothing if the system refuses the thread.
  explicit Watchdog(Subject subject);
  ~Watchdog() { end(); }
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  /// Lets go of the subject. One thread at a time may call it.
  void end();
  [[nodiscard]] bool is_stuck() const;

 private:
  struct Pulse;
  class Patrol;

  const std::shared_ptr<Pulse> pulse_;
  std::shared_ptr<Patrol> patrol_;
};

}  // namespace libraft::threads
