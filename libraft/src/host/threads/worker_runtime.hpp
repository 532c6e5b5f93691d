// WorkerRuntime: the runtime of a group in a host. Its protocol lane is an actor of a worker.
#pragma once

#include "host/threads/disk_workers.hpp"
#include "runtime/node_runtime.hpp"
#include "threads/worker.hpp"

#include <array>
#include <memory>
#include <vector>

namespace libraft::hosting {

/// The state machine runs on the threads of the worker, and the other lanes on the DiskWorkers.
///
/// Invariant: each lane has given away at most one job. The next one follows its `done`, so the lanes need no locks.
class WorkerRuntime final : private threads::Worker::Actor, public runtime::NodeRuntime {
 public:
  /// `disk` runs the storage and the reads lane.
  WorkerRuntime(std::shared_ptr<threads::Worker> worker, std::shared_ptr<DiskWorkers::Client> disk,
                std::shared_ptr<DiskWorkers::Client> background);
  ~WorkerRuntime() override;
  WorkerRuntime(const WorkerRuntime&) = delete;
  WorkerRuntime& operator=(const WorkerRuntime&) = delete;

  /// Returns true if any group of any host may need the calling thread in order to stop.
  [[nodiscard]] static bool is_any_needed_here();

  // Runtime.
  [[nodiscard]] TimePoint now() const noexcept override { return TimePoint(worker_->now().time_since_epoch()); }
  void post(Job& job) override;
  void submit(Lane lane, Job& job) override;
  void arm(TimePoint deadline, Job& job) override;

  // detail::HandlerQueue.
  void push(detail::ReadyHandler& handler) override;
  [[nodiscard]] const asio::any_io_executor& executor() const override { return worker_->executor(); }
  [[nodiscard]] bool needs_work() const override { return false; }

  // NodeRuntime.
  void attach(node::Node& node) override { node_ = &node; }
  void pause(Duration time) override { DiskWorkers::pause(*background_, time); }
  [[nodiscard]] bool is_stuck() const override { return worker_->is_stuck(); }
  [[nodiscard]] bool is_needed_here() const override;
  [[nodiscard]] bool wait_for_protocol(Duration /*limit*/) override {
    static_cast<void>(worker_->wait_for_calls(*this));
    return true;
  }
  void shut_down() override;
  void abandon() override;
  void wait_for_lanes() override { worker_->wait_for_jobs(*this); }

 private:
  struct Queued {
    Lane lane;
    Job* job;
  };

  void prefetch() const override;
  void on_backlog(threads::Worker::Clock::duration waited) override;

  void close_timer();
  void start(Lane lane, Job& job);
  void run(Job& job) noexcept;
  void run_apply(Job& job) noexcept;
  void on_done(Job& job);
  /// Returns a call of `kFunction` with `job`.
  template <auto kFunction>
  [[nodiscard]] threads::Worker::Call call_of(Job& job);

  node::Node* node_ = nullptr;
  const std::shared_ptr<threads::Worker> worker_;
  std::array<Job*, kLaneCount> running_{};  // in the order of Lane
  std::vector<Queued> queued_;
  int slowness_ = 0;  // of the last jobs of the apply lane; used by that lane while it has one
  threads::TimerQueue::Timer timer_;
  bool may_arm_ = true;  // used by the protocol lane
  const std::shared_ptr<DiskWorkers::Client> disk_;
  const std::shared_ptr<DiskWorkers::Client> background_;
  bool is_timer_closed_ = false;
};

}  // namespace libraft::hosting
