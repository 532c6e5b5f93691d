// LogState: what the log contains after the records so far. Recovery and writes change it in the same way.
#pragma once

#include <libraft/types.hpp>

#include <algorithm>
#include <vector>

#include "storage/configurations_in_log.hpp"
#include "storage/entry_marks.hpp"
#include "storage/segment/fields.hpp"
#include "storage/segment/superblock.hpp"

namespace libraft::storage::wal {

struct Segment {
  std::uint64_t number = 0;
  std::uint64_t end = 0;  ///< the position after its last record
  LogIndex last_entry;    ///< the highest index of an entry in it, even if the entry was truncated
};

/// Returns nullopt for invalid data. The record has the term, and its data are the vote or empty.
[[nodiscard]] inline std::optional<HardState> hard_state_in(const Record& record) {
  if (record.data.empty()) return HardState{record.id.term, std::nullopt};
  if (record.data.size() != 8) return std::nullopt;
  return HardState{record.id.term, NodeId{FixedReader(record.data).number()}};
}

/// Invariant: `term_runs` has the last entry of each term after `head.start`, and ends with `head.last` unless the log
/// is empty.
struct LogState {
  SegmentHead head;  ///< what a segment that begins now would start with
  std::vector<LogId> term_runs;
  EntryMarks marks;
  ConfigurationsInLog configurations;

  void append(const LogId& entry, const Place& place) {
    if (term_runs.empty() || term_runs.back().term != entry.term) term_runs.emplace_back();
    term_runs.back() = entry;
    head.last = entry;
    marks.add({entry.index, place.segment, place.offset});
  }

  void truncate(LogIndex from) {
    const auto begins_at_or_after = [&](std::size_t run) {
      return next(run == 0 ? head.start.index : term_runs[run - 1].index) >= from;
    };
    while (!term_runs.empty() && begins_at_or_after(term_runs.size() - 1)) term_runs.pop_back();
    if (!term_runs.empty() && term_runs.back().index >= from) term_runs.back().index = previous(from);
    head.last = term_runs.empty() ? head.start : term_runs.back();
    marks.truncate(from);
    configurations.truncate(from);
  }

  void start_after(const LogId& start) {
    head.start = start;
    configurations.start_after(start.index);
    const auto is_after = [&start](const LogId& run) { return run.index > start.index; };
    term_runs.erase(term_runs.begin(), std::find_if(term_runs.begin(), term_runs.end(), is_after));
    if (term_runs.empty()) {
      head.last = start;
      marks.clear();
    } else {
      marks.forget_before(next(start.index));
    }
  }

  /// The log ends at `end`, behind a record with `checksum`.
  [[nodiscard]] Superblock manifest(const Place& end, std::uint64_t checksum, const SideState& side) const {
    const auto places = marks.between(next(head.start.index), next(head.start.index));
    const Place begin = places.empty() ? end : Place{places.front().file, places.front().offset};
    return {head, term_runs, configurations.all(), begin, end, checksum, side};
  }
};

}  // namespace libraft::storage::wal
