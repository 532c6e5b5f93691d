#include "node/status_board.hpp"

#include "node/driver.hpp"

#include <utility>

namespace libraft::node {

void StatusBoard::note_life(Life life, const Driver* driver, const Metrics& metrics) {
  const std::lock_guard lock(mutex_);
  life_ = std::move(life);
  metrics_ = metrics;
  if (driver != nullptr) note(*driver);
}

void StatusBoard::note_round(const Driver& driver, const Metrics& metrics) {
  const std::lock_guard lock(mutex_);
  metrics_ = metrics;
  note(driver);
}

void StatusBoard::note(const Driver& driver) {
  metrics_.requests_waiting = driver.requests_waiting();
  core_ = driver.status();
  const ConfigurationAt& members = driver.core().configuration();
  if (members_ != members) members_ = members;
  versions_ = driver.core().committed_configuration().value.versions;
  driver.read_progress(followers_);
  moved_ = driver.moved();
  silent_ = driver.silent();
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
    status.progress = followers_;
  }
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
  status.moved = moved_;
  status.silent = silent_;
  status.versions = versions_;
  status.own_versions = life_.versions.announced;
  status.version_hold = life_.versions.hold;
  return status;
}

Metrics StatusBoard::metrics() const {
  const std::lock_guard lock(mutex_);
  return metrics_;
}

std::optional<NodeId> StatusBoard::leader() const {
  const std::lock_guard lock(mutex_);
  return takes_part() ? core_.leader : std::nullopt;
}

bool StatusBoard::takes_part() const {
  return life_.state == NodeState::running || life_.state == NodeState::stopping;
}

}  // namespace libraft::node
