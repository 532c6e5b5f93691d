// HostBudgets: crowds the budgets of the hosts during the faults, as many further groups would, and checks them.
//
//   iB7  the groups of a host never run more elections, transfers or restores than it has places
//   iB8  once all groups are healthy and idle, the whole budget is free within 30 timeouts
#pragma once

#include "node/budget/permit.hpp"
#include "run/agenda.hpp"
#include "run/cluster.hpp"
#include "run/settings.hpp"

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>

namespace libraft::testkit {

class HostBudgets {
 public:
  using Find = std::function<void(std::string invariant, std::string sentence)>;

  HostBudgets(Cluster& first, const Settings& settings, Find find);

  /// Begins to crowd the budgets.
  void begin();
  /// Reports iB7. Call it regularly.
  void judge_limits();
  /// Returns whether all budgets are free. Reports iB8 if that takes too long after the first call.
  bool judge_release(Duration timeout_max);
  /// Adds the marks.
  void count(std::map<std::string, std::uint64_t>& marks) const;

 private:
  void crowd();

  Cluster& first_;
  const Settings& settings_;
  const Find find_;
  Agenda agenda_;
  Random random_;
  std::list<std::list<node::Permit>> crowds_;
  std::map<const node::PermitPool*, std::uint64_t> waits_of_crowds_;
  std::optional<TimePoint> free_by_;
};

}  // namespace libraft::testkit
