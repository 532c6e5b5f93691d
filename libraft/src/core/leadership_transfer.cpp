#include "core/leadership_transfer.hpp"

#include "core/attributes.hpp"
#include "core/election.hpp"
#include "core/impairments.hpp"
#include "core/role_transition.hpp"

#include <tuple>
#include <utility>

namespace libraft::core {

namespace {

/// A voter that answers with a new disk cannot be elected until that disk has taken the place of the lost one.
bool can_lead(const Context& context, NodeId id, const Progress& progress) {
  const Peer* const voter = find(context.state.configuration().voters, id);
  return voter != nullptr && is_same(*voter, {id, progress.disk()});
}

/// The voter that has most of the log, heard lately. An impaired one is the last choice. If there are priorities, the
/// highest one among the voters that keep up goes first.
std::optional<NodeId> most_advanced(const Context& context, const Leader& leader) {
  std::optional<NodeId> best;
  std::tuple<bool, std::optional<std::uint32_t>, LogIndex> best_rank;
  const Configuration& configuration = context.state.configuration();
  for (const auto& [id, progress] : leader.followers) {
    if (!is_active(context.state, progress) || !can_lead(context, id, progress)) continue;
    std::optional<std::uint32_t> priority;
    if (!configuration.attributes.empty() && !is_behind(context.state, progress))
      priority = priority_of(configuration, id);
    const std::tuple rank(progress.impairment() == Impairment::none, priority, progress.match());
    if (!best || rank > best_rank) {
      best = id;
      best_rank = rank;
    }
  }
  return best;
}

/// The leader refuses proposals during a transfer. After one election timeout, that costs more than an election without
/// a transfer would (§3.10), so a longer wait is the caller's decision. A caller that stops the node, for example, may
/// prefer to wait until a slow follower has caught up.
TimePoint deadline_of(const Context& context, const TransferRequested& request) {
  if (request.timeout <= Duration::zero()) return context.now + context.state.options.election_timeout;
  return request.timeout < kNever - context.now ? context.now + request.timeout : kNever;
}

void fail(Context& context, RequestId id, errc error) {
  context.effects.transfers.push_back({id, make_error_code(error)});
}

}  // namespace

void on_transfer_requested(Context& context, const TransferRequested& request) {
  Leader* leader = context.leader();
  if (leader == nullptr) return fail(context, request.id, errc::not_leader);
  if (leader->transfer) return fail(context, request.id, errc::transfer_in_progress);
  const auto target = request.target ? request.target : most_advanced(context, *leader);
  if (!target) return fail(context, request.id, errc::transfer_failed);
  if (*target == context.state.self) {
    context.effects.transfers.push_back({request.id, {}});
    return;
  }
  if (find(context.state.configuration().voters, *target) == nullptr) {
    return fail(context, request.id, errc::invalid_argument);
  }
  leader->transfer = Transfer{request.id, *target, deadline_of(context, request), {}};
}

void hand_over(Context& context) {
  Leader& leader = *context.leader();
  if (leader.transfer) return;
  const auto target = most_advanced(context, leader);
  if (!target) return become_follower(context, context.state.term, std::nullopt);
  leader.transfer = Transfer{{}, *target, context.now + context.state.options.election_timeout, {}};
}

bool offer_leadership(Context& context) {
  Leader& leader = *context.leader();
  const auto target = most_advanced(context, leader);
  if (!target) return false;
  const Progress& progress = *leader.followers.find(*target);
  if (progress.impairment() != Impairment::none || is_behind(context.state, progress)) return false;
  hand_over(context);
  return true;
}

void advance_transfer(Context& context) {
  Leader* leader = context.leader();
  if (!leader->transfer) return;
  Transfer& transfer = *leader->transfer;
  const bool has_target = find(context.state.configuration().voters, transfer.target) != nullptr;
  if (context.now >= transfer.deadline || !has_target) {
    if (has_target) context.mark(Mark::transfer_timed_out);
    end_transfer(context, errc::transfer_failed);
    // A leader that was removed must not lead on (§4.2.2).
    if (!may_campaign(context.state)) become_follower(context, context.state.term, std::nullopt);
    return;
  }
  if (leader->founding) return;
  const Progress* target = leader->followers.find(transfer.target);
  if (target == nullptr || target->match() != context.state.log.last().index) return;
  if (!can_lead(context, transfer.target, *target)) return;
  // The request may be lost, so it is repeated with the next heartbeat.
  if (transfer.asked_at && context.now - *transfer.asked_at < context.state.options.heartbeat_interval) return;
  context.mark(transfer.asked_at ? Mark::transfer_asked_again : Mark::transfer_asked);
  transfer.asked_at = context.now;
  send(context, transfer.target, TimeoutNow{context.state.term}, Rests::on_term_write);
  context.effects.messages.back().message.route.to_incarnation = target->disk();  // no other one has the log
}

void on_timeout_now(Context& context, const Routing& route) {
  reply(context, route, TimeoutNowReply{context.state.term}, Rests::on_term_write);
  const bool is_free =
      std::holds_alternative<Follower>(context.state.role) || std::holds_alternative<PreCandidate>(context.state.role);
  if (!is_free || !may_campaign(context.state) || is_stuck(context.state)) return;
  context.mark(Mark::transfer_obeyed);
  // The last transfer of this node has not failed, so nothing delays its next one.
  if (priority_of(context.state.configuration(), context.state.self) == 0)
    context.state.preference.forgiven_at = TimePoint::min();
  campaign(context, true);
}

}  // namespace libraft::core
