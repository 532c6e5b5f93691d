#include "core/founder.hpp"

#include "core/queries.hpp"

#include <algorithm>

namespace libraft::core {

namespace {

/// Only these name a founder that may not be committed.
bool is_request_of_leader(const MessageBody& body) {
  return std::holds_alternative<AppendEntries>(body) || std::holds_alternative<InstallSnapshot>(body) ||
         std::holds_alternative<TimeoutNow>(body);
}

bool differ(Incarnation a, Incarnation b) {
  return a != Incarnation{} && b != Incarnation{} && a != b;
}

/// Returns true if a log with another founder has the entry `id`, and this one has it after its own founding. Within
/// one cluster, both would be equal up to there (§3.5). A founder that is not committed is in the newest configuration.
bool is_shared(const State& state, LogId id) {
  return id.index >= state.configurations.newest().at.index && state.log.matches(id);
}

/// A leader of this cluster replaces a founder that was never committed, but only in a later term, with other entries.
bool cannot_replace_founder(const State& state, const MessageBody& body) {
  if (state.configurations.committed(state.applying.commit).value.founder != Incarnation{}) return true;
  // An only voter needs nobody to commit its founder. After a crash, it may just not know of that commit yet.
  const std::vector<Peer>& voters = state.configuration().voters;
  if (voters.size() == 1 && voters.front().id == state.self) return true;
  if (term_of(body) <= state.log.last().term) return true;
  if (const auto* snapshot = std::get_if<InstallSnapshot>(&body)) return is_shared(state, snapshot->meta.last);
  const auto* append = std::get_if<AppendEntries>(&body);
  if (append == nullptr) return false;
  return is_shared(state, append->previous) ||
         std::any_of(append->entries.begin(), append->entries.end(),
                     [&](const Entry& entry) { return is_shared(state, entry.id); });
}

}  // namespace

bool needs_all_votes(const State& state) {
  return state.log.last() == LogId{} && !state.bootstraps_with_majority;
}

bool awaits_cluster(const State& state) {
  return state.cluster_exists && state.log.last() == LogId{};
}

bool lacks_founding(const State& state) {
  return awaits_cluster(state) || has_other_founder(state, state.founder);
}

bool has_other_founder(const State& state, Incarnation other) {
  return differ(state.configuration().founder, other);
}

Incarnation founder_in(const Message& message) {
  const auto* snapshot = std::get_if<InstallSnapshot>(&message.body);  // sent by the driver, which knows no founder
  return snapshot != nullptr ? snapshot->meta.configuration.value.founder : message.route.founder;
}

bool is_of_another_cluster(const State& state, const Message& message) {
  const Incarnation other = founder_in(message);
  if (!is_request_of_leader(message.body)) return differ(state.founder, other);
  // A former leader of this cluster may name itself as the founder, in a configuration that was never committed. The
  // answer deposes it. It names the founder, so a leader of another cluster refuses it.
  const Term term = term_of(message.body);
  if (term < state.term) return false;
  if (differ(state.founder, other)) return true;
  const auto* follower = std::get_if<Follower>(&state.role);
  if (follower != nullptr && term == state.term && differ(follower->leader_founder, other)) return true;
  return has_other_founder(state, other) && cannot_replace_founder(state, message.body);
}

bool is_of_another_cluster(const State& state, const SnapshotMeta& meta) {
  const Incarnation other = meta.configuration.value.founder;
  return differ(state.founder, other) || (has_other_founder(state, other) && is_shared(state, meta.last));
}

bool brings_committed_history(const Message& message) {
  const auto* append = std::get_if<AppendEntries>(&message.body);
  return append != nullptr ? !append->entries.empty() && append->commit != LogIndex{}
                           : std::holds_alternative<InstallSnapshot>(message.body);
}

void learn_of_cluster(State& state, const Message& message) {
  if (state.log.last() != LogId{} || founder_in(message) == Incarnation{}) return;
  // Voters that never committed anything must still be able to found the cluster.
  const auto* append = std::get_if<AppendEntries>(&message.body);
  const bool is_committed =
      append != nullptr ? append->commit != LogIndex{} : !std::holds_alternative<TimeoutNow>(message.body);
  if (is_committed) state.cluster_exists = true;
}

}  // namespace libraft::core
