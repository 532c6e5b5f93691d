#include "node/node.hpp"

#include "base/api/live_options.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <functional>
#include <mutex>
#include <utility>

namespace libraft::node {
namespace {

/// Nodes that may sleep come in thousands, and share their memory. Any other one keeps it for the next batch.
template <class Item>
void release_batch(const NodeOptions& options, std::vector<Item>& batch) {
  options.sleep_interval == Duration::zero() ? batch.clear() : base::recycle(batch);
}

std::unique_ptr<BudgetLink> link_to(const Sharing& sharing, Runtime& runtime, std::function<void()> on_changed) {
  if (!sharing.budget) return nullptr;
  return std::make_unique<BudgetLink>(*sharing.budget, runtime, std::move(on_changed), sharing.space.get());
}

}  // namespace

Node::Node(NodeOptions options, Components components, Runtime& runtime, Setup setup)
    : parts_(std::move(options), std::move(components), runtime, std::move(setup)),
      budget_link_(link_to(parts_.setup.sharing, runtime, [this] { on_permits_changed(); })),
      inbox_({parts_.options.inbox_messages_max, parts_.options.inbox_bytes_max}, runtime, inbox_job_,
             parts_.components.logger, parts_.setup.sharing.budget.get()),
      callers_(parts_.options, parts_.start),
      lifecycle_(parts_, supervisor_, callers_, timer_job_),
      supervisor_(parts_, inbox_, callers_, budget_link_.get(), lifecycle_) {
  parts_.machine.on_silent_callers([this](LogIndex upto) { release_replies(upto); });
}

Node::~Node() = default;

// Calls from any thread.

template <class Work>
void Node::control(Work work) {
  inbox_.put(ControlRequest{
      detail::make_completion<std::error_code>([run = std::move(work)](std::error_code) mutable { run(); })});
}

void Node::start(Completion<> done) {
  control([this, started = std::move(done)]() mutable { lifecycle_.start(std::move(started)); });
}

void Node::stop(StopOptions options, Completion<> done) {
  control([this, options, stopped = std::move(done)]() mutable { lifecycle_.stop(options, std::move(stopped)); });
}

void Node::abort(Failure failure) {
  control([this, cause = std::move(failure)] {
    if (lifecycle_.state() == NodeState::running) lifecycle_.fail(cause);
  });
}

void Node::follow_placement(NodeId preferred_leader) {
  control([this, preferred_leader] {
    parts_.reporter.note_placement();
    {
      const std::lock_guard lock(parts_.options_mutex);
      parts_.options.preferred_leader = preferred_leader == NodeId{} ? std::nullopt : std::optional(preferred_leader);
    }
    deliver(PreferenceChanged{preferred_leader});
  });
}

void Node::end_quarantine() {
  control([this] {
    parts_.reporter.note_placement();
    supervisor_.end_quarantine();
  });
}

void Node::allow_history(Incarnation founder) {
  control([this, founder] {
    parts_.reporter.note_placement();
    parts_.setup.provenance.allowed_history = {founder};
    deliver(parts_.setup.provenance.allowed_history);
  });
}

void Node::give_address(Peer member) {
  control([this, moved = std::move(member)] {
    parts_.reporter.note_placement();
    deliver(protocol::AddressGiven{moved});
  });
}

void Node::submit(Bytes command, SubmitOptions options, Completion<Applied> done) {
  submit_call(command_call({}, std::move(command), std::move(options)), std::move(done));
}

void Node::submit_call(Call&& call, Completion<Applied> done) {
  inbox_.put(CallRequest{std::move(call), std::move(done), parts_.runtime.now()});
}

std::shared_ptr<ClientHandle> Node::ordered_client(Duration timeout) {
  const auto target = [this](CallRequest&& request) {
    request.begun_at = parts_.runtime.now();
    inbox_.put(std::move(request));
  };
  return std::make_shared<ClientHandle>(target, GroupId{}, timeout);
}

void Node::release_replies(LogIndex upto) {
  if (leader() != parts_.options.id) return;
  const protocol::Release release{{parts_.start, false, parts_.options.id},
                                  {{protocol::kSilentCallers, 0, upto.value}}};
  submit_call({.kind = Call::Kind::release, .timeout = SubmitOptions().timeout, .data = bytes_of(release)},
              detail::make_completion<std::error_code, Applied>([](std::error_code, const Applied&) {}));
}

void Node::forget_expired_clients(Duration timeout, Completion<Applied> done) {
  submit_call({.kind = Call::Kind::forget, .timeout = timeout}, std::move(done));
}

void Node::propose(Bytes command, ProposeOptions options, Completion<Applied> done) {
  const TimePoint now = parts_.runtime.now();
  inbox_.put(ProposeRequest{std::move(command), options.only_in_term, deadline_after(now, options.timeout),
                            std::move(done), now});
}

void Node::read_index(ReadOptions options, Completion<LogIndex> done) {
  const TimePoint deadline = after(options.timeout);
  inbox_.put(ReadIndexRequest{consistency_of(options), deadline, std::move(done), options.max_age});
}

void Node::query(std::string request, ReadOptions options, Completion<Applied> done) {
  const TimePoint deadline = after(options.timeout);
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
          after(std::max(options.wait, Duration::zero())), std::move(done)};
}

