#include "storage/shared/group_index.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "storage/configurations_in_log.hpp"

namespace libraft::storage::shared {
namespace {

std::vector<Extent>::iterator extent_at(Group& group, LogIndex index) {
  return group.extents.begin() + static_cast<std::ptrdiff_t>(extent_from(group, index));
}

/// A group that becomes idle must not keep the memory of its busiest time.
void release_memory(std::vector<Extent>& extents) {
  constexpr std::size_t kExtentsKept = 16;
  if (extents.capacity() > 4 * extents.size() + kExtentsKept) std::vector<Extent>(extents).swap(extents);
}

}  // namespace

std::string_view GroupIndex::apply(RecordType type, const Owner& owner, std::string_view data, std::string* hints) {
  RecordFacts facts{type, owner, data.size(), data};
  if (facts.has_change()) {
    if (!decode_change(data, change_)) return kInvalidRecord;
    if (!change_.entries.empty()) facts.first = change_.entries.front().id.index;
    facts.count = change_.entries.size();
  }
  if (hints != nullptr) add_hint(facts, change_, *hints);
  return apply_decoded(facts);
}

std::string_view GroupIndex::apply_hint(std::string_view& hints, Owner& owner) {
  RecordFacts facts;
  if (!take_hint(hints, facts, change_)) return kInvalidRecord;
  owner = facts.owner;
  return apply_decoded(facts);
}

std::string_view GroupIndex::apply_decoded(const RecordFacts& facts) {
  const RecordType type = facts.type;
  const Owner& owner = facts.owner;
  SegmentUse& segment = segments_.back();
  const std::uint64_t bytes = record_bytes(facts.data_bytes);
  const Extent record{facts.first, segment.number, static_cast<std::uint32_t>(segment.end),
                      static_cast<std::uint32_t>(bytes), static_cast<std::uint32_t>(facts.count)};
  segment.end += bytes;
  if (segment.end > UINT32_MAX) return "the file is too long";
  if (type == kPaddingRecord) return {};

  const auto [found, is_new] = groups_.try_emplace(owner.group);
  Group& group = found->second;
  if (is_new) group.generation = owner.generation;
  // Segments are deleted oldest first, so no record outlives the tombstone of its generation.
  if (group.generation != owner.generation) return "the record belongs to another generation of its group";

  if (type == kRemovalRecord) {
    release_state(group);
    erase(group, group.extents.begin(), group.extents.end());
    groups_.erase(found);
    return {};
  }
  if (type == kStateRecord) {
    if (!decode_state(facts.state, group.state)) return kInvalidRecord;
    release_state(group);
    group.state_segment = segment.number;
    group.state_bytes = bytes;
    segment.live += bytes;
    trim(group);
    return {};
  }
  if (type == kCopyRecord) return apply_copy(group, record);
  const std::string_view problem = apply_change(group, record);
  if (group.state.last() >= group.state.loss.last) group.state.loss.last = {};
  return problem;
}

std::string_view GroupIndex::apply_change(Group& group, const Extent& record) {
  // Without a state record, only the extents count. A later state record replaces the rest.
  const bool is_known = group.state_segment != 0;
  GroupState& state = group.state;
  if (change_.hard_state) state.hard_state = *change_.hard_state;
  if (const auto from = change_.truncate_from) {
    if (is_known && (*from <= state.start.index || *from > next(state.last().index))) {
      return "a truncation is outside of the log of its group";
    }
    drop_from(group, *from);
    state.truncate(*from);
  }
  if (change_.new_start) {
    drop_before(group, next(change_.new_start->index));
    state.start_after(*change_.new_start);
  }
  if (record.count == 0) return {};

  const bool continues = is_known ? record.first == next(state.last().index)
                                  : group.extents.empty() || record.first >= group.extents.back().end();
  if (!continues) return "the entries do not continue the log of their group";
  for (const EntryView& entry : change_.entries) state.append(entry);
  state.loss.is_suspected = false;
  group.extents.push_back(record);
  live(record.segment) += record.bytes;
  return {};
}

/// A copy replaces the extents of its entries, or fills the gap that their deleted segment has left.
std::string_view GroupIndex::apply_copy(Group& group, const Extent& record) {
  if (record.count == 0) return kInvalidRecord;
  split(group, record.first);
  split(group, record.end());
  auto from = extent_at(group, record.first);
  const auto to = extent_at(group, record.end());
  live(record.segment) += record.bytes;
  if (from == to) {
    group.extents.insert(from, record);
    return {};
  }
  live(from->segment) -= from->bytes;
  *from = record;
  erase(group, ++from, to);
  release_memory(group.extents);
  return {};
}

void GroupIndex::split(Group& group, LogIndex at) {
  const auto front = extent_at(group, at);
  if (front == group.extents.end() || front->first >= at) return;
  Extent back = *front;
  front->count = static_cast<std::uint32_t>(at.value - front->first.value);
  back.first = at;
  back.count -= front->count;
  live(back.segment) += back.bytes;
  group.extents.insert(front + 1, back);
}

void GroupIndex::drop_before(Group& group, LogIndex first) {
  split(group, first);
  erase(group, group.extents.begin(), extent_at(group, first));
  release_memory(group.extents);
}

void GroupIndex::drop_from(Group& group, LogIndex from) {
  split(group, from);
  erase(group, extent_at(group, from), group.extents.end());
}

void GroupIndex::trim(Group& group) {
  drop_before(group, next(group.state.start.index));
  drop_from(group, next(group.state.last().index));
}

void GroupIndex::trim_all() {
  for (auto& [id, group] : groups_) trim(group);
}

void GroupIndex::release_state(const Group& group) {
  if (group.state_segment != 0) live(group.state_segment) -= group.state_bytes;
}

void GroupIndex::erase(Group& group, std::vector<Extent>::iterator from, std::vector<Extent>::iterator to) {
  for (auto extent = from; extent != to; ++extent) live(extent->segment) -= extent->bytes;
  group.extents.erase(from, to);
}

void GroupIndex::suspect_all() {
  for (auto& [id, group] : groups_) group.state.loss.is_suspected = true;
}

// --- After damage --------------------------------------------------------------------------------------------------

void GroupIndex::restore(const Owner& owner, GroupState state) {
  groups_[owner.group] = {owner.generation, segments_.back().number, kHeaderBytes, std::move(state), {}};
  segments_.back().live += kHeaderBytes;
}

void GroupIndex::locate(const Place& place, const Record& record) {
  const Owner owner = owner_of(record);
  const auto found = groups_.find(owner.group);
  if (found == groups_.end() || found->second.generation != owner.generation) return;
  if (place.offset + record.bytes > UINT32_MAX || !decode_change(record.data, change_)) return;
  Group& group = found->second;
  // A node that leaves a second cluster gets other entries with the same ids.
  if (change_.truncate_from) drop_from(group, *change_.truncate_from);
  const auto is_in_log = [&group](const EntryView& entry) { return group.state.has_entry(entry.id); };
  const auto from = std::find_if(change_.entries.begin(), change_.entries.end(), is_in_log);
  const auto to = std::find_if_not(from, change_.entries.end(), is_in_log);
  if (from == to) return;
  static_cast<void>(
      apply_copy(group, {from->id.index, place.segment, static_cast<std::uint32_t>(place.offset),
                         static_cast<std::uint32_t>(record.bytes), static_cast<std::uint32_t>(to - from)}));
}

std::vector<Owner> GroupIndex::fill_holes() {
  std::vector<Owner> damaged;
  SegmentUse& segment = segments_.back();
  for (auto& [id, group] : groups_) {
    std::vector<Extent> extents;
    LogIndex expected = next(group.state.start.index);
    const auto fill_up_to = [&](LogIndex end) {
      while (expected < end) {
        const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(end.value - expected.value, UINT32_MAX));
        expected = extents.emplace_back(Extent{expected, segment.number, 0, kHeaderBytes, count}).end();
        segment.live += kHeaderBytes;
      }
    };
    for (const Extent& extent : group.extents) {
      fill_up_to(extent.first);
      expected = extents.emplace_back(extent).end();
    }
    fill_up_to(next(group.state.last().index));
    if (extents.size() != group.extents.size()) damaged.push_back({id, group.generation});
    group.extents = std::move(extents);
  }
  return damaged;
}

