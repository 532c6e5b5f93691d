// GroupWatch: applies the checks of a single cluster to one group of the hosts, while its replicas come and go.
//
// Those checks know one history. So they end when the group may get a second one, which counts as a waiver.
#pragma once

#include "checks/checks.hpp"
#include "placed/checks/recorded_machine.hpp"
#include "placed/stage.hpp"
#include "simulation/simulation_watchers.hpp"

#include <map>
#include <memory>
#include <optional>
#include <string>

namespace libraft::testkit::placed {

class GroupWatch final : private Watcher {
 public:
  GroupWatch(Stage& stage, GroupId group);
  GroupWatch(const GroupWatch&) = delete;
  GroupWatch& operator=(const GroupWatch&) = delete;

  [[nodiscard]] bool is_checked() const { return is_checked_; }
  /// Returns null after end_checks().
  [[nodiscard]] Checks* checks() { return is_checked_ ? &checks_ : nullptr; }
  /// Do not call it from a watcher.
  void end_checks();
  /// Passes a violation on to the stage.
  void report();
  /// Call it at the end of a run.
  void finish();

  Watchers of_nodes;
  Watchers of_network;
  std::map<NodeId, const RecordedMachine*> machines;  ///< of the nodes that run

 private:
  void on_sent(const Message& message) override;
  void on_delivered(const Message& message) override;
  [[nodiscard]] DescribeState describer();

  Stage& stage_;
  const GroupId group_;
  FaultFileSystem model_files_;
  const std::unique_ptr<Model> model_;
  Checks checks_;
  bool is_checked_ = true;
};

}  // namespace libraft::testkit::placed
