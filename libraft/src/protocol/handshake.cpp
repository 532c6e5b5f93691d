#include "protocol/handshake.hpp"

#include "base/descent.hpp"
#include "base/index_bump.hpp"
#include "codec/rpc_codec.hpp"
#include "core/members.hpp"
#include "core/queries.hpp"
#include "core/strangers.hpp"

#include <algorithm>
#include <utility>

namespace libraft::protocol {
namespace {

/// A peer that starts later sends a handshake itself, so the rounds for it can be rare.
constexpr int kHandshakePauseTimeoutsMax = 10;

bool carries_handshake(const MessageBody& body) {
  return std::holds_alternative<PreVote>(body) || std::holds_alternative<PreVoteReply>(body) ||
         std::holds_alternative<RequestVote>(body) || std::holds_alternative<RequestVoteReply>(body) ||
         std::holds_alternative<ProbeReply>(body);
}

bool could_bootstrap(const CoreStatus& status) {
  return status.log_last == LogId{} && !status.awaits_cluster && !status.leader;
}

/// A recovery replaces only the history that it was made from.
bool is_superseded(const Context& context, const Routing& route) {
  return core::is_member(context.members(), route.from) && base::supersedes(route.founder, context.members().founder);
}

/// A second founding begins at index 1. A restored copy of this cluster is younger than it, whatever it has recorded.
bool is_bootstrapped(const Context& context, const Routing& stranger) {
  if (context.status.log_last == LogId{}) return false;  // it only waits for its cluster
  return !base::is_bumped(context.status.log_last.index) &&
         !base::is_child(stranger.founder, context.status.founder, base::Descent::restore);
}

}  // namespace

Handshake::Handshake(const CoreOptions& options, const CoreStart& start, Metadata stored, Judging judging)
    : metadata_(std::move(stored)),
      judging_(judging),
      bootstraps_with_majority_(start.bootstraps_with_majority),
      members_at_(start.recovered.configurations.empty() ? LogId{} : start.recovered.configurations.back().at),
      next_round_at_(start.now),
      pause_(options.heartbeat_interval),
      ask_silent_at_(start.now) {}

bool Handshake::on_rpc(const Context& context, const rpc::Rpc& rpc) {
  const Routing& route = rpc.route;
  const bool is_answer = !rpc.is_request && !rpc.is_attached;
  // Another cluster declines all RPCs but the handshake, so this node must still ask for that.
  const bool is_declined_by_stranger =
      std::holds_alternative<rpc::Declined>(rpc.body) && core::is_of_other_cluster(route, context.status.founder);
  // Anybody can send, so only members are remembered.
  if (is_answer && !is_declined_by_stranger && core::is_member(context.members(), route.from))
    replied_.insert(route.from);
  if (judging_ == Judging::none && core::is_of_other_cluster(route, context.status.founder)) return true;
  if (std::holds_alternative<rpc::Recovered>(rpc.body) && is_superseded(context, route)) {
    context.out.actions.emplace_back(Revelation{Revelation::Kind::split_brain, route.from, route.founder});
    return false;
  }
  const auto* const handshake = std::get_if<rpc::Handshake>(&rpc.body);
  if (handshake == nullptr) return true;
  if (base::supersedes(context.status.founder, route.founder)) {
    const rpc::Recovered recovered{context.status.commit};
    rpc.is_request ? context.reply(route, recovered) : context.request(route.from, recovered);
    return true;
  }
  const bool is_of_cluster = !core::is_of_other_cluster(route, context.status.founder) && !was_refused(context, route);
  if (route.founder == refused_founder_) refused_founder_ = {};
  const bool is_split = !is_of_cluster && meet(context, rpc, *handshake);
  const auto shows_rollback = [&](const rpc::SeenStart& seen) {
    return seen.incarnation == context.self.incarnation && is_rolled_back(metadata_.starts, seen.start);
  };
  if (is_split || std::any_of(handshake->seen.begin(), handshake->seen.end(), shows_rollback)) {
    const auto kind = is_split ? Revelation::Kind::split_brain : Revelation::Kind::rolled_back;
    context.out.actions.emplace_back(Revelation{kind, route.from, route.founder});
    return false;
  }
  const auto is_this_start = [&](const rpc::SeenStart& seen) {
    return !metadata_.starts.empty() && seen.start == metadata_.starts.back();
  };
  if (core::is_member(context.members(), route.from) &&
      std::any_of(handshake->seen.begin(), handshake->seen.end(), is_this_start)) {
    witnesses_.insert(route.from);
  }
  if (is_of_cluster && metadata_.see(route.from, route.from_incarnation, handshake->starts)) store(context);
  if (rpc.is_request && !rpc.is_attached) context.reply(route, handshake_for(context, route.from));
  return true;
}

bool Handshake::meet(const Context& context, const rpc::Rpc& rpc, const rpc::Handshake& handshake) const {
  const Routing& route = rpc.route;
  const Configuration& members = context.members();
  // An empty replica has only been told by its host which history to follow.
  if (context.status.log_last == LogId{} && context.status.awaits_cluster) return false;
  // This node has seen nothing committed, and its first entry conflicts with that of a leader which lists it.
  if (context.status.founder == Incarnation{}) return handshake.is_member && allowed_.has(route.founder);
  if (judging_ != Judging::all) return false;
  const core::Encounter met{
      .is_bootstrapped = is_bootstrapped(context, route),
      .is_request = rpc.is_request,
      .has_leader = route.founder == led_stranger_,
      .knows_earlier_disk = handshake.recorded != Incarnation{} && handshake.recorded != context.self.incarnation};
  if (core::shows_mistaken_bootstrap(met)) return true;
  if (handshake.is_member || core::is_member(members, route.from))
    context.out.actions.emplace_back(StrangerMet{route.from, route.from_incarnation});
  return false;
}

bool Handshake::on_message(const Context& context, const Message& message) {
  const NodeId peer = message.route.from;
  const auto* const answer = std::get_if<PreVoteReply>(&message.body);
  const bool is_answer = answer != nullptr || std::holds_alternative<ProbeReply>(message.body);
  if (is_answer && core::is_member(context.members(), peer)) {
    const bool is_first = probed_.insert(peer).second;
    if (answer != nullptr && !answer->granted) {
      empty_.erase(peer);
    } else if ((is_first || answer != nullptr) && could_bootstrap(context.status)) {
      empty_.insert(peer);
    }
  }
  const auto* const append = std::get_if<AppendEntries>(&message.body);
  if (append != nullptr && core::is_of_other_cluster(message.route, context.status.founder))
    led_stranger_ = message.route.founder;
  if (append != nullptr && append->term == refused_term_ && was_refused(context, message.route)) return false;
  const bool is_of_leader = append != nullptr || std::holds_alternative<InstallSnapshot>(message.body);
  if (is_of_leader && !is_allowed(context, message)) return false;
  if (!is_of_leader || metadata_.starts.size() < 2 || witnesses_.contains(peer)) return true;
  // A rolled-back disk has forgotten the terms that deposed this leader (§3.3), and must not help it to commit.
  if (!context.is_founded() || !core::is_member(context.members(), peer) ||
      core::is_of_other_cluster(message.route, context.status.founder)) {
    return true;
  }
  // Its reply may have been to another RPC, and a leader that falls asleep sends no handshake itself.
  if (replied_.erase(peer) != 0)
    next_round_at_ = std::min(next_round_at_, context.now + context.options.core.heartbeat_interval);
  return false;
}

bool Handshake::is_allowed(const Context& context, const Message& message) const {
  if (context.status.founder != Incarnation{} || context.status.log_last != LogId{}) return true;
  if (allowed_.has(core::founder_in(message))) return true;
  return core::is_member(context.members(), message.route.from) && !core::brings_committed_history(message);
}

/// A late handshake may be older than the start that a rolled-back disk has forgotten. The disk could then vote or win
/// twice in one term (§3.4). The reply shows this start to the candidate, so that its next request counts.
bool Handshake::on_vote(const Context& context, const Message& message) const {
  const Routing& route = message.route;
  const bool is_asked = std::holds_alternative<RequestVote>(message.body);
  const auto* const vote = std::get_if<RequestVoteReply>(&message.body);
  if (!is_asked && (vote == nullptr || !vote->granted)) return true;
  if (metadata_.starts.size() < 2 || witnesses_.contains(route.from) || !context.is_founded()) return true;
  if (!core::is_member(context.members(), route.from) || core::is_of_other_cluster(route, context.status.founder))
    return true;
  if (!is_asked) return false;
  // A transport may expect the kind of reply that belongs to the request. Term 0 promises nothing.
  Message refusal{rpc::route_back(route, context.status.founder), RequestVoteReply{}};
  codec::attach(handshake_for(context, route.from), refusal);
  context.out.messages.push_back({std::move(refusal), {}});
  return false;
}

/// Without a committed founder, the core refuses only the appends that name one of its entries, because equal ids would
/// mean equal logs (§3.5). Its answers to the others would keep the leader from sending a handshake.
void Handshake::on_refused(const Context& context, const Message& message) {
  if (judging_ == Judging::none || context.status.founder != Incarnation{}) return;
  if (!std::holds_alternative<AppendEntries>(message.body)) return;
  refused_founder_ = message.route.founder;
  refused_term_ = term_of(message.body);
}

bool Handshake::was_refused(const Context& context, const Routing& route) const {
  return route.founder == refused_founder_ && context.status.founder == Incarnation{} &&
         core::is_of_other_cluster(route, context.members().founder);
}

void Handshake::attach(const Context& context, Message& message) const {
  if (!carries_handshake(message.body) || !context.is_founded()) return;
  codec::attach(handshake_for(context, message.route.to), message);
}

rpc::Handshake Handshake::handshake_for(const Context& context, NodeId peer) const {
  return metadata_.handshake_for(peer, context.core.committed_configuration().value);
}

// Asking.

void Handshake::on_time(const Context& context) {
  const CoreOptions& options = context.options.core;
  if (context.now >= next_round_at_) {
    has_new_members_ = false;
    next_round_at_ = ask_round(context) ? context.now + pause_ : kNever;
    // The answers to probes must arrive before the first election.
    if (!could_bootstrap(context.status))
      pause_ = std::min(2 * pause_, kHandshakePauseTimeoutsMax * options.election_timeout);
  }
  if (context.now < ask_silent_at_ || !context.leads() || !context.is_founded()) return;
  // A member of another cluster refuses the leader's messages, and may know no address to which it could send.
  const Duration silence = 2 * options.heartbeat_interval;
  ask_silent_at_ = context.now + silence;
  for (const PeerProgress& follower : context.core.progress()) {
    if (follower.silent_for < silence) continue;
    context.request(follower.id, handshake_for(context, follower.id));
  }
}

bool Handshake::ask_round(const Context& context) const {
  const bool probes = could_bootstrap(context.status);
  if (!probes && !context.is_founded()) return false;
  std::vector<NodeId> asked = core::members(context.members());
  std::erase_if(asked,
                [&](NodeId id) { return id == context.self.node || (probes ? probed_ : replied_).contains(id); });
  for (const NodeId peer : asked) {
    probes ? context.out.probe(peer) : context.request(peer, handshake_for(context, peer));
  }
  return !asked.empty();
}

bool Handshake::have_all_answered(const Context& context) const {
  const std::vector<Peer>& voters = context.members().voters;
  return std::all_of(voters.begin(), voters.end(),
                     [&](const Peer& peer) { return peer.id == context.self.node || has_answered(peer.id); });
}

std::vector<NodeId> Handshake::missing_first_voters(const CoreStatus& status, const Configuration& members,
                                                    NodeId self) const {
  std::vector<NodeId> missing;
  if (!could_bootstrap(status) || bootstraps_with_majority_) return missing;
  for (const Peer& voter : members.voters) {
    if (voter.id != self && !empty_.contains(voter.id)) missing.push_back(voter.id);
  }
  return missing;
}

void Handshake::ask_latecomer(const Context& context, NodeId peer) {
  if (has_answered(peer) || core::find(context.members().voters, peer) == nullptr) return;
  if (!latecomers_.insert(peer).second) return;
  if (could_bootstrap(context.status)) {
    context.out.probe(peer);
  } else if (context.is_founded()) {
    context.request(peer, handshake_for(context, peer));
  }
}

// The metadata.

void Handshake::on_step(const Context& context, const Event& event, const CoreStatus& before) {
  const Incarnation founder = context.status.founder;
  if (founder != Incarnation{} && std::exchange(metadata_.founder, founder) != founder) store(context);
  if (metadata_.suspects_loss && !context.status.loss.is_suspected) end_suspicion(context);
  if (context.status.commit != before.commit) follow_members(context);
  if (commit_store_delay_ != Duration::max()) follow_commit(context, before);

  const LogId members_at = context.core.configuration().at;
  const auto* const peer = std::get_if<PeerChanged>(&event);
  if (peer != nullptr && peer->event == PeerEvent::unreachable) empty_.erase(peer->peer);
  if (members_at == members_at_ && (peer == nullptr || peer->event != PeerEvent::reachable)) return;
  if (members_at != members_at_) has_new_members_ = context.is_founded();
  members_at_ = members_at;
  pause_ = context.options.core.heartbeat_interval;
  next_round_at_ = std::min(next_round_at_, context.now + pause_);
}

/// The suspicion stays stored until the entries that have ended it are durable.
void Handshake::end_suspicion(const Context& context) {
  const LogIndex last = context.status.log_last.index;
  caught_up_at_ = std::min(caught_up_at_.value_or(last), last);
  if (context.status.durable < *caught_up_at_) return;
  metadata_.suspects_loss = false;
  store(context);
}

void Handshake::follow_members(const Context& context) {
  const ConfigurationAt& committed = context.core.committed_configuration();
  ConfigurationAt& known = metadata_.members;
  if (committed.at == known.at || committed.value.founder == Incarnation{}) return;
  // After a restart, the core learns again what is committed.
  if (committed.at.index < known.at.index && committed.value.founder == known.value.founder) return;
  known = committed;
  store(context);
}

/// The commit index need not be stored (§3.8). It only lets the node notice that a majority has lost an entry.
void Handshake::follow_commit(const Context& context, const CoreStatus& before) {
  // Nodes that may sleep come in thousands, and would double their writes.
  const Duration of_sleeper = std::min<Duration>(context.options.sleep_interval, std::chrono::minutes(1));
  if (context.status.commit != before.commit && store_commit_at_ == kNever)
    store_commit_at_ = context.now + std::max(commit_store_delay_, of_sleeper);
  if (context.now < store_commit_at_) return;
  store_commit_at_ = kNever;
  const LogId committed = core::commit_of_term(context.core);
  if (committed != LogId{} && std::exchange(metadata_.commit, committed) != committed) store(context);
}

void Handshake::set_plain_snapshot(const Context& context, std::uint64_t digest) {
  if (digest != 0 && std::exchange(metadata_.plain_snapshot, digest) != digest) store(context);
}

void Handshake::store(const Context& context) const {
  context.out.actions.emplace_back(StoreMetadata{Bytes(encode_metadata(metadata_))});
}

}  // namespace libraft::protocol
