// NodeRuntime: the threads of a node or a router. Its protocol lane is an actor of a worker.
#pragma once

#include "base/runtime.hpp"
#include "platform/clock.hpp"
#include "runtime/client_gate.hpp"
#include "threads/worker.hpp"

#include <libraft/detail/handler_operation.hpp>
#include <libraft/logger.hpp>

#include <array>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace libraft::node {
class Node;
}

namespace libraft::runtime {

/// std::chrono::steady_clock as the library's time.
[[nodiscard]] inline TimePoint steady_now() noexcept {
  return TimePoint(threads::Worker::Clock::now().time_since_epoch());
}

/// The other lanes run on the threads of the worker too, unless a derived class hands them over. Its destructor calls
/// shut_down().
///
/// Invariant: each lane has given away at most one job. The next one follows its `done`, so the lanes need no locks.
class NodeRuntime : protected threads::Worker::Actor, public Runtime, public detail::HandlerQueue {
 public:
  NodeRuntime(const NodeRuntime&) = delete;
  NodeRuntime& operator=(const NodeRuntime&) = delete;
  ~NodeRuntime() override = default;

  // Runtime.
  [[nodiscard]] TimePoint now() const noexcept final { return TimePoint(worker_->now().time_since_epoch()); }
  [[nodiscard]] TimePoint boot_time() const noexcept final { return platform::boot_time(); }
  void post(Job& job) final;
  void submit(Lane lane, Job& job) final;
  void arm(TimePoint deadline, Job& job) override;

  // detail::HandlerQueue.
  void push(detail::ReadyHandler& handler) final;
  [[nodiscard]] const asio::any_io_executor& executor() const final { return worker_->executor(); }
  [[nodiscard]] asio::any_io_executor executor_for_token() final { return gate->executor_on(*this); }
  [[nodiscard]] std::shared_ptr<void> keep_timers() final { return gate ? gate->keep_timers() : nullptr; }
  [[nodiscard]] bool needs_work() const final { return worker_->is_on_given(); }

  /// Returns executor(), on which the user may then run functions, timers and sockets.
  [[nodiscard]] virtual const asio::any_io_executor& executor_for_user() { return executor(); }
  /// Names the node, before any work. It exists until detach().
  virtual void attach(node::Node& node, const std::shared_ptr<Logger>& logger) = 0;
  virtual void detach() {}
  /// On the background lane. Rests for at most `time`.
  virtual void pause(Duration time) = 0;
  /// See Status::is_stuck.
  [[nodiscard]] bool is_stuck() const { return worker_->is_stuck(); }
  /// True if the calling thread must not wait for the node, because the node may need it: it runs one of the lanes at
  /// the moment, or the protocol of another node.
  [[nodiscard]] bool is_needed_here() const;
  /// Returns true if any group of any host may need the calling thread in order to stop.
  [[nodiscard]] static bool is_any_needed_here();

  /// Waits until the protocol lane is idle. Returns false if it runs on an executor that is not done after `limit`.
  [[nodiscard]] virtual bool wait_for_protocol(Duration limit);
  /// The node has stopped. Returns false if work still waits after `limit`, because an executor of the user does not
  /// run. Otherwise, shut_down() needs no such executor.
  [[nodiscard]] virtual bool come_to_rest(Duration /*limit*/) { return true; }
  /// Waits until all submitted work is done. Submit nothing more, and do not call it on a thread that is needed.
  void shut_down();
  /// Ends the protocol lane while another lane is busy. Call it instead of shut_down(), and then wait_for_lanes().
  virtual void abandon();
  /// Waits until the lanes that may block are idle.
  void wait_for_lanes() { worker_->wait_for_jobs(*this); }

  std::shared_ptr<detail::ClientGate> gate;  ///< of the node or host, which sets it before the first call of a user

 protected:
  explicit NodeRuntime(std::shared_ptr<threads::Worker> worker, bool is_of_host)
      : worker_(std::move(worker)), is_of_host_(is_of_host) {}

  /// Runs Worker::prepare(`job`) on other threads. Returns false if the lane has none.
  [[nodiscard]] virtual bool hand_over(Lane lane, const threads::Worker::Job& job) = 0;

  const std::shared_ptr<threads::Worker> worker_;
  bool is_timer_closed_ = false;  // used by the thread that ends the runtime

 private:
  struct Queued {
    Lane lane;
    Job* job;
  };
  struct Running {
    Job* job = nullptr;
    std::int8_t slowness = 0;  ///< of the last jobs; used by the lane while it has one
  };

  void close_timer();
  void start(Lane lane, Job& job);
  void run(Running& running) noexcept;
  void on_done(Running& running);
  /// Returns a call of `kFunction` with `running`.
  template <auto kFunction>
  [[nodiscard]] threads::Worker::Call call_of(Running& running);

  const bool is_of_host_;
  bool may_arm_ = true;                        // used by the protocol lane
  std::array<Running, kLaneCount> running_{};  // in the order of Lane
  std::vector<Queued> queued_;
  threads::TimerQueue::Timer timer_;
};

}  // namespace libraft::runtime
