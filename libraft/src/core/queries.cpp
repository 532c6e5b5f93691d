#include "core/queries.hpp"

#include "base/to_size.hpp"
#include "core/availability.hpp"
#include "core/cluster_version.hpp"
#include "core/impairments.hpp"
#include "core/quiescence.hpp"
#include "platform/compiler.hpp"

namespace libraft::core {

bool is_quiescent(const Core& core) {
  return state_of(core).quiescence.is_quiescent();
}

TimePoint awake_time(const Core& core, TimePoint now) {
  return protocol_time(state_of(core), now);
}

LogIndex first_commit(const Core& core) {
  return state_of(core).applying.first_commit;
}

bool awaits_voters(const Core& core) {
  return state_of(core).preference.first_term.has_value();
}

bool is_in_gated_campaign(const Core& core) {
  return state_of(core).gate.phase == CampaignGate::Phase::campaigning;
}

std::vector<NodeId> awaited_voters(const Core& core) {
  const State& state = state_of(core);
  if (!state.suspicion) return {};
  std::vector<NodeId> unknown;
  std::vector<NodeId> newer;
  for (const NodeId id : members(state.configuration())) {
    const Peer& peer = *find(state.configuration(), id);
    if (id == state.self || !is_voter(state.configuration(), {id, peer.incarnation})) continue;
    const auto& logs = state.suspicion->shown;
    const auto shown = std::ranges::find_if(logs, [&](const auto& each) { return is_same(peer, each.first); });
    if (shown == logs.end()) {
      unknown.push_back(id);
    } else if (shown->second > state.log.last()) {
      newer.push_back(id);
    }
  }
  return unknown.empty() ? newer : unknown;
}

LogId commit_of_term(const Core& core) {
  const State& state = state_of(core);
  const LogId last{state.applying.commit, state.term};
  return state.log.matches(last) ? last : LogId{};
}

bool is_settled_leader(const Core& core) {
  const State& state = state_of(core);
  const auto* const leader = std::get_if<Leader>(&state.role);
  return leader != nullptr && state.applying.applied >= leader->term_start;
}

bool is_at_floor(const Core& core) {
  const ConfigurationAt& committed = core.committed_configuration();
  return committed.at != LogId{} && reaches_floor(state_of(core), committed.value);
}

NodeId relay_of(const Core& core, NodeId peer) {
  return relay_of(state_of(core), peer);
}

const ConfigurationAt& configuration_at(const Core& core, LogIndex index) {
  return state_of(core).configurations.at(index);
}

std::span<const LogId> term_runs(const Core& core) {
  return state_of(core).log.terms().runs();
}

std::uint64_t log_bytes(const Core& core, LogIndex after, LogIndex last) {
  return state_of(core).log.sizes().between(after, last);
}

std::optional<Entries> cached_entries(const Core& core, LogIndex first, LogIndex last, std::size_t bytes_max) {
  return state_of(core).log.slice(first, base::to_size(last.value - first.value + 1), bytes_max);
}

SnapshotStatus snapshot_status(const Core& core) {
  const Snapshots& snapshots = state_of(core).snapshots;
  return {snapshots.newest, snapshots.incoming ? snapshots.incoming->stored : 0, snapshots.is_wanted,
          snapshots.is_taking || snapshots.publishing, snapshots.is_declined};
}

std::vector<SnapshotReceiver> snapshot_receivers(const Core& core) {
  const State& state = state_of(core);
  const Configuration& members = state.configuration();
  std::vector<SnapshotReceiver> receivers;
  const auto* const leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr) return receivers;
  for (const auto& [id, progress] : leader->followers) {
    const SendingSnapshot* const sending = progress.snapshot();
    if (sending == nullptr || !is_active(state, progress)) continue;
    const bool votes = find(members.voters, id) != nullptr || find(members.outgoing_voters, id) != nullptr;
    receivers.push_back({id, sending->stored, state.timers.now < sending->next_part_at,
                         votes && progress.impairment() == Impairment::none});
  }
  return receivers;
}

bool commits_without_snapshots(const Core& core) {
  const State& state = state_of(core);
  const auto* const leader = std::get_if<Leader>(&state.role);
  const auto takes_entries = [&state](const Progress& progress) {
    return is_active(state, progress) && progress.snapshot() == nullptr ? 1 : 0;
  };
  return leader != nullptr && leader->followers.quorum(state.configuration(), state.disk(), 1, takes_entries) != 0;
}

bool awaits_no_replies(const Core& core) {
  const auto& heartbeat = state_of(core).quiescence.heartbeat;
  return heartbeat && heartbeat->at == TimePoint::min();
}

void prefetch(const Core& core) {
  const State& state = state_of(core);
  platform::prefetch_between(&state, &state.marks);
}

void prefetch_members(const Core& core) {
  const State& state = state_of(core);
  platform::prefetch_whole(state.configurations.newest());
  state.log.prefetch();
  const auto* const leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr) return;
  for (const auto& each : leader->followers) platform::prefetch_whole(each);
  platform::prefetch_all(state.configuration().voters);
}

bool is_near_quiescence(const Core& core) {
  const Quiescence& quiescence = state_of(core).quiescence;
  return quiescence.heartbeat || quiescence.is_quiescent();
}

}  // namespace libraft::core
