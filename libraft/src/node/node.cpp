// The way from the inbox to the driver. lifecycle.cpp and restart.cpp have the rest of the class.
#include "node/node.hpp"

#include "base/api/live_options.hpp"
#include "core/queries.hpp"
#include "node/client/sequencer.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

/// Reduces the options to what the transport can carry.
void reduce_to(const TransportLimits& limits, base::NodeSettings& options) {
  CoreOptions& core = options.core;
  core.command_bytes_max = std::min(core.command_bytes_max, limits.message_bytes_max);
  core.append_bytes_max = std::min(core.append_bytes_max, limits.message_bytes_max);
  options.snapshot_chunk_bytes = std::min(options.snapshot_chunk_bytes, limits.message_bytes_max);
  options.in_flight_messages_max = std::min(options.in_flight_messages_max, limits.in_flight_max);
  // Each transport has room for the first four chunks.
  core.snapshot_chunks_in_flight_max =
      std::min(core.snapshot_chunks_in_flight_max, std::max<std::size_t>(limits.in_flight_max, 4));
}

/// Nodes that may sleep come in thousands, and share their memory. Any other one keeps it for the next batch.
template <class Item>
void release_batch(const NodeOptions& options, std::vector<Item>& batch) {
  options.sleep_interval == Duration::zero() ? batch.clear() : base::recycle(batch);
}

}  // namespace

Node::Node(NodeOptions options, Components components, Runtime& runtime, Randomness randomness,
           const base::Limits& limits)
    : options_(std::move(options), limits),
      components_(std::move(components)),
      machine_(*components_.state_machine, options_.session_replies_bytes_max,
               options_.on_different_replies != OnDivergence::ignore),
      runtime_(runtime),
      randomness_(randomness),
      identity_{options_.cluster, options_.group, options_.id, randomness.incarnation},
      versions_(own_versions(options_, components_)),
      reporter_(components_.observer, components_.logger),
      parked_(options_.inbox_messages_max),
      inbox_({options_.inbox_messages_max, options_.inbox_bytes_max}, runtime, inbox_job_, components_.logger) {
  reduce_to(components_.transport->limits(), options_);
  if (options_.core.held_bytes_max != 0) machine_.store_apply_history();
  if (options_.stamps_commands) machine_.expect_stamps();
  machine_.on_silent_callers([this](LogIndex upto) { release_replies(upto); });
  publish_life();
}

Node::~Node() = default;

void Node::share_budget(std::shared_ptr<SharedBudget> budget, std::shared_ptr<SharedSpace> space) {
  budget_ = std::move(budget);
  space_ = std::move(space);
  machine_.borrow_from(*budget_);
  inbox_.charge_to(request_share_.emplace(*budget_));
  budget_link_ = std::make_unique<BudgetLink>(
      *budget_, runtime_, [this] { on_permits_changed(); }, space_.get());
}

// Calls from any thread.

void Node::start(Completion<> done) {
  inbox_.put(StartRequest{std::move(done)});
}

void Node::stop(StopOptions options, Completion<> done) {
  inbox_.put(StopRequest{options, std::move(done)});
}

void Node::abort(Failure failure) {
  inbox_.put(AbortRequest{std::move(failure), detail::make_completion<std::error_code>([](std::error_code) {})});
}

void Node::follow_placement(std::optional<NodeId> preferred_leader) {
  inbox_.put(PlacementRequest{preferred_leader, detail::make_completion<std::error_code>([](std::error_code) {})});
}

void Node::end_quarantine() {
  inbox_.put(PlacementRequest{{}, detail::make_completion<std::error_code>([](std::error_code) {}), true});
}

void Node::allow_history(Incarnation founder) {
  inbox_.put(PlacementRequest{{}, detail::make_completion<std::error_code>([](std::error_code) {}), false, founder});
}

void Node::give_address(Peer member) {
  PlacementRequest request{{}, detail::make_completion<std::error_code>([](std::error_code) {})};
  request.moved = std::make_unique<Peer>(std::move(member));
  inbox_.put(std::move(request));
}

void Node::submit(Bytes command, SubmitOptions options, Completion<Applied> done) {
  submit_call({std::move(command), std::move(options.client), options.sequence, options.since, {}}, options.timeout,
              std::move(done));
}

