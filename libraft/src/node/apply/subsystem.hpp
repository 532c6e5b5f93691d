// ApplySubsystem: runs the state machine.
#pragma once

#include "core/log_terms.hpp"
#include "core/queries.hpp"
#include "node/apply/applier.hpp"
#include "node/subsystem.hpp"

#include <utility>

namespace libraft::node {

class ApplySubsystem : public Subsystem {
 public:
  explicit ApplySubsystem(const Services& node)
      : Subsystem(node),
        applier_(node.options, node.machine, node.storage, node.runtime, node.applied,
                 {node.events, node.reporter, node.versions, node.budget},
                 core::configuration_at(node.core, node.applied.index)) {
    node.machine.settle_for(node.origin);
  }

  void on_step(Step& step) {
    Effects& effects = step.effects;
    if (effects.restore) applier_.restore(effects.restore->meta);
    applier_.apply(std::move(effects.apply));
    if (effects.take_snapshot) applier_.capture(*effects.take_snapshot);
  }
  void on_action(protocol::Action& action) {
    if (const auto* order = std::get_if<protocol::TakeCheckpoint>(&action)) applier_.checkpoint(*order);
  }
  void on_notice(Notice& notice) {
    if (auto* query = std::get_if<RunQuery>(&notice)) applier_.query(query->id, std::move(query->request));
    if (std::holds_alternative<BeginCapture>(notice)) applier_.capture_state();
    if (std::holds_alternative<ProbeSnapshots>(notice)) applier_.probe_snapshots();
    if (std::holds_alternative<PermitsChanged>(notice)) applier_.resume();
  }
  void on_time(TimePoint now) {
    applier_.on_time(now);
    // The group may serve nothing until this node has its state.
    if (node_.status.role == Role::leader || !node_.status.leader) applier_.hurry_restore();
  }

  [[nodiscard]] TimePoint next_deadline() const { return applier_.restore_retry().next_deadline(); }
  void measure(Activity& activity) const {
    activity.is_restore_without_space = applier_.restore_retry().is_waiting();
    activity.apply = applier_.busy_since();
    activity.is_restore_waiting = applier_.restore_permit().is_waiting();
  }
  void describe(RoundStatus& status) const { status.lacks_snapshots = applier_.lacks_snapshots(); }
  void inspect(Gauges& gauges) const { applier_.read(gauges); }
  void count_permits(PermitsHeld& used) const { used.restores = applier_.restore_permit().is_held() ? 1 : 0; }

  void close() { applier_.close(); }
  /// See the functions of Driver with these names.
  void cancel_restore() { applier_.cancel_restore(); }
  [[nodiscard]] std::optional<HeldState> hold_state() const {
    std::optional<HeldState> held = applier_.hold_state();
    if (held && !held->task && held->meta.last != LogId{}) held->tail = tail_up_to(held->meta.last);
    return held;
  }

 private:
  /// The core keeps each entry in memory until it is durable. It takes no step any more, so any lane may read it.
  [[nodiscard]] AppliedTail tail_up_to(LogId applied) const {
    const LogIndex durable = node_.status.durable;
    if (durable >= applied.index) return {applied, {}};
    const core::LogTerms terms{node_.status.log_start, core::term_runs(node_.core)};
    AppliedTail tail{{durable, terms.at(durable).value()}, {}};
    for (LogIndex index = next(durable); index <= applied.index; index = next(index))
      tail.entries.push_back(core::cached_entries(node_.core, index, index, 0).value().front());
    return tail;
  }

  Applier applier_;
};

}  // namespace libraft::node
