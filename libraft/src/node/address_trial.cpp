#include "node/address_trial.hpp"

#include "base/peer_address.hpp"
#include "core/quorum.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

const Peer* find_in(const Membership& goal, NodeId id) {
  const Peer* const voter = core::find(goal.voters, id);
  return voter != nullptr ? voter : core::find(goal.learners, id);
}

/// Returns the member in `goal` if it has another address there, and otherwise null.
const Peer* find_moved(const Membership& goal, const Peer& stored) {
  const Peer* const wanted = find_in(goal, stored.id);
  return wanted != nullptr && !base::is_same_place(stored.address, wanted->address) ? wanted : nullptr;
}

}  // namespace

void AddressTrial::take(ChangeRequest request, TimePoint now) {
  const Configuration& members = parts_.core.configuration().value;
  std::vector<Peer> moved;
  std::vector<Peer> voters;
  std::vector<Peer> silent_moved;
  for (const PeerProgress& follower : parts_.core.progress()) {
    const Peer& stored = *core::find(members, follower.id);
    if (core::find(members.learners, follower.id) != nullptr) continue;
    if (follower.is_active) voters.push_back(stored);
    if (const Peer* wanted = find_moved(request.goal, stored))
      (follower.is_active ? moved : silent_moved).push_back(*wanted);
  }
  if (request.allow_silent_majority) return parts_.proceed(std::move(request));
  const bool doubts_self = moved.empty() && !voters.empty() && moves_self(request.goal);
  // A silent voter may have just returned, and the majority depends on it if another one has just died.
  moved.insert(moved.end(), silent_moved.begin(), silent_moved.end());
  voters.insert(voters.end(), silent_moved.begin(), silent_moved.end());
  if (moved.empty() && !doubts_self) return parts_.proceed(std::move(request));
  if (request_) return end_with(request.done, errc::overloaded);
  if (doubts_self) voters.push_back({self_, {}});
  // The leader must be back at the old addresses before it steps down for lack of answers.
  ends_at_ = std::min(now + options_.election_timeout / 2, request.deadline);
  request_ = std::move(request);
  // The others must answer anew too, because a voter counts as active for a while after it has died.
  unproven_ = std::move(voters);
  parts_.addresses.set_trial(std::move(moved));
  parts_.use_addresses();
  probe_at_ = now;
}

void AddressTrial::on_received(const Message& message) {
  if (!request_) return;
  const auto* const answer = std::get_if<PreVoteReply>(&message.body);
  if (answer == nullptr || answer->proposed != Term{}) return;
  std::erase_if(unproven_, [&](const Peer& peer) { return peer.id == message.route.from; });
  if (!has_majority_without(unproven_)) return;
  probe_at_ = kNever;
  ChangeRequest request = std::move(*request_);
  request_.reset();
  parts_.proceed(std::move(request));
}

void AddressTrial::on_time(TimePoint now) {
  if (now >= ends_at_) {
    if (request_ && core::find(unproven_, self_) != nullptr) hand_over(*std::exchange(request_, std::nullopt), now);
    refuse(parts_.core.status().role == Role::leader ? errc::no_majority : errc::not_leader);
    ends_at_ = kNever;
    parts_.addresses.set_trial({});
    parts_.use_addresses();
  }
  if (now < probe_at_) return;
  probe_at_ = now + options_.heartbeat_interval;
  // Only an answer to a probe proves the address. Other replies may belong to earlier requests.
  for (const Peer& peer : unproven_) {
    if (peer.id != self_) parts_.sender.submit(probe_of(peer.id));
  }
}

void AddressTrial::refuse(std::error_code error) {
  probe_at_ = kNever;
  if (auto request = std::exchange(request_, std::nullopt)) end_with(request->done, error);
}

bool AddressTrial::moves_self(const Membership& goal) const {
  const Peer* const wanted = find_in(goal, self_);
  const auto is_at_wanted = [wanted](const Peer* peer) {
    return peer != nullptr && base::is_same_place(peer->address, wanted->address);
  };
  const std::vector<Peer> listed = parts_.addresses.listed();
  const Peer* const stored = core::find(parts_.core.configuration().value, self_);
  return wanted != nullptr && stored != nullptr && !is_at_wanted(stored) && !is_at_wanted(core::find(listed, self_));
}

void AddressTrial::hand_over(ChangeRequest request, TimePoint now) {
  auto done = detail::make_completion<std::error_code>([done = std::move(request.done)](std::error_code error) mutable {
    done(error && error != errc::not_leader ? errc::no_majority : errc::not_leader);
  });
  std::optional<NodeId> successor;
  for (const PeerProgress& follower : parts_.core.progress()) {
    const bool has_answered = follower.is_active && core::find(unproven_, follower.id) == nullptr;
    if (has_answered && core::find(parts_.core.configuration().value.voters, follower.id) != nullptr) {
      successor = follower.id;
    }
  }
  const Duration timeout = options_.election_timeout;
  parts_.transfer({successor, timeout, std::min(now + timeout, request.deadline), std::move(done)});
}

bool AddressTrial::has_majority_without(const std::vector<Peer>& doubtful) const {
  const std::vector<PeerProgress> followers = parts_.core.progress();
  const auto counts = [&](const Peer& voter) {
    // A moved voter that is not doubtful has answered a probe, but may not have answered a heartbeat yet.
    const bool is_proven = find_moved(request_->goal, voter) != nullptr;
    const auto answers = [&](const PeerProgress& follower) {
      return follower.id == voter.id && (follower.is_active || is_proven) &&
             core::is_same(voter, {voter.id, follower.disk});
    };
    if (core::find(doubtful, voter.id) != nullptr) return 0;
    return voter.id == self_ || std::any_of(followers.begin(), followers.end(), answers) ? 1 : 0;
  };
  return core::quorum_value(parts_.core.configuration().value, 0, counts) != 0;
}

}  // namespace libraft::node