std::string describe_lost(GroupId group, const Extent& extent) {
  return fmt::format("entry {} of group {} was in a part of the log that is damaged or missing", extent.first.value,
                     group.value);
}

// --- Finding -------------------------------------------------------------------------------------------------------

const Group* GroupIndex::find(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : &found->second;
}

std::size_t extent_from(const Group& group, LogIndex index) {
  const auto is_before = [index](const Extent& extent) { return extent.end() <= index; };
  const auto found = std::partition_point(group.extents.begin(), group.extents.end(), is_before);
  return static_cast<std::size_t>(found - group.extents.begin());
}

std::uint64_t entry_bytes(const Group& group) {
  std::uint64_t bytes = 0;
  for (const Extent& extent : group.extents) bytes += extent.bytes;
  return bytes;
}

Expected<RecoveredState> recovered_state(GroupId id, const Group& group, const std::optional<SnapshotMeta>& snapshot) {
  const GroupState& state = group.state;
  auto genesis = decode_configuration(Bytes(state.genesis));
  std::error_code error = genesis.error();
  ConfigurationsInLog configurations;
  for (const StoredConfiguration& each : state.configurations) {
    if (!error) error = configurations.add(each.at, Bytes(each.encoded));
  }
  if (error) return failed_in(fmt::format("a configuration of group {} cannot be read", id.value), error);
  RecoveredState found;
  found.identity = state.identity;
  found.hard_state = state.hard_state;
  found.start = state.start;
  found.last = state.last();
  found.term_runs = state.term_runs;
  found.log_bytes = entry_bytes(group);
  found.configurations = snapshot ? configurations.after(snapshot->configuration, snapshot->last.index)
                                  : configurations.after({{}, *std::move(genesis)}, {});
  found.snapshot = snapshot;
  found.loss = state.loss;
  found.memo = state.memo;
  return found;
}

}  // namespace libraft::storage::shared
