// ThreadPool: the threads that the nodes, TCP transports and HTTP servers of a process share, or one worker has.
//
// Waking another thread takes longer than most of their work. So a thread goes on with the work that it has caused: it
// reads a message, makes the step of the protocol, writes the log and sends the answer. Other threads rest, until one
// blocks and there is work for them (docs/decisions/0021).
#pragma once

#include "platform/alarm.hpp"

#include <libraft/export.hpp>
#include <libraft/logger.hpp>

#include <asio/defer.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::threads {

/// Says when a resting thread takes over after the last active one has blocked.
enum class Relief {
  at_once,      ///< other work may be waiting
  on_input,     ///< when a watched socket has input, or after `relief_delay_max`
  after_delay,  ///< after `relief_delay_max`; for sections that usually end before a thread could wake
};

/// Invariant: at least one thread is active, or a resting one wakes within `relief_delay_max`. So the protocol goes on,
/// however many disks hang, unless the system refuses a thread.
class LIBRAFT_EXPORT ThreadPool {
 public:
  using Executor = asio::io_context::executor_type;

  struct Options {
    /// Threads beyond this number rest when they have nothing to do.
    std::size_t active_max = 1;
    /// A blocked thread delays other work at most this long: longer than the sync of an SSD, and much shorter than a
    /// heartbeat interval.
    std::chrono::nanoseconds relief_delay_max = std::chrono::milliseconds(4);
    std::string name = "raft";  ///< of the threads, before their number
  };

  /// Returns the pool of this process. It ends with the last copy of the pointer, which must not be destroyed on a
  /// thread of the pool. Throws std::system_error if a thread cannot be created.
  [[nodiscard]] static std::shared_ptr<ThreadPool> shared();
  /// True if the calling thread belongs to a pool and must not block now.
  [[nodiscard]] static bool must_not_block();
  /// True within a Blocking section for which the system has refused another thread. The calling thread may then wait
  /// for a disk, but not for work of its pool.
  [[nodiscard]] static bool blocks_all_work();

  explicit ThreadPool(const Options& options);
  ~ThreadPool();
  ThreadPool(const ThreadPool&) = delete;
  ThreadPool& operator=(const ThreadPool&) = delete;

  [[nodiscard]] Executor executor() { return context_.get_executor(); }
  [[nodiscard]] std::size_t active_threads() const { return active_; }
  /// True if a function of schedule() has not begun, or an Unwatched exists.
  [[nodiscard]] bool has_unwatched_work() const { return unwatched_ > 0; }

  /// Runs `function` on `target`, which is executor() or a strand on it, but never inside this call. If an active
  /// thread of the pool calls this, no other thread wakes.
  template <class Target, class Function>
  void schedule(const Target& target, Function function) {
    auto counted = [this, function = std::move(function)]() mutable {
      --unwatched_;
      function();
    };
    // Both come before the post, because the pool may be destroyed as soon as the function has run.
    ++unwatched_;
    if (is_active_here()) return asio::defer(target, std::move(counted));
    wake();
    asio::post(target, std::move(counted));
  }
  /// Wakes a resting thread if none is active. Call it when you post urgent work without schedule().
  void wake();
  /// Runs work of the pool in the calling thread for a moment, because a thread blocks outside a Blocking section.
  void help();
  /// Lets input on `socket` wake a resting thread. Call it for each socket that uses the pool.
  void watch(platform::SocketHandle socket);

  /// Exceptions that nobody catches go to the newest logger that still exists.
  void report_to(const std::shared_ptr<Logger>& logger);
  /// Logs the current exception in that way.
  void report_exception();

  /// Surrounds code that may block. Does nothing on other threads. Within another section, Relief::at_once ends the
  /// delay of the outer one.
  ///
  /// Asio runs deferred functions only after the current one has ended. So never wait for a function that this one has
  /// deferred, and do not defer any within the section.
  class LIBRAFT_EXPORT Blocking {
   public:
    explicit Blocking(Relief relief = Relief::at_once);
    ~Blocking();
    Blocking(const Blocking&) = delete;
    Blocking& operator=(const Blocking&) = delete;

   private:
    ThreadPool* const pool_;
    bool watches_input_ = false;
  };

  /// Turns Relief::on_input into Relief::at_once while it exists. Keep one while work can arrive that wakes no resting
  /// thread, such as a write that waits for room in a socket.
  class Unwatched {
   public:
    explicit Unwatched(ThreadPool& pool) : pool_(pool) { ++pool_.unwatched_; }
    ~Unwatched() { --pool_.unwatched_; }
    Unwatched(const Unwatched&) = delete;
    Unwatched& operator=(const Unwatched&) = delete;

   private:
    ThreadPool& pool_;
  };

 private:
  /// True if the calling thread belongs to this pool and does not block. It runs functions that it defers soon.
  [[nodiscard]] bool is_active_here() const;
  void add_thread();
  void end();
  void run(std::size_t number) noexcept;
  void work();
  void rest();
  [[nodiscard]] bool begin_to_block(Relief relief);
  void report(std::string_view what, std::string_view detail = {}) noexcept;

  const Options options_;
  std::atomic<std::size_t> unwatched_{0};  // Unwatched objects, and scheduled functions that have not begun
  platform::Alarm alarm_;
  asio::io_context context_;
  asio::executor_work_guard<Executor> work_{context_.get_executor()};
  std::atomic<std::size_t> active_{0};             // threads that neither rest nor block
  std::atomic<bool> has_reported_refusal_{false};  // since the last thread has started

  std::mutex mutex_;
  // By mutex_:
  std::size_t resting_ = 0;
  bool is_ending_ = false;
  std::vector<std::thread> threads_;
  std::vector<std::weak_ptr<Logger>> loggers_;
};

}  // namespace libraft::threads
