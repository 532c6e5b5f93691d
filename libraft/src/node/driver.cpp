#include "node/driver.hpp"

#include "base/memory/spares.hpp"
#include "base/overloaded.hpp"
#include "core/queries.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

/// Returns true if the step has only moved an index, and leaves nothing to send or to write.
bool is_bookkeeping(const Event& event, const Effects& effects) {
  const auto* const received = std::get_if<MessageReceived>(&event);
  const bool is_reply = received != nullptr && std::holds_alternative<AppendEntriesReply>(received->message.body);
  return (is_reply || std::holds_alternative<EntriesApplied>(event)) && effects.messages.empty() && !effects.persist &&
         effects.apply.empty() && effects.log_reads.empty() && effects.snapshot_sends.empty() && !effects.take_snapshot;
}

bool is_end_of_round(const protocol::Input& input) {
  return std::get_if<RoundEnded>(std::get_if<Event>(&input)) != nullptr;
}

}  // namespace

Driver::Driver(const Environment& environment, Host& host, const CoreStart& start, protocol::Metadata metadata,
               CoreListener* listener)
    : host_(host),
      listener_(listener),
      protocol_(environment.options, start,
                {std::move(metadata), environment.origin, environment.transport.limits().message_bytes_max,
                 environment.setup.sharing.gates_campaigns, environment.setup.provenance.judging,
                 environment.setup.sharing.omits_replies, environment.tombstone,
                 environment.setup.provenance.allowed_history, environment.setup.sharing.shares_log,
                 environment.setup.provenance.replace_after, environment.options, environment.first_voters}),
      sender_(environment.transport, protocol_.self(), environment.reporter.metrics(),
              [this, is_quarantined = environment.is_quarantined](std::vector<Message>& messages) {
                if (is_quarantined != nullptr && *is_quarantined) messages.clear();
                protocol_.route(now_, messages);
                sender_.set_cluster_version(core().committed_configuration().value.versions.cluster);
              }),
      services_{environment, protocol_, protocol_.core(), protocol_.status(), sender_, *this},
      subsystems_(services_) {
  is_gathering_ = true;  // what the subsystems queue here waits for the first round
  subsystems_.each([](auto& subsystem) { subsystem.begin(); });
  is_gathering_ = false;
  if (listener_ != nullptr)
    listener_->on_core_started({environment.options.core, environment.options}, start, status());
}

// Inputs.

void Driver::on_transport_started() {
  is_transport_started_ = true;
  sender_.set_peers(protocol_.peers());
  Notice started = TransportStarted{};
  dispatch(started);
}

void Driver::end_round() {
  is_gathering_ = false;
  clients().begin_turn();
  wake_for_notices();
}

void Driver::deliver(protocol::Input&& input) {
  if (is_closed_) return;
  base::borrow(inputs_).push_back(std::move(input));
  wake_for_notices();
}

void Driver::post(Notice&& notice) {
  if (!is_closed_) base::borrow(notices_).push_back(std::move(notice));
}

void Driver::take(Request&& request) {
  auto* const feed = std::get_if<FeedRequest>(&request);
  feed != nullptr ? subsystems_.get<FeedSubsystem>().take(std::move(*feed)) : clients().take(std::move(request));
  wake();
}

void Driver::on_permits_changed() {
  post(PermitsChanged{});
  deliver(TimeAdvanced{});
}

void Driver::on_options_changed(const LiveOptions& change) {
  post(OptionsChanged{});
  deliver(LiveOptionsChanged{change});
}

void Driver::accept_loss() {
  if (!status().loss.is_suspected) return;
  if (!std::exchange(is_loss_accepted_, true))
    services_.reporter.log(LogLevel::warning, "an administrator accepts the possible loss after the torn write");
  deliver(LossAccepted{});
}

void Driver::on_time(TimePoint now) {
  if (is_closed_) return;
  // Watches without a deadline of their own need a look now and then.
  if (now < next_deadline() && now - services_.options.core.heartbeat_interval / 2 < ticked_at_) return;
  ticked_at_ = now;
  begin_round();
  subsystems_.each([&](auto& subsystem) { subsystem.on_time(now); });
  post(protocol::Tick{});
  end_round();
}

TimePoint Driver::next_deadline() const {
  if (is_closed_) return kNever;
  TimePoint deadline = std::min(protocol_.next_deadline(), fail_at_);
  subsystems_.each([&](const auto& subsystem) { deadline = std::min(deadline, subsystem.next_deadline()); });
  return deadline;
}

// Rounds.

void Driver::wake() {
  is_round_full_ = true;
  wake_for_notices();
}

