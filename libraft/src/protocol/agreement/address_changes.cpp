// The trials and the polls of Addresses.
#include "protocol/addresses.hpp"

#include "base/peer_address.hpp"
#include "core/members.hpp"
#include "core/quorum.hpp"

#include <libraft/error.hpp>

namespace libraft::protocol {
namespace {

/// Behind proxies, the members never agree, so the rounds of a poll become rare.
constexpr int kPollPauseTimeoutsMax = 10;
/// The poll then goes on without a silent voter. When it returns, it tries both the stored addresses and its own.
constexpr int kAbsenceTimeouts = 10;

const Peer* find_in(const Membership& goal, NodeId id) {
  const Peer* const voter = core::find(goal.voters, id);
  return voter != nullptr ? voter : core::find(goal.learners, id);
}

/// Returns the member in `goal` if it has another address there, and otherwise null.
const Peer* find_moved(const Membership& goal, const Peer& stored) {
  const Peer* const wanted = find_in(goal, stored.id);
  return wanted != nullptr && !base::is_same_place(stored.address, wanted->address) ? wanted : nullptr;
}

void judge(const Context& context, const ChangeWanted& change, std::error_code error) {
  context.out.actions.emplace_back(ChangeJudged{change.number, error});
}

}  // namespace

void Addresses::on_rpc(const Context& context, const rpc::Rpc& rpc) {
  if (std::holds_alternative<rpc::AddressesWanted>(rpc.body))
    return context.reply(rpc.route, rpc::AddressesInUse{listed()});
  const auto* const answer = std::get_if<rpc::AddressesInUse>(&rpc.body);
  if (answer == nullptr || !poll_ || !core::is_member(stored_, rpc.route.from)) return;
  poll_->answers[rpc.route.from] = answer->members;
  conclude_poll(context);
}

void Addresses::on_time(const Context& context) {
  // A host warns once, for its placement group.
  if (has_moved_ && !std::exchange(has_warned_, true))
    context.out.log(context.self.group == GroupId{} ? LogLevel::warning : LogLevel::info, "{}", mismatch());
  if (context.now >= trial_.ends_at) end_trial(context);
  if (context.now >= trial_.probe_at) {
    trial_.probe_at = context.now + context.options.core.heartbeat_interval;
    // Only an answer to a probe proves the address. Other replies may belong to earlier requests.
    for (const Peer& peer : trial_.unproven) {
      if (peer.id != self_) context.out.probe(peer.id);
    }
  }
  advance_poll(context);
}

// The trial.

void Addresses::take(const Context& context, ChangeWanted&& change) {
  if (has_moved_ && context.leads() && spreads_old_address(change.goal)) return refuse_after_move(context, change);
  std::vector<Peer> moved;
  std::vector<Peer> voters;
  std::vector<Peer> silent_moved;
  for (const PeerProgress& follower : context.core.progress()) {
    const Peer& stored = *core::find(stored_, follower.id);
    if (core::find(stored_.learners, follower.id) != nullptr) continue;
    if (follower.is_active) voters.push_back(stored);
    if (const Peer* wanted = find_moved(change.goal, stored))
      (follower.is_active ? moved : silent_moved).push_back(*wanted);
  }
  const bool doubts_self = moved.empty() && !voters.empty() && moves_self(change.goal);
  // A silent voter may have just returned, and the majority depends on it if another one has just died.
  moved.insert(moved.end(), silent_moved.begin(), silent_moved.end());
  voters.insert(voters.end(), silent_moved.begin(), silent_moved.end());
  if (moved.empty() && !doubts_self) return judge(context, change, {});
  if (trial_.change) return judge(context, change, errc::overloaded);
  if (doubts_self) voters.push_back({self_, {}});
  // The leader must be back at the old addresses before it steps down for lack of answers.
  const TimePoint ends_at = std::min(context.now + context.options.core.election_timeout / 2, change.deadline);
  // The others must answer anew too, because a voter counts as active for a while after it has died.
  trial_ = {std::move(moved), std::move(change), std::move(voters), context.now, ends_at};
  choose();
  context.out.actions.emplace_back(PeersChanged{});
}

/// A member that leaves keeps its address until the change has ended.
bool Addresses::spreads_old_address(const Membership& goal) const {
  const auto stays = [&](NodeId id) {
    const Peer& stored = *core::find(stored_, id);
    return base::has_place(stored.address) && find_moved(goal, stored) == nullptr;
  };
  const auto is_new = [&](const Peer& wanted) {
    const Peer* const stored = core::find(stored_, wanted.id);
    return stored == nullptr || find_moved(goal, *stored) != nullptr;
  };
  return std::ranges::any_of(core::members(stored_), stays) &&
         (std::ranges::any_of(goal.voters, is_new) || std::ranges::any_of(goal.learners, is_new));
}

/// If only this node has moved, any other voter can store that.
void Addresses::refuse_after_move(const Context& context, const ChangeWanted& change) const {
  const Peer* const self = core::find(stored_, self_);
  for (const PeerProgress& follower : context.core.progress()) {
    if (self == nullptr || find_moved(change.goal, *self) == nullptr) break;
    if (follower.is_active && core::find(stored_.voters, follower.id) != nullptr)
      return static_cast<void>(context.out.actions.emplace_back(ChangeHandedOver{change.number, follower.id}));
  }
  context.out.log(LogLevel::warning, "refusing a change of the members that keeps an old address: {}", mismatch());
  judge(context, change, errc::invalid_argument);
}

bool Addresses::moves_self(const Membership& goal) const {
  const Peer* const wanted = find_in(goal, self_);
  const auto is_at_wanted = [wanted](const Peer* peer) {
    return peer != nullptr && base::is_same_place(peer->address, wanted->address);
  };
  const std::vector<Peer> given = listed();
  const Peer* const stored = core::find(stored_, self_);
  return wanted != nullptr && stored != nullptr && !is_at_wanted(stored) && !is_at_wanted(core::find(given, self_));
}

void Addresses::on_probed(const Context& context, NodeId peer) {
  if (!trial_.change) return;
  std::erase_if(trial_.unproven, [peer](const Peer& voter) { return voter.id == peer; });
  if (!has_proven_majority(context)) return;
  judge(context, *trial_.change, {});
  trial_.change.reset();
  trial_.probe_at = kNever;
}

bool Addresses::has_proven_majority(const Context& context) const {
  const std::vector<PeerProgress> followers = context.core.progress();
  const auto counts = [&](const Peer& voter) {
    // A moved voter that has answered a probe may not have answered a heartbeat yet.
    const bool is_proven = find_moved(trial_.change->goal, voter) != nullptr;
    const auto answers = [&](const PeerProgress& follower) {
      return follower.id == voter.id && (follower.is_active || is_proven) &&
             core::is_same(voter, {voter.id, follower.disk});
    };
    if (core::find(trial_.unproven, voter.id) != nullptr) return 0;
    return voter.id == self_ || std::any_of(followers.begin(), followers.end(), answers) ? 1 : 0;
  };
  return core::quorum_value(stored_, 0, counts) != 0;
}

void Addresses::end_trial(const Context& context) {
  const Trial trial = std::exchange(trial_, {});
  choose();
  context.out.actions.emplace_back(PeersChanged{});
  if (!trial.change) return;
  if (core::find(trial.unproven, self_) == nullptr) {
    return judge(context, *trial.change, context.leads() ? errc::no_majority : errc::not_leader);
  }
  ChangeHandedOver handed_over{trial.change->number, {}};
  for (const PeerProgress& follower : context.core.progress()) {
    const bool has_answered = follower.is_active && core::find(trial.unproven, follower.id) == nullptr;
    if (has_answered && core::find(stored_.voters, follower.id) != nullptr) handed_over.successor = follower.id;
  }
  context.out.actions.emplace_back(handed_over);
}

// The poll.

std::vector<Peer> Addresses::candidates(const Context& context) const {
  const bool is_settled = context.core.configuration().at.index <= context.status.commit && !stored_.goal &&
                          stored_.outgoing_voters.empty();
  const bool is_on_trial = has_moved_ && !is_idle();
  if (!context.leads() || !is_settled || context.status.awaits_floor || is_on_trial) return {};
  std::vector<Peer> members = listed();
  std::erase_if(members, [this](const Peer& peer) {
    const Peer* const member = core::find(stored_, peer.id);
    return member == nullptr || base::is_same_place(member->address, peer.address);
  });
  return members;
}

void Addresses::advance_poll(const Context& context) {
  if (candidates(context).empty()) return poll_.reset();
  if (poll_ && context.now < poll_->next_round_at) return;
  const CoreOptions& options = context.options.core;
  const Duration pause =
      poll_ ? std::min(2 * poll_->pause, kPollPauseTimeoutsMax * options.election_timeout) : options.heartbeat_interval;
  poll_ = Poll{{}, context.now + pause, pause};
  for (const PeerProgress& follower : context.core.progress()) {
    if (follower.versions) context.request(follower.id, rpc::AddressesWanted{});
  }
  conclude_poll(context);
}

bool Addresses::is_agreed(const Context& context, const Peer& candidate) const {
  const auto& answers = poll_->answers;
  for (const auto& [from, members] : answers) {
    const Peer* const used = core::find(members, candidate.id);
    if (used == nullptr ? from == candidate.id : used->address != candidate.address) return false;
  }
  if (candidate.id != self_) return has_moved_ || answers.contains(candidate.id);
  // The options of this node may be outdated, so another node must confirm them. A single node has no such witness.
  const auto lists_it = [this](const auto& answer) { return core::find(answer.second, self_) != nullptr; };
  if (!context.core.progress().empty()) return std::any_of(answers.begin(), answers.end(), lists_it);
  return has_moved_ || !std::ranges::contains(history_.moved, self_);
}

bool Addresses::complete_move(std::vector<Peer>& agreed) const {
  for (const NodeId id : core::members(stored_)) {
    if (core::find(agreed, id) != nullptr) continue;
    const Peer* const given = core::find(given_, id);
    if (given != nullptr && base::has_place(given->address)) return false;
    agreed.push_back(*core::find(in_use_, id));
  }
  return true;
}

void Addresses::conclude_poll(const Context& context) {
  for (const PeerProgress& follower : context.core.progress()) {
    const bool may_be_starting = core::find(stored_.voters, follower.id) != nullptr &&
                                 follower.silent_for < kAbsenceTimeouts * context.options.core.election_timeout;
    const bool is_needed = follower.is_active || may_be_starting;
    if (is_needed && !poll_->answers.contains(follower.id)) return;
  }
  std::vector<Peer> agreed = candidates(context);
  std::erase_if(agreed, [&](const Peer& candidate) { return !is_agreed(context, candidate); });
  poll_->answers.clear();
  if (agreed.empty() || (has_moved_ && !complete_move(agreed))) return;
  if (has_moved_ && context.self.group == GroupId{})
    context.out.log(LogLevel::warning, "the cluster has moved. If it is a copy, it is now a cluster of its own");
  ChangeRequested change{{}, {stored_.voters, stored_.learners}, context.core.configuration().at};
  for (auto* group : {&change.goal.voters, &change.goal.learners}) {
    for (Peer& member : *group) {
      const Peer* const moved = core::find(agreed, member.id);
      if (moved == nullptr) continue;
      member.address = moved->address;
      if (!base::has_place(member.address)) {
        context.out.log(LogLevel::warning, "node {} has no address now. Give the cluster its new one, or remove it",
                        member.id.value);
        continue;
      }
      context.out.log(LogLevel::info, "the members reach node {} at {}, so the cluster stores this address",
                      member.id.value, member.address);
    }
  }
  context.out.events.emplace_back(std::move(change));
}

}  // namespace libraft::protocol
