// SingleRuntime: the runtime of a node outside a host. It has a worker to itself, on the threads that the process
// shares or on executors of the user.
#pragma once

#include "runtime/node_runtime.hpp"

#include <libraft/raft_node.hpp>

#include <memory>
#include <mutex>
#include <optional>

namespace libraft::runtime {

class SingleRuntime final : public NodeRuntime, private Job {
 public:
  /// Throws std::system_error if a thread cannot be created.
  SingleRuntime(const Executors& executors, const std::shared_ptr<Logger>& logger);
  ~SingleRuntime() override { shut_down(); }

  void arm(TimePoint deadline, Job& job) override;
  [[nodiscard]] const asio::any_io_executor& executor_for_user() override;
  void attach(node::Node& node, const std::shared_ptr<Logger>& logger) override;
  void detach() override { worker_->unwatch(); }
  void pause(Duration time) override;
  [[nodiscard]] bool wait_for_protocol(Duration limit) override { return worker_->wait_idle(nullptr, limit); }
  [[nodiscard]] bool come_to_rest(Duration limit) override;
  void abandon() override;

 private:
  [[nodiscard]] bool hand_over(Lane lane, const threads::Worker::Job& job) override;
  /// The timer has ended.
  void run() noexcept override;

  const std::array<asio::any_io_executor, kLaneCount> given_;  // in the order of Lane
  std::once_flag executor_shared_;
  std::optional<threads::ThreadPool::Unwatched> work_of_user_;  // from the first call of executor_for_user() on
  Job* timer_job_ = nullptr;
  std::mutex timer_mutex_;  // held while that job runs, which is not within a turn
};

}  // namespace libraft::runtime
