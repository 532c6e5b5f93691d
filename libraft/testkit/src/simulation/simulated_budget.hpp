// SimulatedBudget: watches the budget of one process of a host, and crowds it, as many further groups would.
//
//   iB7  the groups of a host never run more elections, transfers or restores than it has places
//   iB8  once all groups are healthy and idle, the whole budget is free
#pragma once

#include "node/budget/shared_budget.hpp"
#include "node/inspection.hpp"
#include "simulation/simulated_events.hpp"

#include <libraft/types.hpp>

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace libraft::testkit {

class SimulatedBudget {
 public:
  explicit SimulatedBudget(std::shared_ptr<node::SharedBudget> shared) : shared_(std::move(shared)) {}

  /// Notes what the node of `group` does after a job. The nodes report that apart from their tickets.
  /// `core` is null if the node has none.
  void note(GroupId group, const node::PermitsHeld& used, const Core* core);
  /// Returns the size of the log and the snapshot of an average group. It does not rely on the host.
  [[nodiscard]] std::uint64_t mean_bytes() const;
  /// Asks for all places of one kind, and keeps them until make_room().
  void crowd(RandomStream& random);
  void make_room() { crowd_.clear(); }
  /// Adds how often the nodes have waited.
  void count(std::map<std::string, std::uint64_t>& marks) const;
  /// Describes the first time that the nodes did more than a limit allows. Empty if they never did.
  [[nodiscard]] const std::string& excess() const { return excess_; }
  /// Describes a part of the budget that is taken or waited for. Empty if there is none.
  [[nodiscard]] std::string in_use() const;

 private:
  const std::shared_ptr<node::SharedBudget> shared_;
  std::list<node::Permit> crowd_;
  std::map<std::string_view, std::uint64_t> waits_of_crowd_;  // by kind
  std::map<GroupId, node::PermitsHeld> used_;
  std::map<GroupId, std::uint64_t> bytes_;
  std::string excess_;
};

}  // namespace libraft::testkit
