#include "node/life/supervisor.hpp"

#include "base/overloaded.hpp"
#include "core/members.hpp"
#include "core/queries.hpp"
#include "node/advice.hpp"
#include "node/inbox.hpp"
#include "protocol/agreement/shared_options.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>
#include <vector>

namespace libraft::node {
namespace {

bool decides_alone(const RecoveredState& state) {
  if (state.configurations.empty() || state.last == LogId{}) return false;
  const Configuration& members = state.configurations.back().value;
  return members.outgoing_voters.empty() &&
         std::ranges::all_of(members.voters, [&state](const Peer& peer) { return peer.id == state.identity.node; });
}

}  // namespace

Supervisor::Supervisor(NodeParts& parts, Inbox& inbox, NodeCallers& callers, BudgetLink* budget, Owner& owner)
    : parts_(parts),
      inbox_(inbox),
      callers_(callers),
      budget_(budget),
      owner_(owner),
      is_quarantined_(parts.setup.provenance.is_unverified) {}

// Inputs for the present stage.

bool Supervisor::receive(Message&& message) {
  if (Driver* const running = driver()) {
    if (is_quarantined_) return false;
    running->deliver(MessageReceived{std::move(message)});
    return true;
  }
  if (repair() == nullptr) return false;
  repair()->receive(message);
  return true;
}

/// Only these two hold it, so it ends before the node can find another torn write.
void Supervisor::accept_loss() {
  if (driver() != nullptr) driver()->accept_loss();
  if (repair() != nullptr) repair()->accept_loss();
}

void Supervisor::end_quarantine() {
  if (!is_quarantined_.exchange(false) || driver() == nullptr) return;
  // The learners may have fallen silent, and the leader may have quiesced without them.
  Driver& running = *driver();
  const std::vector<Peer> learners = running.core().configuration().value.learners;
  for (const Peer& peer : learners) running.deliver(PeerChanged{peer.id, PeerEvent::reachable});
}

void Supervisor::on_permits_changed() {
  if (driver() != nullptr) driver()->on_permits_changed();
  if (repair() != nullptr) repair()->on_permits_changed();
  if (const auto* const recovering = std::get_if<Recovering>(&stage_)) recovering->recovery->on_permits_changed();
}

PermitsHeld Supervisor::permits_held() const {
  return std::visit(base::Overloaded{
                        [](const Idle&) { return PermitsHeld{}; },
                        [](const Recovering& stage) { return stage.recovery->permits_held(); },
                        [](const Running& stage) { return stage.driver->permits_held(); },
                        [](const Retiring& stage) { return stage.driver->permits_held(); },
                        [](const Repairing& stage) { return stage.repair->permits_held(); },
                    },
                    stage_);
}

void Supervisor::on_time() {
  const Runtime& clock = parts_.runtime;
  if (driver() != nullptr) driver()->on_time(clock.now());
  if (repair() != nullptr) repair()->on_time(clock.now());
  if (const auto* const recovering = std::get_if<Recovering>(&stage_)) recovering->recovery->on_time(clock.now());
  if (restart_.announcer) send_announcements();
  const auto* const running = std::get_if<Running>(&stage_);
  if (running != nullptr && running->outvoted && clock.now() >= running->outvoted->deadline)
    fail_by_verdict(errc::timeout);
}

TimePoint Supervisor::next_deadline() const {
  const TimePoint of_stage =
      std::visit(base::Overloaded{
                     [](const Idle&) { return kNever; },
                     [](const Recovering& stage) { return stage.recovery->next_deadline(); },
                     [](const Running& stage) {
                       return stage.outvoted ? stage.outvoted->deadline : stage.driver->next_deadline();
                     },
                     [](const Retiring&) { return kNever; },
                     [](const Repairing& stage) { return stage.repair->next_deadline(); },
                 },
                 stage_);
  return restart_.announcer ? std::min(of_stage, restart_.announcer->next_at) : of_stage;
}

// Recovering.

void Supervisor::recover() {
  auto* const repairing = std::get_if<Repairing>(&stage_);
  auto recovery =
      std::make_unique<Recovery>(*parts_.components.storage, parts_.machine, parts_.runtime, plan_recovery(repair()),
                                 space_retry_, static_cast<Recovery::Listener&>(*this));
  stage_ = Recovering{std::move(recovery), repairing != nullptr ? std::move(repairing->repair) : nullptr};
  std::get<Recovering>(stage_).recovery->start();
}

Recovery::Plan Supervisor::plan_recovery(const RepairDriver* previous) {
  // A storage that is damaged again after each repair would keep the node busy forever.
  constexpr unsigned kRepairsInARowMax = 5;
  const base::NodeSettings& options = parts_.options;
  const Provenance& provenance = parts_.setup.provenance;
  Recovery::Plan plan{parts_.identity, {}, parts_.versions, parts_.draw()};
  if (options.bootstrap && !options.cluster_exists) plan.genesis = *options.bootstrap;
  // The options may be a copy of Status::configuration, but only a leader raises the versions.
  plan.genesis.versions = {};
  plan.genesis.addresses = {};
  plan.genesis.joiners = {};
  plan.genesis.attributes = {};
  plan.held = restart_.held ? &*restart_.held : nullptr;
  plan.is_damaged = restart_.damage.has_value();
  plan.follows_repair = previous != nullptr;
  plan.revelation = restart_.revelation;
  plan.tombstone = provenance.tombstone;
  // A new replica may meet a leader with addresses from before a copy. Under a placement, it need not trust its own,
  // because the map confirms the others. Neither does a host that follows the placement of another one.
  constexpr std::uint64_t kOfNoAddress = 1;
  const bool may_be_copy = provenance.judging == protocol::Judging::proofs || provenance.founder != Incarnation{};
  plan.address = may_be_copy ? kOfNoAddress : protocol::own_address_digest(options);
  plan.is_suspicion_refuted = previous != nullptr && previous->is_suspicion_refuted();
  plan.may_salvage = restart_.repairs_in_a_row < kRepairsInARowMax;
  plan.stops_for_replies = options.on_different_replies == OnDivergence::stop;
  plan.stops_for_state = options.on_different_states == OnDivergence::stop;
  plan.has_scrub = options.scrub_bytes_per_second != 0;
  if (options.sleep_interval != Duration::zero()) plan.lane = &parts_.runtime;  // such nodes start in thousands
  plan.budget = budget_;
  plan.is_admitted = owner_.state() == NodeState::starting;
  return plan;
}

void Supervisor::cancel_recovery() {
  if (const auto* const recovering = std::get_if<Recovering>(&stage_)) recovering->recovery->cancel();
  if (const auto* const retiring = std::get_if<Retiring>(&stage_)) retiring->driver->cancel_restore();
}

void Supervisor::on_recovered(Recovered recovered) {
  end_recovery();
  parts_.identity = recovered.state.identity;
  owner_.on_recovered([&] { begin_to_run(recovered); });
}

void Supervisor::on_salvaged(Salvage& salvage, const Recovered& recovered) {
  end_recovery();
  parts_.identity = recovered.state.identity;
  owner_.on_recovered([&] { begin_to_repair(salvage, recovered.metadata); });
}

void Supervisor::end_recovery() {
  stage_ = Idle{std::move(std::get<Recovering>(stage_).recovery), nullptr};
}

/// It also follows an exception from the two calls above. An unfinished repair may still hold parts of the storage.
void Supervisor::on_not_recovered(Failure failure) {
  if (auto* const recovering = std::get_if<Recovering>(&stage_))
    stage_ = Idle{std::move(recovering->recovery), std::move(recovering->repair)};
  owner_.on_not_recovered(std::move(failure));
}

void Supervisor::on_space_wait_changed() {
  parts_.board.note_space_wait(space_retry_.is_waiting() || (repair() != nullptr && repair()->lacks_space()));
  owner_.on_settled();
  if (space_retry_.is_waiting()) owner_.on_no_space();
}

bool Supervisor::start_transport() {
  if (std::exchange(has_transport_, true)) return true;
  const auto error = parts_.components.transport->start(parts_.identity, inbox_);
  if (!error) return true;
  const std::string detail = parts_.components.transport->error_detail();
  owner_.fail({error, "the transport could not be started" + (detail.empty() ? detail : ": " + detail)});
  return false;
}

// Running.

void Supervisor::begin_to_run(const Recovered& recovered) {
  const Provenance& provenance = parts_.setup.provenance;
  const CoreStart start = start_of(recovered);
  if (!decides_alone(recovered.state)) is_quarantined_ = false;
  const bool is_repaired = std::exchange(restart_, {}).repairs_in_a_row != 0;
  // From 1 on, so that the release of this start spares a session of an older cluster version, whose key is `origin`.
  const protocol::SessionName name{{parts_.start, false, parts_.identity.node}, ++cores_};
  const Environment environment{
      .options = parts_.options,
      .setup = parts_.setup,
      .storage = *parts_.components.storage,
      .transport = *parts_.components.transport,
      .machine = parts_.machine,
      .runtime = parts_.runtime,
      .reporter = parts_.reporter,
      .callers = callers_,
      .versions = parts_.versions,
      .lane = &parts_.runtime,
      .budget = budget_,
      .applied = recovered.applied,
      .origin = name.origin(),
      .free_bytes = recovered.free_bytes,
      .is_state_stored = recovered.is_state_stored,
      .verified_plain = recovered.is_unverified ? std::optional(recovered.verified_plain) : std::nullopt,
      .is_quarantined = provenance.is_unverified ? &is_quarantined_ : nullptr,
      .tombstone = provenance.tombstone.within(start.founder),
      .name = name,
      .first_voters = provenance.first_voters.value_or(protocol::first_voters_of(parts_.options))};
  stage_ = Running{std::make_unique<Driver>(environment, static_cast<Driver::Host&>(*this), start, recovered.metadata,
                                            parts_.setup.listener),
                   nullptr};
  report_start(*driver(), recovered, is_repaired);
  // The transport starts last, because from then on this node answers others.
  if (!start_transport()) return;
  driver()->on_transport_started();
  owner_.on_serving();
}

CoreStart Supervisor::start_of(const Recovered& recovered) {
  const Provenance& provenance = parts_.setup.provenance;
  CoreStart start;
  start.recovered = recovered.state;
  start.applied = recovered.applied.index;
  start.apply_durable_only = recovered.apply_durable_only;
  start.seed = has_transport_ ? parts_.draw() : parts_.setup.randomness.seed;
  start.now = parts_.runtime.now();
  start.versions = parts_.versions.announced;
  start.known_cluster_version = std::min(provenance.known_cluster_version, start.versions.newest.cluster);
  start.state_machine_floor = provenance.state_machine_floor;
  start.cluster_exists = parts_.options.cluster_exists;
  start.bootstraps_with_majority = provenance.bootstraps_with_majority;
  if (parts_.options.bootstrap) start.first_attributes = parts_.options.bootstrap->attributes;
  start.founder = recovered.metadata.founder;
  if (start.founder == Incarnation{} && recovered.state.last == LogId{}) start.founder = provenance.founder;
  return start;
}

void Supervisor::report_start(const Driver& begun, const Recovered& recovered, bool is_repaired) {
  Reporter& reporter = parts_.reporter;
  const CoreStatus& status = begun.status();
  if (!recovered.repair.empty()) reporter.log(LogLevel::warning, "{}", recovered.repair);
  reporter.on_recovered(status, parts_.identity);
  if (!parts_.versions.hold.empty())
    reporter.log(LogLevel::info, "this node holds the version of the cluster back, because {}", parts_.versions.hold);
  if (status.loss == LogLoss{}) return;
  if (status.loss.last != LogId{} && !is_repaired) ++reporter.metrics().damage_found;
  reporter.log(
      LogLevel::warning, "{}",
      abstention_of(status, begun.core().configuration().value, parts_.identity, core::awaited_voters(begun.core())));
}

void Supervisor::on_round() {
  if (driver() != nullptr) parts_.board.note_round(*driver(), parts_.reporter.metrics());
  publish_leadership();
}

void Supervisor::on_turn_needed() {
  inbox_.wake();
}

void Supervisor::publish_leadership() {
  const Driver* const serving = serving_driver();
  const bool leads =
      serving != nullptr && core::is_settled_leader(serving->core()) && owner_.state() == NodeState::running;
  const Term term = leads ? serving->status().term : Term{};
  if (std::exchange(leadership_, term) != term && parts_.setup.on_leadership) parts_.setup.on_leadership(term);
}

void Supervisor::on_driver_failed(Failure failure) {
  const bool can_repair = failure.error == errc::corrupt_data && parts_.components.storage->can_salvage();
  try {
    if (driver() == nullptr || owner_.state() == NodeState::failed) return owner_.fail(std::move(failure));
    if (failure.error == errc::diverged) return record_verdict(std::move(failure));
    can_repair&& owner_.state() == NodeState::running ? on_damage(failure) : owner_.fail(std::move(failure));
  } catch (...) {
    owner_.fail(failure_by_exception());
  }
}

Supervisor::Outvoted::Outvoted(Supervisor& supervisor, Failure cause)
    : failure(std::move(cause)),
      deadline(deadline_after(supervisor.parts_.runtime.now(), supervisor.parts_.options.disk_stall_max)),
      write(supervisor.parts_.runtime, Lane::storage,
            [&supervisor](const Failure& thrown) { supervisor.fail_by_verdict(thrown.error); }) {}

/// The closed driver begins no further write, so this memo is the last one. A stop drains the lane, and waits for it.
void Supervisor::record_verdict(Failure failure) {
  auto& running = std::get<Running>(stage_);
  protocol::Metadata metadata = running.driver->rules().handshake().metadata();
  metadata.outvoted = running.driver->rules().comparison().verdict();
  const Bytes memo(protocol::encode_metadata(metadata));
  Storage& storage = *parts_.components.storage;
  running.outvoted = std::make_unique<Outvoted>(*this, std::move(failure));
  running.outvoted->write.add_write(
      parts_.runtime,
      [&storage, memo](WriteListener& listener) { return storage.begin_write_memo(memo.view(), listener); },
      [&storage, memo] { return storage.write_memo(memo.view()); },
      [this](std::error_code error) { fail_by_verdict(error); });
  publish_leadership();
  owner_.on_settled();
}

void Supervisor::fail_by_verdict(std::error_code write_error) {
  Outvoted& outvoted = *std::get<Running>(stage_).outvoted;
  outvoted.deadline = kNever;
  Failure failure = outvoted.failure;
  if (write_error) {
    failure.reason += fmt::format(". The storage could not record this ({}), so do not restart the node with its data",
                                  write_error.message());
  }
  owner_.fail(std::move(failure));
}

void Supervisor::on_revelation(const protocol::Revelation& revelation) {
  const bool is_old_copy = revelation.kind == protocol::Revelation::Kind::rolled_back;
  if (is_old_copy) {
    parts_.reporter.on_old_copy(revelation.witness);
  } else {
    parts_.reporter.marks().hit(Mark::second_cluster_recognized);
    parts_.reporter.log(
        LogLevel::warning,
        "split brain: this node stops serving. It belongs to a second cluster, and that of node {} is the older one, "
        "or was recovered from it. If this node has acknowledged no write, it waits for that cluster",
        revelation.witness.value);
  }
  restart_.revelation = revelation;
  retire(is_old_copy ? "this node runs on a rolled-back disk, and takes a new incarnation"
                     : "this node leaves a second cluster");
}

void Supervisor::on_damage(const Failure& damage) {
  parts_.reporter.log(LogLevel::warning, "{}", damage.reason);
  restart_.damage = damage;
  const CoreStatus& status = driver()->status();
  const Configuration& members = driver()->core().configuration().value;
  announce({parts_.identity.node, status.founder, status.log_last, core::members(members)});
  retire(damage.reason);
}

// Retiring, and the drain of all lanes.

/// The driver may be on the call stack, so it is only destroyed after the drain.
void Supervisor::retire(const std::string& why) {
  Driver& retired = *driver();
  stage_ = Retiring{std::move(std::get<Running>(stage_).driver)};
  publish_leadership();
  if (parts_.setup.listener != nullptr) parts_.setup.listener->on_core_ended();
  parts_.board.note_repair(why, nullptr, parts_.reporter.metrics());
  parts_.reporter.on_core_ended(retired.status());
  retired.end_requests(errc::not_leader);
  submit(Lane::background);
}

void Supervisor::close() {
  if (driver() != nullptr) driver()->close();
  if (repair() != nullptr) repair()->close();
  restart_.announcer.reset();
}

/// On the lane `draining_`, either between two cores or at the end of the node.
void Supervisor::run() noexcept {
  const auto* const retiring = std::get_if<Retiring>(&stage_);
  if (retiring == nullptr) {
    if (draining_ == Lane::storage) close_storage();
    if (draining_ == Lane::background) stop_transport();
  } else if (draining_ == Lane::apply) {
    try {
      restart_.held = retiring->driver->hold_state();
    } catch (...) {
      restart_.held.reset();
    }
  } else if (draining_ == Lane::storage) {
    retiring->driver->release();
    parts_.components.storage->close();
  }
}

/// Jobs on a lane keep their order, so the lane has finished everything that was submitted before.
void Supervisor::done() noexcept {
  switch (draining_) {
    case Lane::background:
      return submit(Lane::apply);
    case Lane::apply:
      return submit(Lane::reads);
    case Lane::reads:
      return submit(Lane::storage);
    case Lane::storage:
      return std::holds_alternative<Retiring>(stage_) ? on_retired() : owner_.on_shut_down();
  }
}

void Supervisor::on_retired() noexcept try {
  stage_ = Idle{};
  if (owner_.is_ending()) return owner_.on_settled();
  if (!restart_.held)
    return owner_.fail(restart_.damage.value_or(Failure{errc::state_machine_failed, "the state machine has failed"}));
  // The state machine has no command, or the recovery fails.
  if (restart_.revelation && restart_.revelation->kind == protocol::Revelation::Kind::split_brain)
    restart_.held.reset();
  recover();
} catch (...) {
  owner_.fail(failure_by_exception());
}

void Supervisor::close_storage() noexcept {
  const auto release = [](const auto& user) {
    if (user) user->release();
  };
  std::visit(base::Overloaded{
                 [&](const Idle& stage) { release(stage.repair); },
                 [&](const Recovering& stage) { release(stage.repair); },
                 [&](const Running& stage) { release(stage.driver); },
                 [&](const Retiring& stage) { release(stage.driver); },
                 [&](const Repairing& stage) { release(stage.repair); },
             },
             stage_);
  restart_.held.reset();
  parts_.components.storage->close();
}

void Supervisor::stop_transport() noexcept {
  const std::lock_guard lock(transport_mutex_);
  if (has_transport_ && parts_.components.transport) parts_.components.transport->stop();
}

void Supervisor::abandon() noexcept {
  const std::lock_guard lock(transport_mutex_);
  if (has_transport_) parts_.components.transport->stop();
  parts_.components.transport.reset();
}

// Repairing.

RepairDriver* Supervisor::repair() const {
  const auto* const repairing = std::get_if<Repairing>(&stage_);
  return repairing != nullptr ? repairing->repair.get() : nullptr;
}

void Supervisor::begin_to_repair(Salvage& salvage, const protocol::Metadata& metadata) {
  Reporter& reporter = parts_.reporter;
  restart_.damage.reset();
  ++restart_.repairs_in_a_row;
  const bool is_repeated = space_retry_.is_waiting();
  if (!is_repeated) ++reporter.metrics().damage_found;
  reporter.marks().hit(Mark::repair_begun);
  auto begun = std::make_unique<RepairDriver>(
      parts_.options, parts_.identity, protocol::Repair::Self{metadata, parts_.versions.announced, parts_.draw()},
      RepairDriver::Parts{salvage, *parts_.components.storage, *parts_.components.transport, parts_.runtime, reporter,
                          static_cast<RepairDriver::Host&>(*this), restart_.held ? &*restart_.held : nullptr, budget_});
  stage_ = Repairing{std::move(std::get<Idle>(stage_).recovery), std::move(begun)};
  if (!is_repeated) reporter.log(LogLevel::warning, "{}", repair()->repair().situation());
  // The repair ignores other histories. If a recovery has replaced this one, only the host can end the wait.
  parts_.board.note_founder(metadata.founder);
  on_repair_step();
  if (!start_transport()) return;
  owner_.on_serving();
  announce(repair()->repair().announcer(parts_.options));
  repair()->start();
}

void Supervisor::on_repair_step() {
  const protocol::Repair& state = std::get<Repairing>(stage_).repair->repair();
  parts_.board.note_repair(state.situation(), &state.plan(), parts_.reporter.metrics());
  on_space_wait_changed();
}

void Supervisor::on_repaired() {
  parts_.board.note_repair("the storage is repaired, and the node reads it", nullptr, parts_.reporter.metrics());
  space_retry_.on_space();
  on_space_wait_changed();
  recover();
}

/// A Salvage serves for one attempt only, so a repair that has found no space begins again.
void Supervisor::on_repair_failed(Failure failure) {
  if (failure.error != errc::no_space) return owner_.fail(std::move(failure));
  // Each attempt reads the whole log, and may ask the peers.
  if (auto overdue =
          space_retry_.on_no_space(failure.reason, parts_.runtime.now(), parts_.options.core.election_timeout))
    return owner_.fail(*std::move(overdue));
  --restart_.repairs_in_a_row;
  recover();
  on_space_wait_changed();
}

void Supervisor::announce(protocol::LogAnnouncer announcer) {
  announcer.next_at = parts_.runtime.now() + parts_.options.core.heartbeat_interval;
  restart_.announcer = std::move(announcer);
  owner_.on_settled();
}

void Supervisor::send_announcements() {
  Sender sender(*parts_.components.transport, parts_.identity, parts_.reporter.metrics());
  for (Message& message : restart_.announcer->on_time(parts_.options.core, parts_.runtime.now()))
    sender.submit({std::move(message), {}});
  sender.flush();
}

}  // namespace libraft::node
