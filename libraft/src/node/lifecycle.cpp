// How a node starts, fails and stops.
#include "node/node.hpp"

#include "base/exception_text.hpp"
#include "node/advice.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

bool has_other_voters(const Configuration& configuration, NodeId self) {
  return std::any_of(configuration.voters.begin(), configuration.voters.end(),
                     [self](const Peer& peer) { return peer.id != self; });
}

bool decides_alone(const RecoveredState& state) {
  if (state.configurations.empty() || state.last == LogId{}) return false;
  const Configuration& members = state.configurations.back().value;
  return members.outgoing_voters.empty() && !has_other_voters(members, state.identity.node);
}

}  // namespace

void Node::enter(NodeState state) {
  state_ = state;
  publish_life();
  reporter_.on_state(state);
}

// Starting.

void Node::on_start(StartRequest request) {
  if (state_ != NodeState::created) {
    const bool is_up = state_ == NodeState::starting || state_ == NodeState::running;
    return end_with(request.done, is_up ? make_error_code(errc::invalid_argument) : refusal());
  }
  started_ = std::move(request.done);
  enter(NodeState::starting);
  versions_.refusal ? on_not_recovered(*versions_.refusal) : recover();
}

void Node::recover() {
  recovery_ = make_recovery();
  is_recovering_ = true;
  recovery_->start();
}

std::unique_ptr<Recovery> Node::make_recovery() {
  // A storage that is damaged again after each repair would keep the node busy forever.
  constexpr unsigned kRepairsInARowMax = 5;
  Recovery::Plan plan{identity_, {}, versions_, draw()};
  if (options_.bootstrap && !options_.cluster_exists) plan.genesis = *options_.bootstrap;
  // The options may be a copy of Status::configuration, but only a leader raises the versions.
  plan.genesis.versions = {};
  plan.genesis.addresses = {};
  plan.genesis.joiners = {};
  plan.genesis.attributes = {};
  plan.held = held_ ? &*held_ : nullptr;
  plan.is_damaged = damage_.has_value();
  plan.follows_repair = repair_ != nullptr;
  plan.revelation = revelation_;
  plan.tombstone = provenance_.tombstone;
  // A new replica may meet a leader with addresses from before a copy. Under a placement, it need not trust its own,
  // because the map confirms the others. Neither does a host that follows the placement of another one.
  constexpr std::uint64_t kOfNoAddress = 1;
  const bool may_be_copy = provenance_.judging == protocol::Judging::proofs || provenance_.founder != Incarnation{};
  plan.address = may_be_copy ? kOfNoAddress : protocol::own_address_digest(options_);
  plan.is_suspicion_refuted = repair_ && repair_->is_suspicion_refuted();
  plan.may_salvage = repairs_in_a_row_ < kRepairsInARowMax;
  plan.stops_for_replies = options_.on_different_replies == OnDivergence::stop;
  plan.stops_for_state = options_.on_different_states == OnDivergence::stop;
  plan.has_scrub = options_.scrub_bytes_per_second != 0;
  if (options_.sleep_interval != Duration::zero()) plan.lane = &runtime_;  // such nodes start in thousands
  plan.budget = budget_link_.get();
  plan.is_admitted = state_ == NodeState::starting;
  return std::make_unique<Recovery>(*components_.storage, machine_, runtime_, std::move(plan), space_retry_, *this);
}

void Node::on_space_wait_changed() {
  board_.note_space_wait(space_retry_.is_waiting() || (repair_ && repair_->lacks_space()));
  arm();
  if (!detaches_start_ || !space_retry_.is_waiting()) return;
  Completion<> started = std::move(started_);
  end_with(started, errc::no_space);
}

void Node::on_recovered(Recovered recovered) {
  end_recovery(recovered.state.identity, [&] { begin_to_run(recovered); });
}

void Node::on_salvaged(Salvage& salvage, const Recovered& recovered) {
  end_recovery(recovered.state.identity, [&] { begin_to_repair(salvage, recovered.metadata); });
}