void Node::hold_log(LogIndex from) {
  control([this, from] { deliver(LogHeld{from}); });  // the next core begins by holding everything
}

void Node::accept_loss() {
  control([this] { supervisor_.accept_loss(); });
}

bool Node::can_hold_log() const {
  const std::lock_guard lock(parts_.options_mutex);
  return parts_.options.core.held_bytes_max != 0;
}

void Node::probe_snapshots() {
  control([this] {
    if (Driver* const driver = supervisor_.driver()) driver->probe_snapshots();
  });
}

void Node::wait_applied(LogIndex index, Duration timeout, Completion<LogIndex> done) {
  inbox_.put(WaitAppliedRequest{index, after(timeout), std::move(done)});
}

void Node::wait_leader(Duration timeout, Completion<NodeId> done) {
  inbox_.put(WaitLeaderRequest{after(timeout), std::move(done)});
}

void Node::transfer_leadership(std::optional<NodeId> target, Duration timeout, Completion<> done) {
  // The core takes zero for its default, and would refuse proposals long after this request has ended.
  const Duration least{1};
  inbox_.put(TransferRequest{target, std::max(timeout, least), after(timeout), std::move(done)});
}

void Node::change_membership(Membership goal, ChangeOptions options, Completion<> done) {
  const TimePoint deadline = after(options.timeout);
  inbox_.put(
      ChangeRequest{std::move(goal), options.only_after, options.allow_silent_majority, deadline, std::move(done)});
}

void Node::cancel_membership_change(ChangeOptions options, Completion<> done) {
  inbox_.put(ChangeRequest{.goal = {},
                           .only_after = options.only_after,
                           .allow_silent_majority = true,  // the voters stay as they are
                           .deadline = after(options.timeout),
                           .done = std::move(done),
                           .is_cancellation = true});
}

void Node::update_member(MemberUpdate update, Duration timeout, Completion<> done) {
  inbox_.put(UpdateRequest{std::move(update), after(timeout), std::move(done)});
}

void Node::set_options(const LiveOptions& change, Completion<std::string> done) {
  control([this, change, ended = std::move(done)]() mutable {
    if (lifecycle_.is_ending()) return end_with(ended, lifecycle_.refusal());
    if (std::string objection = objection_to(change); !objection.empty())
      return ended(errc::invalid_options, std::move(objection));
    {
      const std::lock_guard lock(parts_.options_mutex);
      base::overlay(change, parts_.options);
    }
    if (Driver* const driver = supervisor_.driver()) driver->on_options_changed(change);
    ended({}, {});
  });
}

std::string Node::objection_to(const LiveOptions& change) const {
  const std::lock_guard lock(parts_.options_mutex);
  NodeOptions changed = parts_.options;
  base::overlay(change, changed);
  return validate(changed);
}

void Node::snapshot(Duration timeout, Completion<LogId> done) {
  inbox_.put(SnapshotRequest{after(timeout), std::move(done)});
}

void Node::backup(BackupOptions options, Completion<Backup> done) {
  const TimePoint deadline = after(options.timeout);
  detail::CancelState* const cancellation = done.cancel_state();
  auto on_saved = [this, deadline, cancellation](Completion<Backup> last) {
    return detail::make_completion<std::error_code, LogId>(
        [this, deadline, last = std::move(last)](std::error_code error, LogId) mutable {
          error ? end_with(last, error) : inbox_.put(BackupRequest{deadline, std::move(last)});
        },
        cancellation);
  };
  // Unlike a local read, it may rescue the data of a node that is no member.
  if (options.consistency == Consistency::local)
    return inbox_.put(SnapshotRequest{deadline, on_saved(std::move(done))});
  auto on_caught_up = [this, deadline, on_saved, done = std::move(done)](std::error_code error, LogIndex) mutable {
    error ? end_with(done, error) : inbox_.put(SnapshotRequest{deadline, on_saved(std::move(done))});
  };
  inbox_.put(
      ReadIndexRequest{options.consistency, deadline,
                       detail::make_completion<std::error_code, LogIndex>(std::move(on_caught_up), cancellation)});
}

void Node::verify(Duration timeout, Completion<Verification> done) {
  inbox_.put(VerifyRequest{after(timeout), std::move(done)});
}

Status Node::status() const {
  Status status = parts_.board.status();
  status.saving_bytes = parts_.reporter.saving();
  // Another group has measured meanwhile.
  if (const auto& shared = parts_.setup.sharing.space; shared && status.is_asleep) status.space = shared->space();
  const std::lock_guard lock(parts_.options_mutex);
  status.options = base::live_options_of(parts_.options);
  return status;
}

Metrics Node::metrics() const {
  Metrics metrics = parts_.board.metrics();
  metrics.messages_dropped += inbox_.dropped();
  if (parts_.components.logger) metrics.log_lines_dropped = parts_.components.logger->lines_dropped();
  return metrics;
}

