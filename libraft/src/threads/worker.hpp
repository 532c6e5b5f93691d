// Worker: one loop that serves actors: a single node, or many groups of a host and their connections.
//
// A turn visits a few actors on the strand. Then the same thread leaves the strand, and runs the short jobs of these
// actors that may block, while their data are still in its cache. If such a job does block, another thread of the pool
// goes on with the next turn (docs/decisions/0035).
#pragma once

#include "platform/condition.hpp"
#include "threads/backlog.hpp"
#include "threads/thread_pool.hpp"
#include "threads/timer_queue.hpp"
#include "threads/watchdog.hpp"

#include <libraft/export.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/strand.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace libraft::threads {

/// Invariant: a turn runs or is scheduled while any call or job waits.
class LIBRAFT_EXPORT Worker {
 public:
  using Clock = std::chrono::steady_clock;

  /// Its calls run on the strand, in their order. Those that wait together share one visit.
  class Actor {
   public:
    /// The visit begins, and the data of the actor may have left the cache.
    virtual void prefetch() const {}
    /// The visit begins, and has `waited` behind many others.
    virtual void on_backlog(Clock::duration /*waited*/) {}

   protected:
    virtual ~Actor() = default;

   private:
    friend Worker;
    // On the strand.
    std::uint32_t first_ = kNone;  // its calls in `links_`
    std::uint32_t last_ = kNone;
    bool is_ready_ = false;  // it is in `ready_`
    bool has_ended_ = false;
    std::atomic<std::uint32_t> jobs_{0};  // that have not finished; falls only under the lock
  };

  struct Call {
    Actor* actor = nullptr;
    void (*function)(Actor& actor, void* argument) = nullptr;
    void* argument = nullptr;
  };
  /// `run` may block, and does not throw. `done` follows on the strand.
  struct Job {
    Call run;
    Call done;
  };

  /// `backlog` learns how long actors wait, and may be null.
  explicit Worker(std::shared_ptr<ThreadPool> pool, std::shared_ptr<Backlog> backlog = nullptr);
  /// Runs its turns on `given` unless that is empty. Only then may `pool` be null, if no job needs it.
  Worker(std::shared_ptr<ThreadPool> pool, const asio::any_io_executor& given);
  /// No actor has work. Do not call it on a thread of the pool that must not block.
  ~Worker();
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  [[nodiscard]] const std::shared_ptr<ThreadPool>& pool() const { return pool_; }
  /// The strand, for timers, sockets and functions. They run between turns.
  [[nodiscard]] const asio::any_io_executor& executor() const { return executor_; }
  /// Returns true if the calling thread runs a call of an actor of this worker.
  [[nodiscard]] bool is_in_turn() const;
  /// Returns true if the calling thread runs the strand, in a turn or between two.
  [[nodiscard]] bool is_on_strand() const;
  /// Returns true if the turns run on an executor of the user.
  [[nodiscard]] bool is_on_given() const { return !strand_; }
  /// Logs it if the strand no longer runs, until unwatch(). Call it before other threads use the worker.
  void watch(std::shared_ptr<Logger> logger, std::string name, std::function<bool()> is_in_use = {});
  void unwatch() { watchdog_->end(); }
  [[nodiscard]] bool is_stuck() const { return watchdog_ && watchdog_->is_stuck(); }
  /// Within a call, returns when that began, which is cheaper than reading the clock.
  [[nodiscard]] Clock::time_point now() const { return is_in_turn() ? now_ : Clock::now(); }

  /// Any thread. The call never runs inside this function.
  void post(const Call& call);
  /// Like post(), but a call from the strand does not overtake those that other threads have posted before.
  void post_in_order(const Call& call);

  // On the strand.

  [[nodiscard]] TimerQueue& timers() { return *timers_; }
  /// Returns how long actors have lately waited behind many others. It is near zero unless the processor is the limit.
  [[nodiscard]] Clock::duration mean_wait() const { return mean_wait_; }
  /// Runs a job that is expected to be short after this turn.
  void run_short(const Job& job);
  /// Runs a job that is expected to be long. Another thread goes on with the loop as soon as that has work.
  void run_long(const Job& job);
  /// Returns a function that runs the job. Any thread may call that, once.
  [[nodiscard]] std::function<void()> prepare(const Job& job);
  /// Drops all later calls of the actor.
  static void end(Actor& actor) { actor.has_ended_ = true; }

  // These block, so call them only on a thread that may.

  /// Waits until the `run` of each job of the actor has returned.
  void wait_for_jobs(const Actor& actor);
  /// Waits until the actor has no calls, and until the functions that are on the strand now have run. Returns true if
  /// it has no jobs either. Then it may be destroyed.
  ///
  /// An executor of the user may have ended for lack of work. There, and after close(), it only waits for the turns.
  bool wait_for_calls(Actor& actor);
  /// Waits until no turn is left, nor a job of `actor` unless that is null. Returns false after `limit`.
  [[nodiscard]] bool wait_idle(const Actor* actor, Duration limit);
  /// Begins no further turn, so that the worker never uses its executor again.
  void close();

 private:
  static constexpr std::uint32_t kNone = UINT32_MAX;

  /// A call in the list of its actor, or an unused element.
  struct Link {
    Call call;
    std::uint32_t next = kNone;
  };
  struct Ready {
    Actor* actor;
    Clock::time_point since;
  };

  void turn();
  void track_wait();
  void take_arrivals();
  void append_taken();
  void append(const Call& call);
  void make_ready(Actor& actor);
  void visit(Actor& actor);
  void end_turn();
  void run_short_jobs();
  void schedule_long(const Job& job, int yields_left);
  void report_exception();
  /// Call these with the lock.
  void finish(const Job& job, std::vector<Call>& into);
  void schedule_turn();

  const std::shared_ptr<ThreadPool> pool_;  // first, because the strand must end before it
  const std::shared_ptr<Backlog> backlog_;
  const std::optional<asio::strand<ThreadPool::Executor>> strand_;  // none on an executor of the user
  const asio::any_io_executor executor_;
  const std::shared_ptr<TimerQueue> timers_ = std::make_shared<TimerQueue>(executor_);

  // On the strand.
  std::vector<Link> links_;
  std::uint32_t unused_ = kNone;
  std::deque<Ready> ready_;
  std::vector<Call> taken_;
  std::vector<Call> resumed_;  // calls from `finished_`, whose actors are visited first
  std::vector<Job> new_jobs_;
  Actor* visited_ = nullptr;
  Clock::time_point now_;
  Clock::time_point last_turn_;
  Clock::duration mean_wait_{};
  bool knows_of_turn_ = false;  // spares the lock; implies `has_turn_`

  std::mutex mutex_;
  platform::Condition changed_;
  // By mutex_:
  std::vector<Call> arrivals_;
  std::vector<Call> finished_;  // the `done` of short jobs
  std::deque<Job> short_jobs_;
  std::size_t runners_ = 0;  // calls of run_short_jobs() that have not returned
  bool has_turn_ = false;
  bool is_closed_ = false;
  std::atomic<bool> has_posted_arrivals_ = false;  // the strand reads it without the lock

  std::optional<Watchdog> watchdog_;
};

}  // namespace libraft::threads
