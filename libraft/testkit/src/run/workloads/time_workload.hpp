// TimeWorkload: sets the wall clocks of the machines forward and back. SessionCheck compares the times with the log.
//
//   iU7  if the nodes stamp commands, each command has a time, which some wall clock has reached
#pragma once

#include "run/workloads/workload.hpp"

#include <utility>

namespace libraft::testkit {

/// Lets all nodes stamp commands, if the service wants that in this run.
[[nodiscard]] Settings with_stamps(Settings settings, const Service& service);

class TimeWorkload final : public Workload {
 public:
  explicit TimeWorkload(Parts parts) : Workload(std::move(parts), Purpose::wall_clock) {}

  void begin() override;
  void on_batch(NodeId node, const ApplyBatch& batch) override;

 private:
  void set_a_clock();

  WallTime shown_;    // the latest time of any clock so far
  WallTime applied_;  // the latest time of any command
};

}  // namespace libraft::testkit
