#include "core/options_change.hpp"

#include "base/api/live_options.hpp"
#include "core/quiescence.hpp"
#include "core/timers.hpp"

#include <algorithm>
#include <chrono>

namespace libraft::core {
namespace {

/// Lets each wait that is a multiple of the election timeout fall with it.
void shorten_waits(Context& context, Duration timeout_before) {
  State& state = context.state;
  const double ratio = std::chrono::duration<double>(state.options.election_timeout) / timeout_before;
  const auto shorten = [ratio](TimePoint& end, TimePoint now) {
    if (end > now && end != kNever) end = now + std::chrono::duration_cast<Duration>((end - now) * ratio);
  };
  Timers& timers = state.timers;
  shorten(state.gate.until, context.now);
  for (TimePoint* end : {&timers.snapshot_retry, &timers.install_retry}) shorten(*end, context.real_now);
  shorten(state.preference.forgiven_at, context.real_now);
  for (auto& [id, end] : state.preference.distrusted_until) shorten(end, context.real_now);
  if (timers.rest_until - context.now > commit_patience(state.options))
    timers.rest_until = context.now + commit_patience(state.options);
  Leader* const leader = context.leader();
  if (leader == nullptr) return;
  shorten(leader->next_offer, context.now);
  shorten(leader->handover_at, context.real_now);
  // The followers had no reason to answer more often than the old heartbeats asked them to.
  timers.timeout_lowered = context.now;
}

}  // namespace

/// Safety never depends on these options (§3.9), so they apply at once.
void on_options_changed(Context& context, const LiveOptions& change) {
  State& state = context.state;
  const base::CoreSettings before = state.options;
  base::each_core_option(change, state.options, base::kAssignIfSet);
  if (state.options == before) return;
  wake(context);
  context.effects.needs_time = true;
  Timers& timers = state.timers;
  // A leader that has timed out stays so, or this node would refuse the votes that replace it (§4.2.3).
  if (context.now - timers.leader_heard >= before.election_timeout) timers.has_heard_leader = false;
  if (state.options.election_timeout != before.election_timeout && timers.election != kNever) arm_election(context);
  if (state.options.election_timeout < before.election_timeout) shorten_waits(context, before.election_timeout);
  Leader* const leader = context.leader();
  if (leader == nullptr) return;
  arm_quorum_check(context);
  timers.heartbeat = std::min(timers.heartbeat, context.now);
  if (state.options.snapshot_bytes_per_second_max == before.snapshot_bytes_per_second_max) return;
  for (auto& [id, progress] : leader->followers) progress.end_throttling(context.now);
}

}  // namespace libraft::core
