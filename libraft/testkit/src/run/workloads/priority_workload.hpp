// PriorityWorkload: gives the members priorities and metadata, at the start and while the cluster runs.
//
//   iL17 in a healed cluster, a voter with the highest priority leads
//
// The specification checks that the attributes change only as requested (iS11).
#pragma once

#include "run/workloads/workload.hpp"

#include <libraft/configuration.hpp>

#include <vector>

namespace libraft::testkit {

class PriorityWorkload final : public Workload {
 public:
  explicit PriorityWorkload(Parts parts);

  void adjust(NodeOptions& options) const override;
  void begin() override;

 private:
  [[nodiscard]] MemberUpdate draw_update(NodeId id);

  Duration pause_{};
  std::vector<MemberAttributes> first_;
};

/// Returns true if no voter has a higher priority than `leader`.
[[nodiscard]] bool has_highest_priority(const Configuration& members, NodeId leader);

}  // namespace libraft::testkit
