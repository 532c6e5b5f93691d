#include "core/replication.hpp"

#include "base/assert.hpp"
#include "core/admission.hpp"
#include "core/availability.hpp"
#include "core/cluster_version.hpp"
#include "core/followers.hpp"
#include "core/impairments.hpp"
#include "core/quiescence.hpp"
#include "core/snapshotting.hpp"
#include "core/timers.hpp"

#include <algorithm>

namespace libraft::core {

namespace {

std::error_code refusal(const Context& context, const Propose& request, std::size_t bytes) {
  const State& state = context.state;
  const auto* leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr) return errc::not_leader;
  if (request.only_in_term && *request.only_in_term != state.term) return errc::wrong_term;
  if (lacks_space(state, *leader)) {
    context.mark(Mark::proposal_without_space);
    return errc::no_space;
  }
  if (leader->transfer) {
    context.mark(Mark::proposal_during_transfer);
    return errc::transfer_in_progress;
  }
  for (const Bytes& command : request.commands) {
    if (command.size() > state.options.command_bytes_max) return errc::command_too_large;
  }
  if (leader->founding || !reaches_floor(state, state.configuration())) return errc::overloaded;
  if (!admits(state, *leader, bytes)) {
    context.mark(Mark::proposal_overloaded);
    return errc::overloaded;
  }
  return {};
}

/// The entries for a relayed follower share a connection with those for the member that relays them, and the majority
/// may need that one. So they are small, and only one such message waits ahead of another.
std::size_t append_bytes_for(const State& state, NodeId to) {
  const std::size_t bytes = state.options.append_bytes_max;
  return relay_of(state, to) == NodeId{} ? bytes : std::max<std::size_t>(bytes / kRelayedAppendFraction, 1);
}

bool has_room_for(const State& state, NodeId to, const Progress& progress) {
  if (!progress.can_send(state.options)) return false;
  const InflightWindow* const window = progress.window();
  return relay_of(state, to) == NodeId{} || window == nullptr || window->bytes() < append_bytes_for(state, to);
}

void send_append(Context& context, NodeId to, Progress& progress, LogId previous, Entries entries) {
  std::size_t bytes = 0;
  for (const Entry& entry : entries) bytes += charged_bytes(entry);
  const LogIndex last = entries.back().id.index;
  // The message does not wait for the entries to be durable here: the disk works beside the network (§10.2.1).
  send(context, to,
       AppendEntries{context.state.term, previous, std::move(entries), context.state.applying.commit,
                     context.leader()->read_sequence},
       Rests::on_term_write);
  progress.sent(last, bytes);
  progress.commit_told(std::min(context.state.applying.commit, last));
}

void read_for_follower(Context& context, NodeId to, Progress& progress) {
  if (progress.log_read() != RequestId{}) return;
  context.mark(Mark::log_read_for_follower);
  State& state = context.state;
  ++state.counters.last_request.value;
  progress.reading(state.counters.last_request);
  const LogIndex last =
      std::min(state.log.durable(), LogIndex{progress.next().value + state.options.append_entries_max - 1});
  context.effects.log_reads.push_back(
      {state.counters.last_request, progress.next(), last, append_bytes_for(state, to)});
}

/// Sends one append with entries. Returns false if nothing more can be sent now.
bool send_next(Context& context, NodeId to, Progress& progress) {
  const State& state = context.state;
  if (progress.next() > state.log.last().index || progress.state() == ProgressState::snapshot) return false;
  if (cannot_read_log(state, progress)) return false;
  // The follower keeps its reserve, and so its way back. If the cluster depends on it, the leader refuses commands
  // instead, and the entries that begin a term or change the members must reach it.
  if (progress.impairment() == Impairment::no_space && !lacks_space(state, *context.leader())) {
    context.mark(Mark::entries_withheld_for_space);
    return false;
  }
  const LogIndex before = previous(progress.next());
  const TermAt term = state.log.term_at(before);
  if (!std::holds_alternative<Term>(term)) {
    // This does not wait for the reply to a probe: the reply may be lost, and heartbeats cannot ask about compacted
    // entries.
    begin_snapshot_transfer(context, progress);
    return false;
  }
  if (!has_room_for(state, to, progress)) {
    if (progress.state() == ProgressState::replicate && !progress.is_saturated()) context.mark(Mark::window_full);
    return false;
  }
  auto entries = state.log.slice(progress.next(), state.options.append_entries_max, append_bytes_for(state, to));
  if (!entries) {
    read_for_follower(context, to, progress);
    return false;
  }
  send_append(context, to, progress, {before, std::get<Term>(term)}, std::move(*entries));
  return true;
}

/// An append without entries after entry `index`, if that is known. It names as committed only what the follower has
/// acknowledged.
void send_empty_append(Context& context, NodeId to, Progress& progress, LogIndex index) {
  const State& state = context.state;
  LogId before;
  const TermAt term = state.log.term_at(index);
  const bool is_known = progress.state() != ProgressState::snapshot && std::holds_alternative<Term>(term);
  if (is_known) before = {index, std::get<Term>(term)};
  // After a torn write and a further restart, only this tells the follower which entries its vote must protect.
  const LogIndex commit = std::min(state.applying.commit, progress.acknowledged());
  progress.commit_told(std::min(commit, progress.match()));
  send(context, to, AppendEntries{state.term, before, {}, commit, context.leader()->read_sequence},
       Rests::on_term_write);
}

/// Asks for the last entry in flight, so that its loss is noticed. See Progress.
void send_loss_check(Context& context, NodeId to, Progress& progress) {
  if (progress.last_in_flight() == LogIndex{}) return;
  send_empty_append(context, to, progress, progress.last_in_flight());
  context.effects.messages.back().message.follows_entries = true;
}

/// A heartbeat may overtake entries, so it names none that is in flight.
void send_heartbeat(Context& context, NodeId to, Progress& progress) {
  const bool is_stalled = progress.is_stalled();
  progress.heartbeat_sent();
  progress.retry_reading();
  send_empty_append(context, to, progress, progress.window() != nullptr ? progress.match() : previous(progress.next()));
  if (is_stalled) send_loss_check(context, to, progress);
}

/// Entries are sent again. If several loss checks may be under way, a new round tells their refusals from later ones.
void go_back(Context& context, Progress& progress) {
  context.mark(Mark::refusal_moved_next);
  if (progress.went_back(context.now) < context.state.options.election_timeout / 10) return;
  progress.expect_refusals_from(++context.leader()->read_sequence);
}

/// The follower refused an append after an entry that it had acknowledged, and has its log at most up to `kept`. See
/// Progress for how a late refusal is told from a loss. The next append or heartbeat carries the new round, so nothing
/// is sent here, and late refusals cannot cause a storm of messages.
void on_acknowledged_refused(Context& context, NodeId from, Progress& progress, LogIndex kept, std::uint64_t round) {
  if (progress.snapshot() != nullptr) return context.mark(Mark::refusal_was_late);  // it gets all entries anyway
  Leader& leader = *context.leader();
  if (!progress.is_loss_proven(round)) {
    context.mark(Mark::refusal_was_late);
    if (progress.suspicion_round() == 0) progress.suspect_loss(++leader.read_sequence);
    return;
  }
  context.mark(Mark::follower_lost_entries);
  context.effects.entries_lost = EntriesLost{from, progress.match(), kept};
  progress.entries_lost(kept, ++leader.read_sequence);
}

/// A follower with shorter timers than this leader would time out before the next heartbeat (§3.9).
void take_timers(Context& context, Progress& progress, FollowerTimers timers) {
  // Any number may come from the network. Up to this one, which is 36 years, a small multiple does not overflow.
  constexpr Duration kTimerMax{std::int64_t{1} << 60};
  timers.election_timeout = std::clamp(timers.election_timeout, Duration::zero(), kTimerMax);
  timers.heartbeat_interval = std::clamp(timers.heartbeat_interval, Duration::zero(), kTimerMax);
  progress.set_timers(timers);
  const Duration wanted = timers.heartbeat_interval;
  if (wanted == Duration::zero() || wanted >= context.state.options.heartbeat_interval) return;
  if (context.state.timers.heartbeat - context.now > heartbeat_interval(context)) send_heartbeats(context);
}

}  // namespace

