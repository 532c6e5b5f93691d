// LogState: what the log contains after the records so far. Recovery and writes change it in the same way.
#pragma once

#include <libraft/types.hpp>

#include <algorithm>
#include <vector>

#include "storage/configurations_in_log.hpp"
#include "storage/entry_marks.hpp"
#include "storage/segment/record.hpp"

namespace libraft::wal {

/// Invariant: `term_runs` has the last entry of each term after `head.start`, and ends with `head.last` unless the log
/// is empty.
struct LogState {
  SegmentHead head;  ///< what a segment that begins now would start with
  std::vector<LogId> term_runs;
  storage::EntryMarks marks;
  storage::ConfigurationsInLog configurations;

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
};

}  // namespace libraft::wal
