// Agenda: actions of a run at certain virtual times. A violation ends the run, so no more time passes then.
#pragma once

#include "checks/verdicts.hpp"
#include "simulation/watcher.hpp"

#include <libraft/testkit/simulation.hpp>

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::testkit {

class Agenda {
 public:
  using Condition = std::function<bool()>;

  Agenda(Simulation& simulation, Verdicts& verdicts) : simulation_(simulation), verdicts_(verdicts) {}

  [[nodiscard]] TimePoint now() const { return simulation_.now(); }
  void at(TimePoint time, std::function<void()> action) { simulation_.at(std::max(time, now()), std::move(action)); }
  void in(Duration duration, std::function<void()> action) { at(now() + duration, std::move(action)); }

  /// `node` has broken the rule, and may be zero.
  void fail(std::string_view invariant, NodeId node, std::string sentence) {
    verdicts_.set_time(now());
    verdicts_.report(invariant, node, std::move(sentence));
  }
  [[nodiscard]] bool has_failed() const { return verdicts_.has_violation(); }

  // These let time pass. They return false after a violation.
  /// Looks at `condition` after each event. Reaching the limit is no violation.
  bool run_until(const Condition& condition, Duration limit) {
    if (limit > Duration::zero()) simulation_.run_until([&] { return has_failed() || condition(); }, limit);
    return !has_failed();
  }
  bool run_for(Duration time) {
    return run_until([] { return false; }, time);
  }
  bool run_to(TimePoint end) { return run_for(end - now()); }
  /// Runs until `judge` returns true. There is no other limit, so it must report a violation if that takes too long.
  bool await(const Condition& judge) {
    while (!has_failed() && !judge()) run_for(std::chrono::milliseconds(10));
    return !has_failed();
  }
  /// Runs until `condition` is true. After `limit`, the complaint becomes the violation.
  bool await_within(Duration limit, std::string_view invariant, std::string_view complaint,
                    const Condition& condition) {
    return await([&, end = now() + limit] {
      if (condition()) return true;
      if (now() >= end) fail(invariant, {}, std::string(complaint));
      return false;
    });
  }

  /// Gets what strikes the cluster, unless the simulation reports that to its watchers itself.
  std::function<void(const FaultNote&)> note = [](const FaultNote&) {};

 private:
  Simulation& simulation_;
  Verdicts& verdicts_;
};

}  // namespace libraft::testkit
