#include "node/life/lifecycle.hpp"

#include "base/exception_text.hpp"
#include "core/queries.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {

Lifecycle::Lifecycle(NodeParts& parts, Supervisor& supervisor, NodeCallers& callers, Job& timer)
    : parts_(parts),
      supervisor_(supervisor),
      callers_(callers),
      timer_(timer),
      parked_(parts.options.inbox_messages_max) {}

NodeState Lifecycle::state() const {
  if (failure_ && !is_in<Stopped>()) return NodeState::failed;
  return std::visit([]<class Each>(const Each&) { return Each::kState; }, stage_);
}

void Lifecycle::enter(Stage stage) {
  stage_ = std::move(stage);
  publish();
  parts_.reporter.on_state(state());
}

void Lifecycle::publish() {
  parts_.board.note_life({parts_.identity, state(), failure_, parts_.versions}, supervisor_.driver(),
                         parts_.reporter.metrics());
  supervisor_.publish_leadership();
}

// Requests.

std::error_code Lifecycle::refusal() const {
  return state() == NodeState::failed ? errc::node_failed : errc::stopped;
}

void Lifecycle::admit(IncomingRequest&& incoming) {
  const std::error_code error = !failure_ && is_in<Running>() ? incoming.refused : refusal();
  Driver* const driver = supervisor_.serving_driver();
  if (!error && driver != nullptr) return driver->take(std::move(incoming.request));
  if (auto* const call = std::get_if<CallRequest>(&incoming.request)) {
    callers_.admit(std::move(*call), error);
    callers_.answer();
    if (!error) arm();
    return;
  }
  if (std::holds_alternative<ProposeRequest>(incoming.request)) ++parts_.reporter.metrics().proposals_refused;
  if (error) return end_with(incoming.request, error);
  parked_.take(std::move(incoming.request), parts_.runtime.now(), parts_.options.core.election_timeout);
  arm();
}

std::size_t Lifecycle::calls_waiting() const {
  const Driver* const driver = supervisor_.driver();
  return parked_.size() +
         (driver != nullptr ? driver->requests_waiting() + driver->readers_waiting() : callers_.calls().size());
}

void Lifecycle::drop_cancelled() {
  parked_.drop_cancelled();
  callers_.drop_cancelled(deadline_after(parts_.runtime.now(), parts_.options.core.election_timeout));
  Driver* const driver = supervisor_.serving_driver();
  driver != nullptr ? driver->drop_cancelled() : arm();
}

void Lifecycle::end_parked(std::error_code error) {
  for (Request& request : parked_.release()) end_with(request, error);
  callers_.end_all(error);
}

// Starting.

void Lifecycle::start(Completion<> done) {
  if (state() != NodeState::created) {
    const bool is_up = state() == NodeState::starting || state() == NodeState::running;
    return end_with(done, is_up ? make_error_code(errc::invalid_argument) : refusal());
  }
  enter(Starting{std::move(done)});
  parts_.versions.refusal ? on_not_recovered(*parts_.versions.refusal) : supervisor_.recover();
}

Completion<> Lifecycle::take_start() {
  if (auto* const starting = std::get_if<Starting>(&stage_)) return std::move(starting->done);
  if (auto* const cancelling = std::get_if<Cancelling>(&stage_)) return std::move(cancelling->done);
  return {};
}

void Lifecycle::on_no_space() {
  if (!parts_.setup.detaches_start) return;
  Completion<> started = take_start();
  end_with(started, errc::no_space);
}

void Lifecycle::on_recovered(const std::function<void()>& begin) {
  if (is_ending()) return give_up_start();
  Completion<> started = take_start();
  try {
    begin();
  } catch (...) {
    fail({failure_by_exception().error, base::exception_text("the node could not start: ")});
  }
  end_with(started, failure_ ? failure_->error : std::error_code{});
}

void Lifecycle::on_serving() {
  state() == NodeState::starting ? enter(Running{}) : publish();
  if (supervisor_.driver() == nullptr) return;
  for (Request& request : parked_.release()) admit({std::move(request), {}});
  arm();
}

void Lifecycle::on_not_recovered(Failure failure) {
  if (failure.error == errc::cancelled && is_stopping()) return give_up_start();
  Completion<> started = take_start();
  const std::error_code error = failure.error;
  fail(std::move(failure));
  end_with(started, error);
  advance_stop();
}

void Lifecycle::give_up_start() {
  Completion<> started = take_start();
  if (state() == NodeState::starting) enter(HandingOver{kNever, {}, false});
  end_with(started, errc::stopped);
  advance_stop();
}

// Failing.

/// The closed driver sends nothing more. The transport runs until stop(), because it may belong to a server that shows
/// the failure to its users. That of a host does not, and its end lets the followers elect a leader as after a crash.
void Lifecycle::fail(Failure failure) {
  if (failure_ || is_in<Stopped>()) return;
  failure_ = std::move(failure);
  parts_.reporter.on_failure(*failure_);
  supervisor_.close();
  if (parts_.setup.sharing.shares_log) supervisor_.stop_transport();
  publish();
  parts_.reporter.on_state(NodeState::failed);
  if (Driver* const driver = supervisor_.driver()) driver->end_requests(errc::node_failed);
  end_parked(errc::node_failed);
  advance_stop();
}

// Stopping.

void Lifecycle::stop(const StopOptions& options, Completion<> done) {
  if (is_in<Stopped>()) return done({});
  stops_.push_back(std::move(done));
  TimePoint overdue_at = parts_.runtime.now();
  for (const Duration phase : {options.transfer_timeout, options.drain_timeout, parts_.options.close_timeout}) {
    overdue_at = deadline_after(overdue_at, std::max(phase, Duration::zero()));
  }
  overdue_at_ = std::min(overdue_at_, overdue_at);
  is_stopping() ? hurry(options) : begin_to_stop(options);
  on_settled();
}

