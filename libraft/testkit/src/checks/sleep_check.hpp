// SleepCheck: checks when nodes with a NodeOptions::sleep_interval sleep.
//
//   iZ1  a node that sleeps has written, committed and applied its whole log, and holds no message back
//   iZ2  without requests, all healed members sleep at the same time within 20 timeouts
#pragma once

#include "checks/ledger.hpp"
#include "checks/text.hpp"
#include "node/inspection.hpp"

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>

namespace libraft::testkit {

class SleepCheck final : public Check {
 public:
  using Check::Check;

  void on_gauges(NodeId node, const base::NodeSettings&, const node::Gauges& gauges) override {
    if (!gauges.is_asleep) {
      sleepers_.erase(node);
      return;
    }
    judge_sleeper(node, gauges);
    if (!sleepers_.insert(node).second) return;
    if (ledger_.memories[node].is_leader) ++sleeps_;
    if (deadline_ != kNever && do_all_sleep()) have_all_slept_ = true;
  }

  void on_started(NodeId node, std::uint64_t) override { sleepers_.erase(node); }

  /// Call it after the last request. `timeout_max` is the longest election timeout.
  void begin(std::set<NodeId> healed, Duration timeout_max) {
    constexpr int kRestTimeouts = 20;
    healed_ = std::move(healed);
    deadline_ = ledger_.verdicts.now() + kRestTimeouts * timeout_max;
    have_all_slept_ = do_all_sleep();
  }

  /// Returns whether all healed members have slept at the same time since begin(). Reports iZ2 if that takes too long.
  bool judge_rest() {
    if (!have_all_slept_ && ledger_.verdicts.now() > deadline_)
      report("iZ2", {}, "the members are healthy and idle, but did not fall asleep in time");
    return have_all_slept_;
  }

  /// How often a leader has fallen asleep.
  [[nodiscard]] std::uint64_t sleeps() const { return sleeps_; }

 private:
  /// The timers of such a node stand still, so nothing would notice that the rest of its work is stuck.
  void judge_sleeper(NodeId node, const node::Gauges& gauges) {
    const MemoryShadow& memory = ledger_.memories[node];
    const LogIndex last = memory.log.last().index;
    const std::size_t unwritten = gauges.write.count + gauges.unwritten.count;
    const std::size_t unapplied = gauges.apply.count + gauges.unapplied.count;
    const bool has_work = unwritten != 0 || unapplied != 0 || gauges.held_messages != 0;
    if (!has_work && !memory.is_candidate && memory.commit == last && memory.applied == last) return;
    report(
        "iZ1", node,
        fmt::format("a {} sleeps with entries up to {}, of which {} are committed and {} applied; {} entries wait for "
                    "the disk, {} for the state machine, and {} messages for a write",
                    memory.is_candidate ? "candidate" : "node", last.value, memory.commit.value, memory.applied.value,
                    unwritten, unapplied, gauges.held_messages));
  }

  [[nodiscard]] bool do_all_sleep() const {
    return std::all_of(healed_.begin(), healed_.end(),
                       [this](NodeId id) { return sleepers_.contains(id) || !ledger_.is_member(id); });
  }

  std::set<NodeId> sleepers_;
  std::set<NodeId> healed_;
  TimePoint deadline_ = kNever;
  bool have_all_slept_ = false;
  std::uint64_t sleeps_ = 0;
};

}  // namespace libraft::testkit
