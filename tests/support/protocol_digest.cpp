#include "support/protocol_digest.hpp"

#include "core/context.hpp"

#include <map>
#include <optional>
#include <vector>

namespace libraft::core {

namespace {

class Hasher {
 public:
  void add(std::uint64_t value) {
    hash_ ^= value + 0x9e3779b97f4a7c15u + (hash_ << 6) + (hash_ >> 2);
    hash_ *= 0xff51afd7ed558ccdu;
    hash_ ^= hash_ >> 33;
  }
  void add(LogId id) {
    add(id.index.value);
    add(id.term.value);
  }
  void add(const std::vector<LogIndex>& indexes) {
    add(indexes.size());
    for (const LogIndex index : indexes) add(index.value);
  }
  [[nodiscard]] std::uint64_t value() const { return hash_; }

 private:
  std::uint64_t hash_ = 0x2545f4914f6cdd1du;
};

/// A state with other ids for the members.
struct Named {
  const State& state;
  const Renaming& names;

  [[nodiscard]] std::uint64_t name(NodeId id) const {
    const auto found = names.find(id);
    return found == names.end() ? id.value : found->second.value;
  }
  [[nodiscard]] std::uint64_t name(const std::optional<NodeId>& id) const { return id ? name(*id) + 1 : 0; }
  /// Sorts what is kept for each member by the new ids.
  template <class Members, class IdOf>
  [[nodiscard]] auto by_name(const Members& members, const IdOf& id_of) const {
    std::map<std::uint64_t, decltype(&*members.begin())> sorted;
    for (const auto& member : members) sorted.emplace(name(id_of(member)), &member);
    return sorted;
  }
  /// The ids of writes rise forever. The hash depends only on how many writes are in flight before this one.
  [[nodiscard]] std::uint64_t waits_for(PersistId write) const {
    const PersistId persisted = state.counters.persisted;
    return write > persisted ? write.value - persisted.value : 0;
  }
};

void add_members(Hasher& hasher, const Named& named, const std::vector<Peer>& peers) {
  hasher.add(peers.size());
  for (const auto& entry : named.by_name(peers, [](const Peer& peer) { return peer.id; })) {
    hasher.add(entry.first);
    hasher.add(entry.second->incarnation.value);
  }
}

void add_versions(Hasher& hasher, const Versions& versions) {
  hasher.add(std::uint64_t{versions.cluster} << 32 | versions.state_machine);
}

void add_configuration(Hasher& hasher, const Named& named, const ConfigurationAt& configuration) {
  hasher.add(configuration.at);
  add_versions(hasher, configuration.value.versions);
  add_members(hasher, named, configuration.value.voters);
  add_members(hasher, named, configuration.value.outgoing_voters);
  add_members(hasher, named, configuration.value.learners);
  hasher.add(configuration.value.goal ? 1 : 0);
  if (!configuration.value.goal) return;
  add_members(hasher, named, configuration.value.goal->voters);
  add_members(hasher, named, configuration.value.goal->learners);
}

void add_tally(Hasher& hasher, const Named& named, const VoteTally& tally) {
  const Configuration& configuration = named.state.configuration();
  for (const auto* voters : {&configuration.voters, &configuration.outgoing_voters}) {
    for (const auto& entry : named.by_name(*voters, [](const Peer& peer) { return peer.id; })) {
      hasher.add(tally.answer_of(*entry.second));
    }
  }
}

void add_progress(Hasher& hasher, const Progress& progress) {
  hasher.add(progress.disk().value);
  // A follower that was never heard and one at the floor allow the same steps in a cluster at the floor.
  const MemberVersions versions = progress.versions().value_or(CoreStart{}.versions);
  add_versions(hasher, versions.newest);
  hasher.add(versions.allowed);
  hasher.add(progress.is_caught_up() ? 1 : 0);
  hasher.add(progress.is_caught_up() ? 0 : progress.round_last().value);
  hasher.add(progress.match().value);
  hasher.add(progress.acknowledged().value);
  hasher.add(progress.next().value);
  hasher.add(progress.told_commit().value);
  hasher.add(progress.awaited_commit().value);
  hasher.add(progress.read_sequence());
  hasher.add(progress.suspicion_round());
  hasher.add(progress.first_round());
  hasher.add(progress.refusal_round());
  hasher.add(progress.has_advanced() ? 1 : 0);
  hasher.add(progress.is_saturated() ? 1 : 0);
  if (progress.readiness().is_applying) hasher.add(std::uint64_t{2});
  if (progress.readiness().is_loading) hasher.add(std::uint64_t{3});
  hasher.add(progress.log_read() != RequestId{} ? 1 : 0);
  hasher.add(progress.has_reading_failed() ? 1 : 0);
  hasher.add(static_cast<std::uint64_t>(progress.state()));
  hasher.add(progress.last_in_flight().value);
  hasher.add(progress.in_flight());
  const SendingSnapshot* sending = progress.snapshot();
  hasher.add(sending != nullptr ? sending->stored + 1 : 0);
  hasher.add(sending != nullptr ? sending->sent : 0);
  hasher.add(sending != nullptr && sending->is_probing ? 1 : 0);
  hasher.add(sending != nullptr ? sending->doublings : 0);
  hasher.add(sending != nullptr ? sending->window.bytes() : 0);
}

void add_leader(Hasher& hasher, const Named& named, const Leader& leader) {
  hasher.add(leader.term_start.value);
  if (leader.founding) hasher.add(1);
  hasher.add(leader.read_sequence);
  hasher.add(leader.reads.size());
  for (const WaitingRead& read : leader.reads) {
    hasher.add(read.sequence);
    hasher.add(read.index.value);
  }
  hasher.add(leader.changes.size());
  hasher.add(leader.transfer ? named.name(leader.transfer->target) + 1 : 0);
  hasher.add(leader.transfer && leader.transfer->asked_at ? 1 : 0);
  hasher.add(leader.proposals.bytes());
  for (const auto& entry : named.by_name(leader.followers, [](const auto& follower) { return follower.first; })) {
    hasher.add(entry.first);
    add_progress(hasher, entry.second->second);
  }
}

void add_role(Hasher& hasher, const Named& named) {
  const State& state = named.state;
  hasher.add(state.role.index());
  if (const auto* role = std::get_if<Follower>(&state.role)) {
    hasher.add(named.name(role->leader));
    hasher.add(role->leader_incarnation.value);
    hasher.add(role->reads.waiting.size());
    hasher.add(role->reads.asked.size());
    if (role->is_needed_as_candidate) hasher.add(std::uint64_t{1});
  }
  if (const auto* role = std::get_if<PreCandidate>(&state.role)) add_tally(hasher, named, role->tally);
  if (const auto* role = std::get_if<Candidate>(&state.role)) {
    add_tally(hasher, named, role->tally);
    hasher.add(named.waits_for(role->vote_write));
  }
  if (const auto* role = std::get_if<Leader>(&state.role)) add_leader(hasher, named, *role);
}

/// What the node knows beyond its log: that the cluster exists, and that the log was longer.
void add_doubts(Hasher& hasher, const Named& named) {
  const State& state = named.state;
  hasher.add(state.founder != Incarnation{} ? 1 : 0);
  hasher.add(state.cluster_exists && state.log.last() == LogId{} ? 1 : 0);
  hasher.add(state.lost_last);
  if (!state.suspicion) return;
  hasher.add(state.suspicion->term.value);
  hasher.add(state.suspicion->needed);
  hasher.add(state.suspicion->named);
  for (const auto& entry : named.by_name(state.suspicion->shown, [](const auto& shown) { return shown.first.id; })) {
    hasher.add(entry.first);
    hasher.add(entry.second->second);
  }
  for (const auto& entry : named.by_name(state.suspicion->present, [](const auto& log) { return log.first.id; })) {
    if (entry.second->second.last <= state.log.last()) continue;
    hasher.add(entry.first);
    hasher.add(entry.second->second.last);
  }
  for (const auto& entry : named.by_name(state.suspicion->replaced, [](NodeId id) { return id; }))
    hasher.add(entry.first);
}

/// Adds nothing for a rule that the policy does not enable.
void add_policy(Hasher& hasher, const Named& named) {
  const State& state = named.state;
  if (state.may_quiesce()) {
    const Quiescence& quiescence = state.quiescence;
    hasher.add(quiescence.is_quiescent() ? 1 : 0);
    hasher.add(quiescence.heartbeat ? quiescence.heartbeat->commit.value + 1 : 0);
    hasher.add(quiescence.unreachable.size());
    for (const auto& entry : named.by_name(quiescence.unreachable, [](const auto& peer) { return peer.first; })) {
      hasher.add(entry.first);
    }
  }
  if (state.takeover) hasher.add(state.takeover->last);
  if (state.reports_readiness) {
    const ApplyRound& round = state.applying.round;
    hasher.add(round.last > state.applying.applied ? round.last.value : 0);
    hasher.add(state.timers.now >= round.late_at ? 1 : 0);
    hasher.add(state.applying.is_behind(state.timers.now) ? 1 : 0);
    if (is_loading(state)) hasher.add(state.applying.first_commit.value);
  }
  if (state.gates_campaigns) {
    hasher.add(static_cast<std::uint64_t>(state.gate.phase));
    hasher.add(state.gate.yielded_election == state.timers.election ? 1 : 0);
  }
  if (state.preferred_leader) {
    const auto* const leader = std::get_if<Leader>(&state.role);
    hasher.add(named.name(state.preferred_leader));
    hasher.add(state.preference.first_term ? 1 : 0);
    hasher.add(leader != nullptr && leader->handover_at != kNever ? 1 : 0);
  }
}

void add_log(Hasher& hasher, const Log& log) {
  hasher.add(log.start());
  hasher.add(log.terms().runs().size());
  for (const LogId& run : log.terms().runs()) hasher.add(run);
  hasher.add(log.durable().value);
  hasher.add(log.cache_start().value);
  hasher.add(log.proofs());
}

void add_snapshots(Hasher& hasher, const Named& named, const Snapshots& snapshots) {
  hasher.add(snapshots.newest ? snapshots.newest->last : LogId{});
  hasher.add(snapshots.publishing ? snapshots.publishing->meta.last.index.value + 1 : 0);
  hasher.add(snapshots.publishing ? named.waits_for(snapshots.publishing->write) : 0);
  hasher.add(snapshots.incoming ? snapshots.incoming->stored + 1 : 0);
  hasher.add(snapshots.incoming ? snapshots.incoming->received : 0);
  hasher.add(snapshots.incoming ? snapshots.incoming->storing.size() : 0);
  hasher.add(snapshots.is_taking ? 1 : 0);
  hasher.add(snapshots.is_wanted ? 1 : 0);
  if (snapshots.is_declined) hasher.add(1);
  if (snapshots.cost != 0) hasher.add(snapshots.cost);
  if (snapshots.held_from != LogIndex{}) hasher.add(snapshots.held_from.value);
}

}  // namespace

std::uint64_t protocol_digest(const State& state, const Renaming& names) {
  const Named named{state, names};
  Hasher hasher;
  hasher.add(named.name(state.self));
  hasher.add(state.is_removed ? 1 : 0);
  hasher.add(state.timers.has_heard_leader ? 1 : 0);
  add_configuration(hasher, named, state.configurations.newest());
  if (const auto* before = state.configurations.before_newest()) add_configuration(hasher, named, *before);
  hasher.add(state.term.value);
  hasher.add(named.name(state.vote));
  // A log with an entry of this term is newer than that of each candidate, so the vote is not repeated anyway.
  const bool may_repeat_vote = state.vote_incarnation && state.log.last().term < state.term;
  hasher.add(may_repeat_vote ? state.vote_incarnation->value + 1 : 0);
  add_doubts(hasher, named);
  hasher.add(named.waits_for(state.term_write));
  hasher.add(named.waits_for(state.counters.last_write));
  add_role(hasher, named);
  add_policy(hasher, named);
  add_log(hasher, state.log);
  hasher.add(state.applying.commit.value);
  hasher.add(state.applying.handed_out.value);
  hasher.add(state.applying.applied.value);
  hasher.add(state.applying.log_read != RequestId{} ? 1 : 0);
  hasher.add(state.applying.unapplied.bytes());
  add_snapshots(hasher, named, state.snapshots);
  return hasher.value();
}

}  // namespace libraft::core
