// AsioRuntime: the runtime of a node outside a host. Its lanes run on the shared pool or on executors of the user.
#pragma once

#include "base/runtime.hpp"
#include "runtime/asio_lane.hpp"
#include "runtime/lane_timer.hpp"
#include "runtime/node_runtime.hpp"
#include "threads/thread_pool.hpp"
#include "threads/watchdog.hpp"

#include <libraft/logger.hpp>
#include <libraft/raft_node.hpp>

#include <array>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

namespace libraft::runtime {

class AsioRuntime final : public NodeRuntime {
 public:
  /// Throws std::system_error if a thread cannot be created.
  AsioRuntime(const Executors& executors, const std::shared_ptr<Logger>& logger);
  ~AsioRuntime() override;
  AsioRuntime(const AsioRuntime&) = delete;
  AsioRuntime& operator=(const AsioRuntime&) = delete;

  // Runtime.
  [[nodiscard]] TimePoint now() const noexcept override { return steady_now(); }
  void post(Job& job) override;
  void submit(Lane lane, Job& job) override;
  void arm(TimePoint deadline, Job& job) override;

  // detail::HandlerQueue.
  void push(detail::ReadyHandler& handler) override;
  [[nodiscard]] const asio::any_io_executor& executor() const override { return protocol_->executor(); }
  [[nodiscard]] bool needs_work() const override { return is_protocol_given_; }

  // NodeRuntime.
  /// An executor of the user may have other work, so it gets no pauses.
  void pause(Duration time) override {
    if (!is_background_given_) std::this_thread::sleep_for(time);
  }
  [[nodiscard]] const asio::any_io_executor& executor_for_user() override;
  void watch(const node::Node& node, const std::shared_ptr<Logger>& logger) override;
  void unwatch() override {
    if (watchdog_) watchdog_->end();
  }
  [[nodiscard]] bool is_stuck() const override { return watchdog_ && watchdog_->is_stuck(); }
  [[nodiscard]] bool is_needed_here() const override;
  [[nodiscard]] bool wait_for_protocol(Duration limit) override { return protocol_->wait_idle_for(limit); }
  [[nodiscard]] bool come_to_rest(Duration limit) override;
  void shut_down() override;
  void abandon() override;
  void wait_for_lanes() override;

 private:
  // First, because the lanes and the timer use it to the end. Null if the user has given all executors.
  const std::shared_ptr<threads::ThreadPool> pool_;
  const bool is_protocol_given_;
  const bool is_background_given_;
  const bool is_any_given_;
  std::once_flag executor_shared_;
  std::optional<threads::ThreadPool::Unwatched> work_of_user_;  // from the first call of executor_for_user() on
  const std::shared_ptr<AsioLane> protocol_;
  const std::array<std::shared_ptr<AsioLane>, kLaneCount> lanes_;  // in the order of Lane
  const std::shared_ptr<LaneTimer> timer_;
  std::optional<threads::Watchdog> watchdog_;
  bool is_timer_closed_ = false;
  bool is_shut_down_ = false;
};

}  // namespace libraft::runtime
