// OptionsWorkload: changes the LiveOptions of running nodes, and restores them when the faults end.
//
//   iO1  a valid change is in force as a whole, in the status and in the core, and an invalid one changes nothing
//   iO2  no timer of a core runs longer than the options in force allow
#include "base/api/live_options.hpp"
#include "core/state.hpp"
#include "run/workloads/workload.hpp"
#include "simulation/node_access.hpp"

#include <libraft/options.hpp>

#include <fmt/format.h>

#include <map>

namespace libraft::testkit {
namespace {

class OptionsWorkload final : public Workload {
 public:
  explicit OptionsWorkload(Cluster& cluster) : Workload(cluster, Purpose::live_options) {}

  void begin() override {
    after(pause_, [this] {
      if (const NodeId id = any_node(random_); cluster_.is_up(id)) {
        const NodeOptions& now = node_of(simulation_, id).options();
        send(id, draw_change(nodes_.try_emplace(id, Known{now, now}).first->second.first));
      }
      begin();
    });
  }

  /// The time limits of the later phases assume the first options.
  void stop() override {
    Workload::stop();
    for (const auto& [id, known] : nodes_) {
      if (cluster_.is_up(id)) send(id, base::live_options_of(known.first));
    }
  }

  // Watcher.
  void on_started(NodeId id, std::uint64_t) override { nodes_.erase(id); }
  void on_stepped(NodeId id, const Core& core) override {
    const auto known = nodes_.find(id);
    if (known == nodes_.end() || !cluster_.is_up(id)) return;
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
    if ((options == known->second.expected.core && !is_late) || simulation_.status(id).state != NodeState::running)
      return;
    if (is_late) return fail("iO2", fmt::format("a timer of node {} outlasts its options", id.value));
    fail("iO1", fmt::format("the core of node {} has other options than the node has accepted", id.value));
  }

 private:
  struct Known {
    NodeOptions first;     ///< at the start of the node
    NodeOptions expected;  ///< after the changes that have completed
  };

  [[nodiscard]] LiveOptions draw_change(const NodeOptions& first) {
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

  void send(NodeId id, const LiveOptions& change) {
    auto done = [this, id, change](std::error_code error, const std::string&) { judge(id, change, error); };
    node_of(simulation_, id)
        .set_options(change, detail::make_completion<std::error_code, std::string>(std::move(done)));
  }

  void judge(NodeId id, const LiveOptions& change, std::error_code error) {
    if (error == errc::stopped || error == errc::node_failed) return;
    NodeOptions& expected = nodes_.at(id).expected;
    NodeOptions changed = expected;
    base::overlay(change, changed);
    const std::string objection = validate(changed);
    if (objection.empty()) expected = changed;
    if (error != (objection.empty() ? std::error_code() : errc::invalid_options)) {
      fail("iO1", fmt::format("node {} answers '{}' to a change of options. {}", id.value, error.message(), objection));
    } else if (simulation_.status(id).options != base::live_options_of(expected)) {
      fail("iO1", fmt::format("the status of node {} shows other options than it has accepted", id.value));
    }
  }

  const Duration pause_ = random_.log_between(std::chrono::milliseconds(300), std::chrono::seconds(10));
  std::map<NodeId, Known> nodes_;  // those that have got a change in this life
};

}  // namespace

std::unique_ptr<Workload> options_workload(Cluster& cluster) {
  return std::make_unique<OptionsWorkload>(cluster);
}

}  // namespace libraft::testkit