void Driver::wake_for_notices() {
  if (is_busy()) return;
  is_round_full_ = is_round_full_ || !has_queued() || has_waiters();
  is_running_ = true;
  do run_round();
  while (has_queued() || (!is_closed_ && clients().has_input()));
  is_running_ = false;
  const TimePoint deadline = protocol_.next_deadline();
  const bool has_moved = std::exchange(protocol_deadline_, deadline) != deadline;
  if (std::exchange(is_round_full_, false) || has_moved || is_closed_) host_.on_settled();
}

void Driver::settle() {
  if (!is_busy()) return host_.on_settled();
  is_round_full_ = true;
}

bool Driver::has_waiters() const {
  return is_stopping_ || requests_waiting() != 0 || subsystems_.get<FeedSubsystem>().has_had_readers();
}

void Driver::run_round() noexcept {
  try {
    const base::Lease<Results> results;
    results_ = &*results;
    take_inputs();
    if (is_round_full_ && !is_closed_) sender_.flush();
    if (is_round_full_) subsystems_.each([](auto& subsystem) { subsystem.flush(); });
    host_.on_round();
    subsystems_.each([](auto& subsystem) { subsystem.end_round(); });
    if (clients().needs_turn()) host_.on_turn_needed();
    if (machine_failure_ && (sender_.held() == 0 || services_.runtime.now() >= fail_at_)) fail_now(*machine_failure_);
  } catch (...) {
    fail_by_exception();
  }
}

/// The requests of the users come last, so that as many as possible share one input.
void Driver::take_inputs() {
  while (!is_closed_) {
    now_ = services_.runtime.now();
    take_queued();
    if (protocol_.wants_flush()) {
      protocol::Input flush = protocol::Flush{};
      step(flush);
    }
    if (is_closed_ || has_queued()) continue;
    std::optional<protocol::Input> input = clients().next_input();
    if (!input) break;
    step(*input);
  }
  if (services_.options.sleep_interval == Duration::zero() || !core::is_near_quiescence(core())) return;
  bool is_idle = !machine_failure_;
  subsystems_.each([&](const auto& subsystem) { is_idle = is_idle && subsystem.is_idle(); });
  protocol::Input ended = RoundEnded{!is_idle};
  step(ended);
}

void Driver::take_queued() {
  take_notices();
  while (has_queued()) {
    std::vector<protocol::Input> taken = std::exchange(inputs_, {});
    for (protocol::Input& input : taken) {
      step(input);
      take_notices();
    }
    base::recycle(taken);
  }
}

void Driver::take_notices() {
  while (!notices_.empty()) {
    std::vector<Notice> taken = std::exchange(notices_, {});
    for (Notice& notice : taken) {
      if (!is_closed_) dispatch(notice);
    }
    base::recycle(taken);
  }
}

void Driver::dispatch(Notice& notice) {
  if (auto* input = std::get_if<protocol::Input>(&notice)) return step(*input);
  is_round_full_ = is_round_full_ || !std::holds_alternative<StateAdvanced>(notice);
  subsystems_.each([&](auto& subsystem) { subsystem.on_notice(notice); });
}

void Driver::step(protocol::Input& input) {
  if (is_closed_) return;
  Effects& effects = results_->effects;
  protocol::Output& output = results_->output;
  if (const Event* const event =
          protocol_.step(now_, input, effects, output, [this] { return services_.read_clocks(); })) {
    const CoreStatus& before = protocol_.status_before();
    if (listener_ != nullptr)
      listener_->on_core_step({*event, effects, before, status(), services_.setup.sharing.omits_replies,
                               services_.tombstone, is_loss_accepted_});
    services_.reporter.on_step(*event, effects, before, status());
    if (status().loss.is_suspected && status().term != before.term && !status().leader)
      services_.reporter.on_awaiting(core::awaited_voters(core()));
    const bool is_local = std::holds_alternative<Persisted>(*event) || std::holds_alternative<EntriesApplied>(*event);
    if (!is_local || !effects.messages.empty() || effects.persist || before.role != status().role) ++progress_revision_;
    is_round_full_ = is_round_full_ || !is_bookkeeping(*event, effects);
    Step step{*event, effects, before, now_};
    subsystems_.each([&](auto& subsystem) { subsystem.on_step(step); });
    // The sender holds the messages that rest on a write.
    for (Outgoing& outgoing : effects.messages) sender_.submit(std::move(outgoing));
  } else if (!is_end_of_round(input)) {
    is_round_full_ = true;
  }
  if (output.is_empty()) return;
  is_round_full_ = true;
  for (Outgoing& outgoing : output.messages) sender_.submit(std::move(outgoing));
  for (Event& event : output.events) deliver(std::move(event));
  for (protocol::Action& action : output.actions) {
    if (!is_closed_) carry_out(action);
  }
  output.clear();
}

