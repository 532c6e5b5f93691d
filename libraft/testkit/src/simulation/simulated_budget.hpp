// SimulatedBudget: the real budget of one host, with limits so small that its few groups often wait.
#pragma once

#include "node/budget/shared_budget.hpp"
#include "node/inspection.hpp"

#include <libraft/types.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace libraft::testkit {

/// Exists as long as the simulation, so it also shows the places that a process had when it ended.
class SimulatedBudget {
 public:
  SimulatedBudget(std::uint64_t seed, NodeId host);
  /// Watches a budget that a host has made.
  explicit SimulatedBudget(std::shared_ptr<node::SharedBudget> shared) : shared_(std::move(shared)) {}

  [[nodiscard]] const std::shared_ptr<node::SharedBudget>& shared() const { return shared_; }
  [[nodiscard]] const std::shared_ptr<node::SharedSpace>& space() const { return space_; }

  /// Notes what the node of `group` does after a job. The nodes report that apart from their tickets.
  /// `core` is null if the node has none.
  void note(GroupId group, const node::PermitsHeld& used, const Core* core);
  /// Returns the size of the log and the snapshot of an average group. It does not rely on space().
  [[nodiscard]] std::uint64_t mean_bytes() const;
  /// A new process begins.
  void forget_nodes();
  /// Describes the first time that the nodes did more than a limit allows. Empty if they never did.
  [[nodiscard]] const std::string& excess() const { return excess_; }
  /// Describes a part of the budget that is taken or waited for. Empty if there is none.
  [[nodiscard]] std::string in_use() const;

 private:
  const std::shared_ptr<node::SharedBudget> shared_;
  std::shared_ptr<node::SharedSpace> space_;  // of the present process
  std::map<GroupId, node::PermitsHeld> used_;
  std::map<GroupId, std::uint64_t> bytes_;
  std::string excess_;
};

}  // namespace libraft::testkit