void Node::submit_call(protocol::Submission call, Duration timeout, Completion<Applied> done) {
  const TimePoint now = runtime_.now();
  call.deadline = deadline_after(now, timeout);
  inbox_.put(SubmitRequest{std::move(call), std::move(done), now});
}

void Node::release_replies(LogIndex upto) {
  if (leader() != options_.id) return;
  const protocol::Release release{{start_, false, options_.id}, {{protocol::kSilentCallers, 0, upto.value}}};
  own_sessions()->target.release(
      bytes_of(release), detail::make_completion<std::error_code, Applied>([](std::error_code, const Applied&) {}));
}

void Node::forget_expired_clients(Duration timeout, Completion<Applied> done) {
  submit_call({{}, {}, 0, {}, {}, true}, timeout, std::move(done));
}

void Node::propose(Bytes command, ProposeOptions options, Completion<Applied> done) {
  const TimePoint now = runtime_.now();
  inbox_.put(ProposeRequest{std::move(command), options.only_in_term, deadline_after(now, options.timeout),
                            std::move(done), now});
}

void Node::read_index(ReadOptions options, Completion<LogIndex> done) {
  const TimePoint deadline = deadline_after(runtime_.now(), options.timeout);
  inbox_.put(ReadIndexRequest{consistency_of(options), deadline, std::move(done), options.max_age});
}

void Node::query(std::string request, ReadOptions options, Completion<Applied> done) {
  const TimePoint deadline = deadline_after(runtime_.now(), options.timeout);
  inbox_.put(QueryRequest{std::move(request), consistency_of(options), deadline, std::move(done), options.max_age});
}

void Node::read_commands(LogIndex from, FeedOptions options, Completion<CommandBatch> done) {
  inbox_.put(feed_request(from, options, std::move(done)));
}

void Node::read_entries(LogIndex from, FeedOptions options, Completion<CommandBatch> done) {
  FeedRequest request = feed_request(from, options, std::move(done));
  request.ends_behind_entries = true;
  inbox_.put(std::move(request));
}

FeedRequest Node::feed_request(LogIndex from, FeedOptions options, Completion<CommandBatch> done) const {
  return {std::max(from, LogIndex{1}), std::min(options.bytes_max, FeedOptions::kBytesMax),
          deadline_after(runtime_.now(), std::max(options.wait, Duration::zero())), std::move(done)};
}

void Node::hold_log(LogIndex from) {
  inbox_.put(HoldRequest{from, {}});
}

void Node::accept_loss() {
  inbox_.put(AcceptLossRequest{});
}

bool Node::can_hold_log() const {
  const std::lock_guard lock(options_mutex_);
  return options_.core.held_bytes_max != 0;
}

void Node::probe_snapshots() {
  inbox_.put(SnapshotProbeRequest{});
}

void Node::wait_applied(LogIndex index, Duration timeout, Completion<LogIndex> done) {
  inbox_.put(WaitAppliedRequest{index, deadline_after(runtime_.now(), timeout), std::move(done)});
}

void Node::wait_leader(Duration timeout, Completion<NodeId> done) {
  inbox_.put(WaitLeaderRequest{deadline_after(runtime_.now(), timeout), std::move(done)});
}

void Node::transfer_leadership(std::optional<NodeId> target, Duration timeout, Completion<> done) {
  // The core takes zero for its default, and would refuse proposals long after this request has ended.
  const Duration least{1};
  inbox_.put(
      TransferRequest{target, std::max(timeout, least), deadline_after(runtime_.now(), timeout), std::move(done)});
}

void Node::change_membership(Membership goal, ChangeOptions options, Completion<> done) {
  const TimePoint deadline = deadline_after(runtime_.now(), options.timeout);
  inbox_.put(
      ChangeRequest{std::move(goal), options.only_after, options.allow_silent_majority, deadline, std::move(done)});
}

void Node::cancel_membership_change(ChangeOptions options, Completion<> done) {
  inbox_.put(ChangeRequest{.goal = {},
                           .only_after = options.only_after,
                           .allow_silent_majority = true,  // the voters stay as they are
                           .deadline = deadline_after(runtime_.now(), options.timeout),
                           .done = std::move(done),
                           .is_cancellation = true});
}

