// SleepCheck: checks when nodes with a NodeOptions::sleep_interval sleep.
//
//   iZ1  a node that sleeps has written, committed and applied its whole log, and holds no message back
//   iZ2  without requests, all healed members sleep at the same time within 20 timeouts
#pragma once

#include "checks/ledger.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <set>

namespace libraft::testkit {

class SleepCheck final : public Watcher {
 public:
  explicit SleepCheck(Ledger& ledger) : ledger_(ledger) {}

  void on_gauges(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) override;
  void on_started(NodeId node, std::uint64_t) override { sleepers_.erase(node); }

  /// Call it after the last request. `timeout_max` is the longest election timeout.
  void begin(std::set<NodeId> healed, Duration timeout_max);
  /// Returns whether all healed members have slept at the same time since begin(). Reports iZ2 if that takes too long.
  bool judge_rest();
  /// How often a leader has fallen asleep.
  [[nodiscard]] std::uint64_t sleeps() const { return sleeps_; }

 private:
  void judge_sleeper(NodeId node, const node::Gauges& gauges);
  [[nodiscard]] bool do_all_sleep() const;

  Ledger& ledger_;
  std::set<NodeId> sleepers_;
  std::set<NodeId> healed_;
  TimePoint deadline_ = kNever;
  bool have_all_slept_ = false;
  std::uint64_t sleeps_ = 0;
};

}  // namespace libraft::testkit
