#include "node/joiner.hpp"

#include "base/peer_address.hpp"
#include "core/members.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::node {

Joiner::Joiner(const NodeOptions& options, NodeId self, Parts parts)
    : options_(options), self_(self), parts_(std::move(parts)) {
  if (options.join && parts_.status.log_last == LogId{}) contact_ = options.join->through;
}

void Joiner::on_time(TimePoint now) {
  if (!contact_ || now < next_at_) return;
  if (core::is_member(parts_.core.committed_configuration().value, self_)) return turn_to(std::nullopt);
  next_at_ = now + 2 * options_.core.heartbeat_interval;
  if (2 * options_.core.heartbeat_interval * ++unanswered_ > 3 * options_.core.election_timeout) {
    explain(fmt::format("node {} at {} does not answer", contact_->id.value, contact_->address));
    turn_to(options_.join->through);
  }
  parts_.sender.submit(note_to(contact_->id, {}, JoinWanted{options_.join->own_address}));
}

void Joiner::on_answer(NodeId from, const JoinReply& answer) {
  if (!contact_ || contact_->id != from) return;
  unanswered_ = 0;
  explain(answer.obstacle);
  if (answer.leader.id != NodeId{} && answer.leader.id != self_) turn_to(answer.leader);
}

void Joiner::turn_to(const std::optional<Peer>& contact) {
  unanswered_ = 0;
  if (std::exchange(contact_, contact) != contact) parts_.on_contact_changed();
}

void Joiner::explain(std::string obstacle) {
  if (obstacle.empty() || obstacle == obstacle_) return;
  parts_.reporter.log(LogLevel::warning, "the cluster has not added this node yet: {}", obstacle);
  obstacle_ = std::move(obstacle);
}

std::optional<ChangeRequested> Joiner::serve(const Routing& route, const JoinWanted& wanted) {
  const auto& [at, members] = parts_.core.configuration();
  const Peer* const listed = core::find(members, route.from);
  JoinReply answer;
  std::optional<ChangeRequested> change;
  if (parts_.status.role != Role::leader) {
    const Peer* const leader = core::find(parts_.addresses.in_use(), parts_.status.leader.value_or(NodeId{}));
    if (leader != nullptr) answer.leader = *leader;
    if (leader == nullptr) answer.obstacle = fmt::format("node {} knows no leader", self_.value);
  } else if (listed != nullptr) {
    if (!base::is_same_place(listed->address, wanted.address)) {
      answer.obstacle = fmt::format("a member at {} has the same id. Choose another id", listed->address);
    }
  } else if ((members.goal && !waits_for_absent_joiners()) || at.index > parts_.status.commit) {
    answer.obstacle = "another change of the members is in progress";
  } else {
    parts_.reporter.log(LogLevel::info, "node {} at {} asks to join", route.from.value, wanted.address);
    change = ChangeRequested{{}, members.goal.value_or(Membership{members.voters, members.learners}), at};
    change->goal.voters.push_back({route.from, wanted.address});
  }
  parts_.sender.submit(answer_to(route, parts_.status.founder, answer));
  return change;
}

/// A new member that does not answer holds up no other one, so such a change can be extended. But if it removes a
/// voter, the node that asks could take the place of that voter.
bool Joiner::waits_for_absent_joiners() const {
  const Configuration& members = parts_.core.configuration().value;
  const auto leaves = [&](const Peer& voter) { return core::find(members.goal->voters, voter.id) == nullptr; };
  if (std::any_of(members.voters.begin(), members.voters.end(), leaves)) return false;
  bool has_absent = false;
  for (const PeerProgress& follower : parts_.core.progress()) {
    if (core::find(members.goal->voters, follower.id) == nullptr || core::find(members.voters, follower.id) != nullptr)
      continue;
    if (follower.silent_for < 3 * options_.core.election_timeout) return false;
    has_absent = true;
  }
  return has_absent;
}

}  // namespace libraft::node
