#include "node/recovery/repair.hpp"

#include "core/announcement.hpp"
#include "core/members.hpp"
#include "node/greeter.hpp"
#include "node/request.hpp"
#include "node/state/snapshot_trailer.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <set>
#include <utility>

namespace libraft::node {
namespace {

// In election timeouts.
constexpr int kRepairWarningAfter = 3;
constexpr int kTransferSilenceMax = 5;
constexpr int kTransferRetryAfter = 2;

/// The answers of one round are not simultaneous. If a second one agrees, no leader with the entry ran in between.
constexpr unsigned kMinorityRounds = 2;

Outgoing reply_to(const Routing& request, Incarnation founder, MessageBody body) {
  Outgoing outgoing = answer_to(request, founder, Declined{});
  outgoing.message.body = std::move(body);
  outgoing.message.note = {};
  return outgoing;
}

}  // namespace

Repair::Repair(const NodeOptions& options, const Self& self, const Parts& parts)
    : options_(options),
      self_(self),
      parts_(parts),
      plan_(parts.salvage.damage(), parts.held != nullptr ? parts.held->meta.last.index : LogIndex{}),
      addresses_(self.identity.node, options.bootstrap.value_or(Configuration{})),
      sender_(parts.transport, self.identity, parts.reporter.metrics()),
      errands_(parts.runtime, Lane::storage, [this](const Failure& thrown) { fail(thrown.error, thrown.reason); }),
      supplier_(
          options.core, errands_,
          {[this](LogIndex first, LogIndex last, std::size_t bytes) { return parts_.salvage.read(first, last, bytes); },
           [this] { return parts_.salvage.snapshot(); },
           [this](const Routing& request, const Note& note) { send(answer_to(request, founder_of_log(), note)); },
           [](const char*) {}, parts.reporter, parts.budget}),
      round_(self.random),
      pause_(options.core.heartbeat_interval) {}

void Repair::start() {
  const Configuration& members = peers();
  addresses_.update(members, members.addresses);
  sender_.set_peers(addresses_.in_use());
  warn_at_ = parts_.runtime.now() + kRepairWarningAfter * options_.core.election_timeout;
  if (plan_.damage().state.snapshot) examine_snapshot();
  const auto wanted = plan_.missing();
  const HeldState* const held = parts_.held;
  if (held != nullptr && held->task && wanted && wanted->range.first <= held->meta.last.index) return save_own_state();
  advance();
}

/// A placeholder cannot be sent. A peer that chose it would never turn to a node that can capture its state.
void Repair::examine_snapshot() {
  errands_.add(
      [this] {
        const auto snapshot = parts_.salvage.snapshot();
        const Result<bool> lacks_state = snapshot ? is_placeholder(**snapshot) : snapshot.error();
        return lacks_state && *lacks_state;
      },
      [this](bool lacks_state) { offers_snapshot_ = !lacks_state; });
}

/// The state machine has applied the damaged entries, so a snapshot of it replaces them without any peer.
void Repair::save_own_state() {
  is_busy_ = true;
  errands_.add(
      [this] {
        HeldState& held = *parts_.held;
        const std::unique_ptr<SnapshotTask> task = std::move(held.task);
        auto writer = parts_.salvage.create_snapshot(held.meta);
        if (!writer) return writer.error();
        writer_ = *std::move(writer);
        const SaveErrors errors = save_state(*task, stop_, *writer_, held.meta);
        return errors.storage ? errors.storage : errors.machine;
      },
      [this](std::error_code error) {
        if (error) return fail(error, "the state could not be saved to replace the damaged data: " + error.message());
        is_busy_ = false;
        plan_.use_snapshot(parts_.held->meta);
        advance();
      });
}

void Repair::advance() {
  minority_rounds_ = 0;
  pause_ = options_.core.heartbeat_interval;
  if (plan_.missing()) {
    ask();
  } else {
    rebuild(plan_.damage().state.loss);
  }
  parts_.host.on_repair_step();
}

// Entries.

bool Repair::has_notes() const {
  // If the versions were in a damaged snapshot, an earlier greeting shows that the cluster has notes.
  const bool has_cluster = peers().versions.cluster >= kNotesClusterVersion || !self_.memo.seen.empty();
  return has_cluster && self_.versions.newest.cluster >= kNotesClusterVersion;
}

bool Repair::can_ask() const {
  return has_notes() && plan_.fetched_bytes() < options_.repair_bytes_max;
}

/// If a damaged snapshot had the newest members, the memo knows them. The first members are the last resort.
const Configuration& Repair::peers() const {
  if (self_.memo.members.at.index > plan_.members().at.index) return self_.memo.members.value;
  const Configuration& members = plan_.members().value;
  return members.voters.empty() && options_.bootstrap ? *options_.bootstrap : members;
}

void Repair::ask() {
  answers_.clear();
  starts_.clear();
  offered_.reset();
  next_round_at_ = parts_.runtime.now() + pause_;
  if (!can_ask()) return;
  EntriesWanted wanted = *plan_.missing();
  wanted.round = ++round_;
  const Configuration& members = peers();
  std::set<NodeId> asked{self_.identity.node};
  for (const auto* group : {&members.voters, &members.outgoing_voters, &members.learners}) {
    for (const Peer& peer : *group) {
      if (!asked.insert(peer.id).second) continue;
      send(note_to(peer.id, self_.memo.founder, greeting_for(peer.id)));
      send(note_to(peer.id, self_.memo.founder, wanted));
    }
  }
}

LogAnnouncer::Log Repair::log() const {
  return {self_.identity, self_.memo.founder, plan_.damage().state.last,
          has_notes() ? core::members(peers()) : std::vector<NodeId>{}};
}

void Repair::receive(const Message& message) {
  const Routing& route = message.route;
  const bool is_foreign =
      route.founder != Incarnation{} && self_.memo.founder != Incarnation{} && route.founder != self_.memo.founder;
  if (const auto* append = std::get_if<AppendEntries>(&message.body); append != nullptr && !is_foreign)
    on_leader(route, *append);
  if (const auto* probe = std::get_if<PreVote>(&message.body); probe != nullptr && probe->term == Term{}) {
    // The founder in the route tells an empty node that the cluster exists.
    return send(reply_to(route, self_.memo.founder, PreVoteReply{plan_.damage().state.hard_state.term, {}, false}));
  }
  if (message.note.empty() || self_.versions.newest.cluster < kNotesClusterVersion) return;
  auto decoded = decode_note(message.note);
  if (const auto* greeting = decoded ? std::get_if<Greeting>(&*decoded) : nullptr) {
    if (core::is_member(plan_.members().value, route.from)) starts_[route.from] = greeting->starts;
    if (!is_request(message.body)) return;
    // A request for a vote gets no reply, so the greeting travels by itself.
    return send(is_note_alone(message) ? answer_to(route, self_.memo.founder, greeting_for(route.from))
                                       : note_to(route.from, self_.memo.founder, greeting_for(route.from)));
  }
  if (!is_note_alone(message)) return;
  const Note note = decoded && !is_foreign ? *std::move(decoded) : Note{};
  if (!is_request(message.body)) {
    if (const auto* offer = std::get_if<EntriesOffer>(&note)) take(route, *offer);
    if (const auto* part = std::get_if<SnapshotPart>(&note)) take(route, *part);
    return;
  }
  const auto* entries = is_busy_ ? nullptr : std::get_if<EntriesWanted>(&note);
  const auto* snapshot = is_busy_ ? nullptr : std::get_if<SnapshotWanted>(&note);
  if (entries != nullptr) return supplier_.serve(route, *entries, stock(), parts_.runtime.now());
  if (snapshot != nullptr) return supplier_.serve(route, *snapshot);
  send(answer_to(route, self_.memo.founder, Declined{}));
}

Greeting Repair::greeting_for(NodeId peer) const {
  return greeting_of(self_.memo, plan_.members().value, peer);
}

/// An old copy lacks entries that its original has acknowledged. So the answer of a peer counts only if it has shown
/// the last start that this node has seen of it.
void Repair::discount_old_copies() {
  for (const SeenStart& seen : self_.memo.seen) {
    const auto answer = answers_.find(seen.node);
    if (answer == answers_.end() || answer->second.incarnation != seen.incarnation) continue;
    const auto starts = starts_.find(seen.node);
    if (starts == starts_.end() || is_old_copy(starts->second, seen.start)) answers_.erase(answer);
  }
}

Stock Repair::stock() const {
  const RecoveredState& state = plan_.damage().state;
  const LogLoss loss{state.loss.last, (state.loss.is_suspected || self_.memo.suspects_loss) && !is_suspicion_refuted_};
  return {terms_of(state), state.last.index, loss, state.hard_state.term, false, state.snapshot, offers_snapshot_};
}

void Repair::take(const Routing& route, const EntriesOffer& offer) {
  // Large entries on a slow link outlast their round. Only an answer without entries can be outdated.
  const bool is_of_this_repair = offer.round - self_.random <= round_ - self_.random;
  const bool is_current = offer.round == round_;
  if (is_busy_ || transfer_ || !is_of_this_repair) return;
  if (self_.memo.founder != Incarnation{} && route.founder != self_.memo.founder) {
    // The sender has nothing of this cluster, and its ids may mean other entries.
    if (is_current && core::is_member(plan_.members().value, route.from))
      answers_[route.from] = {route.from_incarnation, Holding::lacks, {}};
    return;
  }
  if (plan_.take(offer.entries) > 0) {
    parts_.reporter.marks().hit(Mark::repair_fetched_entries);
    return advance();
  }
  if (!is_current || !core::is_member(peers(), route.from)) return;
  answers_[route.from] = {route.from_incarnation, offer.holding, offer.leads_in};
  const bool helps = offer.snapshot && offer.snapshot->last.index >= plan_.missing()->range.first;
  if (helps && (!offered_ || offer.snapshot->last > offered_->second.last))
    offered_.emplace(route.from, *offer.snapshot);
}

/// A leader has all committed entries (§3.6.3). If it cannot be asked for some, it sends all from there on.
void Repair::on_leader(const Routing& route, const AppendEntries& request) {
  if (is_busy_ || transfer_) return;
  // A leader of an older term proves nothing. Only an answer makes way for one that does (§3.3).
  if (const Term term = plan_.damage().state.hard_state.term; request.term < term) {
    AppendEntriesReply refusal{term, false, {}, request.previous.index, {}, 0};
    core::announce(self_.versions, refusal);
    return send(reply_to(route, self_.memo.founder, refusal));
  }
  if (can_ask() && core::is_member(peers(), route.from)) return;
  parts_.reporter.marks().hit(Mark::repair_left_to_leader);
  parts_.reporter.log(LogLevel::warning, "cutting the log before {}; the leader, node {}, sends the rest again",
                      missing_text(), route.from.value);
  rebuild(plan_.loss_after_cut());
}

void Repair::on_time(TimePoint now) {
  supplier_.on_time(now);
  if (is_busy_ || now < next_round_at_) return;
  // The pause also is the time for an answer, so it must outgrow the round trip of a slow link.
  pause_ = std::min(2 * pause_, 2 * options_.core.election_timeout);
  if (!transfer_) return end_round(now);
  next_round_at_ = now + pause_;
  if (transfer_->is_storing) return;
  if (now - transfer_->advanced_at < kTransferSilenceMax * options_.core.election_timeout) {
    return send(note_to(transfer_->from, self_.memo.founder, transfer_->wanted));
  }
  transfer_.reset();
  advance();
}

/// No peer has supplied the missing entry in this round.
void Repair::end_round(TimePoint now) {
  if (offered_ && now >= transfer_retry_at_) return begin_transfer(offered_->first, offered_->second);
  discount_old_copies();
  minority_rounds_ = plan_.was_on_minority(answers_) ? minority_rounds_ + 1 : 0;
  const bool is_refuted = plan_.is_refuted_by_leader(answers_);
  if (is_refuted || minority_rounds_ >= kMinorityRounds) {
    parts_.reporter.marks().hit(is_refuted ? Mark::repair_dropped_by_leader : Mark::repair_dropped_minority);
    if (!parts_.reporter.on_committed_dropped(plan_.missing()->range.first)) {
      parts_.reporter.log(LogLevel::warning, "dropping {} and all later ones, which were never committed",
                          missing_text());
    }
    // A torn write destroyed successors of this entry, unless entries of a later term had replaced it.
    const RecoveredState& state = plan_.damage().state;
    is_suspicion_refuted_ = plan_.missing()->anchor.term >= state.hard_state.term;
    return rebuild({LogId{}, state.loss.is_suspected && !is_suspicion_refuted_});
  }
  if (now >= warn_at_) {
    warn_at_ = kNever;
    parts_.reporter.log(LogLevel::error, "{}", situation());
  }
  // A member may have moved while this node had no core to learn it.
  bool has_changed = false;
  for (const Peer& voter : peers().voters) {
    if (warn_at_ == kNever && !answers_.contains(voter.id)) has_changed = addresses_.try_other(voter.id) || has_changed;
  }
  if (has_changed) sender_.set_peers(addresses_.in_use());
  ask();
}

// A snapshot of a peer.

void Repair::begin_transfer(NodeId from, const SnapshotMeta& meta) {
  const TimePoint now = parts_.runtime.now();
  transfer_ = Transfer{from, {meta, 0}, {}, false, now};
  next_round_at_ = now + pause_;
  parts_.reporter.log(LogLevel::info, "fetching the snapshot of node {}, which covers entries up to {}", from.value,
                      meta.last.index.value);
  send(note_to(from, self_.memo.founder, transfer_->wanted));
}

void Repair::take(const Routing& route, const SnapshotPart& part) {
  if (is_busy_ || !transfer_ || transfer_->is_storing || route.from != transfer_->from) return;
  const bool is_first = part.wanted.offset == 0 && transfer_->wanted.offset == 0;
  if (is_first && part.wanted.meta.last.index > transfer_->wanted.meta.last.index) transfer_->wanted = part.wanted;
  if (part.wanted != transfer_->wanted) return;
  const std::uint64_t left = part.wanted.meta.size - part.wanted.offset;
  if (part.data.empty()) transfer_->advanced_at = parts_.runtime.now();  // the peer waits for a place
  if (part.data.size() > left || (part.data.empty() && left != 0)) return;
  transfer_->is_storing = true;
  transfer_->digest.update(part.data.view());
  const bool is_last = part.data.size() == left;
  if (is_last && transfer_->digest.value() != part.wanted.meta.digest) return on_stored(errc::corrupt_data, 0, true);
  if (part.wanted.offset == 0) plan_.use_snapshot(std::nullopt);  // a storage has one unpublished snapshot at a time
  errands_.add([this, part, is_last] { return store(part, is_last); },
               [this, bytes = part.data.size(), is_last](std::error_code error) { on_stored(error, bytes, is_last); });
}

std::error_code Repair::store(const SnapshotPart& part, bool is_last) {
  if (part.wanted.offset == 0) {
    writer_.reset();
    auto writer = parts_.salvage.create_snapshot(part.wanted.meta);
    if (!writer) return writer.error();
    writer_ = *std::move(writer);
  }
  if (const auto error = writer_->write(part.data.view())) return error;
  return is_last ? writer_->finish(part.wanted.meta) : std::error_code{};
}

void Repair::on_stored(std::error_code error, std::size_t bytes, bool is_last) {
  const TimePoint now = parts_.runtime.now();
  if (error && error != errc::corrupt_data && error != errc::no_space) {
    return fail(error, "the snapshot of a peer could not be stored: " + error.message());
  }
  if (error) {
    parts_.reporter.log(LogLevel::warning, "could not store the snapshot of node {}: {}", transfer_->from.value,
                        error.message());
    transfer_retry_at_ = now + kTransferRetryAfter * options_.core.election_timeout;
  } else if (is_last) {
    parts_.reporter.marks().hit(Mark::repair_fetched_snapshot);
    plan_.use_snapshot(transfer_->wanted.meta);
  } else {
    transfer_->is_storing = false;
    transfer_->advanced_at = now;
    transfer_->wanted.offset += bytes;
    next_round_at_ = now + pause_;
    return send(note_to(transfer_->from, self_.memo.founder, transfer_->wanted));
  }
  transfer_.reset();
  advance();
}

// The end.

void Repair::rebuild(LogLoss loss) {
  is_busy_ = true;
  next_round_at_ = kNever;
  supplier_.end_turns();
  errands_.add(
      [this, loss] {
        supplier_.release();
        if (plan_.snapshot() == plan_.damage().state.snapshot) writer_.reset();
        const LogId start = plan_.start();
        LogIndex first = next(start.index);
        const auto next_entries = [this, &first] {
          auto entries = plan_.read(parts_.salvage, first);
          if (entries) first.value += entries->size();
          return entries;
        };
        const auto error = parts_.salvage.rebuild({std::move(writer_), start, next_entries, loss});
        if (error) detail_ = parts_.storage.error_detail();
        return error;
      },
      [this](std::error_code error) { on_rebuilt(error); });
}

void Repair::on_rebuilt(std::error_code error) {
  // More damage has appeared since the storage was examined. Opening it again finds that.
  if (error && error != errc::corrupt_data) {
    return fail(error, "the damaged storage could not be rebuilt: " + (detail_.empty() ? error.message() : detail_));
  }
  close();
  if (error) is_suspicion_refuted_ = false;
  if (!error) {
    ++parts_.reporter.metrics().repairs;
    parts_.reporter.log(
        LogLevel::warning,
        "repaired the storage: the snapshot covers entries up to {}, and the log ends with entry {}. Check the disk",
        plan_.snapshot() ? plan_.snapshot()->last.index.value : 0, plan_.end().value);
  }
  parts_.host.on_repaired();
}

void Repair::fail(std::error_code error, const std::string& what) {
  close();
  parts_.host.on_repair_failed({error, what});
}

void Repair::close() {
  is_busy_ = true;
  next_round_at_ = kNever;
  stop_.request();
  errands_.close();
  supplier_.end_turns();
}

void Repair::release() noexcept {
  supplier_.release();
  writer_.reset();
}

void Repair::send(Outgoing outgoing) {
  if (stop_.requested()) return;
  sender_.submit(std::move(outgoing));
  sender_.flush();
}

Incarnation Repair::founder_of_log() const {
  return self_.memo.founder != Incarnation{} ? self_.memo.founder : plan_.members().value.founder;
}

std::string Repair::missing_text() const {
  const EntriesWanted wanted = *plan_.missing();
  if (wanted.range.first <= plan_.damage().state.start.index) {
    return fmt::format("a snapshot that covers entry {}", wanted.anchor.index.value);
  }
  return fmt::format("entry {} of term {}", wanted.anchor.index.value, wanted.anchor.term.value);
}

std::string Repair::situation() const {
  const std::string& description = plan_.damage().description;
  const std::string found =
      description.empty() ? "the storage is damaged" : "the storage is damaged (" + description + ")";
  if (!plan_.missing()) return found + ". The node rebuilds it";
  return fmt::format("{}. The node needs an intact copy of {}, and waits for {} that has one", found, missing_text(),
                     can_ask() ? "a peer" : "a leader");
}

}  // namespace libraft::node