void Driver::carry_out(protocol::Action& action) {
  Reporter& reporter = services_.reporter;
  std::visit(base::Overloaded{
                 [&](protocol::Report& report) { reporter.log(report.level, "{}", report.text); },
                 [&](Mark& mark) { reporter.marks().hit(mark); },
                 [&](protocol::RpcUnreadable&) { ++reporter.metrics().messages_dropped; },
                 [&](protocol::CopyGivenUp& copy) { reporter.on_copy_given_up(copy.peer, copy.entry); },
                 [&](protocol::PeersChanged&) {
                   if (is_transport_started_) sender_.set_peers(protocol_.peers());
                 },
                 [&](Failure& failure) {
                   sender_.flush();
                   fail(failure.error, std::move(failure.reason));
                 },
                 [&](protocol::Revelation& revelation) {
                   close();
                   host_.on_revelation(revelation);
                 },
                 [&](auto&) { subsystems_.each([&](auto& subsystem) { subsystem.on_action(action); }); },
             },
             action);
}

// What the driver shows.

void Driver::describe(RoundStatus& status) const {
  const bool is_revised = status.revision != protocol_.revision();
  if (is_revised) {
    status.moved = protocol_.addresses().given_in_use();
    status.address_mismatch = protocol_.addresses().mismatch();
    status.divergences = protocol_.comparison().divergences();
  }
  if (is_revised || status.progress_revision != progress_revision_) {
    core().read_progress(status.followers);
    subsystems_.get<HealthSubsystem>().describe_peers(status);
  }
  status.revision = protocol_.revision();
  status.progress_revision = progress_revision_;
  status.clock_error = protocol_.profiles().clock_error();
  status.is_quiescent = core::is_quiescent(core());
  status.awaited_voters = core::awaited_voters(core());
  status.missing_first_voters = protocol_.missing_first_voters();
  subsystems_.each([&](const auto& subsystem) { subsystem.describe(status); });
}

void Driver::prefetch() const {
  platform::prefetch(this);
  protocol_.prefetch();
  platform::prefetch_between(&sender_, this + 1);
  protocol_.prefetch_members();
  subsystems_.get<HealthSubsystem>().prefetch();
  core::prefetch_members(core());
}

Activity Driver::activity() const {
  Activity activity;
  subsystems_.each([&](const auto& subsystem) { subsystem.measure(activity); });
  return activity;
}

void Driver::inspect(Gauges& gauges) const {
  gauges.held_messages = sender_.held();
  gauges.is_asleep = core::is_quiescent(core());
  subsystems_.each([&](const auto& subsystem) { subsystem.inspect(gauges); });
}

PermitsHeld Driver::permits_held() const {
  PermitsHeld used;
  subsystems_.each([&](const auto& subsystem) { subsystem.count_permits(used); });
  return used;
}

// The end.

void Driver::fail(std::error_code error, std::string reason) {
  if (is_closed_) return;
  // A follower applies committed entries while it still writes them. If only its state machine is broken, the leader
  // gets the replies that wait for this write, instead of a timeout.
  const bool is_machine = error == errc::state_machine_failed || error == errc::unsupported_version;
  if (!is_machine || machine_failure_ || status().role != Role::follower || sender_.held() == 0) {
    return fail_now({error, std::move(reason)});
  }
  machine_failure_ = Failure{error, std::move(reason)};
  fail_at_ = services_.runtime.now() + services_.options.core.election_timeout / 2;
  settle();
}

void Driver::fail_now(Failure failure) {
  if (is_closed_) return;
  is_step_broken_ = failure.error == std::errc::not_enough_memory;
  close();
  host_.on_driver_failed(machine_failure_ ? *std::move(machine_failure_) : std::move(failure));
}

void Driver::close() {
  if (std::exchange(is_closed_, true)) return;
  notices_.clear();
  inputs_.clear();
  subsystems_.each([](auto& subsystem) { subsystem.close(); });
  if (is_step_broken_) return;
  try {
    // The last words of the protocol. A step may be using `results_`.
    protocol::Input closing = Closing{};
    Effects effects;
    protocol::Output output;
    protocol_.step(services_.runtime.now(), closing, effects, output);
    for (Outgoing& outgoing : effects.messages) sender_.submit(std::move(outgoing));
    if (!effects.messages.empty()) sender_.flush();
  } catch (...) {
    return;  // the node ends anyway, perhaps because its transport throws
  }
}

void Driver::end_requests(std::error_code harmless) {
  clients().end_all(is_step_broken_ ? errc::interrupted : harmless);
  subsystems_.get<FeedSubsystem>().end_all(harmless);
}

void Driver::release() noexcept {
  subsystems_.each([](auto& subsystem) { subsystem.release(); });
}

}  // namespace libraft::node