void Node::end_recovery(const Identity& identity, const std::function<void()>& begin) {
  Completion<> started = std::move(started_);
  const bool is_first = state_ == NodeState::starting;
  is_recovering_ = false;
  repair_.reset();
  identity_ = identity;
  if (stopping_ != Stopping::no || failure_) {
    if (is_first) enter(NodeState::stopping);
    if (started) end_with(started, errc::stopped);
    return advance_stop();
  }
  try {
    begin();
  } catch (...) {
    fail({failure_by_exception().error, base::exception_text("the node could not start: ")});
  }
  end_with(started, failure_ ? failure_->error : std::error_code{});
}

void Node::begin_to_run(const Recovered& recovered) {
  CoreStart start;
  start.recovered = recovered.state;
  start.applied = recovered.applied.index;
  start.apply_durable_only = recovered.apply_durable_only;
  start.seed = has_transport_ ? draw() : randomness_.seed;
  start.now = runtime_.now();
  start.versions = versions_.announced;
  start.known_cluster_version = std::min(provenance_.known_cluster_version, versions_.announced.newest.cluster);
  start.state_machine_floor = provenance_.state_machine_floor;
  start.cluster_exists = options_.cluster_exists;
  start.bootstraps_with_majority = provenance_.bootstraps_with_majority;
  if (options_.bootstrap) start.first_attributes = options_.bootstrap->attributes;
  start.founder = recovered.metadata.founder;
  if (start.founder == Incarnation{} && recovered.state.last == LogId{}) start.founder = provenance_.founder;
  if (!decides_alone(recovered.state)) is_quarantined_ = false;
  held_.reset();
  announcer_.reset();
  revelation_.reset();
  const bool is_repaired = std::exchange(repairs_in_a_row_, 0) != 0;
  // From 1 on, so that the release of this start spares a session of an older cluster version, whose key is `origin`.
  const protocol::SessionName name{{start_, false, identity_.node}, ++cores_};
  const Environment environment{options_,
                                *components_.storage,
                                *components_.transport,
                                machine_,
                                runtime_,
                                reporter_,
                                versions_,
                                &runtime_,
                                budget_link_.get(),
                                pause_ ? &pause_ : nullptr,
                                recovered.applied,
                                name.origin(),
                                recovered.free_bytes,
                                recovered.is_state_stored,
                                recovered.is_unverified ? std::optional(recovered.verified_plain) : std::nullopt,
                                provenance_.is_unverified ? &is_quarantined_ : nullptr,
                                provenance_.judging,
                                provenance_.tombstone.within(start.founder),
                                name,
                                provenance_.allowed_history,
                                provenance_.replace_after,
                                provenance_.first_voters.value_or(protocol::first_voters_of(options_))};
  driver_ = std::make_unique<Driver>(environment, *this, start, recovered.metadata, core_listener_);
  if (!recovered.repair.empty()) reporter_.log(LogLevel::warning, "{}", recovered.repair);
  reporter_.on_recovered(driver_->status(), identity_);
  if (!versions_.hold.empty()) {
    reporter_.log(LogLevel::info, "this node holds the version of the cluster back, because {}", versions_.hold);
  }
  const CoreStatus& status = driver_->status();
  if (status.loss != LogLoss{}) {
    if (status.loss.last != LogId{} && !is_repaired) ++reporter_.metrics().damage_found;
    reporter_.log(
        LogLevel::warning, "{}",
        abstention_of(status, driver_->core().configuration().value, identity_, core::awaited_voters(driver_->core())));
  }
  // The transport starts last, because from then on this node answers others.
  if (!start_transport()) return;
  driver_->on_transport_started();
  state_ == NodeState::starting ? enter(NodeState::running) : publish_life();
  for (Request& request : parked_.release()) take({std::move(request), {}});
  arm();
}

bool Node::start_transport() {
  if (std::exchange(has_transport_, true)) return true;
  const auto error = components_.transport->start(identity_, inbox_);
  if (!error) return true;
  const std::string detail = components_.transport->error_detail();
  fail({error, "the transport could not be started" + (detail.empty() ? detail : ": " + detail)});
  return false;
}

