// Wrong changes to the steps of real cores, which the specification must notice.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <span>
#include <string_view>

#include "simulation/simulated_events.hpp"
#include "specification/specification.hpp"
#include "support/catch.hpp"
#include "unit/testkit/specification/cluster.hpp"

namespace libraft::test::specification {

/// A step that can be changed.
struct Outcome {
  Effects effects;
  CoreStatus after;
};

/// A wrong change to a step. `put` returns false if the step has nothing to change.
struct Fault {
  std::string_view name;
  bool (*put)(Outcome&);
};

/// A situation in which the change of a Fault is not wrong, because Raft allows both outcomes.
struct Choice {
  std::string_view fault;
  bool (*exists)(const Scene&);
};

template <class Body>
const Body* incoming(const Scene& scene) {
  const auto* event = std::get_if<MessageReceived>(&scene.step.event);
  return event == nullptr ? nullptr : std::get_if<Body>(&event->message.body);
}

template <class Body>
Body* sent(Outcome& outcome) {
  for (Outgoing& sent : outcome.effects.messages) {
    if (auto* body = std::get_if<Body>(&sent.message.body)) return body;
  }
  return nullptr;
}

template <class Body, class Change>
bool change_sent(Outcome& outcome, const Change& change) {
  Body* body = sent<Body>(outcome);
  if (body != nullptr) change(*body);
  return body != nullptr;
}

/// Puts each fault into one of ten steps, and into each step of a rare kind, unless the step has a Choice for it.
/// Counts how often the specification refuses them.
class FaultCounts {
 public:
  FaultCounts(std::span<const Fault> faults, std::span<const Choice> choices) : faults_(faults), choices_(choices) {}

  void put(const testkit::Specification& specification, const Scene& scene) {
    const testkit::CoreStep& step = scene.step;
    const auto& write = step.effects.persist;
    const bool has_members = write && !write->entries.empty() && write->entries.back().kind == EntryKind::configuration;
    if (!random_.chance(100000) && !has_members && !step.effects.restore) return;
    for (const Fault& fault : faults_) {
      Outcome wrong{step.effects, step.after};
      const auto allows = [&](const Choice& choice) { return choice.fault == fault.name && choice.exists(scene); };
      if (!fault.put(wrong) || std::any_of(choices_.begin(), choices_.end(), allows)) continue;
      testkit::Specification copy = specification;
      ++counts_[fault.name].put;
      counts_[fault.name].found += int{copy.judge({step.event, wrong.effects, step.before, wrong.after}).has_value()};
    }
  }

  /// Requires that each fault was put, and was found each time.
  void check() const {
    for (const Fault& fault : faults_) {
      INFO(fault.name);
      CHECK(counts_.count(fault.name) == 1);
    }
    for (const auto& [name, count] : counts_) {
      INFO(name);
      CHECK(count.found == count.put);
    }
  }

 private:
  struct Count {
    int put = 0;
    int found = 0;
  };
  std::span<const Fault> faults_;
  std::span<const Choice> choices_;
  testkit::RandomStream random_{1};
  std::map<std::string_view, Count> counts_;
};

}  // namespace libraft::test::specification
