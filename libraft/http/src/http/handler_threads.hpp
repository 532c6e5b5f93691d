// HandlerThreads: the threads on which the blocking handlers of an HttpServer run (docs/decisions/0043).
#pragma once

#include "platform/condition.hpp"

#include <libraft/http/http_server.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <mutex>
#include <thread>

namespace libraft::http {

/// Starts threads as requests need them, and ends idle ones. Thread-safe.
///
/// No portable call tells how many threads a container allows. So it starts a few threads more than it needs. When the
/// system refuses one, these end, and the nodes of the process can start threads of their own again.
///
/// Invariant: there is a thread for each job, so no job waits for another one.
class HandlerThreads {
 public:
  struct Job {
    std::function<HttpReply()> make_reply;  ///< may block; if it throws, `answer` is destroyed without a call
    HttpAnswer answer;
  };
  /// Throws if the system refuses the thread.
  using StartThread = std::function<std::thread(std::function<void()>)>;

  static constexpr std::size_t kSpareThreadsMax = 8;

  HandlerThreads(std::size_t jobs_max, StartThread start_thread);
  /// Waits for all jobs.
  ~HandlerThreads();
  HandlerThreads(const HandlerThreads&) = delete;
  HandlerThreads& operator=(const HandlerThreads&) = delete;

  /// Returns false and drops the job if it gets no thread.
  [[nodiscard]] bool try_run(Job job);

 private:
  using Clock = std::chrono::steady_clock;
  using Threads = std::list<std::thread>;

  void add_threads();
  void work(Threads::iterator self);
  void run(const Job& job);

  const std::size_t jobs_max_;
  const StartThread start_thread_;

  std::mutex mutex_;
  platform::Condition has_work_;
  platform::Condition has_ended_;
  // By mutex_:
  std::deque<Job> queue_;
  std::size_t jobs_ = 0;  // in the queue, or making their reply
  Threads threads_;
  std::thread ended_;                   // the next thread that ends joins it
  std::size_t threads_max_ = SIZE_MAX;  // lower for a while after the system has refused a thread
  Clock::time_point limited_until_;
};

}  // namespace libraft::http
