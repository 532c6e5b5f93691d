// WorkerRuntime: the runtime of a group in a host, which shares its worker with many others.
#pragma once

#include "host/threads/disk_workers.hpp"
#include "runtime/node_runtime.hpp"

#include <memory>

namespace libraft::hosting {

/// The state machine runs on the threads of the worker, and the other lanes on the DiskWorkers.
class WorkerRuntime final : public runtime::NodeRuntime {
 public:
  /// `disk` runs the storage and the reads lane.
  WorkerRuntime(std::shared_ptr<threads::Worker> worker, std::shared_ptr<DiskWorkers::Client> disk,
                std::shared_ptr<DiskWorkers::Client> background);
  /// After abandon(), the worker may still have to drop the results of the last jobs.
  ~WorkerRuntime() override { shut_down(); }

  void arm(TimePoint deadline, Job& job) override;
  void attach(node::Node& node, const std::shared_ptr<Logger>& /*logger*/) override { node_ = &node; }
  void pause(Duration time) override { DiskWorkers::pause(*background_, time); }

 private:
  [[nodiscard]] bool hand_over(Lane lane, const threads::Worker::Job& job) override;
  void prefetch() const override;
  void on_backlog(threads::Worker::Clock::duration waited) override;

  node::Node* node_ = nullptr;
  const std::shared_ptr<DiskWorkers::Client> disk_;
  const std::shared_ptr<DiskWorkers::Client> background_;
};

}  // namespace libraft::hosting
