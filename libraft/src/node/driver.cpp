#include "node/driver.hpp"

#include "core/members.hpp"
#include "node/advice.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <exception>
#include <utility>

namespace libraft::node {
namespace {

/// A restarted node answers within this many election timeouts, so it causes no warning.
constexpr int kSilentElectionTimeouts = 3;

/// Returns true if a live follower is receiving a snapshot.
bool is_sending_snapshot(const std::vector<PeerProgress>& followers) {
  return std::any_of(followers.begin(), followers.end(), [](const PeerProgress& follower) {
    return follower.state == ProgressState::snapshot && follower.is_active;
  });
}

bool is_founding(const CoreStatus& status) {
  return status.role == Role::leader && status.log_last == LogId{};
}

}  // namespace

// The parts refer to each other. None of them uses a reference before all are constructed.
Driver::Driver(const NodeOptions& options, const Parts& parts, const CoreStart& start, LogId applied, Memo memo)
    : options_(options),
      storage_(parts.storage),
      transport_(parts.transport),
      runtime_(parts.runtime),
      reporter_(parts.reporter),
      host_(parts.host),
      core_listener_(parts.core_listener),
      identity_(start.recovered.identity),
      supports_notes_(start.versions.newest.cluster >= kNotesClusterVersion),
      core_(core::make_core(options.core, start,
                            {options.sleep_interval, options.preferred_leader, parts.budget != nullptr})),
      status_(core_.status()),
      first_members_(core::configuration_at(core_, applied.index)),
      addresses_(start.recovered.identity.node, options.bootstrap.value_or(Configuration{})),
      peer_watch_(start.recovered.identity.node, kSilentElectionTimeouts * options.core.election_timeout, reporter_),
      version_watch_(start.versions, reporter_),
      sender_(parts.transport, start.recovered.identity, reporter_.metrics()),
      pending_([this](RequestId id, std::string query) { applier_.query(id, std::move(query)); }),
      requests_(options, start.recovered.identity.node, {pending_, reporter_, status_}),
      submitter_(options, identity_.node, parts.origin,
                 {core_, status_, *this, sender_, requests_, reporter_, runtime_}),
      snapshots_(parts.storage, runtime_, {*this, reporter_, parts.machine.area()}),
      log_writer_(options, parts.storage, runtime_, {*this, sender_, reporter_, parts.lane}),
      storage_reader_(options.core, parts.storage, runtime_, {*this, sender_, reporter_, status_}),
      applier_(options.core, parts.machine, parts.storage, runtime_, applied,
               {*this, pending_, reporter_,
                [this](const TakeSnapshot& what, std::unique_ptr<SnapshotTask> task) {
                  snapshots_.save(what, std::move(task));
                },
                parts.versions, &submitter_, parts.budget},
               first_members_.value.versions.state_machine),
      upkeep_(options, parts.storage, runtime_, std::move(memo),
              {*this, reporter_, [this](std::optional<std::uint64_t> free) { on_measured(free); }, parts.lane}),
      greeter_(options.core, start, {core_, status_, upkeep_.memo(), sender_}),
      supplies_(runtime_, Lane::reads, [this](Failure thrown) { fail(thrown.error, std::move(thrown.reason)); }),
      supplier_(options.core, supplies_,
                {[&storage = parts.storage](LogIndex first, LogIndex last, std::size_t bytes_max) {
                   return storage.read(first, last, bytes_max);
                 },
                 [this] { return captures_ ? captures_->newest() : storage_.newest_snapshot(); },
                 [this](const Routing& request, const Note& note) { answer(request, note); },
                 [this](const char* what) { fail(errc::corrupt_data, what); }, reporter_, parts.budget}),
      health_watch_(options, reporter_),
      address_trial_(options.core, identity_.node,
                     {core_, addresses_, sender_, [this] { use_members(); },
                      [this](ChangeRequest request) { requests_.take(Request(std::move(request))); },
                      [this](TransferRequest request) { requests_.take(Request(std::move(request))); }}),
      address_poll_(options.core, identity_.node, {core_, status_, addresses_, sender_, reporter_}),
      joiner_(options, identity_.node, {core_, status_, addresses_, sender_, reporter_, [this] { use_members(); }}),
      comparer_(options, identity_, parts.origin,
                {core_, status_, applier_, sender_, reporter_, runtime_,
                 [this](std::string reason) { fail(errc::diverged, std::move(reason)); },
                 transport_.limits().message_bytes_max}),
      campaign_permit_(permit_for(parts.budget, &SharedBudget::elections)) {
  begin(parts, start);
}

void Driver::begin(const Parts& parts, const CoreStart& start) {
  if (parts.machine.area() != nullptr) {
    captures_.emplace(
        options_.core,
        Captures::Parts{core_, status_, applier_, storage_reader_, *this, reporter_, runtime_, first_members_},
        parts.is_state_stored);
  }
  if (parts.budget != nullptr) {
    transfer_permits_.emplace(
        FollowerPermits::Parts{core_, status_, *this, *parts.budget, options_.core.election_timeout});
  }
  parts.machine.settle_for(parts.origin);
  update_members();
  // The first reply to a leader must show a lack of space. The events wait for the first round.
  is_gathering_ = true;
  on_measured(parts.free_bytes);
  is_gathering_ = false;
  if (core_listener_ != nullptr) core_listener_->on_core_started(options_.core, start, status_);
}

// Members.

void Driver::on_transport_started() {
  is_transport_started_ = true;
  certificate_expiry_ = transport_.certificate_expiry();
  use_members();
}

void Driver::update_members() {
  const ConfigurationAt& configuration = core_.configuration();
  requests_.on_members(configuration, core_.committed_configuration());
  if (members_at_ == configuration.at) return;
  members_at_ = configuration.at;
  reporter_.on_members(configuration);
  addresses_.update(configuration.value, core_.address_history());
  use_members();
  greeter_.hurry(runtime_.now());
  const bool was_safe = founding_risk_.empty();
  founding_risk_ = founding_risk_of(options_, configuration.value);
  if (was_safe && !founding_risk_.empty()) reporter_.log(LogLevel::warning, "{}", founding_risk_);
  const bool was_replacing = std::exchange(is_replacing_, is_replacing(configuration.value, identity_));
  if (was_replacing && !is_replacing_ && core::find(configuration.value.voters, identity_.node) != nullptr) {
    reporter_.on_readmitted();
  }
}

void Driver::use_members() {
  if (!is_transport_started_) return;
  Configuration peers = addresses_.in_use();
  if (joiner_.contact()) peers.learners.push_back(*joiner_.contact());
  sender_.set_peers(peers);
}

Term Driver::settled_leadership() const {
  return core::is_settled_leader(core_) ? status_.term : Term{};
}

void Driver::read_progress(std::vector<PeerProgress>& followers) const {
  core_.read_progress(followers);
  for (PeerProgress& follower : followers) follower.round_trip = round_trips_.of(follower.id);
  if (transfer_permits_) transfer_permits_->excuse(followers);
}

void Driver::try_other_addresses() {
  for (const NodeId id : peer_watch_.take_lost(core::awake_time(core_, runtime_.now()))) {
    const auto address = addresses_.try_other(id);
    if (!address) continue;
    reporter_.log(LogLevel::info, "trying node {} at {}", id.value, *address);
    use_members();
  }
}

// Health.

Impairment Driver::impairment() const {
  const Impairment own = health_watch_.reported();
  return own == Impairment::none && status_.is_replication_stalled ? Impairment::stalled_replication : own;
}

void Driver::on_measured(std::optional<std::uint64_t> free_bytes) {
  if (!free_bytes) return health_watch_.space().forget();
  Gauges log;
  log_writer_.read(log);
  SpaceUsage usage = usage_of(core_);
  usage.unwritten = log.write.bytes + log.unwritten.bytes;
  // The storage gets no received snapshot, and the next one of its own is a placeholder.
  if (captures_) usage.incoming = 0;
  if (captures_ && captures_->is_oversized()) usage.snapshot = 0;
  const bool wants_snapshot = health_watch_.space().on_measured(*free_bytes, usage, runtime_.now());
  update_health();
  if (wants_snapshot) deliver(SnapshotRequested{});
}

void Driver::update_health() {
  const LaneActivity lanes{log_writer_.busy_since(), storage_reader_.busy_since(), applier_.busy_since(),
                           log_writer_.is_waiting_for_space(), applier_.restore_permit().is_waiting()};
  if (health_watch_.update(lanes, runtime_.now())) notify(core::HealthChanged{health_watch_.health()});
}

// Rounds.

void Driver::end_round() {
  if (core::awaits_voters(core_) && greeter_.have_all_answered()) notify(core::VotersAnswered{});
  is_gathering_ = false;
  if (!is_closed_) submitter_.flush();
  requests_.begin_turn(runtime_.now());
  wake();
}

void Driver::deliver(Event event) {
  if (is_closed_) return;
  events_.emplace_back(std::move(event));
  wake();
}

void Driver::notify(core::Notice notice) {
  if (!is_closed_) carry_out(core::step(core_, runtime_.now(), std::move(notice), effects_));
}

void Driver::take(Request&& request) {
  if (auto* submission = std::get_if<SubmitRequest>(&request)) {
    submitter_.take(std::move(*submission));
  } else if (auto* change = std::get_if<ChangeRequest>(&request)) {
    take_change(std::move(*change));
  } else if (auto* backup = std::get_if<BackupRequest>(&request)) {
    open_backup(std::move(*backup));
  } else if (auto* verification = std::get_if<VerifyRequest>(&request)) {
    comparer_.take(std::move(*verification));
  } else {
    requests_.take(std::move(request));
  }
  wake();
}

void Driver::take_change(ChangeRequest request) {
  if (request.is_cancellation) {
    if (core_.status().role != Role::leader) return end_with(request.done, errc::not_leader);
    const auto& [at, members] = core_.configuration();
    auto goal = core::goal_that_cancels(members);
    if (!goal || request.only_after.value_or(at) != at) return end_with(request.done, errc::membership_changed);
    request.goal = *std::move(goal);
    request.only_after = at;  // after another step of the change, this goal could remove a new voter
  }
  address_trial_.take(std::move(request), runtime_.now());
}

void Driver::open_backup(BackupRequest request) {
  const RequestId id = pending_.add_backup(std::move(request));
  const auto on_opened = [this, id](const Result<std::shared_ptr<SnapshotReader>>& newest) {
    pending_.on_backup_opened(id, newest ? Result<Backup>(Backup(identity_, *newest)) : newest.error());
    settle();
  };
  if (captures_) return captures_->open_backup(on_opened);
  supplies_.add([this] { return storage_.newest_snapshot(); }, on_opened);
}

void Driver::wake() {
  if (is_busy()) return;
  is_running_ = true;
  do run_round();
  while (!is_closed_ && (!events_.empty() || requests_.has_event()));
  is_running_ = false;
  host_.on_settled();
}

void Driver::settle() {
  if (!is_busy()) host_.on_settled();
}

void Driver::run_round() noexcept {
  try {
    while (const auto event = next_event()) step(*event);
    if (!is_closed_) submitter_.flush();
    if (options_.sleep_interval != Duration::zero()) notify(core::RoundEnded{!is_idle()});
    // Messages first: the disks of the others then work at the same time as this one.
    if (!is_closed_) sender_.flush();
    log_writer_.start();
    host_.on_round();
    applier_.answer_proposals();
    requests_.end_round();
    if (requests_.needs_turn()) host_.on_turn_needed();
    if (machine_failure_ && (sender_.held() == 0 || runtime_.now() >= fail_at_)) fail_now(*machine_failure_);
  } catch (const InvariantViolation& violation) {
    fail(errc::invariant_violated, violation.what());
  } catch (const std::exception& exception) {
    fail(errc::invariant_violated, std::string("an unexpected exception was thrown: ") + exception.what());
  } catch (...) {
    fail(errc::invariant_violated, "an exception that is not derived from std::exception was thrown");
  }
}

std::optional<core::Input> Driver::next_event() {
  if (is_closed_) return std::nullopt;
  if (events_.empty()) return requests_.next_event();
  std::optional<core::Input> event = std::move(events_.front());
  events_.pop_front();
  return event;
}

void Driver::step(const core::Input& input) {
  const core::Output output = core::step(core_, runtime_.now(), input, effects_);
  if (output.is_dropped) return;
  const auto& event = std::get<Event>(input);
  const auto* const received = std::get_if<MessageReceived>(&event);
  const CoreStatus before = std::exchange(status_, core_.status());
  if (core_listener_ != nullptr) core_listener_->on_core_step({event, effects_, before, status_});
  reporter_.on_step(event, effects_, before, status_);
  if (captures_) captures_->on_step(event, effects_);
  carry_out(effects_);
  carry_out(output);
  if (const auto* persisted = std::get_if<Persisted>(&event)) {
    snapshots_.on_persisted(persisted->upto);
    if (health_watch_.space().on_appended(persisted->padding_bytes)) upkeep_.measure();
  }
  if (const auto* saved = std::get_if<SnapshotSaved>(&event); saved != nullptr && lazy_machine_ != nullptr) {
    if (!saved->error && lazy_machine_->are_snapshots_plain()) upkeep_.set_plain_snapshot(saved->meta.digest[0]);
  }
  if (received != nullptr) {
    const TimePoint now = runtime_.now();
    peer_watch_.on_message(received->message.route.from, core::awake_time(core_, now));
    round_trips_.on_received(received->message, now);
  }
  if (const auto* changed = std::get_if<PeerChanged>(&event)) {
    const bool is_lost = changed->event == PeerEvent::unreachable;
    if (is_lost || changed->event == PeerEvent::reachable) peer_watch_.on_reachable(changed->peer, !is_lost);
    if (is_lost) try_other_addresses();
    if (changed->event == PeerEvent::reachable) greeter_.hurry(runtime_.now());
  }
  if (status_.founder != upkeep_.memo().founder) upkeep_.set_founder(status_.founder);
  upkeep_.follow_suspicion(status_);
  if (status_.commit != before.commit) upkeep_.set_members(core_.committed_configuration());
  snapshots_.on_applied(status_.applied);
  if (status_.lacks_space != before.lacks_space) {
    status_.lacks_space ? requests_.pause(runtime_.now() + health_watch_.space_patience()) : requests_.resume();
  }
  // The core refuses proposals until it has founded the cluster. The deadline of one of them ends the pause.
  if (is_founding(status_) && (!is_founding(before) || effects_.proposal)) requests_.pause(kNever);
  if (is_founding(before) && !is_founding(status_)) requests_.resume();
  const bool has_compacted = status_.log_start != before.log_start || status_.snapshot != before.snapshot;
  if (has_compacted && health_watch_.health().trailing_bytes_max) upkeep_.measure();
  requests_.on_step(event, effects_, before);
  update_members();
}

/// The sender holds the messages that rest on the write.
void Driver::carry_out(Effects& effects) {
  if (effects.persist) {
    PersistBatch& batch = *effects.persist;
    std::unique_ptr<SnapshotWriter> snapshot;
    if (batch.publish) snapshot = snapshots_.take_finished(*batch.publish, batch.id);
    SpaceWatch& space = health_watch_.space();
    if (space.on_appended(charged_bytes(batch.entries))) upkeep_.measure();
    log_writer_.write(std::move(batch), std::move(snapshot));
    upkeep_.on_written();
    if (space.is_exhausted()) update_health();
  }
  const TimePoint now = runtime_.now();
  for (Outgoing& outgoing : effects.messages) {
    round_trips_.on_sent(outgoing.message, now);
    greeter_.attach(outgoing.message);
    sender_.submit(std::move(outgoing));
  }
  for (const ReadLog& read : effects.log_reads) storage_reader_.read(read);
  const bool is_capturing = captures_ && captures_->is_capturing();
  if (transfer_permits_) transfer_permits_->on_step(effects.snapshot_sends, is_capturing, now);
  for (const SendSnapshotChunk& chunk : effects.snapshot_sends) {
    captures_ ? captures_->send(chunk) : storage_reader_.send(chunk);
  }
  if (effects.snapshot_store) snapshots_.store(*std::move(effects.snapshot_store));
  if (effects.restore) applier_.restore(effects.restore->meta);
  applier_.apply(std::move(effects.apply));
  if (effects.take_snapshot) applier_.capture(*effects.take_snapshot);
}

void Driver::carry_out(const core::Output& output) {
  for (const NodeId peer : output.probes) sender_.submit(probe_of(peer));
  if (output.permit != core::Output::Permit::keep) campaign_permit_.release();
  const bool is_urgent = output.permit == core::Output::Permit::request_urgently;
  if (is_urgent || output.permit == core::Output::Permit::request) {
    if (!is_closed_ && campaign_permit_.acquire({.is_urgent = is_urgent})) notify(core::CampaignPermitted{});
  }
  if (output.handover) {
    reporter_.log(LogLevel::info, "handing over to node {}, the preferred leader", output.handover->value);
    const Duration timeout = options_.core.election_timeout;
    requests_.take(Request(TransferRequest{output.handover, timeout, runtime_.now() + timeout,
                                           detail::make_completion<std::error_code>([](std::error_code) {})}));
  }
  if (output.needs_time) deliver(TimeAdvanced{});
}

// Time.

void Driver::on_time(TimePoint now) {
  if (is_closed_) return;
  begin_round();
  follow_budget();
  requests_.on_time(now);
  submitter_.on_time(now);
  joiner_.on_time(now);
  log_writer_.on_time(now);
  const std::vector<PeerProgress> followers = core_.progress();
  storage_reader_.on_time(now, is_sending_snapshot(followers));
  if (captures_) captures_->on_time(followers);
  version_watch_.on_time(core_.committed_configuration().value.versions, followers);
  peer_watch_.on_time(core::awake_time(core_, now), status_, addresses_.in_use());
  try_other_addresses();
  upkeep_.on_time(now);
  greeter_.on_time(now, followers);
  supplier_.on_time(now);
  address_trial_.on_time(now);
  if (auto change = address_poll_.on_time(now)) deliver(*std::move(change));
  update_health();
  if (is_transport_started_) certificate_expiry_ = transport_.certificate_expiry();
  if (core_.next_deadline() <= now) deliver(TimeAdvanced{});
  if (!is_closed_) comparer_.on_time(now);
  end_round();
}

TimePoint Driver::next_deadline() {
  if (is_closed_) return kNever;
  const TimePoint urgent =
      std::min({requests_.next_deadline(), log_writer_.next_deadline(), storage_reader_.next_deadline(),
                address_trial_.next_deadline(), submitter_.next_deadline(), joiner_.next_deadline(),
                comparer_.next_deadline(), core_.next_deadline(), supplier_.next_deadline(), fail_at_});
  if (is_asleep()) return std::min(urgent, upkeep_.next_deadline_in_sleep());
  return std::min({urgent, upkeep_.next_deadline(), greeter_.next_deadline()});
}

/// Returns true if no part beside the core waits for a peer or for the core's timers.
bool Driver::is_idle() const {
  return submitter_.size() == 0 && !comparer_.is_polling() && !machine_failure_ &&
         address_trial_.next_deadline() == kNever && joiner_.next_deadline() == kNever &&
         (!captures_ || captures_->is_idle());
}

void Driver::read(Gauges& gauges) const {
  gauges.requests_waiting = requests_.size();
  gauges.queries = pending_.queries();
  gauges.held_messages = sender_.held();
  gauges.is_asleep = is_asleep();
  log_writer_.read(gauges);
  storage_reader_.read(gauges);
  applier_.read(gauges);
  snapshots_.read(gauges);
}

// The end.

void Driver::fail(std::error_code error, std::string reason) {
  if (is_closed_) return;
  // A follower applies committed entries while it still writes them. If only its state machine is broken, the leader
  // gets the replies that wait for this write, instead of a timeout.
  const bool is_machine = error == errc::state_machine_failed || error == errc::unsupported_version;
  if (!is_machine || machine_failure_ || status_.role != Role::follower || sender_.held() == 0) {
    return fail_now({error, std::move(reason)});
  }
  machine_failure_ = Failure{error, std::move(reason)};
  fail_at_ = runtime_.now() + options_.core.election_timeout / 2;
  settle();
}

void Driver::fail_now(Failure failure) {
  if (is_closed_) return;
  close();
  host_.on_driver_failed(machine_failure_.value_or(std::move(failure)));
}

void Driver::close() {
  if (!std::exchange(is_closed_, true)) close_core();
  events_.clear();
  log_writer_.close();
  storage_reader_.close();
  applier_.close();
  snapshots_.close();
  upkeep_.close();
  supplies_.close();
  supplier_.end_turns();
  if (captures_) captures_->close();
  if (transfer_permits_) transfer_permits_->close();
}

void Driver::close_core() {
  try {
    const core::Output output = core::step(core_, runtime_.now(), core::Closing{}, effects_);
    carry_out(output);
    if (!output.probes.empty()) sender_.flush();
  } catch (...) {
    return;  // the node ends anyway, perhaps because its transport throws
  }
}

void Driver::end_requests(std::error_code harmless) {
  // These entries are applied, although their round did not end.
  applier_.answer_proposals();
  address_trial_.refuse(harmless);
  requests_.end_all(harmless);
  submitter_.end_all(harmless);
  comparer_.end_all(harmless);
}

void Driver::release() noexcept {
  log_writer_.release();
  storage_reader_.release();
  snapshots_.release();
  supplier_.release();
  if (captures_) captures_->release();
}

std::optional<HeldState> Driver::hold_state(StateMachine& machine) const {
  const std::optional<LogId> applied = applier_.held();
  if (!applied) return std::nullopt;
  HeldState held;
  held.meta.last = *applied;
  // If a snapshot of the leader was being installed, the core has forgotten the members at this entry.
  held.meta.configuration = applier_.held_members().value_or(first_members_);
  if (*applied != LogId{}) held.task = machine.begin_snapshot();
  return held;
}

}  // namespace libraft::node
