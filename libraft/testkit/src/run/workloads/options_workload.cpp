#include "run/workloads/options_workload.hpp"

#include "base/api/live_options.hpp"
#include "core/state.hpp"
#include "simulation/node_access.hpp"

#include <fmt/format.h>

namespace libraft::testkit {

void OptionsWorkload::begin() {
  after(pause_, [this] {
    if (const NodeId id = any_node(); run_.cluster.is_up(id)) {
      const NodeOptions& now = node_of(simulation(), id).options();
      send(id, draw_change(nodes_.try_emplace(id, Known{now, now}).first->second.first));
    }
    begin();
  });
}

/// The time limits of the later phases assume the first options.
void OptionsWorkload::stop() {
  Workload::stop();
  for (const auto& [id, known] : nodes_) {
    if (run_.cluster.is_up(id)) send(id, base::live_options_of(known.first));
  }
}

LiveOptions OptionsWorkload::draw_change(const NodeOptions& first) {
  const auto or_zero = [this](std::uint64_t value) { return random_.chance(200000) ? 0 : value; };
  const CoreOptions& core = first.core;
  const auto eighths = static_cast<int>(random_.between(4, 16));
  LiveOptions change;
  change.election_timeout = core.election_timeout * eighths / 8;
  change.heartbeat_interval = core.heartbeat_interval * eighths / 8;
  change.snapshot_after_entries = or_zero(random_.log_between(3, 1000));
  change.snapshot_after_bytes = or_zero(random_.log_between(64, 1u << 20));
  change.snapshot_growth_factor = random_.below(9);
  change.trailing_entries = or_zero(random_.log_between(1, 1000));
  change.trailing_bytes_max = core.append_bytes_max * random_.below(9);
  change.snapshot_bytes_per_second_max = or_zero(random_.log_between(1, 1u << 20));
  change.scrub_bytes_per_second = or_zero(random_.log_between(1, 4u << 20));
  base::each_live_option(change, change, [this](auto& field, auto&) {
    if (random_.chance(400000)) field.reset();
  });
  return change;
}

void OptionsWorkload::send(NodeId id, const LiveOptions& change) {
  auto done = [this, id, change](std::error_code error, const std::string&) { judge(id, change, error); };
  node_of(simulation(), id).set_options(change, detail::make_completion<std::error_code, std::string>(std::move(done)));
}

void OptionsWorkload::judge(NodeId id, const LiveOptions& change, std::error_code error) {
  if (error == errc::stopped || error == errc::node_failed) return;
  NodeOptions& expected = nodes_.at(id).expected;
  NodeOptions changed = expected;
  base::overlay(change, changed);
  const std::string objection = validate(changed);
  if (objection.empty()) expected = changed;
  if (error != (objection.empty() ? std::error_code() : errc::invalid_options)) {
    run_.find("iO1",
              fmt::format("node {} answers '{}' to a change of options. {}", id.value, error.message(), objection));
  } else if (simulation().status(id).options != base::live_options_of(expected)) {
    run_.find("iO1", fmt::format("the status of node {} shows other options than it has accepted", id.value));
  }
}

void OptionsWorkload::on_stepped(NodeId id, const Core& core) {
  const auto known = nodes_.find(id);
  if (known == nodes_.end() || !run_.cluster.is_up(id)) return;
  const core::State& state = core::state_of(core);
  const CoreOptions& options = state.options;
  const core::Timers& timers = state.timers;
  const auto exceeds = [&](TimePoint deadline, Duration max) {
    return deadline != kNever && deadline - timers.now > max;
  };
  // A candidate may outwait another one for three timeouts.
  const bool is_late = exceeds(timers.election, 3 * options.election_timeout) ||
                       exceeds(timers.quorum, options.election_timeout) ||
                       exceeds(timers.heartbeat, options.heartbeat_interval);
  // A node that fails or stops gives its core no more input.
  if ((options == known->second.expected.core && !is_late) || simulation().status(id).state != NodeState::running)
    return;
  if (is_late) return run_.find("iO2", fmt::format("a timer of node {} outlasts its options", id.value));
  run_.find("iO1", fmt::format("the core of node {} has other options than the node has accepted", id.value));
}

}  // namespace libraft::testkit