void on_propose(Context& context, const Propose& request) {
  std::size_t bytes = 0;
  for (const Bytes& command : request.commands) bytes += command.size() + kEntryOverheadBytes;
  ProposalOutcome outcome;
  outcome.error = refusal(context, request, bytes);
  if (!outcome.error && request.commands.empty()) outcome.error = errc::invalid_argument;
  if (!outcome.error) {
    State& state = context.state;
    outcome.first = {next(state.log.last().index), state.term};
    outcome.count = request.commands.size();
    std::vector<Entry> entries;
    entries.reserve(request.commands.size());
    LogId id = outcome.first;
    for (const Bytes& command : request.commands) {
      entries.push_back({id, EntryKind::command, command});
      ++id.index.value;
    }
    append_entries(context, Entries(std::move(entries)));
    context.leader()->proposals.add(state.log.last().index, bytes);
    context.leader()->admission.admitted += bytes;
  }
  context.effects.proposal = outcome;
}

void on_append_entries_reply(Context& context, const Routing& route, const AppendEntriesReply& answer) {
  Leader* leader = context.leader();
  Progress* progress = follower_of(context, route);
  if (progress == nullptr) return;
  // No follower names a round that has not begun.
  const std::uint64_t round = answer.read_sequence <= leader->read_sequence ? answer.read_sequence : 0;
  progress->heard(context.now, round);
  arm_quorum_check(context);
  const Announcement announcement = answer.announcement.value_or(Announcement{});
  progress->set_versions(announcement.versions);
  progress->set_impairment(announcement.impairment);
  Readiness readiness = announcement.readiness;
  // A late reply may be older than the snapshot or the entries that the follower loads.
  if (!answer.accepted || answer.match < progress->match()) readiness.is_loading |= progress->readiness().is_loading;
  progress->set_readiness(readiness);
  if (cannot_read_log(context.state, *progress)) {
    // Such a follower refuses entries that fit its log, so its refusals say nothing about that log.
    if (progress->state() != ProgressState::probe) progress->become_probe();
    return context.mark(Mark::follower_too_old);
  }
  const Log& log = context.state.log;
  if (answer.accepted) {
    if (!progress->is_current(round)) return context.mark(Mark::acknowledgement_before_loss);
    if (answer.match <= log.last().index) progress->accepted(answer.match, log.last().index);
    return take_timers(context, *progress, announcement.timers);
  }
  // The logs agree at most up to the hint. If the terms differ there, no entry of that term agrees (§3.5).
  const LogIndex bound = std::min({answer.hint.index, answer.rejected, log.last().index});
  const LogIndex agreeing = log.terms().last_agreeing(bound, answer.hint.term).index;
  if (agreeing < bound) context.mark(Mark::refusal_skipped_term);
  // Heartbeats and probes of a follower that lost entries come to name exactly `match`. Other refusals below it are
  // late.
  if (answer.rejected == progress->match() && bound < answer.rejected) {
    return on_acknowledged_refused(context, route.from, *progress, std::min(agreeing, bound), round);
  }
  const bool is_news = round >= progress->refusal_round() && progress->refused(answer.rejected, agreeing);
  is_news ? go_back(context, *progress) : context.mark(Mark::refusal_was_late);
}