void Node::update_member(MemberUpdate update, Duration timeout, Completion<> done) {
  inbox_.put(UpdateRequest{std::move(update), deadline_after(runtime_.now(), timeout), std::move(done)});
}

void Node::set_options(const LiveOptions& change, std::string* reason, Completion<> done) {
  inbox_.put(OptionsRequest{std::make_unique<LiveOptions>(change), reason, std::move(done)});
}

std::string Node::objection_to(const LiveOptions& change) const {
  const std::lock_guard lock(options_mutex_);
  NodeOptions changed = options_;
  base::overlay(change, changed);
  return validate(changed);
}

void Node::snapshot(Duration timeout, Completion<LogId> done) {
  inbox_.put(SnapshotRequest{deadline_after(runtime_.now(), timeout), std::move(done)});
}

void Node::backup(BackupOptions options, Completion<Backup> done) {
  const TimePoint deadline = deadline_after(runtime_.now(), options.timeout);
  auto on_saved = [this, deadline](Completion<Backup> last) {
    return detail::make_completion<std::error_code, LogId>(
        [this, deadline, last = std::move(last)](std::error_code error, LogId) mutable {
          error ? end_with(last, error) : inbox_.put(BackupRequest{deadline, std::move(last)});
        });
  };
  // Unlike a local read, it may rescue the data of a node that is no member.
  if (options.consistency == Consistency::local)
    return inbox_.put(SnapshotRequest{deadline, on_saved(std::move(done))});
  auto on_caught_up = [this, deadline, on_saved, done = std::move(done)](std::error_code error, LogIndex) mutable {
    error ? end_with(done, error) : inbox_.put(SnapshotRequest{deadline, on_saved(std::move(done))});
  };
  inbox_.put(ReadIndexRequest{options.consistency, deadline,
                              detail::make_completion<std::error_code, LogIndex>(std::move(on_caught_up))});
}

void Node::verify(Duration timeout, Completion<Verification> done) {
  inbox_.put(VerifyRequest{deadline_after(runtime_.now(), timeout), std::move(done)});
}

Status Node::status() const {
  Status status = board_.status();
  const std::lock_guard lock(options_mutex_);
  status.options = base::live_options_of(options_);
  return status;
}

Metrics Node::metrics() const {
  Metrics metrics = board_.metrics();
  metrics.messages_dropped += inbox_.dropped();
  if (components_.logger) metrics.log_lines_dropped = components_.logger->lines_dropped();
  return metrics;
}

std::optional<NodeId> Node::leader() const {
  return board_.leader();
}

// On the protocol lane: from the inbox to the driver.

void Node::on_backlog(Duration waited) {
  if (!driver_) return;
  if (budget_) driver_->on_backlog(waited);
}

void Node::prefetch() const {
  platform::prefetch(&driver_);
  platform::prefetch_between(&stopping_, this + 1);
  platform::prefetch_whole(options_.core);
  platform::prefetch_between(&budget_, &space_retry_);
  runtime_.prefetch();
  board_.prefetch();
  platform::prefetch(components_.transport.get());
  platform::prefetch(components_.storage.get());
  platform::prefetch(components_.state_machine.get());
  if (driver_) driver_->prefetch();
}

void Node::on_inbox() noexcept {
  inbox_.begin_drain();
  take_inbox();
}

void Node::on_timer() noexcept {
  // The inbox comes first: if a message from the leader waits there, the leader is not late, this node is. The inbox
  // job may still be posted, and must not be posted twice, so this is not a drain.
  if (inbox_.is_drain_posted()) take_inbox();
  try {
    if (driver_) driver_->on_time(runtime_.now());
    if (repair_) repair_->on_time(runtime_.now());
    if (recovery_) recovery_->on_time(runtime_.now());
    if (announcer_) send_announcements();
    if (runtime_.now() >= verdict_deadline()) fail_by_verdict(errc::timeout);
    parked_.on_time(runtime_.now());
    if (!pauses_.empty()) end_pauses(runtime_.now());
  } catch (...) {
    fail(failure_by_exception());
  }
  advance_stop();
  armed_ = kNever;
  if (runtime_.now() >= overdue_at_) end_overdue_stop();
  arm();
  shrink_if_asleep();
}

