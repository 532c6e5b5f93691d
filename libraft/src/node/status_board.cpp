#include "node/status_board.hpp"

#include "node/advice.hpp"
#include "node/driver.hpp"
#include "protocol/recovery/repair_plan.hpp"

#include <tuple>
#include <utility>

namespace libraft::node {

void StatusBoard::note_life(Life life, const Driver* driver, const Metrics& metrics) {
  std::unique_lock lock(mutex_);
  life_ = std::move(life);
  metrics_ = metrics;
  if (driver != nullptr) {
    members_ = driver->core().configuration();  // the id of their entry does not tell those of two cores apart
    round_.revision = 0;
    note(*driver);
  }
  lock.unlock();
  if (on_change_) on_change_();
}

void StatusBoard::note_round(const Driver& driver, const Metrics& metrics) {
  const auto watched = [this] {
    const bool leads = core_.role == Role::leader && core_.commit != LogIndex{};
    return std::tuple(core_.is_removed, leads, leads && core_.commit >= members_.at.index ? members_.at : LogId{});
  };
  std::unique_lock lock(mutex_);
  const auto before = watched();
  metrics_ = metrics;
  note(driver);
  const bool has_changed = watched() != before;
  lock.unlock();
  if (has_changed && on_change_) on_change_();
}

void StatusBoard::note_repair(std::string repair, const protocol::RepairPlan* plan, const Metrics& metrics) {
  const std::lock_guard lock(mutex_);
  metrics_ = metrics;
  repair_ = std::move(repair);
  core_.role = Role::follower;
  core_.leader.reset();
  round_.revision = 0;
  round_.followers.clear();
  round_.silent.clear();
  round_.awaited_voters.clear();
  round_.impairment = Impairment::none;
  round_.is_quiescent = false;
  if (plan == nullptr) return;
  const RecoveredState& state = plan->stored();
  core_.term = state.hard_state.term;
  core_.vote = state.hard_state.vote;
  core_.log_start = state.start;
  core_.log_last = state.last;
  core_.snapshot = state.snapshot ? state.snapshot->last : LogId{};
  members_ = plan->members();
  versions_ = members_.value.versions;
}

void StatusBoard::note_founder(Incarnation founder) {
  const std::lock_guard lock(mutex_);
  if (founder != Incarnation{}) core_.founder = founder;
}

void StatusBoard::note_space_wait(bool is_waiting) {
  const std::lock_guard lock(mutex_);
  waits_for_space_ = is_waiting;
}

void StatusBoard::note(const Driver& driver) {
  metrics_.requests_waiting = driver.requests_waiting();
  core_ = driver.status();
  const ConfigurationAt& members = driver.core().configuration();
  if (members_.at != members.at || !repair_.empty()) members_ = members;
  repair_.clear();
  const bool is_committed = members.at.index <= core_.commit;
  versions_ = (is_committed ? members : driver.core().committed_configuration()).value.versions;
  driver.describe(round_);
}

Status StatusBoard::status() const {
  const std::lock_guard lock(mutex_);
  Status status;
  status.identity = life_.identity;
  status.state = life_.state;
  status.failure = life_.failure;
  if (takes_part()) {
    status.role = core_.role;
    status.leader = core_.leader;
    status.progress = round_.followers;
    status.repair = repair_;
    if (repair_.empty())
      status.abstention = abstention_of(core_, members_.value, life_.identity, round_.awaited_voters);
    if (repair_.empty() && status.abstention.empty()) status.abstention = bootstrap_wait(round_.missing_first_voters);
    if (!core_.leader) status.awaited_voters = round_.awaited_voters;
    status.founding_risk = round_.founding_risk;
    status.stranger = round_.stranger;
    status.link_errors = round_.link_errors;
    status.address_mismatch = round_.address_mismatch;
    status.clock_error = round_.clock_error;
    if (core_.role == Role::leader) status.option_differences = round_.option_differences;
    status.impairment = round_.impairment;
    status.is_asleep = round_.is_quiescent;
    status.space = round_.space;
    status.certificate_expiry = round_.certificate_expiry;
  }
  if (waits_for_space_ && life_.state <= NodeState::running) status.impairment = Impairment::no_space;
  status.term = core_.term;
  status.voted_for = core_.vote;
  status.commit = core_.commit;
  status.applied = core_.applied;
  status.log_start = core_.log_start;
  status.log_last = core_.log_last;
  status.snapshot = core_.snapshot;
  status.is_removed = core_.is_removed;
  status.configuration = members_.value;
  status.configuration_at = members_.at;
  status.moved = round_.moved;
  status.silent = round_.silent;
  status.versions = versions_;
  status.own_versions = life_.versions.announced;
  status.version_hold = life_.versions.hold;
  status.divergences = round_.divergences;
  return status;
}

NodeState StatusBoard::state() const {
  const std::lock_guard lock(mutex_);
  return life_.state;
}

Metrics StatusBoard::metrics() const {
  const std::lock_guard lock(mutex_);
  return metrics_;
}

std::optional<NodeId> StatusBoard::leader() const {
  const std::lock_guard lock(mutex_);
  return takes_part() ? core_.leader : std::nullopt;
}

bool StatusBoard::lacks_snapshots() const {
  const std::lock_guard lock(mutex_);
  return round_.lacks_snapshots;
}

Incarnation StatusBoard::founder() const {
  const std::lock_guard lock(mutex_);
  return core_.founder;
}

bool StatusBoard::awaits_cluster() const {
  const std::lock_guard lock(mutex_);
  return core_.awaits_cluster;
}

bool StatusBoard::takes_part() const {
  return life_.state == NodeState::running || life_.state == NodeState::stopping;
}

}  // namespace libraft::node
