#include "run/workloads/time_workload.hpp"

#include "core/queries.hpp"
#include "core/quorum.hpp"
#include "protocol/envelope.hpp"
#include "run/faults/old_data.hpp"
#include "simulation/node_access.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace libraft::testkit {

Settings with_stamps(Settings settings, const Service& service) {
  settings.stamps_commands =
      service.stamps_commands == Stamps::always ||
      (service.stamps_commands == Stamps::sometimes && settings.faults.contains(Fault::wall_clock));
  if (settings.stamps_commands) settings.adjust([](NodeId, NodeOptions& node) { node.stamps_commands = true; });
  return settings;
}

TimeWorkload::TimeWorkload(Cluster& cluster) : Workload(cluster, Purpose::wall_clock) {
  while (far_off_.size() < (cluster_.ids().size() - 1) / 2) far_off_.insert(any_node(random_));
  has_option_ = service_.stamps_commands != Stamps::sometimes || !random_.chance(300000);
  option_at_ = TimePoint(random_.between(Duration::zero(), settings_.under_faults));
  if (has_option_) timed_after_ = LogIndex{};
}

// The clocks and the option.

void TimeWorkload::begin() {
  read_clocks();
  for (const NodeId id : far_off_) {
    if (random_.chance(250000)) set_clock(id);
  }
  set_clocks();
}

void TimeWorkload::stop() {
  Workload::stop();
  strayed_ = {};
}

void TimeWorkload::set_clocks() {
  after(std::chrono::seconds(1), [this] {
    set_clocks();
    if (!has_option_ && simulation_.now() >= option_at_) static_cast<void>(turn_stamps_on());
    set_clock(any_node(random_));
  });
}

void TimeWorkload::set_clock(NodeId node) {
  constexpr Duration kYear = std::chrono::hours(24 * 365);
  for (const NodeId id : cluster_.ids()) shown_ = std::max(shown_, wall_time_of(simulation_, id));
  if (applied_ > shown_) fail("iU7", "a command has a time that no clock has reached");
  const Duration error = far_off_.contains(node) && random_.chance(500000)
                             ? random_.between(kYear, 20 * kYear)
                             : random_.log_between(std::chrono::milliseconds(1), std::chrono::minutes(1));
  read_clocks();
  Micros& set_by = clocks_[node].set_by;
  set_by = std::chrono::floor<Micros>(random_.chance(500000) ? error : -error);
  set_wall_offset(simulation_, node, set_by);
  read_clocks();
}

void TimeWorkload::step_all_clocks() {
  read_clocks();
  for (auto& [id, clock] : clocks_) {
    if (id.value <= cluster_.ids().size()) set_wall_offset(simulation_, id, clock.set_by += std::chrono::hours(1));
  }
  read_clocks();
}

std::vector<NodeId> TimeWorkload::turn_stamps_on() {
  has_option_ = true;
  std::vector<NodeId> left = cluster_.ids();
  std::erase_if(left, [this](NodeId id) { return clocks_[id].stamps; });
  return left;
}

void TimeWorkload::demand_pace(TimePoint from) {
  paced_from_ = from;
  const auto stamps = [](const auto& each) { return each.second.stamps; };
  if (timed_after_ || !std::all_of(clocks_.begin(), clocks_.end(), stamps)) return;
  timed_after_ = LogIndex{};
  for (const NodeId id : cluster_.ids()) timed_after_ = std::max(*timed_after_, simulation_.status(id).log_last.index);
}

// The checks.

TimeWorkload::Micros TimeWorkload::distance_of(WallTime time) const {
  return time.time_since_epoch() - std::chrono::floor<Micros>(simulation_.now().time_since_epoch());
}

void TimeWorkload::read_clocks() {
  read_at_ = simulation_.now();
  for (const NodeId id : cluster_.ids()) {
    Clock& clock = clocks_[id];
    const Micros distance = distance_of(wall_time_of(simulation_, id));
    const Micros own = distance - clock.set_by;
    const Micros change = own - clock.own.value_or(own);
    gained_ += std::max(change, Micros{});
    strayed_ += std::chrono::abs(change);
    clock.own = own;
    clock.highest = std::max(clock.highest, distance);
  }
}

void TimeWorkload::on_core_step(NodeId node, const node::CoreStep& step) {
  if (step.after.role != Role::leader) return;
  const Core& core = *node_of(simulation_, node).core();
  configurations_.try_emplace(core.configuration().at, core.configuration().value);
  if (step.after.term > term_) {
    term_ = step.after.term;
    led_since_ = simulation_.now();
  }
  const auto* const proposal = std::get_if<Propose>(&step.event);
  if (proposal == nullptr || proposal->commands.empty() || !clocks_[node].stamps || step.effects.proposal->error)
    return;
  const auto envelope = protocol::open_envelope(proposal->commands.front());
  judge_stamp(node, envelope ? envelope->time : WallTime{},
              core::configuration_at(core, step.effects.proposal->first.index).value);
}

void TimeWorkload::judge_stamp(NodeId leader, WallTime stamp, const Configuration& members) {
  constexpr std::chrono::milliseconds kReadingError{50};  // of read_clocks()
  read_clocks();
  const Micros distance = distance_of(stamp);
  const auto complain = [&](Micros by, const char* side) {
    fail("iU11", fmt::format("node {} stamps a time that is {} ms {} the clocks of a majority", leader.value,
                             by / std::chrono::milliseconds(1), side));
  };
  // The time never goes back, so each clock counts with the most that it has ever been ahead.
  Micros ceiling = Micros::min();
  const auto highest = [this](const Peer& voter) { return clocks_[voter.id].highest; };
  for (const auto& [at, earlier] : configurations_)
    ceiling = std::max(ceiling, core::quorum_value(earlier, Micros::min(), highest));
  if (distance > ceiling + gained_ + kReadingError) complain(distance - ceiling, "ahead of");

  const Duration lag_max = 4 * settings_.simulation.core.election_timeout;
  if (simulation_.now() < std::max(paced_from_, led_since_ + lag_max)) return;
  const auto present = [this](const Peer& voter) {
    const Clock& clock = clocks_[voter.id];
    return clock.own.value_or(Micros{}) + clock.set_by;
  };
  const Micros floor = core::quorum_value(members, distance, present);
  if (distance < floor - strayed_ - std::chrono::ceil<Micros>(lag_max)) complain(floor - distance, "behind");
}

void TimeWorkload::on_batch(NodeId node, const ApplyBatch& batch) {
  for (const AppliedCommand& each : batch) {
    const WallTime time = each.optional_time().value_or(WallTime{});
    applied_ = std::max(applied_, time);
    const bool is_old = settings_.has(Fault::old_data) && each.id().term == kOldTerm;
    if (time == WallTime{} && !is_old && timed_after_ && each.id().index > *timed_after_)
      fail("iU7", fmt::format("node {} applies entry {} without a time", node.value, each.id().index.value));
  }
}

}  // namespace libraft::testkit