bool on_log_read_for_follower(Context& context, const LogRead& read) {
  Leader* leader = context.leader();
  if (leader == nullptr) return false;
  for (auto& [id, progress] : leader->followers) {
    if (progress.log_read() != read.id) continue;
    // The entries may have been compacted. The next heartbeat retries the read; an immediate retry could loop.
    if (read.error || read.entries.empty()) {
      context.mark(Mark::log_read_failed);
      progress.reading_failed();
      return true;
    }
    progress.reading({});
    // The log or the follower may have changed during the read.
    const Log& log = context.state.log;
    if (read.entries.front().id.index != progress.next()) {
      context.mark(Mark::log_read_was_late);
      return true;
    }
    if (!log.matches(read.entries.back().id) || !log.matches(read.entries.front().id)) return true;
    const TermAt term = log.term_at(previous(progress.next()));
    if (!has_room_for(context.state, id, progress) || !std::holds_alternative<Term>(term)) return true;
    if (cannot_read_log(context.state, progress)) return true;
    send_append(context, id, progress, {previous(progress.next()), std::get<Term>(term)}, read.entries);
    return true;
  }
  return false;
}

void on_peer_changed(Context& context, const PeerChanged& change) {
  Leader* leader = context.leader();
  Progress* progress = leader == nullptr ? nullptr : leader->followers.find(change.peer);
  if (progress == nullptr) return;
  if (change.event == PeerEvent::saturated) context.mark(Mark::link_saturated);
  progress->set_saturated(change.event == PeerEvent::saturated);
  const bool is_loss = change.event == PeerEvent::unreachable || change.event == PeerEvent::dropped;
  if (is_loss && progress->state() == ProgressState::replicate) {
    context.mark(Mark::loss_reported);
    progress->loss_reported();
    if (change.event == PeerEvent::dropped) send_loss_check(context, change.peer, *progress);
  }
  if (change.event == PeerEvent::reachable) send_heartbeat(context, change.peer, *progress);
  if (change.event == PeerEvent::writable) send_loss_check(context, change.peer, *progress);
}