void Node::on_not_recovered(Failure failure) {
  Completion<> started = std::move(started_);
  const bool is_first = state_ == NodeState::starting;
  const bool is_cancelled = failure.error == errc::cancelled && stopping_ != Stopping::no;
  const std::error_code error = is_cancelled ? errc::stopped : failure.error;
  is_recovering_ = false;
  if (!is_cancelled) fail(std::move(failure));
  if (is_cancelled && is_first) enter(NodeState::stopping);
  if (started) end_with(started, error);
  advance_stop();
}

// Failing.

void Node::on_driver_failed(Failure failure) {
  const bool can_repair = failure.error == errc::corrupt_data && components_.storage->can_salvage();
  try {
    if (failure.error == errc::diverged && !failure_) return record_verdict(std::move(failure));
    if (!can_repair || state_ != NodeState::running) return fail(std::move(failure));
    on_damage(failure);
  } catch (...) {
    fail(failure_by_exception());
  }
}

Node::Outvoted::Outvoted(Node& node, Failure cause)
    : failure(std::move(cause)),
      deadline(deadline_after(node.runtime_.now(), node.options_.disk_stall_max)),
      write(node.runtime_, Lane::storage, [&node](const Failure& thrown) { node.fail_by_verdict(thrown.error); }) {}

/// The closed driver begins no further write, so this memo is the last one. A stop drains the lane, and waits for it.
void Node::record_verdict(Failure failure) {
  protocol::Metadata metadata = driver_->rules().handshake().metadata();
  metadata.outvoted = driver_->rules().comparison().verdict();
  const Bytes memo(protocol::encode_metadata(metadata));
  Storage& storage = *components_.storage;
  verdict_ = std::make_unique<Outvoted>(*this, std::move(failure));
  verdict_->write.add_write(
      runtime_, [&storage, memo](WriteListener& listener) { return storage.begin_write_memo(memo.view(), listener); },
      [&storage, memo] { return storage.write_memo(memo.view()); },
      [this](std::error_code error) { fail_by_verdict(error); });
  publish_leadership();
  arm();
}

void Node::fail_by_verdict(std::error_code write_error) {
  Failure failure = verdict_->failure;
  if (write_error) {
    failure.reason += fmt::format(". The storage could not record this ({}), so do not restart the node with its data",
                                  write_error.message());
  }
  fail(std::move(failure));
}

/// The closed driver sends nothing more. The transport runs until stop(), because it may belong to a server that shows
/// the failure to its users.
void Node::fail(Failure failure) {
  if (failure_) return;
  failure_ = std::move(failure);
  reporter_.on_failure(*failure_);
  if (driver_) driver_->close();
  if (repair_) repair_->close();
  announcer_.reset();
  enter(NodeState::failed);
  if (driver_) driver_->end_requests(errc::node_failed);
  for (Request& request : parked_.release()) end_with(request, errc::node_failed);
  advance_stop();
}

// Stopping.

void Node::on_stop(StopRequest request) {
  if (stopping_ == Stopping::closed) return request.done({});
  stopped_.push_back(std::move(request.done));
  const StopOptions& options = request.options;
  TimePoint overdue_at = runtime_.now();
  for (const Duration phase : {options.transfer_timeout, options.drain_timeout, options_.close_timeout}) {
    overdue_at = deadline_after(overdue_at, std::max(phase, Duration::zero()));
  }
  overdue_at_ = std::min(overdue_at_, overdue_at);
  if (stopping_ == Stopping::no) {
    stop_options_ = options;
    begin_to_stop();
  } else if (driver_ && stopping_ != Stopping::closing) {
    // The shorter timeout counts. While a node starts or closes, no timeout can speed it up.
    stop_options_.drain_timeout = std::min(stop_options_.drain_timeout, options.drain_timeout);
    const Duration timeout = stopping_ == Stopping::draining ? options.drain_timeout : options.transfer_timeout;
    stop_deadline_ = std::min(stop_deadline_, deadline_after(runtime_.now(), timeout));
  }
  advance_stop();
  arm();
}

