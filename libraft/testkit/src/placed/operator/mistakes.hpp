// Mistakes: recovers as people do on a bad day: during a partition, too early, twice, or from two places at once.
#pragma once

#include "placed/actor.hpp"

#include <functional>
#include <map>
#include <utility>

namespace libraft::testkit::placed {

class Mistakes : private Actor {
 public:
  explicit Mistakes(const Actors& actors) : Actor(actors, Draws::mistakes) {}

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
  void in(Duration time, std::function<void()> step) { steps_.emplace(stage_.now() + time, std::move(step)); }

  std::multimap<TimePoint, std::function<void()>> steps_;
};

}  // namespace libraft::testkit::placed
