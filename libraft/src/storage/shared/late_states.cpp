#include "storage/shared/late_states.hpp"

#include <algorithm>
#include <string>

namespace libraft::shared {

std::string_view LateStates::apply(wal::RecordType type, const Owner& owner, std::string_view data) {
  if (type == kStateRecord) return apply_state(owner, data);
  const auto found = groups_.find(owner.group);
  // A gap has the format of this group. It has never stored a term, so it has promised nothing.
  if (found == groups_.end() || found->second.generation != owner.generation) return {};
  if (type == kRemovalRecord) {
    groups_.erase(found);
    return {};
  }
  if (!decode_change(data, change_)) return kInvalidRecord;
  Evidence& evidence = evidence_[owner.group];
  for (const EntryView& entry : change_.entries) {
    if (entry.kind == EntryKind::configuration) evidence.configurations.push_back({entry.id, std::string(entry.data)});
  }
  return type == kCopyRecord ? std::string_view() : apply_change(found->second.state, evidence);
}

std::string_view LateStates::apply_state(const Owner& owner, std::string_view data) {
  GroupState state;
  if (!decode_state(data, state)) return kInvalidRecord;
  ListedGroup& group = groups_[owner.group];
  if (group.generation > owner.generation ||
      (group.generation == owner.generation && group.state.identity != state.identity)) {
    return "the record belongs to another log than the mark";
  }
  group = {owner.generation, std::move(state)};
  evidence_[owner.group] = {gaps_, {}};
  return {};
}

std::string_view LateStates::apply_change(GroupState& state, Evidence& evidence) {
  if (change_.hard_state) state.hard_state = *change_.hard_state;
  if (change_.truncate_from) state.truncate(*change_.truncate_from);
  if (change_.new_start) state.start_after(*change_.new_start);
  if (!change_.entries.empty()) {
    const LogId first = change_.entries.front().id;
    const LogId last = state.last();
    if (first.index <= last.index) return "the entries do not continue the log of their group";
    if (first.index == next(last.index) || first.term == last.term) {
      for (const EntryView& entry : change_.entries) state.append(entry);
    } else {
      state.loss.last = std::max(state.loss.last, change_.entries.back().id);
    }
    evidence.gaps = gaps_;
    // Behind a gap, the memo that has taken an earlier suspicion over may be lost.
    if (gaps_ == 0) state.loss.is_suspected = false;
  }
  if (state.last() >= state.loss.last) state.loss.last = {};
  return {};
}

ListedGroups LateStates::finish() && {
  for (auto& [id, group] : groups_) {
    GroupState& state = group.state;
    Evidence& evidence = evidence_[id];
    if (evidence.gaps != gaps_) state.loss.is_suspected = true;
    for (StoredConfiguration& seen : evidence.configurations) {
      const auto is_before = [&seen](const StoredConfiguration& each) { return each.at.index < seen.at.index; };
      const auto at = std::partition_point(state.configurations.begin(), state.configurations.end(), is_before);
      const bool is_listed = at != state.configurations.end() && at->at == seen.at;
      if (!is_listed && state.has_entry(seen.at)) state.configurations.insert(at, std::move(seen));
    }
  }
  return std::move(groups_);
}

}  // namespace libraft::shared
