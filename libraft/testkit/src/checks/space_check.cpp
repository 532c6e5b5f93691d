#include "checks/space_check.hpp"

#include "core/state.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <chrono>

namespace libraft::testkit {
namespace {

/// A longer time between two writes is a pause of the process or a stall of its disk.
constexpr std::chrono::milliseconds kRetryGapMax{1100};

/// Returns true if the entries behind the snapshot take a large part of the space, and nothing holds a compaction up.
/// The space is that of the node's own data, and at least `bytes_min`. The storage has no entries up to `removed`.
bool can_compact(const core::State& state, LogIndex removed, std::uint64_t bytes_min = 0) {
  const core::Snapshots& snapshots = state.snapshots;
  if (!snapshots.newest || snapshots.is_taking || snapshots.incoming || snapshots.is_installing()) return false;
  const LogIndex covered = snapshots.newest->last.index;
  if (state.applying.applied < covered || (snapshots.publishing && !snapshots.publishing->compact_to)) return false;
  const LogIndex start = std::max(state.log.start().index, removed);
  const std::uint64_t used = state.log.sizes().between(start, state.log.last().index) + snapshots.newest->size;
  return state.log.sizes().between(start, covered) > std::max(used, bytes_min) / 8;
}

}  // namespace

bool has_failed_in_pause(const Failure& failure) {
  const std::string& reason = failure.reason;
  const bool is_of_restore = reason.starts_with("the state machine could not restore");
  return reason.ends_with(kHalfRestored) ||
         (is_of_restore && reason.ends_with(make_error_code(errc::no_space).message()));
}

bool has_not_waited_for_space(const Failure& failure) {
  return failure.error == errc::no_space && failure.reason.find("the disk stayed full") == std::string::npos;
}

void SpaceCheck::on_written(NodeId node, const WriteBatch& batch, std::error_code error) {
  const TimePoint now = ledger_.verdicts.now();
  if (!error && batch.new_start) removed_[node] = batch.new_start->index;
  if (error != errc::no_space && !batch.new_start) {
    shortages_.erase(node);
  } else if (error == errc::no_space || shortages_.contains(node)) {
    Shortage& shortage = shortages_.try_emplace(node, Shortage{now}).first->second;
    if (now - shortage.failed_at <= kRetryGapMax) shortage.wasted += now - shortage.failed_at;
    shortage.failed_at = now;
    shortage.has_tried = shortage.has_tried || batch.new_start;
  }
}

void SpaceCheck::on_stepped(NodeId node, const Core& core) {
  const auto shortage = shortages_.find(node);
  if (shortage == shortages_.end() || shortage->second.has_tried || !measuring_.contains(node)) return;
  const core::State& state = core::state_of(core);
  if (!can_compact(state, removed_[node])) shortage->second.wasted = {};
  if (shortage->second.wasted <= 2 * kRetryGapMax + 3 * state.options.election_timeout) return;
  if (!can_compact(state, removed_[node], mean_bytes_[node])) {
    has_excused_ = true;
  } else {
    report("iL15", node, "the node waits for space, but keeps the entries that its snapshot covers");
  }
}

}  // namespace libraft::testkit
