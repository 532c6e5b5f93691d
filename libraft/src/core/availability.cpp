#include "core/availability.hpp"

#include "core/cluster_version.hpp"
#include "core/impairments.hpp"

#include <algorithm>

namespace libraft::core {

Availability availability_of(const State& state, NodeId id, const Progress& progress) {
  if (!is_active(state, progress)) return Availability::silent;
  if (progress.readiness().is_stopping) return Availability::stopping;
  if (cannot_read_log(state, progress)) return Availability::too_old;
  if (impairment_of(state, progress) != Impairment::none) return Availability::impaired;
  const Peer* const voter = find(state.configuration().voters, id);
  const bool has_new_disk = voter != nullptr && !is_same(*voter, {id, progress.disk()});
  if (has_new_disk || progress.state() != ProgressState::replicate || is_behind(state, progress))
    return Availability::catching_up;
  if (progress.readiness().is_applying) return Availability::applying;
  return relay_of(state, id) == NodeId{} ? Availability::available : Availability::relayed;
}

bool stays_reachable(const State& state, NodeId id, const Progress& progress, const Membership& members) {
  if (availability_of(state, id, progress) >= Availability::stopping) return false;
  const NodeId via = relay_of(state, id);
  return via == NodeId{} || find(members.voters, via) != nullptr || find(members.learners, via) != nullptr;
}

/// This extends §4.2.1 from the log to the state, because the voter that leaves may be deleted. A load that the state
/// machine of the leader cannot keep up with holds up no change.
bool can_serve(const State& state, const Progress& progress) {
  if (!state.reports_readiness) return true;
  if (progress.readiness().is_loading || progress.impairment() != Impairment::none) return false;
  return progress.match() >= state.configurations.newest().at.index &&
         (!progress.readiness().is_applying || state.applying.is_behind(state.timers.now));
}

NodeId relay_of(const State& state, NodeId peer) {
  for (const Detour& detour : state.detours) {
    if (detour.peer == peer) return detour.via;
  }
  return {};
}

void on_detour(State& state, const Detour& detour) {
  std::erase_if(state.detours, [&](const Detour& known) {
    return known.peer == detour.peer || !is_member(state.configuration(), known.peer);
  });
  if (detour.via != NodeId{}) state.detours.push_back(detour);
}

/// A round that ends within half an election timeout fits into a transfer, which may take a whole one.
void watch_state_machine(Context& context) {
  State& state = context.state;
  if (!state.reports_readiness) return;
  Applying& applying = state.applying;
  ApplyRound& round = applying.round;
  round.last = std::min(round.last, state.log.last().index);
  if (applying.applied < round.last) return;
  const TimePoint late_at =
      applying.applied < applying.commit ? context.now + state.options.election_timeout / 2 : kNever;
  round = {applying.commit, late_at, context.now >= round.late_at};
}

bool has_backlog(const State& state, LogIndex expected) {
  const Applying& applying = state.applying;
  return state.reports_readiness && applying.applied < std::max({applying.commit, applying.round.last, expected});
}

}  // namespace libraft::core
