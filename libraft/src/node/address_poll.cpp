#include "node/address_poll.hpp"

#include "base/peer_address.hpp"
#include "core/members.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// Behind proxies, the members never agree, so the rounds become rare.
constexpr int kPauseTimeoutsMax = 10;
/// The poll then goes on without a silent voter. When it returns, it tries both the stored addresses and its own.
constexpr int kAbsenceTimeouts = 10;

}  // namespace

std::optional<ChangeRequested> AddressPoll::on_time(TimePoint now) {
  if (candidates().empty()) {
    next_round_at_.reset();
    pause_ = options_.heartbeat_interval;
    return std::nullopt;
  }
  if (next_round_at_ && now < *next_round_at_) return std::nullopt;
  next_round_at_ = now + pause_;
  pause_ = std::min(2 * pause_, kPauseTimeoutsMax * options_.election_timeout);
  answers_.clear();
  for (const PeerProgress& follower : parts_.core.progress()) {
    const bool reads_notes = follower.versions && follower.versions->newest.cluster >= kNotesClusterVersion;
    if (reads_notes) parts_.sender.submit(note_to(follower.id, parts_.status.founder, AddressesWanted{}));
  }
  return conclude();
}

std::optional<ChangeRequested> AddressPoll::on_answer(NodeId from, const AddressesInUse& answer) {
  if (!next_round_at_ || !core::is_member(parts_.core.configuration().value, from)) return std::nullopt;
  answers_[from] = answer.members;
  return conclude();
}

std::vector<Peer> AddressPoll::candidates() const {
  const auto& [at, stored] = parts_.core.configuration();
  const bool is_settled = at.index <= parts_.status.commit && !stored.goal && stored.outgoing_voters.empty();
  if (parts_.status.role != Role::leader || !is_settled || stored.versions.cluster < kNotesClusterVersion) return {};
  std::vector<Peer> members = parts_.addresses.listed();
  std::erase_if(members, [&stored = stored](const Peer& peer) {
    const Peer* const member = core::find(stored, peer.id);
    return member == nullptr || base::is_same_place(member->address, peer.address);
  });
  return members;
}

bool AddressPoll::is_agreed(const Peer& candidate) const {
  for (const auto& [from, members] : answers_) {
    const Peer* const used = core::find(members, candidate.id);
    if (used == nullptr ? from == candidate.id : used->address != candidate.address) return false;
  }
  if (candidate.id != self_) return answers_.contains(candidate.id);
  // The options of this node may be outdated, so another node must confirm them. A single node has no such witness.
  const auto lists_it = [this](const auto& answer) { return core::find(answer.second, self_) != nullptr; };
  if (!parts_.core.progress().empty()) return std::any_of(answers_.begin(), answers_.end(), lists_it);
  const std::vector<NodeId> moved = parts_.core.address_history().moved;
  return std::find(moved.begin(), moved.end(), self_) == moved.end();
}

std::optional<ChangeRequested> AddressPoll::conclude() {
  const auto& [at, stored] = parts_.core.configuration();
  for (const PeerProgress& follower : parts_.core.progress()) {
    const bool may_be_starting = core::find(stored.voters, follower.id) != nullptr &&
                                 follower.silent_for < kAbsenceTimeouts * options_.election_timeout;
    const bool is_needed = follower.is_active || may_be_starting;
    if (is_needed && !answers_.contains(follower.id)) return std::nullopt;
  }
  std::vector<Peer> agreed = candidates();
  std::erase_if(agreed, [this](const Peer& candidate) { return !is_agreed(candidate); });
  answers_.clear();
  if (agreed.empty()) return std::nullopt;
  ChangeRequested change;
  change.goal.voters = stored.voters;
  change.goal.learners = stored.learners;
  change.only_after = at;
  for (auto* group : {&change.goal.voters, &change.goal.learners}) {
    for (Peer& member : *group) {
      const Peer* const moved = core::find(agreed, member.id);
      if (moved == nullptr) continue;
      member.address = moved->address;
      parts_.reporter.log(LogLevel::info, "the members reach node {} at {}, so the cluster stores this address",
                          member.id.value, member.address);
    }
  }
  return change;
}

}  // namespace libraft::node
