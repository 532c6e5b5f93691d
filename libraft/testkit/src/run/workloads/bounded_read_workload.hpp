// BoundedReadWorkload: reads with a maximum age, on any node.
//
//   iR5  such a read sees every entry that any node had applied that long before it began
#pragma once

#include "run/workloads/workload.hpp"

#include <chrono>
#include <map>

namespace libraft::testkit {

class BoundedReadWorkload final : public Workload {
 public:
  explicit BoundedReadWorkload(Parts parts) : Workload(std::move(parts), Purpose::bounded_reads) {}

  void begin() override;

  // Watcher.
  void on_batch(NodeId, const ApplyBatch& batch) override;

 private:
  void read(NodeId at);

  const Duration pause_ = random_.log_between(std::chrono::milliseconds(30), std::chrono::milliseconds(500));
  const Duration usual_age_ = random_.log_between(std::chrono::milliseconds(20), std::chrono::seconds(3));
  std::map<TimePoint, LogIndex> applied_{{TimePoint::min(), {}}};  // the last entry on any node, from each time on
};

}  // namespace libraft::testkit