void replicate(Context& context) {
  for (auto& [id, progress] : context.leader()->followers) {
    while (send_next(context, id, progress)) {
    }
    send_snapshot_chunks(context, id, progress);
  }
}

void announce_commit(Context& context) {
  State& state = context.state;
  const bool is_due = state.timers.news <= context.now;
  bool is_waiting = false;
  for (auto& [id, progress] : context.leader()->followers) {
    const bool is_known = progress.told_commit() >= std::min(state.applying.commit, progress.match());
    // A small state is loaded long before the next heartbeat, and a change of the members waits for that news.
    const bool is_polled = progress.is_awaited_since(context.now - state.options.heartbeat_interval);
    if (!progress.is_idle() || (is_known && !is_polled)) continue;
    const bool is_awaited = !is_known && progress.told_commit() < progress.awaited_commit();
    if (is_awaited) context.mark(Mark::commit_announced);
    if (is_awaited || is_due) {
      send_empty_append(context, id, progress, progress.match());
    } else {
      is_waiting = true;
    }
  }
  if (!is_waiting) {
    state.timers.news = kNever;
  } else if (state.timers.news == kNever) {
    state.timers.news = announcement_time(context, state.options.heartbeat_interval / 10);
  }
}

void send_read_round(Context& context) {
  // These messages may overtake appends, so they name only what the follower has for certain. They do not replace
  // heartbeats, or a steady stream of reads would hide the loss of the last append.
  const Configuration& members = context.state.configuration();
  for (auto& [id, progress] : context.leader()->followers) {
    // A learner confirms nothing. If each of many reads, the messages would grow with the square of their number.
    if (find(members.voters, id) != nullptr || find(members.outgoing_voters, id) != nullptr)
      send_empty_append(context, id, progress, progress.match());
  }
}

void send_heartbeats(Context& context) {
  for (auto& [id, progress] : context.leader()->followers) {
    send_heartbeat(context, id, progress);
    repeat_snapshot_chunks(context, progress);
  }
  arm_heartbeat(context);
}

}  // namespace libraft::core