void Node::on_permits_changed() noexcept try {
  take_inbox();  // a message of another candidate may make the campaign needless
  if (driver_) driver_->on_permits_changed();
  if (repair_) repair_->on_permits_changed();
  if (recovery_) recovery_->on_permits_changed();
} catch (...) {
  fail(failure_by_exception());
}

void Node::take_inbox() noexcept {
  if (driver_) driver_->begin_round();
  try {
    take_deliveries();
  } catch (...) {
    fail(failure_by_exception());
  }
  take_requests();
  if (driver_) driver_->end_round();
  if (stopping_ == Stopping::draining) advance_stop();  // the last ordered client may have become idle
  shrink_if_asleep();
}

/// A process may have thousands of nodes, of which few are awake.
void Node::shrink_if_asleep() {
  if (recovery_ && !is_recovering_ && driver_ && core::is_quiescent(driver_->core())) recovery_.reset();
}

void Node::take_deliveries() {
  deliveries_.clear();
  deliveries_taken_ = inbox_.take_deliveries(deliveries_);
  for (Delivery& delivery : deliveries_) {
    std::visit([this](auto& alternative) { take(std::move(alternative)); }, delivery);
  }
  release_batch(options_, deliveries_);
}

void Node::take(Message&& message) {
  Metrics& metrics = reporter_.metrics();
  ++metrics.messages_received;
  const bool takes_part = state_ == NodeState::running || state_ == NodeState::stopping;
  if ((driver_ ? is_quarantined_.load() : !repair_) || !takes_part || !is_for_this_node(message.route)) {
    ++metrics.messages_dropped;
    return;
  }
  driver_ ? driver_->deliver(MessageReceived{std::move(message)}) : repair_->receive(message);
}

void Node::take(const PeerNotice& notice) {
  if (driver_) driver_->deliver(PeerChanged{notice.peer, notice.event});
}

bool Node::is_for_this_node(const Routing& route) const {
  const bool is_incarnation_right =
      route.to_incarnation == Incarnation{} || route.to_incarnation == identity_.incarnation;
  return route.cluster == identity_.cluster && route.group == identity_.group && route.to == identity_.node &&
         route.from != NodeId{} && route.from != identity_.node && is_incarnation_right;
}

void Node::take_requests() {
  requests_taken_ = inbox_.take_requests(requests_);
  for (IncomingRequest& request : requests_) {
    if (request.refused || must_not_be_refused(request.request)) --requests_taken_.count;
    try {
      take(std::move(request));
    } catch (...) {
      fail(failure_by_exception());
      end_with(request.request, errc::node_failed);  // NOLINT(bugprone-use-after-move): unless it was taken
    }
  }
  release_batch(options_, requests_);  // now, because refused requests still hold their commands
}

void Node::take(IncomingRequest&& incoming) {
  if (auto* request = std::get_if<StartRequest>(&incoming.request)) return on_start(std::move(*request));
  if (auto* request = std::get_if<StopRequest>(&incoming.request)) return on_stop(std::move(*request));
  if (auto* request = std::get_if<AbortRequest>(&incoming.request)) {
    if (state_ == NodeState::running) fail(std::move(request->failure));
    return;
  }
  if (const auto* request = std::get_if<PlacementRequest>(&incoming.request)) return on_placement(*request);
  if (auto* request = std::get_if<OptionsRequest>(&incoming.request)) return on_set_options(std::move(*request));
  if (auto* request = std::get_if<PauseRequest>(&incoming.request)) return on_pause(std::move(*request));
  if (std::holds_alternative<AcceptLossRequest>(incoming.request)) {
    // Only these two hold it, so it ends before the node can find another torn write.
    if (driver_) driver_->accept_loss();
    if (repair_) repair_->accept_loss();
    return;
  }
  if (std::holds_alternative<SnapshotProbeRequest>(incoming.request)) {
    if (driver_) driver_->probe_snapshots();
    return;
  }
  if (const auto* request = std::get_if<HoldRequest>(&incoming.request)) {
    if (driver_) driver_->deliver(core::LogHeld{request->from});  // the next core begins by holding everything
    return;
  }
  const std::error_code error = admits(incoming.source) ? incoming.refused : refusal();
  if (!error && driver_ && !verdict_) return driver_->take(std::move(incoming.request));
  if (std::holds_alternative<ProposeRequest>(incoming.request)) ++reporter_.metrics().proposals_refused;
  if (error) return end_with(incoming.request, error);
  parked_.take(std::move(incoming.request), runtime_.now(), options_.core.election_timeout);
  arm();
}

