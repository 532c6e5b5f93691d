#include "protocol/joining.hpp"

#include "base/peer_address.hpp"
#include "core/members.hpp"

#include <algorithm>
#include <utility>

namespace libraft::protocol {
namespace {

/// A new member that does not answer holds up no other one, so such a change can be extended. But if it removes a
/// voter, the node that asks could take the place of that voter.
bool waits_for_absent_joiners(const Context& context) {
  const Configuration& members = context.members();
  const auto leaves = [&](const Peer& voter) { return core::find(members.goal->voters, voter.id) == nullptr; };
  if (std::any_of(members.voters.begin(), members.voters.end(), leaves)) return false;
  bool has_absent = false;
  for (const PeerProgress& follower : context.core.progress()) {
    if (core::find(members.goal->voters, follower.id) == nullptr || core::find(members.voters, follower.id) != nullptr)
      continue;
    if (follower.silent_for < 3 * context.options.core.election_timeout) return false;
    has_absent = true;
  }
  return has_absent;
}

/// Begins the change that adds `joiner`, if this node can do that now.
rpc::JoinReply admit(const Context& context, const Peer& joiner, const Configuration& in_use,
                     const Joining::JudgeGrowth& judge) {
  const auto& [at, members] = context.core.configuration();
  if (!context.leads()) {
    if (const Peer* leader = core::find(in_use, context.status.leader.value_or(NodeId{}))) return {*leader, {}};
    return {{}, fmt::format("node {} knows no leader", context.self.node.value)};
  }
  if (const Peer* listed = core::find(members, joiner.id)) {
    if (base::is_same_place(listed->address, joiner.address)) return {};
    return {{}, fmt::format("a member at {} has the same id. Choose another id", listed->address)};
  }
  if ((members.goal && !waits_for_absent_joiners(context)) || at.index > context.status.commit) {
    return {{}, "another change of the members is in progress"};
  }
  ChangeRequested change{{}, members.goal.value_or(Membership{members.voters, members.learners}), at};
  change.goal.voters.push_back(joiner);
  const std::optional<std::error_code> verdict = judge(change.goal.voters.size());
  if (!verdict || *verdict) return {{}, verdict ? verdict->message() : ""};
  context.out.log(LogLevel::info, "node {} at {} asks to join", joiner.id.value, joiner.address);
  context.out.events.emplace_back(std::move(change));
  return {};
}

}  // namespace

Joining::Joining(const NodeOptions& options, const CoreStatus& status) {
  if (options.join && status.log_last == LogId{}) contact_ = options.join->through;
}

void Joining::on_time(const Context& context) {
  if (!contact_ || context.now < next_at_) return;
  const NodeOptions& options = context.options;
  if (core::is_member(context.core.committed_configuration().value, context.self.node)) return turn_to(context, {});
  next_at_ = context.now + 2 * options.core.heartbeat_interval;
  if (2 * options.core.heartbeat_interval * ++unanswered_ > 3 * options.core.election_timeout) {
    explain(context, fmt::format("node {} at {} does not answer", contact_->id.value, contact_->address));
    turn_to(context, options.join->through);
  }
  context.out.send(rpc::request_to(contact_->id, {}, rpc::JoinWanted{options.join->own_address}));
}

void Joining::on_rpc(const Context& context, const rpc::Rpc& rpc, const Configuration& in_use,
                     const JudgeGrowth& judge) {
  if (const auto* wanted = std::get_if<rpc::JoinWanted>(&rpc.body)) {
    return context.reply(rpc.route, admit(context, {rpc.route.from, wanted->address}, in_use, judge));
  }
  const auto* const answer = std::get_if<rpc::JoinReply>(&rpc.body);
  if (answer == nullptr || !contact_ || contact_->id != rpc.route.from) return;
  unanswered_ = 0;
  explain(context, answer->obstacle);
  if (answer->leader.id != NodeId{} && answer->leader.id != context.self.node) turn_to(context, answer->leader);
}

void Joining::turn_to(const Context& context, const std::optional<Peer>& contact) {
  unanswered_ = 0;
  if (std::exchange(contact_, contact) != contact) context.out.actions.emplace_back(PeersChanged{});
}

void Joining::explain(const Context& context, std::string obstacle) {
  if (obstacle.empty() || obstacle == obstacle_) return;
  context.out.log(LogLevel::warning, "the cluster has not added this node yet: {}", obstacle);
  obstacle_ = std::move(obstacle);
}

}  // namespace libraft::protocol
