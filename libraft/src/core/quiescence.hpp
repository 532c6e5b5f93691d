// Quiescence: stops the timers of an idle group. docs/decisions/0033 has the reasons.
//
// Safety depends on no clock (thesis §3.9), so the time of the protocol may stand still. Each node decides for itself,
// and no message says so:
// - A follower that has everything is quiescent after each heartbeat.
// - A leader is quiescent when its followers have answered a heartbeat that carried the last commit.
// - If all followers have just acknowledged the whole log, the announcement of its commit is that heartbeat, and needs
//   no answer. The entries that wake a group count as a heartbeat too (§3.4). So a lone command takes six messages.
// - A follower that is awake and misses a heartbeat sends a probe, which wakes its leader.
//
// All functions do nothing without CoreStart::quiescence_interval.
#pragma once

#include "core/context.hpp"

#include <algorithm>

namespace libraft::core {

/// Returns the time of the protocol at the time `real` of the driver.
[[nodiscard]] inline TimePoint protocol_time(const State& state, TimePoint real) {
  return std::min(real, state.quiescence.since) - state.quiescence.lag;
}
/// Returns when the driver must pass a TimeAdvanced, on its own clock.
[[nodiscard]] TimePoint real_deadline(const State& state);

/// Wakes the node if `event` needs its timers. Call it before the event is handled, because it can move `context.now`.
void wake_for(Context& context, const Event& event);
void wake(Context& context);
/// On a follower: probes a leader whose heartbeat is late.
void probe_silent_leader(Context& context);
/// On a leader, with each periodic heartbeat.
void on_heartbeats_sent(Context& context, bool needs_replies);
/// On a leader that has appended commands. If they have woken it, they replace the heartbeat that is due.
void on_commands_appended(Context& context);
/// Returns when a leader should announce a commit that nobody waits for, at the latest after `delay`.
[[nodiscard]] TimePoint announcement_time(const Context& context, Duration delay);
/// Returns true if such an announcement is due, and can be the last message before the group is quiescent.
[[nodiscard]] bool is_last_heartbeat_due(const Context& context);
/// On a follower, for each append that it accepts. Returns true if the reply would tell the leader nothing.
[[nodiscard]] bool is_reply_needless(Context& context, const AppendEntries& request);
/// The node has stepped down or is closing, and no candidate will wake its followers.
void wake_followers(Context& context);
void on_round_ended(Context& context, const RoundEnded& round);

}  // namespace libraft::core