void Node::on_placement(const PlacementRequest& request) {
  reporter_.note_placement();
  if (request.ends_quarantine && is_quarantined_.exchange(false) && driver_) {
    // The learners may have fallen silent, and the leader may have quiesced without them.
    const std::vector<Peer> learners = driver_->core().configuration().value.learners;
    for (const Peer& peer : learners) take(PeerNotice{peer.id, PeerEvent::reachable});
  }
  if (request.allowed_history) {
    provenance_.allowed_history = {request.allowed_history};
    if (driver_) driver_->deliver(provenance_.allowed_history);
  }
  if (request.moved && driver_) driver_->deliver(protocol::AddressGiven{*request.moved});
  if (!request.preferred_leader) return;
  {
    const std::lock_guard lock(options_mutex_);
    options_.preferred_leader = request.preferred_leader == NodeId{} ? std::nullopt : request.preferred_leader;
  }
  if (driver_) driver_->deliver(core::PreferenceChanged{*request.preferred_leader});
}

void Node::on_set_options(OptionsRequest request) {
  if (failure_ || stopping_ != Stopping::no) return end_with(request.done, refusal());
  const std::string objection = objection_to(*request.change);
  if (request.reason != nullptr) *request.reason = objection;
  if (!objection.empty()) return end_with(request.done, errc::invalid_options);
  {
    const std::lock_guard lock(options_mutex_);
    base::overlay(*request.change, options_);
  }
  if (driver_) driver_->on_options_changed(*request.change);
  request.done({});
}

std::error_code Node::refusal() const {
  return state_ == NodeState::failed ? errc::node_failed : errc::stopped;
}

void Node::on_round() {
  if (driver_) board_.note_round(*driver_, reporter_.metrics());
  publish_leadership();
}

void Node::on_settled() {
  advance_stop();
  arm();
}

void Node::arm() {
  const TimePoint deadline =
      std::min({driver_ ? driver_->next_deadline() : kNever, repair_ ? repair_->next_deadline() : kNever,
                recovery_ ? recovery_->next_deadline() : kNever, announcer_ ? announcer_->next_at : kNever,
                parked_.next_deadline(), pauses_.empty() ? kNever : pauses_.begin()->first, stop_deadline_, overdue_at_,
                verdict_deadline()});
  // A timer that fires too early finds nothing due and is armed again. That is cheaper than moving it with each
  // heartbeat, except for a node that sleeps.
  const bool is_asleep = driver_ && core::is_quiescent(driver_->core());
  if (is_asleep ? deadline == armed_ : deadline >= armed_) return;
  armed_ = deadline;
  runtime_.arm(deadline, timer_job_);
}

void Node::publish_life() {
  board_.note_life({identity_, state_, failure_, versions_}, driver_.get(), reporter_.metrics());
  publish_leadership();
}

void Node::publish_leadership() {
  const bool leads = driver_ && !verdict_ && state_ == NodeState::running && core::is_settled_leader(driver_->core());
  const Term term = leads ? driver_->status().term : Term{};
  if (std::exchange(leadership_, term) != term && leadership_watcher_) leadership_watcher_(term);
}

PermitsHeld Node::permits_held() const {
  if (driver_) return driver_->permits_held();
  if (retired_) return retired_->permits_held();
  if (is_recovering_ && recovery_) return recovery_->permits_held();
  return repair_ ? repair_->permits_held() : PermitsHeld{};
}

Gauges Node::gauges() const {
  Gauges gauges;
  gauges.messages = deliveries_taken_;
  gauges.requests = requests_taken_;
  gauges.marks = reporter_.marks();
  gauges.marks.add(Mark::inbox_full, inbox_.dropped());
  if (driver_) driver_->inspect(gauges);
  return gauges;
}

}  // namespace libraft::node