std::optional<NodeId> Node::leader() const {
  return parts_.board.leader();
}

void Node::abandon() noexcept {
  supervisor_.abandon();
}

void Node::close_abandoned() noexcept {
  parts_.runtime.wait_for_write();
  supervisor_.close_storage();
}

// On the protocol lane: from the inbox to the driver.

void Node::on_backlog(Duration waited) {
  Driver* const driver = supervisor_.driver();
  if (driver != nullptr && parts_.setup.sharing.lingers_under_backlog) driver->on_backlog(waited);
}

void Node::prefetch() const {
  platform::prefetch_between(&lifecycle_, this + 1);
  platform::prefetch_whole(parts_.options.core);
  platform::prefetch_between(&parts_.components, &lifecycle_);
  parts_.runtime.prefetch();
  parts_.board.prefetch();
  platform::prefetch(parts_.components.transport.get());
  platform::prefetch(parts_.components.storage.get());
  platform::prefetch(parts_.components.state_machine.get());
  if (const Driver* const driver = supervisor_.driver()) driver->prefetch();
}

void Node::on_inbox() {
  inbox_.begin_drain();
  take_inbox();
}

void Node::on_timer() {
  // The inbox comes first: if a message from the leader waits there, the leader is not late, this node is. The inbox
  // job may still be posted, and must not be posted twice, so this is not a drain.
  if (inbox_.is_drain_posted()) take_inbox();
  lifecycle_.on_time();
}

void Node::on_permits_changed() noexcept try {
  take_inbox();  // a message of another candidate may make the campaign needless
  supervisor_.on_permits_changed();
} catch (...) {
  on_exception();
}

void Node::on_exception() {
  lifecycle_.fail(failure_by_exception());
}

void Node::take_inbox() {
  if (Driver* const driver = supervisor_.driver()) driver->begin_round();
  try {
    take_deliveries();
  } catch (...) {
    on_exception();
  }
  const std::size_t cancelled = inbox_.cancellations().count();
  take_requests();
  if (cancelled != 0 && inbox_.cancellations().take(cancelled, lifecycle_.calls_waiting())) lifecycle_.drop_cancelled();
  if (Driver* const driver = supervisor_.driver()) driver->end_round();
}

void Node::take_deliveries() {
  deliveries_.clear();
  deliveries_taken_ = inbox_.take_deliveries(deliveries_);
  for (Delivery& delivery : deliveries_) {
    std::visit([this](auto& alternative) { take(std::move(alternative)); }, delivery);
  }
  release_batch(parts_.options, deliveries_);
}

void Node::take(Message&& message) {
  Metrics& metrics = parts_.reporter.metrics();
  ++metrics.messages_received;
  const NodeState life = lifecycle_.state();
  const bool takes_part = life == NodeState::running || life == NodeState::stopping;
  if (!takes_part || !is_for_this_node(message.route) || !supervisor_.receive(std::move(message)))
    ++metrics.messages_dropped;
}

void Node::take(const PeerNotice& notice) {
  deliver(PeerChanged{notice.peer, notice.event});
}

bool Node::is_for_this_node(const Routing& route) const {
  const Identity& self = parts_.identity;
  const bool is_incarnation_right = route.to_incarnation == Incarnation{} || route.to_incarnation == self.incarnation;
  return route.cluster == self.cluster && route.group == self.group && route.to == self.node &&
         route.from != NodeId{} && route.from != self.node && is_incarnation_right;
}

void Node::take_requests() {
  requests_taken_ = inbox_.take_requests(requests_);
  for (IncomingRequest& request : requests_) {
    if (request.refused || must_not_be_refused(request.request)) --requests_taken_.count;
    try {
      take(std::move(request));
    } catch (...) {
      on_exception();
      end_with(request.request, errc::node_failed);  // NOLINT(bugprone-use-after-move): unless it was taken
    }
  }
  release_batch(parts_.options, requests_);  // now, because refused requests still hold their commands
}

void Node::take(IncomingRequest&& incoming) {
  if (auto* request = std::get_if<ControlRequest>(&incoming.request)) return request->done({});
  lifecycle_.admit(std::move(incoming));
}

void Node::deliver(protocol::Input&& input) {
  if (Driver* const driver = supervisor_.driver()) driver->deliver(std::move(input));
}

const Core* Node::core() const {
  const Driver* const driver = supervisor_.driver();
  return driver != nullptr ? &driver->core() : nullptr;
}

PermitsHeld Node::permits_held() const {
  return supervisor_.permits_held();
}

Gauges Node::gauges() const {
  Gauges gauges;
  gauges.messages = deliveries_taken_;
  gauges.requests = requests_taken_;
  gauges.marks = parts_.reporter.marks();
  gauges.marks.add(Mark::inbox_full, inbox_.dropped());
  if (const Driver* const driver = supervisor_.driver()) driver->inspect(gauges);
  return gauges;
}

}  // namespace libraft::node
