#include "core/leadership_transfer.hpp"

#include "core/attributes.hpp"
#include "core/availability.hpp"
#include "core/election.hpp"
#include "core/impairments.hpp"
#include "core/preferred_leader.hpp"
#include "core/role_transition.hpp"
#include "core/timers.hpp"

#include <tuple>
#include <utility>

namespace libraft::core {

namespace {

/// A voter that answers with a new disk cannot be elected until that disk has taken the place of the lost one.
bool can_lead(const Context& context, NodeId id, const Progress& progress) {
  const Peer* const voter = find(context.state.configuration().voters, id);
  return voter != nullptr && is_same(*voter, {id, progress.disk()});
}

/// The most available voter. Among those that keep up, the highest priority goes first, and then the longest log.
std::optional<NodeId> most_advanced(const Context& context, const Leader& leader) {
  std::optional<NodeId> best;
  std::tuple<int, std::uint32_t, LogIndex> best_rank;
  for (const auto& [id, progress] : leader.followers) {
    const Availability availability = availability_of(context.state, id, progress);
    if (availability > Availability::impaired || !can_lead(context, id, progress)) continue;
    const bool keeps_up = availability <= Availability::relayed;
    const std::tuple rank(-static_cast<int>(availability),
                          keeps_up ? priority_of(context.state.configuration(), id) : 0U, progress.match());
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
  if (availability_of(context.state, *target, *leader.followers.find(*target)) > Availability::relayed) return false;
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
  Progress* const target = leader->followers.find(transfer.target);
  if (target == nullptr || target->match() != context.state.log.last().index) return;
  if (!can_lead(context, transfer.target, *target)) return;
  // The request may be lost, so it is repeated with the next heartbeat.
  if (transfer.asked_at && context.now - *transfer.asked_at < heartbeat_interval(context)) return;
  context.mark(transfer.asked_at ? Mark::transfer_asked_again : Mark::transfer_asked);
  transfer.asked_at = context.now;
  if (context.state.reports_readiness) target->commit_awaited(target->match());
  send(context, transfer.target, TimeoutNow{context.state.term}, Rests::on_term_write);
  context.effects.messages.back().message.route.to_incarnation = target->disk();  // no other one has the log
}

void on_timeout_now(Context& context, const Routing& route) {
  reply(context, route, TimeoutNowReply{context.state.term}, Rests::on_term_write);
  State& state = context.state;
  if (!state.takeover || state.takeover->term != state.term || state.takeover->last != state.log.last())
    state.takeover = Takeover{state.term, state.log.last(), context.now, {}};
  state.takeover->until = context.now + state.options.heartbeat_interval;
  state.takeover->expects_commit = context.now - state.takeover->since < state.options.election_timeout / 4;
}

/// A leader answers no command before it has applied the earlier ones. The old leader can go on if this takes long, so
/// the campaign waits for the state machine. To Raft, the request is only late.
///
/// The last entries can be applied only when they are committed. But a leader that cannot commit them must be replaced,
/// so a later request ends that wait.
void advance_takeover(Context& context) {
  State& state = context.state;
  if (!state.takeover) return;
  const Takeover& asked = *state.takeover;
  const bool is_wanted = asked.term == state.term && asked.last == state.log.last();
  const bool is_free = std::holds_alternative<Follower>(state.role) || std::holds_alternative<PreCandidate>(state.role);
  const bool obeys = is_wanted && is_free && may_campaign(state) && !is_unfit_to_lead(state);
  if (obeys && context.now > asked.until) return;
  if (obeys && has_backlog(state, asked.expects_commit ? asked.last.index : LogIndex{}))
    return context.mark(Mark::transfer_waits_for_apply);
  state.takeover.reset();
  if (!obeys) return;
  context.mark(Mark::transfer_obeyed);
  campaign(context, true);
  on_taken_over(context);
}

}  // namespace libraft::core
