// AsioLane: runs jobs and handlers on an executor, one at a time and in order.
//
// Waking an executor is expensive, so everything that is pushed while a batch runs becomes the next batch. A thread of
// the library's own pool runs the lanes that it wakes itself, as soon as its current lane has a pause.
#pragma once

#include "base/mailbox.hpp"
#include "base/runtime.hpp"
#include "platform/condition.hpp"
#include "threads/relief_policy.hpp"
#include "threads/thread_pool.hpp"

#include <libraft/detail/handler_operation.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/strand.hpp>

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace libraft::runtime {

/// A function of a job or a handler that a lane calls.
struct Work {
  enum class Part {
    run,      ///< job->run(); a lane that may block then returns the job to the protocol lane
    done,     ///< job->done()
    handler,  ///< handler->invoke()
  };
  Part part = Part::run;
  Job* job = nullptr;
  detail::ReadyHandler* handler = nullptr;
};

/// Invariant: a batch is scheduled on the executor exactly while the mailbox has a turn.
class AsioLane : public std::enable_shared_from_this<AsioLane> {
 public:
  /// Runs on `given`, or on `pool` if `given` is empty. Finished jobs return to `protocol`, which is null for the
  /// protocol lane.
  AsioLane(const asio::any_io_executor& given, threads::ThreadPool* pool, std::shared_ptr<AsioLane> protocol);

  /// Any thread.
  void push(Work work) {
    if (waiting_.put(Work(work)).begins_turn) schedule();
  }
  /// The lane ignores all work after this one, so it never uses its executor again.
  void push_last(Work work) {
    if (waiting_.put_last(Work(work)).begins_turn) schedule();
  }
  /// Blocks until no work waits or runs. Do not call it on this lane.
  void wait_idle();
  /// Returns false if that takes longer than `limit`.
  [[nodiscard]] bool wait_idle_for(Duration limit);
  /// True if the calling thread runs this lane at the moment.
  [[nodiscard]] bool is_here() const;
  [[nodiscard]] const asio::any_io_executor& executor() const { return executor_; }

 private:
  using PoolExecutor = threads::ThreadPool::Executor;

  void schedule();
  void enqueue();
  void run_batch();
  void run_job();
  void begin_batch();
  void end_batch();

  threads::ThreadPool* const pool_;  // null on an executor of the user
  // On the pool, only the protocol lane needs a strand, because it shares its executor with the timer and the user.
  const std::optional<asio::strand<PoolExecutor>> strand_;
  const asio::any_io_executor executor_;  // empty for the other lanes on the pool
  const std::shared_ptr<AsioLane> protocol_;

  base::Mailbox<Work> waiting_;
  platform::Condition became_idle_;

  // By the batch that runs.
  std::vector<Work> batch_;
  std::size_t batch_next_ = 0;

  // By the thread that has begun the turn, then by the batch.
  threads::ReliefPolicy relief_;
};

}  // namespace libraft::runtime