void Lifecycle::begin_to_stop(const StopOptions& options) {
  supervisor_.cancel_recovery();
  if (is_in<Starting>() || failure_) {  // the state stays what it is
    stage_ = is_in<Starting>() ? Stage(Cancelling{take_start()}) : Stage(Draining{kNever});
    return;
  }
  const NodeId self = parts_.identity.node;
  Driver* const driver = supervisor_.driver();
  const bool transfers = driver != nullptr && driver->status().role == Role::leader &&
                         options.transfer_timeout > Duration::zero() &&
                         std::ranges::any_of(driver->core().configuration().value.voters,
                                             [self](const Peer& peer) { return peer.id != self; });
  const TimePoint deadline = deadline_after(parts_.runtime.now(), options.transfer_timeout);
  enter(HandingOver{deadline, options.drain_timeout, transfers});
  if (driver == nullptr) return;
  driver->on_stop_begun();
  if (!transfers) return;
  auto on_transferred = [this](std::error_code) {
    if (auto* const handing_over = std::get_if<HandingOver>(&stage_)) handing_over->is_transferring = false;
  };
  driver->take(TransferRequest{
      {}, options.transfer_timeout, deadline, detail::make_completion<std::error_code>(std::move(on_transferred))});
}

/// The shorter timeout counts. While a node starts or closes, no timeout can speed it up.
void Lifecycle::hurry(const StopOptions& options) {
  const TimePoint now = parts_.runtime.now();
  if (auto* const handing_over = std::get_if<HandingOver>(&stage_)) {
    handing_over->deadline = std::min(handing_over->deadline, deadline_after(now, options.transfer_timeout));
    handing_over->drain_timeout = std::min(handing_over->drain_timeout, options.drain_timeout);
  } else if (auto* const draining = std::get_if<Draining>(&stage_)) {
    draining->deadline = std::min(draining->deadline, deadline_after(now, options.drain_timeout));
  }
}

/// Enters the next stage if the present one has nothing left to wait for. Called after each change.
void Lifecycle::advance_stop() {
  if (!is_in<Cancelling, HandingOver, Draining>() || supervisor_.is_recovering()) return;
  const Driver* const driver = supervisor_.driver();
  if (driver == nullptr || failure_) return close();
  const TimePoint now = parts_.runtime.now();
  if (const auto* const handing_over = std::get_if<HandingOver>(&stage_)) {
    if (handing_over->is_transferring && now < handing_over->deadline) return;
    stage_ = Draining{deadline_after(now, handing_over->drain_timeout)};
  }
  if (driver->requests_waiting() == 0 || now >= stop_deadline()) close();
}

void Lifecycle::close() {
  Completion<> started = take_start();
  stage_ = Closing{};
  supervisor_.close();
  if (Driver* const driver = supervisor_.driver()) {
    driver->cancel_restore();
    driver->end_requests(refusal());
  }
  end_with(started, refusal());
  end_parked(errc::stopped);
  supervisor_.shut_down();
}

void Lifecycle::on_shut_down() noexcept {
  parts_.runtime.arm(kNever, timer_);
  enter(Stopped{});
  complete_stops({});
}

/// The node goes on stopping. But nobody may wait for it any more, because its owner may abandon it now.
void Lifecycle::end_overdue_stop() {
  parts_.reporter.log(LogLevel::error,
                      "the node cannot stop, because a call of its storage or state machine does not return");
  end_parked(errc::stopped);
  Completion<> started = take_start();
  end_with(started, errc::stopped);
  complete_stops(errc::timeout);
}

void Lifecycle::complete_stops(std::error_code result) {
  overdue_at_ = kNever;
  // After a success, the last completion may destroy the node.
  for (Completion<>& done : std::exchange(stops_, {})) done(result);
}

// The timer.

void Lifecycle::on_time() {
  try {
    supervisor_.on_time();
    parked_.on_time(parts_.runtime.now());
    if (supervisor_.serving_driver() == nullptr) callers_.on_time(parts_.runtime.now());
  } catch (...) {
    fail(failure_by_exception());
  }
  advance_stop();
  armed_ = kNever;
  if (parts_.runtime.now() >= overdue_at_) end_overdue_stop();
  arm();
}

void Lifecycle::on_settled() {
  advance_stop();
  arm();
}

/// Without a core, a stop waits only for the recovery.
TimePoint Lifecycle::stop_deadline() const {
  if (supervisor_.driver() == nullptr) return kNever;
  if (const auto* const handing_over = std::get_if<HandingOver>(&stage_)) return handing_over->deadline;
  const auto* const draining = std::get_if<Draining>(&stage_);
  return draining != nullptr ? draining->deadline : kNever;
}

void Lifecycle::arm() {
  if (is_in<Stopped>()) return;
  const TimePoint deadline = std::min({supervisor_.next_deadline(), parked_.next_deadline(),
                                       callers_.calls().next_deadline(), stop_deadline(), overdue_at_});
  // A timer that fires too early finds nothing due and is armed again. That is cheaper than moving it with each
  // heartbeat, except for a node that sleeps.
  const Driver* const driver = supervisor_.driver();
  const bool is_asleep = driver != nullptr && core::is_quiescent(driver->core());
  if (is_asleep ? deadline == armed_ : deadline >= armed_) return;
  armed_ = deadline;
  parts_.runtime.arm(deadline, timer_);
}

}  // namespace libraft::node
