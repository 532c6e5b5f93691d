#include "protocol/recovery/repair.hpp"

#include "codec/previous_wire.hpp"
#include "core/members.hpp"
#include "core/strangers.hpp"
#include "protocol/handshake.hpp"

#include <algorithm>
#include <utility>

namespace libraft::protocol {
namespace {

// In election timeouts.
constexpr int kRepairWarningAfter = 3;
constexpr int kTransferSilenceMax = 5;
constexpr int kTransferRetryAfter = 2;
/// The node holds the entries that it fetches in memory. If it needs more, it waits until a leader sends them.
constexpr std::size_t kFetchedBytesMax = 256u << 20;

/// The answers of one round are not simultaneous. If a second one agrees, no leader with the entry ran in between.
constexpr unsigned kMinorityRounds = 2;

void report(const Repair::Context& context, LogLevel level, std::string text) {
  context.actions.emplace_back(Report{level, std::move(text)});
}

}  // namespace

Repair::Repair(const NodeOptions& options, Self self, const Damage& damage, LogIndex applied)
    : self_(std::move(self)),
      plan_(damage, applied),
      description_(damage.description),
      round_(self_.random),
      pause_(options.core.heartbeat_interval) {}

void Repair::start(const Context& context, bool can_save_state) {
  warn_at_ = context.now + kRepairWarningAfter * context.options.core.election_timeout;
  // If the state machine has applied the damaged entries, a snapshot of it replaces them without any peer.
  is_busy_ = can_save_state && plan_.is_missing_applied();
  if (!is_busy_) return advance(context);
  context.actions.emplace_back(SaveState{});
}

void Repair::on_state_saved(const Context& context, const SnapshotMeta& meta) {
  is_busy_ = false;
  plan_.use_snapshot(meta);
  advance(context);
}

void Repair::advance(const Context& context) {
  transfer_.reset();
  minority_rounds_ = 0;
  pause_ = context.options.core.heartbeat_interval;
  plan_.missing() ? ask(context) : rebuild(context, plan_.stored().loss);
}

void Repair::rebuild(const Context& context, LogLoss loss) {
  is_busy_ = true;
  next_round_at_ = kNever;
  context.actions.emplace_back(RebuildStorage{plan_.start(), plan_.end(), plan_.fetched(),
                                              plan_.snapshot() != plan_.stored().snapshot, loss, refutes_suspicion_});
}

// Messages.

void Repair::on_message(const Context& context, Message message) {
  codec::from_wire(message);
  const auto* const append = std::get_if<AppendEntries>(&message.body);
  if (append != nullptr && !core::is_of_other_cluster(message.route, self_.metadata.founder)) {
    on_leader(context, message.route, *append);
  }
  if (!message.note.empty()) on_rpc(context, codec::unpack(message).rpc);
  // The founder in the route of this reply tells an empty node that the cluster exists.
  if (std::holds_alternative<ProbeRequest>(message.body)) {
    const ProbeReply answer{plan_.stored().hard_state.term};
    context.actions.emplace_back(Message{rpc::route_back(message.route, self_.metadata.founder), answer});
  }
}

void Repair::on_rpc(const Context& context, const rpc::Rpc& rpc) {
  const Routing& route = rpc.route;
  if (const auto* handshake = std::get_if<rpc::Handshake>(&rpc.body)) {
    if (core::is_member(sources(context.options), route.from)) starts_[route.from] = handshake->starts;
    if (!rpc.is_request) return;
    // A request for a vote gets no reply, so the handshake travels by itself.
    return rpc.is_attached ? request(context, route.from, handshake_for(route.from))
                           : reply(context, route, handshake_for(route.from));
  }
  if (rpc.is_attached) return;
  const auto* const offer = std::get_if<rpc::EntriesOffer>(&rpc.body);
  if (offer != nullptr && !rpc.is_request && !is_busy_) {
    take(context, route, *offer);  // the log of a voter may name a founder that was never committed
  } else if (is_busy_ || core::is_of_other_cluster(route, self_.metadata.founder)) {
    if (rpc.is_request) reply(context, route, rpc::Declined{});
  } else if (!rpc.is_request) {
    if (const auto* part = std::get_if<rpc::SnapshotPart>(&rpc.body)) take(context, route, *part);
  } else if (const auto* entries = std::get_if<rpc::EntriesWanted>(&rpc.body)) {
    serve(context, route, *entries);
  } else if (const auto* snapshot = std::get_if<rpc::SnapshotWanted>(&rpc.body)) {
    context.actions.emplace_back(SupplySnapshot{route, *snapshot});
  } else {
    reply(context, route, rpc::Declined{});
  }
}

void Repair::serve(const Context& context, const Routing& route, const rpc::EntriesWanted& wanted) {
  if (wanted.range.first > wanted.range.last) return on_supplied(context, route, rpc::Declined{});
  const RecoveredState& state = plan_.stored();
  const LogLoss loss{state.loss.last, state.loss.is_suspected || self_.metadata.suspects_loss};
  const RepairSource::Stock stock{core::terms_of(state), state.last.index, loss, state.hard_state.term, false,
                                  state.snapshot,        offers_snapshot_};
  if (source_.loses_patience(context.options.core, context.now, route.from, wanted, stock)) {
    context.actions.emplace_back(CopyGivenUp{route.from, wanted.anchor});
  }
  context.actions.emplace_back(source_.supply(context.options.core, route, wanted, stock));
}

void Repair::on_supplied(const Context& context, const Routing& route, rpc::Body reply) const {
  const Incarnation known = self_.metadata.founder;
  const Incarnation founder = known != Incarnation{} ? known : plan_.members().value.founder;
  context.actions.emplace_back(codec::pack(rpc::reply_to(route, founder, std::move(reply))));
}

void Repair::request(const Context& context, NodeId peer, rpc::Body body) const {
  context.actions.emplace_back(codec::pack(rpc::request_to(peer, self_.metadata.founder, std::move(body))));
}

void Repair::reply(const Context& context, const Routing& route, rpc::Body body) const {
  context.actions.emplace_back(codec::pack(rpc::reply_to(route, self_.metadata.founder, std::move(body))));
}

rpc::Handshake Repair::handshake_for(NodeId peer) const {
  return self_.metadata.handshake_for(peer, plan_.members().value);
}

/// A leader has all committed entries (§3.6.3). If it cannot be asked for some, it sends all from there on.
void Repair::on_leader(const Context& context, const Routing& route, const AppendEntries& request) {
  if (is_busy_ || transfer_) return;
  // A leader of an older term proves nothing. Only an answer makes way for one that does (§3.3).
  if (const Term term = plan_.stored().hard_state.term; request.term < term) {
    const AppendEntriesReply refusal{term, false, {}, request.previous.index, {}, 0, Announcement{self_.versions}};
    context.actions.emplace_back(Message{rpc::route_back(route, self_.metadata.founder), refusal});
    return;
  }
  if (can_ask() && core::is_member(peers(context.options), route.from)) return;
  context.actions.emplace_back(Mark::repair_left_to_leader);
  report(context, LogLevel::warning,
         fmt::format("cutting the log before {}; the leader, node {}, sends the rest again", missing_text(),
                     route.from.value));
  rebuild(context, plan_.loss_after_cut());
}

// Rounds of requests for entries.

bool Repair::can_ask() const {
  return plan_.fetched_bytes() < kFetchedBytesMax;
}

/// If a damaged snapshot had the newest members, the metadata know them. The first members are the last resort.
const Configuration& Repair::peers(const NodeOptions& options) const {
  if (self_.metadata.members.at.index > plan_.members().at.index) return self_.metadata.members.value;
  const Configuration& members = plan_.members().value;
  return members.voters.empty() && options.bootstrap ? *options.bootstrap : members;
}

/// The entry that removes a voter may lie behind the damage, and be uncommitted too (§4.1).
Configuration Repair::sources(const NodeOptions& options) const {
  Configuration all = peers(options);
  for (const Peer& voter : plan_.voters_of_damage()) {
    if (!core::is_member(all, voter.id)) all.learners.push_back(voter);
  }
  return all;
}

LogAnnouncer Repair::announcer(const NodeOptions& options) const {
  return {plan_.stored().identity.node, self_.metadata.founder, plan_.stored().last, core::members(peers(options))};
}

void Repair::ask(const Context& context) {
  answers_.clear();
  starts_.clear();
  offered_.reset();
  next_round_at_ = context.now + pause_;
  if (!can_ask()) return;
  rpc::EntriesWanted wanted = *plan_.missing();
  wanted.round = ++round_;
  for (const NodeId peer : core::members(sources(context.options))) {
    if (peer == plan_.stored().identity.node) continue;
    request(context, peer, handshake_for(peer));
    request(context, peer, wanted);
  }
}

void Repair::take(const Context& context, const Routing& route, const rpc::EntriesOffer& offer) {
  // Large entries on a slow link outlast their round. Only an answer without entries can be outdated.
  const bool is_of_this_repair = offer.round - self_.random <= round_ - self_.random;
  const bool is_current = offer.round == round_;
  if (transfer_ || !is_of_this_repair) return;
  if (self_.metadata.founder != Incarnation{} && route.founder != self_.metadata.founder) {
    // The sender has nothing of this cluster, and its ids may mean other entries.
    if (is_current && core::is_member(sources(context.options), route.from))
      answers_[route.from] = {route.from_incarnation, rpc::Holding::lacks, {}};
    return;
  }
  if (plan_.take(offer.entries) > 0) {
    context.actions.emplace_back(Mark::repair_fetched_entries);
    return advance(context);
  }
  if (!is_current || !core::is_member(sources(context.options), route.from)) return;
  answers_[route.from] = {route.from_incarnation, offer.holding, offer.leads_in};
  const bool helps = offer.snapshot && offer.snapshot->last.index >= plan_.missing()->range.first;
  if (helps && (!offered_ || offer.snapshot->last > offered_->second.last))
    offered_.emplace(route.from, *offer.snapshot);
}

void Repair::on_time(const Context& context) {
  if (is_busy_ || context.now < next_round_at_) return;
  const Duration timeout = context.options.core.election_timeout;
  // The pause also is the time for an answer, so it must outgrow the round trip of a slow link.
  pause_ = std::min(2 * pause_, 2 * timeout);
  if (!transfer_) return end_round(context);
  next_round_at_ = context.now + pause_;
  if (transfer_->storing) return;
  context.now - transfer_->advanced_at < kTransferSilenceMax* timeout ? ask_for_part(context) : advance(context);
}

/// No peer has supplied the missing entry in this round.
void Repair::end_round(const Context& context) {
  if (offered_ && context.now >= transfer_retry_at_) {
    const auto& [from, meta] = *offered_;
    transfer_ = Transfer{from, {meta, 0}, std::nullopt, context.now};
    report(context, LogLevel::info,
           fmt::format("fetching the snapshot of node {}, which covers entries up to {}", from.value,
                       meta.last.index.value));
    return ask_for_part(context);
  }
  discount_rolled_back();
  minority_rounds_ = plan_.was_on_minority(answers_) ? minority_rounds_ + 1 : 0;
  const bool is_refuted = plan_.is_refuted_by_leader(answers_);
  if (is_refuted || minority_rounds_ >= kMinorityRounds) {
    context.actions.emplace_back(is_refuted ? Mark::repair_dropped_by_leader : Mark::repair_dropped_minority);
    context.actions.emplace_back(Dropped{plan_.missing()->range.first, missing_text()});
    // A torn write destroyed successors of this entry, unless entries of a later term had replaced it.
    refutes_suspicion_ = plan_.missing()->anchor.term >= plan_.stored().hard_state.term;
    return rebuild(context, {LogId{}, plan_.stored().loss.is_suspected && !refutes_suspicion_});
  }
  if (context.now >= warn_at_) {
    warn_at_ = kNever;
    report(context, LogLevel::error, situation());
  }
  for (const Peer& voter : peers(context.options).voters) {
    if (warn_at_ == kNever && !answers_.contains(voter.id)) context.actions.emplace_back(Silent{voter.id});
  }
  ask(context);
}

/// A rolled-back disk lacks entries that its node has acknowledged. So the answer of a peer counts only if it has shown
/// the last start that this node has seen of it.
void Repair::discount_rolled_back() {
  for (const rpc::SeenStart& seen : self_.metadata.seen) {
    const auto answer = answers_.find(seen.node);
    if (answer == answers_.end() || answer->second.incarnation != seen.incarnation) continue;
    const auto starts = starts_.find(seen.node);
    if (starts == starts_.end() || is_rolled_back(starts->second, seen.start)) answers_.erase(answer);
  }
}

// A snapshot of a peer.

void Repair::ask_for_part(const Context& context) {
  next_round_at_ = context.now + pause_;
  request(context, transfer_->from, transfer_->wanted);
}

void Repair::take(const Context& context, const Routing& route, const rpc::SnapshotPart& part) {
  if (!transfer_ || transfer_->storing || route.from != transfer_->from) return;
  const bool is_first = part.wanted.offset == 0 && transfer_->wanted.offset == 0;
  if (is_first && part.wanted.meta.last.index > transfer_->wanted.meta.last.index) transfer_->wanted = part.wanted;
  if (part.wanted != transfer_->wanted) return;
  const std::uint64_t left = part.wanted.meta.size - part.wanted.offset;
  if (part.data.empty()) transfer_->advanced_at = context.now;  // the peer waits for a permit
  if (part.data.size() > left || (part.data.empty() && left != 0)) return;
  transfer_->storing = part.data.size();
  if (is_first) plan_.use_snapshot(std::nullopt);  // a storage has one unpublished snapshot at a time
  context.actions.emplace_back(StorePart{part, part.data.size() == left});
}

void Repair::on_part_stored(const Context& context, std::error_code error) {
  rpc::SnapshotWanted& wanted = transfer_->wanted;
  wanted.offset += *std::exchange(transfer_->storing, std::nullopt);
  if (error) {
    report(context, LogLevel::warning,
           fmt::format("could not store the snapshot of node {}: {}", transfer_->from.value, error.message()));
    transfer_retry_at_ = context.now + kTransferRetryAfter * context.options.core.election_timeout;
  } else if (wanted.offset == wanted.meta.size) {
    context.actions.emplace_back(Mark::repair_fetched_snapshot);
    plan_.use_snapshot(wanted.meta);
  } else {
    transfer_->advanced_at = context.now;
    return ask_for_part(context);
  }
  advance(context);
}

// Words.

std::string Repair::missing_text() const {
  const rpc::EntriesWanted wanted = *plan_.missing();
  if (wanted.range.first <= plan_.stored().start.index) {
    return fmt::format("a snapshot that covers entry {}", wanted.anchor.index.value);
  }
  return fmt::format("entry {} of term {}", wanted.anchor.index.value, wanted.anchor.term.value);
}

std::string Repair::situation() const {
  const std::string found = "the storage is damaged" + (description_.empty() ? "" : " (" + description_ + ")");
  if (!plan_.missing()) return found + ". The node rebuilds it";
  if (transfer_ && transfer_->wanted.offset != 0) {
    return fmt::format("{}. The node has fetched {} of the {} bytes of a snapshot", found, transfer_->wanted.offset,
                       transfer_->wanted.meta.size);
  }
  return fmt::format("{}. The node needs an intact copy of {}, and waits for {} that has one", found, missing_text(),
                     can_ask() ? "a peer" : "a leader");
}

}  // namespace libraft::protocol
