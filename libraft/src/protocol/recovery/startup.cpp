#include "protocol/recovery/startup.hpp"

#include "core/log_terms.hpp"

#include <libraft/codec.hpp>

#include <utility>
#include <vector>

namespace libraft::protocol {

Result<Metadata> adopt_metadata(RecoveredState& state, bool is_suspicion_refuted) {
  Result<Metadata> metadata = decode_metadata(state.memo);
  if (!metadata) return metadata;
  if (metadata->suspects_loss && !is_suspicion_refuted) state.loss.is_suspected = true;
  if (metadata->incarnation != Incarnation{}) state.identity.incarnation = metadata->incarnation;
  return metadata;
}

std::optional<WriteBatch> follow_snapshot(RecoveredState& state) {
  if (!state.snapshot) {
    // A repair has removed the snapshot that this configuration came from. The log has all of them again.
    if (!state.configurations.empty() && state.configurations.front().at != LogId{}) state.configurations.front() = {};
    return std::nullopt;
  }
  const LogId covered = state.snapshot->last;
  WriteBatch batch;
  // The snapshot can be of a term that this node has not stored yet.
  if (covered.term > state.hard_state.term) batch.hard_state = state.hard_state = {covered.term, std::nullopt};
  if (covered == LogId{} || core::terms_of(state).contains(covered)) {
    return batch.hard_state ? std::optional(batch) : std::nullopt;
  }
  // A crash can fall between publishing an installed snapshot and the write that replaces the log. Then the log ends
  // before the snapshot or disagrees with it, and the snapshot replaces all of it (figure 5.3).
  if (state.start.index < state.last.index) batch.truncate_from = next(state.start.index);
  batch.new_start = state.start = state.last = covered;
  state.term_runs.clear();
  state.configurations = {state.snapshot->configuration};
  return batch;
}

WriteBatch append_committed(RecoveredState& state, std::span<const Entry> entries) {
  WriteBatch batch;
  batch.entries = entries;
  const LogIndex kept = previous(entries.front().id.index);
  if (kept < state.last.index) {
    batch.truncate_from = next(kept);
    const Term term = core::terms_of(state).at(kept).value();
    std::erase_if(state.term_runs, [kept](LogId last) { return last.index >= kept; });
    if (kept > state.start.index) state.term_runs.push_back({kept, term});
    std::erase_if(state.configurations, [kept](const ConfigurationAt& each) { return each.at.index > kept; });
  }
  for (const Entry& entry : entries) {
    if (!state.term_runs.empty() && state.term_runs.back().term == entry.id.term) state.term_runs.pop_back();
    state.term_runs.push_back(entry.id);
    state.log_bytes += charged_bytes(entry);
    if (entry.kind != EntryKind::configuration) continue;
    if (auto members = decode_configuration(entry.data))
      state.configurations.push_back({entry.id, *std::move(members)});
  }
  state.last = entries.back().id;
  if (state.last >= state.loss.last) state.loss.last = {};
  // A vote in that term has not been stored, so it has not been sent.
  if (state.last.term > state.hard_state.term) batch.hard_state = state.hard_state = {state.last.term, std::nullopt};
  return batch;
}

WriteBatch join_older_cluster(RecoveredState& state, Metadata& metadata, const Revelation& revelation) {
  state.last = {};
  state.term_runs.clear();
  state.log_bytes = 0;
  state.loss = {};
  state.configurations.resize(1);
  metadata.founder = revelation.founder;
  metadata.members = {};
  metadata.commit = {};
  WriteBatch batch;
  batch.truncate_from = LogIndex{1};
  return batch;
}

std::optional<WriteBatch> follow_tombstone(RecoveredState& state, const core::Tombstone& tombstone) {
  if (state.hard_state.term >= tombstone.term) return std::nullopt;
  const core::Disk self{state.identity.node, state.identity.incarnation};
  if (!state.configurations.empty() && !tombstone.binds(self, state.configurations.back().value)) return std::nullopt;
  WriteBatch batch;
  batch.hard_state = state.hard_state = {tombstone.term, self.id};  // so that no candidate gets it
  return batch;
}

Metadata record_start(RecoveredState& state, Metadata& stored, bool is_rolled_back, std::uint64_t random) {
  Metadata metadata = stored;
  // The disk may have forgotten any vote and any entry (§3.8). That is what a new incarnation tells the cluster.
  if (is_rolled_back) {
    metadata.incarnation = state.identity.incarnation = Incarnation{random};
    metadata.starts.clear();
  }
  metadata.add_start(random);
  metadata.suspects_loss = state.loss.is_suspected;
  // If this write finds no space, a later one may end the suspicion of the storage, and must then have it.
  stored.suspects_loss |= metadata.suspects_loss;
  return metadata;
}

}  // namespace libraft::protocol
