#include "run/workloads/time_workload.hpp"

#include "simulation/node_access.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace libraft::testkit {

Settings with_stamps(Settings settings, const Service& service) {
  settings.stamps_commands =
      service.stamps_commands == Stamps::always ||
      (service.stamps_commands == Stamps::sometimes && settings.faults.contains(Fault::wall_clock));
  if (!settings.stamps_commands) return settings;
  settings.simulation.adjust = [adjust = std::move(settings.simulation.adjust)](NodeId id, NodeOptions& node) {
    if (adjust) adjust(id, node);
    node.stamps_commands = true;
  };
  return settings;
}

void TimeWorkload::begin() {
  after(std::chrono::seconds(1), [this] {
    begin();
    set_a_clock();
  });
}

void TimeWorkload::set_a_clock() {
  for (const NodeId id : run_.cluster.ids()) shown_ = std::max(shown_, wall_time_of(simulation(), id));
  if (applied_ > shown_) run_.find("iU7", "a command has a time that no clock has reached");
  const Duration error = random_.log_between(std::chrono::milliseconds(1), std::chrono::minutes(1));
  const NodeId node = any_node();
  set_wall_offset(simulation(), node, random_.chance(500000) ? error : -error);
}

void TimeWorkload::on_batch(NodeId node, const ApplyBatch& batch) {
  for (const AppliedCommand& each : batch) {
    applied_ = std::max(applied_, each.time());
    if (each.time() == WallTime{})
      run_.find("iU7", fmt::format("node {} applies entry {} without a time", node.value, each.id().index.value));
  }
}

}  // namespace libraft::testkit
