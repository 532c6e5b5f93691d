// Passes each input to its handler. After an event, settle() does everything that follows from the change: it concludes
// elections, commits, sends and applies entries.
#include <libraft/core.hpp>

#include "base/assert.hpp"
#include "base/overloaded.hpp"
#include "codec/previous_wire.hpp"
#include "core/admission.hpp"
#include "core/availability.hpp"
#include "core/campaign_gate.hpp"
#include "core/cluster_version.hpp"
#include "core/commit.hpp"
#include "core/context.hpp"
#include "core/election.hpp"
#include "core/following.hpp"
#include "core/founder.hpp"
#include "core/giving_way.hpp"
#include "core/grace_period.hpp"
#include "core/impairments.hpp"
#include "core/invariants.hpp"
#include "core/leadership_transfer.hpp"
#include "core/lost_entries.hpp"
#include "core/membership.hpp"
#include "core/options_change.hpp"
#include "core/preferred_leader.hpp"
#include "core/queries.hpp"
#include "core/quiescence.hpp"
#include "core/read_index.hpp"
#include "core/replication.hpp"
#include "core/role_transition.hpp"
#include "core/snapshotting.hpp"
#include "core/timers.hpp"

#include <algorithm>
#include <utility>

namespace libraft {

using namespace core;

namespace {

/// on_message() handles these whatever their term is.
template <class Body>
concept WithoutTermGate =
    libraft::detail::OneOf<Body, PreVote, PreVoteReply, ProbeRequest, ProbeReply, RpcRequest, RpcReply>;

/// Tells the sender of a request with an older term about the current one (§3.3).
void answer_stale_request(Context& context, const Message& message) {
  const Term term = context.state.term;
  const auto answer = [&](MessageBody body) { reply(context, message.route, std::move(body), Rests::on_term_write); };
  std::visit(base::Overloaded{
                 [&](const RequestVote&) {
                   answer(RequestVoteReply{term, false});
                 },
                 [&](const AppendEntries& request) {
                   // Each term counts its read rounds from 1, so a round of the old term confirms nothing in this one.
                   answer(AppendEntriesReply{term, false, {}, request.previous.index, {}, 0});
                 },
                 [&](const InstallSnapshot& request) {
                   answer(InstallSnapshotReply{term, request.meta.last, false, 0});
                 },
                 [&](const TimeoutNow&) { answer(TimeoutNowReply{term}); },
                 [&](const ReadIndex& request) {
                   answer(ReadIndexReply{term, request.number, false, {}});
                 },
                 [](const WithoutTermGate auto&) { RAFT_ASSERT(false, "this kind does not pass the term gate"); },
                 [&](const RequestVoteReply& body) { on_stale_vote_reply(context, body); },
                 // Other stale replies are dropped.
                 [](const AppendEntriesReply&) {},
                 [](const InstallSnapshotReply&) {},
                 [](const TimeoutNowReply&) {},
                 [](const ReadIndexReply&) {},
             },
             message.body);
  context.mark(is_request(message.body) ? Mark::stale_request_answered : Mark::stale_reply_dropped);
}

/// Only the leader of a term sends appends and snapshots.
bool comes_from_leader(const MessageBody& body) {
  return std::holds_alternative<AppendEntries>(body) || std::holds_alternative<InstallSnapshot>(body);
}

void follow(Context& context, const Message& message) {
  const NodeId leader = message.route.from;
  RAFT_ASSERT(context.leader() == nullptr, "at most one leader for each term (§3.4)");
  if (const auto* follower = std::get_if<Follower>(&context.state.role)) {
    RAFT_ASSERT(!follower->leader || *follower->leader == leader, "at most one leader for each term (§3.4)");
  }
  if (std::holds_alternative<Candidate>(context.state.role)) context.mark(Mark::candidate_found_leader);
  if (std::holds_alternative<PreCandidate>(context.state.role)) context.mark(Mark::pre_candidate_found_leader);
  become_follower(context, context.state.term, leader);
  Follower& role = std::get<Follower>(context.state.role);
  role.leader_incarnation = message.route.from_incarnation;
  role.leader_founder = founder_in(message);
  renew_grace_period(context.state);  // the leader has all committed entries (§3.6.3)
}

/// A message of the current term.
void handle_message(Context& context, const Message& message) {
  const Routing& route = message.route;
  if (comes_from_leader(message.body)) follow(context, message);
  std::visit(base::Overloaded{
                 [&](const RequestVote& body) { on_request_vote(context, route, body); },
                 [&](const RequestVoteReply& body) { on_request_vote_reply(context, route, body); },
                 [&](const AppendEntries& body) { on_append_entries(context, route, body); },
                 [&](const AppendEntriesReply& body) { on_append_entries_reply(context, route, body); },
                 [&](const InstallSnapshot& body) { on_install_snapshot(context, route, body); },
                 [&](const InstallSnapshotReply& body) { on_install_snapshot_reply(context, route, body); },
                 [&](const TimeoutNow&) { on_timeout_now(context, route); },
                 [](const TimeoutNowReply&) {},
                 [](const WithoutTermGate auto&) { RAFT_ASSERT(false, "this kind does not pass the term gate"); },
                 [&](const ReadIndex& body) { on_read_index(context, route, body); },
                 [&](const ReadIndexReply& body) { on_read_index_reply(context, body); },
             },
             message.body);
}

/// Returns true if the message must change nothing, because of who sent it or for whom it is.
bool is_refused(Context& context, const Message& message) {
  const State& state = context.state;
  const Routing& route = message.route;
  // A vote or an order for another incarnation of this node is none for this one.
  if (route.to_incarnation != Incarnation{} && route.to_incarnation != state.incarnation) return true;
  if (is_of_another_cluster(state, message)) {
    context.mark(Mark::another_cluster_refused);
    context.effects.refused = PeerRefused{route.from, route.from_incarnation, PeerRefused::Reason::another_cluster};
    return true;
  }
  const auto* follower = std::get_if<Follower>(&state.role);
  if (follower == nullptr || follower->leader != route.from || term_of(message.body) != state.term) return false;
  // Only the incarnation that was elected speaks as the leader of this term (§3.4).
  const bool has_authority = comes_from_leader(message.body) || std::holds_alternative<TimeoutNow>(message.body) ||
                             std::holds_alternative<ReadIndexReply>(message.body);
  const Incarnation elected = follower->leader_incarnation;
  return has_authority && elected != Incarnation{} && route.from_incarnation != Incarnation{} &&
         route.from_incarnation != elected;
}

/// Compares terms first (§3.3): the node takes over a higher term, and answers or drops a message with a lower one.
void on_message(Context& context, const Message& message) {
  if (term_of(message.body).value > kNumberMax) return;  // no term would be left after it
  if (is_rpc(message.body) || is_refused(context, message)) return;
  learn_of_cluster(context.state, message);
  on_heard(context, message);
  if (std::holds_alternative<ProbeRequest>(message.body)) {
    return reply(context, message.route, ProbeReply{context.state.term}, Rests::on_term_write);
  }
  if (std::holds_alternative<ProbeReply>(message.body)) return;
  if (const auto* request = std::get_if<PreVote>(&message.body)) return on_pre_vote(context, message.route, *request);
  if (const auto* answer = std::get_if<PreVoteReply>(&message.body)) {
    return on_pre_vote_reply(context, message.route, *answer);
  }
  const auto* vote = std::get_if<RequestVote>(&message.body);
  if (vote != nullptr) {
    on_log_shown(context, {message.route.from, message.route.from_incarnation}, vote->term, vote->last);
    if (is_second_founding(context, vote->last)) return deny_vote(context, message.route, *vote);
  }
  // Before terms are compared, so that a candidate does not raise the term while there is a leader (§4.2.3).
  if (vote != nullptr && is_disruptive(context, *vote)) {
    context.mark(Mark::vote_denied_beside_leader);
    return deny_vote(context, message.route, *vote);
  }
  const Term term = term_of(message.body);
  if (term < context.state.term) return answer_stale_request(context, message);
  if (term > context.state.term) become_follower(context, term, std::nullopt);
  handle_message(context, message);
}

void on_time_advanced(Context& context) {
  probe_silent_leader(context);
  end_grace_period(context);
  const Timers& timers = context.state.timers;
  if (timers.quorum <= context.now) {
    context.mark(Mark::leader_without_quorum);
    return become_follower(context, context.state.term, std::nullopt);
  }
  if ((timers.heartbeat <= context.now || is_last_heartbeat_due(context)) && context.leader() != nullptr) {
    adjust_admission(context);
    judge_leadership(context);
    if (context.leader() != nullptr) {
      send_heartbeats(context);
      consider_handover(context);
    }
  }
  if (is_campaign_due(context)) on_election_timeout(context);
}

void on_persisted(Context& context, PersistId upto) {
  RAFT_ASSERT(upto <= context.state.counters.last_write, "only what was handed out becomes durable");
  context.state.counters.persisted = std::max(context.state.counters.persisted, upto);
  context.state.log.persisted(upto);
  release_proposals(context.state);
  on_vote_persisted(context, upto);
  on_snapshot_persisted(context, upto);
}

void on_log_read(Context& context, const LogRead& read) {
  if (!on_log_read_for_apply(context, read)) on_log_read_for_follower(context, read);
}

void on_step_down_requested(Context& context) {
  if (context.leader() == nullptr) return;
  context.mark(Mark::leader_with_bad_disk);
  become_follower(context, context.state.term, std::nullopt);
}

void handle(Context& context, const Event& event) {
  State& state = context.state;
  std::visit(base::Overloaded{
                 [&](const TimeAdvanced&) { on_time_advanced(context); },
                 [&](const MessageReceived& received) { on_message(context, received.message); },
                 [&](const Persisted& done) {
                   state.log.add_padding(done.padding_bytes);
                   on_persisted(context, done.upto);
                 },
                 [&](const LogRead& read) { on_log_read(context, read); },
                 [&](const EntriesApplied& done) { on_entries_applied(context, done); },
                 [&](const Propose& request) { on_propose(context, request); },
                 [&](const ChangeRequested& request) { on_change_requested(context, request); },
                 [&](const ReadIndexRequested& request) { on_read_index_requested(context, request); },
                 [&](const TransferRequested& request) { on_transfer_requested(context, request); },
                 [&](const SnapshotRequested&) { on_snapshot_requested(context); },
                 [&](const SnapshotSaved& saved) { on_snapshot_saved(context, saved); },
                 [&](const SnapshotChunkStored& stored) { on_snapshot_chunk_stored(context, stored); },
                 [&](const SnapshotSendFailed& failed) { on_snapshot_send_failed(context, failed); },
                 [&](const PeerChanged& change) {
                   if (change.event == PeerEvent::unreachable) on_connection_lost(context, change.peer);
                   on_peer_changed(context, change);
                 },
                 [&](const StepDownRequested&) { on_step_down_requested(context); },
                 [&](const HealthChanged& change) {
                   state.health = change.health;
                   context.effects.needs_time = true;
                 },
                 [&](const PeerRepairing& peer) {
                   on_log_under_repair(state, {peer.node, peer.incarnation}, peer.entry);
                 },
                 [&](const LossAccepted&) { accept_loss(state); },
                 [&](const CommitAwaited& wait) {
                   if (Progress* progress = context.follower(wait.follower)) progress->read_confirmed(wait.index);
                 },
                 [&](const SnapshotOffered& offer) { on_snapshot_offered(context, offer); },
                 [&](const SnapshotCostChanged& cost) { state.snapshots.cost = cost.bytes; },
                 [&](const SnapshotPermitted& permit) { on_snapshot_permitted(context, permit.follower); },
                 [&](const CampaignPermitted&) { on_campaign_permitted(context); },
                 [&](const VotersAnswered&) { on_voters_answered(context); },
                 [&](const RoundEnded& round) { on_round_ended(context, round); },
                 [&](const PreferenceChanged& change) { on_preference_changed(context, change.leader); },
                 [&](const LiveOptionsChanged& options) { on_options_changed(context, options.change); },
                 [&](const LogHeld& hold) { state.snapshots.held_from = hold.from; },
                 [&](const LogMeasured& part) { state.log.set_data_bytes(part.after, part.last, part.data_bytes); },
                 [&](const Detour& detour) { on_detour(state, detour); },
                 [&](const Closing&) {
                   reset_gate(context);
                   if (context.leader() != nullptr) wake_followers(context);
                 },
             },
             event);
}

void settle_leader(Context& context) {
  if (context.leader()->founding) advance_founding(context);
  advance_commit(context);
  if (!context.leader()->founding && advance_membership(context)) hand_over(context);
  if (context.leader() != nullptr) advance_transfer(context);
  if (context.leader() == nullptr) return;
  if (advance_reads(context)) send_read_round(context);
  replicate(context);
  announce_commit(context);
}

/// A small cache is faster, because its memory stays close to the processor. So entries that the state machine and all
/// followers have stay only while the cache is almost empty. A new leader needs them for followers that are behind.
void shrink_cache(Context& context) {
  constexpr std::size_t kFractionForDelivered = 16;
  State& state = context.state;
  LogIndex delivered = state.applying.applied;
  if (const Leader* leader = context.leader()) {
    for (const auto& [id, progress] : leader->followers) delivered = std::min(delivered, progress.match());
  }
  state.log.shrink_cache(state.options.entry_cache_bytes / kFractionForDelivered, delivered);
  state.log.shrink_cache(state.options.entry_cache_bytes, state.log.last().index);
}

/// Does everything that follows from the event.
void settle(Context& context) {
  advance_takeover(context);
  const bool has_won = conclude_election(context);
  if (context.leader() != nullptr) {
    if (has_won) arm_heartbeat(context);
    if (has_won && context.leader()->founding) send_heartbeats(context);  // the replies announce the versions
    settle_leader(context);
  }
  settle_loss(context);
  context.state.founder = committed_founder(context.state);  // a truncation can remove the proof
  forward_reads(context);
  hand_out_committed(context);
  watch_state_machine(context);
  maybe_take_snapshot(context);
  finish_batch(context);
  shrink_cache(context);
  settle_gate(context);
  watch_preferred_leader(context);
}

void on_event(Context& context, const Event& event) {
  State& state = context.state;
  context.effects.clear();
  wake_for(context, event);
  if (is_passive(event)) return handle(context, event);
  const auto* const received = std::get_if<MessageReceived>(&event);
  context.effects.is_dropped = received != nullptr && is_rival_pre_vote(context, received->message);
  if (context.effects.is_dropped) return;
  state.timers.now = context.now;
  const Milestones before(state);
  const TimePoint heartbeat_due = state.timers.heartbeat;
  const bool is_last = is_last_heartbeat_due(context);
  handle(context, event);
  settle(context);
  if (before.was_leader && state.term == before.term) {
    if (context.leader() == nullptr) wake_followers(context);
    if (context.leader() != nullptr && state.timers.heartbeat != heartbeat_due) on_heartbeats_sent(context, !is_last);
    if (context.effects.proposal && context.effects.persist && context.leader() != nullptr)
      on_commands_appended(context);
  }
  check_step(before, state);
  check_state(state);
}

Context begin_step(State& state, TimePoint now, Effects& effects) {
  return {state, effects, now, std::max(state.timers.now, protocol_time(state, now))};
}

/// The public header names only a reader of the state. The state itself is never const.
State& writable_state(Core& core) {
  return const_cast<State&>(state_of(core));
}

/// For the public functions, whose callers know when to pass a TimeAdvanced.
void notify(Core& core, TimePoint now, const Event& passive) {
  Effects none;
  step(core, now, passive, none);
}

}  // namespace

namespace core {

State::State(const base::CoreSettings& settings, const CoreStart& start)
    : options(settings),
      quiescence_interval(start.quiescence_interval),
      preferred_leader(start.preferred_leader),
      gates_campaigns(start.gates_campaigns),
      reports_readiness(start.reports_readiness),
      omits_replies(start.omits_replies),
      shares_log(start.shares_log),
      stored_commit(start.stored_commit),
      self(start.recovered.identity.node),
      incarnation(start.recovered.identity.incarnation),
      versions(start.versions),
      known_versions{std::max(start.known_cluster_version, kOldestClusterVersion), start.state_machine_floor},
      first_attributes(start.first_attributes),
      configurations(start.recovered.configurations),
      founder(start.founder),
      bootstraps_with_majority(start.bootstraps_with_majority),
      term(start.recovered.hard_state.term),
      vote(start.recovered.hard_state.vote),
      log(start.recovered) {
  snapshots.newest = start.recovered.snapshot;
  const LogIndex covered = snapshots.newest ? snapshots.newest->last.index : LogIndex{};
  applying.commit = applying.handed_out = applying.applied = std::max(covered, start.applied);
  applying.durable_only = start.apply_durable_only;
  if (reports_readiness) applying.round.last = log.last().index;
  founder = committed_founder(*this);
  cluster_exists = start.cluster_exists || start.founder != Incarnation{};
  random.state = start.seed;
  timers.now = start.now;
  timers.snapshot_retry = timers.install_retry = timers.rest_until = start.now;
  timers.leader_lost = start.now - options.election_timeout;
}

Core make_core(const base::CoreSettings& settings, const CoreStart& start, const Tombstone& tombstone) {
  Core core(settings, start);
  State& state = writable_state(core);
  state.options = settings;
  state.tombstone = tombstone;
  return core;
}

void step(Core& core, TimePoint now, const Event& event, Effects& effects) {
  Context context = begin_step(writable_state(core), now, effects);
  on_event(context, event);
}

}  // namespace core

Core::Core(const CoreOptions& options, const CoreStart& start) : state_(std::make_unique<State>(options, start)) {
  RAFT_ASSERT(state_->self != NodeId{}, "a node has an id");
  RAFT_ASSERT(start.versions.supports(state_->known_versions), "a node supports the versions that it may begin with");
  Effects effects;
  Context context = begin_step(*state_, start.now, effects);
  arm_election(context);
  begin_loss(context, start.recovered.loss);
  begin_preference(*state_);
  if (state_->vote) context.mark(Mark::restart_with_vote);
  if (state_->snapshots.newest) context.mark(Mark::restart_with_snapshot);
  if (state_->log.last().index > state_->applying.commit) context.mark(Mark::restart_with_log);
  check_state(*state_);
}

Core::Core(const Core& other) : state_(std::make_unique<State>(*other.state_)) {}
Core& Core::operator=(const Core& other) {
  *state_ = *other.state_;
  return *this;
}
Core::Core(Core&&) noexcept = default;
Core& Core::operator=(Core&&) noexcept = default;
Core::~Core() = default;

void Core::step(TimePoint now, const Event& event, Effects& out) {
  const auto* const received = std::get_if<MessageReceived>(&event);
  if (received != nullptr && codec::is_of_previous_wire(received->message)) {
    MessageReceived plain = *received;
    codec::from_wire(plain.message);
    core::step(*this, now, std::move(plain), out);
  } else {
    core::step(*this, now, event, out);
  }
  for (Outgoing& sent : out.messages) codec::to_wire(committed_configuration().value.versions.cluster, sent.message);
}

void Core::set_health(const Health& health) {
  notify(*this, state_->timers.now, HealthChanged{health});
}

void Core::note_repair(TimePoint now, NodeId node, Incarnation incarnation, LogId entry) {
  notify(*this, now, PeerRepairing{node, incarnation, entry});
}

void Core::accept_loss() {
  notify(*this, state_->timers.now, LossAccepted{});
}

void Core::hurry_commit(NodeId follower, LogIndex index) {
  notify(*this, state_->timers.now, CommitAwaited{follower, index});
}

void Core::send_snapshot(TimePoint now, NodeId follower, const SnapshotMeta& snapshot) {
  notify(*this, now, SnapshotOffered{follower, snapshot});
}

void Core::set_snapshot_cost(std::uint64_t bytes) {
  notify(*this, state_->timers.now, SnapshotCostChanged{bytes});
}

TimePoint Core::next_deadline() const {
  return real_deadline(*state_);
}

CoreStatus Core::status() const {
  const State& state = *state_;
  CoreStatus status;
  status.term = state.term;
  status.vote = state.vote;
  status.commit = state.applying.commit;
  status.applied = state.applying.applied;
  status.durable = state.log.durable();
  status.log_start = state.log.start();
  status.log_last = state.log.last();
  if (state.snapshots.newest) status.snapshot = state.snapshots.newest->last;
  std::visit(base::Overloaded{
                 [&](const Follower& role) {
                   status.role = Role::follower;
                   status.leader = role.leader;
                 },
                 [&](const PreCandidate&) { status.role = Role::pre_candidate; },
                 [&](const Candidate&) { status.role = Role::candidate; },
                 [&](const Leader& role) {
                   status.role = Role::leader;
                   status.lacks_space = lacks_space(state, role);
                   status.awaits_floor = role.founding || !reaches_floor(state, state.configuration());
                   status.leader = state.self;
                 },
             },
             state.role);
  // A leader sends its log only to members, so a new member may follow one whose configuration it does not have yet. If
  // that leader fails, the node is still a new one.
  const bool is_led = status.role == Role::follower && status.leader;
  const ConfigurationAt& newest = state.configurations.newest();
  const bool is_left = !is_led && newest.at.index <= state.applying.commit && !is_member(newest.value, state.self) &&
                       state.configurations.may_have_had(state.self);
  status.is_removed = state.is_removed || is_left;
  status.founder = state.founder;
  status.loss = state.loss();
  status.awaits_cluster = awaits_cluster(state);
  status.is_replication_stalled = is_replication_stalled(state);
  status.health = state.health;
  return status;
}

std::vector<PeerProgress> Core::progress() const {
  std::vector<PeerProgress> followers;
  read_progress(followers);
  return followers;
}

void Core::read_progress(std::vector<PeerProgress>& followers) const {
  followers.clear();
  const auto* leader = std::get_if<Leader>(&state_->role);
  if (leader == nullptr) return;
  for (const auto& [id, progress] : leader->followers) {
    const Duration silent_for = state_->timers.now - progress.heard_at();
    followers.push_back({id, progress.state(), progress.match(), progress.next(), is_active(*state_, progress),
                         silent_for, progress.disk(), Duration{}, progress.versions(), impairment_of(*state_, progress),
                         is_behind(*state_, progress), availability_of(*state_, id, progress),
                         is_active(*state_, progress) ? relay_of(*state_, id) : NodeId{},
                         progress.timers().election_timeout, progress.timers().heartbeat_interval});
    if (const auto* sending = progress.snapshot())
      followers.back().snapshot_bytes = {sending->stored, sending->meta.size};
  }
}

const ConfigurationAt& Core::configuration() const {
  return state_->configurations.newest();
}

const ConfigurationAt& Core::committed_configuration() const {
  return state_->configurations.committed(state_->applying.commit);
}

AddressHistory Core::address_history() const {
  return state_->configurations.addresses();
}

bool operator==(const Core& a, const Core& b) {
  return *a.state_ == *b.state_;
}

}  // namespace libraft
