// How a running node gets from one core to the next: after damage, or after what a peer has revealed.
#include "node/node.hpp"

#include "base/digest.hpp"
#include "core/members.hpp"

#include <libraft/error.hpp>

#include <utility>

namespace libraft::node {

void Node::on_revelation(const protocol::Revelation& revelation) {
  const bool is_old_copy = revelation.kind == protocol::Revelation::Kind::rolled_back;
  if (is_old_copy) {
    reporter_.on_old_copy(revelation.witness);
  } else {
    reporter_.marks().hit(Mark::second_cluster_recognized);
    reporter_.log(
        LogLevel::warning,
        "split brain: this node stops serving. It belongs to a second cluster, and that of node {} is the older one, "
        "or was recovered from it. If this node has acknowledged no write, it waits for that cluster",
        revelation.witness.value);
  }
  revelation_ = revelation;
  restart(is_old_copy ? "this node runs on a rolled-back disk, and takes a new incarnation"
                      : "this node leaves a second cluster");
}

void Node::on_damage(const Failure& damage) {
  reporter_.log(LogLevel::warning, "{}", damage.reason);
  damage_ = damage;
  const Configuration& members = driver_->core().configuration().value;
  announce({identity_.node, driver_->status().founder, driver_->status().log_last, core::members(members)});
  restart(damage.reason);
}

void Node::announce(protocol::LogAnnouncer announcer) {
  announcer_ = std::move(announcer);
  announcer_->next_at = runtime_.now() + options_.core.heartbeat_interval;
  arm();
}

void Node::send_announcements() {
  Sender sender(*components_.transport, identity_, reporter_.metrics());
  for (Message& message : announcer_->on_time(options_.core, runtime_.now())) sender.submit({std::move(message), {}});
  sender.flush();
}

/// The driver may be on the call stack, so it is only destroyed after the drain.
void Node::restart(const std::string& why) {
  is_recovering_ = true;
  stop_deadline_ = kNever;
  retired_ = std::move(driver_);
  publish_leadership();
  if (core_listener_ != nullptr) core_listener_->on_core_ended();
  board_.note_repair(why, nullptr, reporter_.metrics());
  reporter_.on_core_ended(retired_->status());
  retired_->end_requests(errc::not_leader);
  retire_job_.start();
}

void Node::retire_on(Lane lane) noexcept {
  if (lane == Lane::apply) {
    try {
      held_ = retired_->hold_state();
    } catch (...) {
      held_.reset();
    }
  }
  if (lane != Lane::storage) return;
  retired_->release();
  components_.storage->close();
}

void Node::on_retired() noexcept try {
  retired_.reset();
  is_recovering_ = false;
  if (stopping_ != Stopping::no || failure_) return advance_stop();
  if (!held_) return fail(damage_.value_or(Failure{errc::state_machine_failed, "the state machine has failed"}));
  // The state machine has no command, or the recovery fails.
  if (revelation_ && revelation_->kind == protocol::Revelation::Kind::split_brain) held_.reset();
  recover();
} catch (...) {
  fail(failure_by_exception());
}

void Node::begin_to_repair(Salvage& salvage, const protocol::Metadata& metadata) {
  damage_.reset();
  ++repairs_in_a_row_;
  const bool is_repeated = space_retry_.is_waiting();
  if (!is_repeated) ++reporter_.metrics().damage_found;
  reporter_.marks().hit(Mark::repair_begun);
  repair_ = std::make_unique<RepairDriver>(
      options_, identity_, protocol::Repair::Self{metadata, versions_.announced, draw()},
      RepairDriver::Parts{salvage, *components_.storage, *components_.transport, runtime_, reporter_, *this,
                          held_ ? &*held_ : nullptr, budget_link_.get()});
  if (!is_repeated) reporter_.log(LogLevel::warning, "{}", repair_->repair().situation());
  // The repair ignores other histories. If a recovery has replaced this one, only the host can end the wait.
  board_.note_founder(metadata.founder);
  on_repair_step();
  if (!start_transport()) return;
  if (state_ == NodeState::starting) enter(NodeState::running);
  announce(repair_->repair().announcer(options_));
  repair_->start();
}

void Node::on_repair_step() {
  board_.note_repair(repair_->repair().situation(), &repair_->repair().plan(), reporter_.metrics());
  on_space_wait_changed();
}

/// The repair is on the call stack. It stays, closed, until the recovery has ended.
void Node::on_repaired() {
  board_.note_repair("the storage is repaired, and the node reads it", nullptr, reporter_.metrics());
  space_retry_.on_space();
  on_space_wait_changed();
  recover();
}

/// A Salvage serves for one attempt only, so a repair that has found no space begins again.
void Node::on_repair_failed(Failure failure) {
  if (failure.error != errc::no_space) return fail(std::move(failure));
  // Each attempt reads the whole log, and may ask the peers.
  if (auto overdue = space_retry_.on_no_space(failure.reason, runtime_.now(), options_.core.election_timeout))
    return fail(*std::move(overdue));
  --repairs_in_a_row_;
  recover();
  on_space_wait_changed();
}

std::uint64_t Node::draw() {
  // Tests repeat the randomness in each life, so the time is part of the number.
  const std::string text =
      fmt::format("{} {} {}", randomness_.seed, runtime_.now().time_since_epoch().count(), ++draws_);
  return base::digest64(text, randomness_.incarnation.value) | 1;
}

}  // namespace libraft::node