void Node::begin_to_stop() {
  stopping_ = Stopping::handing_over;
  busy_clients_.begin_drain();
  if (state_ == NodeState::created) enter(NodeState::stopping);
  if (recovery_) recovery_->cancel();
  if (retired_) retired_->cancel_restore();
  if (state_ != NodeState::running) return;
  enter(NodeState::stopping);
  if (!driver_) return;
  driver_->on_stop_begun();
  stop_deadline_ = deadline_after(runtime_.now(), stop_options_.transfer_timeout);
  is_handing_over_ = driver_->status().role == Role::leader &&
                     has_other_voters(driver_->core().configuration().value, identity_.node) &&
                     stop_options_.transfer_timeout > Duration::zero();
  if (!is_handing_over_) return;
  TransferRequest transfer;
  transfer.timeout = stop_options_.transfer_timeout;
  transfer.deadline = stop_deadline_;
  transfer.done = detail::make_completion<std::error_code>([this](std::error_code) { is_handing_over_ = false; });
  driver_->take(std::move(transfer));
}

/// Enters the next phase if the current one has nothing left to wait for. Called after each change.
void Node::advance_stop() {
  const bool is_waiting = stopping_ == Stopping::handing_over || stopping_ == Stopping::draining;
  if (!is_waiting || is_recovering_) return;
  if (!driver_ || state_ == NodeState::failed) return close();
  if (stopping_ == Stopping::handing_over) {
    if (is_handing_over_ && runtime_.now() < stop_deadline_) return;
    stopping_ = Stopping::draining;
    stop_deadline_ = deadline_after(runtime_.now(), stop_options_.drain_timeout);
  }
  const bool is_drained = driver_->requests_waiting() == 0 && busy_clients_.are_idle();
  if (is_drained || runtime_.now() >= stop_deadline_) close();
}

void Node::close() {
  stopping_ = Stopping::closing;
  stop_deadline_ = kNever;
  if (driver_) {
    driver_->close();
    driver_->cancel_restore();
    driver_->end_requests(state_ == NodeState::failed ? errc::node_failed : errc::stopped);
  }
  if (repair_) repair_->close();
  announcer_.reset();
  for (Request& request : parked_.release()) end_with(request, errc::stopped);
  end_pauses(kNever);
  close_job_.start();
}

void Node::close_on(Lane lane) noexcept {
  if (lane == Lane::background && has_transport_) {
    const std::lock_guard lock(transport_mutex_);
    if (components_.transport) components_.transport->stop();  // may wait for its threads
  }
  if (lane != Lane::storage) return;
  if (driver_) driver_->release();
  if (retired_) retired_->release();
  if (repair_) repair_->release();
  held_.reset();
  components_.storage->close();
}

/// Jobs on a lane keep their order, so the lane has finished everything that was submitted before.
void Node::DrainJob::done() noexcept {
  switch (lane_) {
    case Lane::background:
      return submit(Lane::apply);
    case Lane::apply:
      return submit(Lane::reads);
    case Lane::reads:
      return submit(Lane::storage);
    case Lane::storage:
      return (node_.*on_drained_)();
  }
}

void Node::on_closed() noexcept {
  stopping_ = Stopping::closed;
  runtime_.arm(kNever, timer_job_);
  enter(NodeState::stopped);
  complete_stops({});
}

/// The node goes on stopping. But nobody may wait for it any more, because its owner may abandon it now.
void Node::end_overdue_stop() {
  reporter_.log(LogLevel::error,
                "the node cannot stop, because a call of its storage or state machine does not return");
  for (Request& request : parked_.release()) end_with(request, errc::stopped);
  if (started_) end_with(started_, errc::stopped);
  complete_stops(errc::timeout);
}

void Node::complete_stops(std::error_code result) {
  overdue_at_ = kNever;
  std::vector<Completion<>> stopped;
  stopped.swap(stopped_);
  // After a success, the last completion may destroy the node.
  for (Completion<>& done : stopped) done(result);
}

void Node::abandon() noexcept {
  const std::lock_guard lock(transport_mutex_);
  if (has_transport_) components_.transport->stop();
  components_.transport.reset();
}

}  // namespace libraft::node
