// Mistakes: recovers as people do on a bad day: during a partition, too early, twice, or from two places at once.
#pragma once

#include "placed/operator/operator.hpp"
#include "placed/operator/recoveries.hpp"

#include <functional>
#include <map>
#include <utility>

namespace libraft::testkit::placed {

class Mistakes {
 public:
  Mistakes(Fleet& fleet, PassingFaults& faults, Operator& calls, Recoveries& recoveries)
      : fleet_(fleet),
        faults_(faults),
        calls_(calls),
        recoveries_(recoveries),
        random_(fleet.stage.stream(Draws::mistakes)) {}

  /// Begins one, often together with the outage that provokes it.
  void make_one();
  /// Takes the steps that are due.
  void tend();
  /// Saves a replica that is set aside, if some host has one, and sometimes discards it.
  void clean_up();

 private:
  void recover_across_partition();
  void recover_after_outage();
  void recover_on(SimulatedHost& host, bool is_interrupted);
  void interrupt(const RecoveryPlan& plan);
  /// Prefers a host that runs.
  [[nodiscard]] SimulatedHost& any_member();
  void in(Duration time, std::function<void()> step) { steps_.emplace(fleet_.stage.now() + time, std::move(step)); }

  Fleet& fleet_;
  PassingFaults& faults_;
  Operator& calls_;
  Recoveries& recoveries_;
  RandomStream random_;
  std::multimap<TimePoint, std::function<void()>> steps_;
};

}  // namespace libraft::testkit::placed
