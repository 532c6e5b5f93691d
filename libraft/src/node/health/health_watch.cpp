#include "node/health/health_watch.hpp"

#include "core/queries.hpp"
#include "node/request.hpp"

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

constexpr int kSnapshotRetryTimeouts = 30;

Duration busy_for(TimePoint since, TimePoint now) {
  return since < now ? now - since : Duration{};
}

}  // namespace

HealthWatch::HealthWatch(const NodeOptions& options, Reporter& reporter)
    : options_(options), reporter_(reporter), space_(kSnapshotRetryTimeouts * options.core.election_timeout) {}

void HealthWatch::on_options_changed() {
  space_.set_retry_pause(kSnapshotRetryTimeouts * options_.core.election_timeout);
}

/// A node reports a stall after half of its bound. So if one command is slow on all nodes, the leader knows that before
/// it would hand over.
bool HealthWatch::update(const Activity& lanes, TimePoint now) {
  const bool is_log_full = options_.no_space_max == Duration::max() && (lanes.is_disk_full || space_.is_exhausted());
  const bool is_full = is_log_full || lanes.is_restore_without_space;
  full_since_ = is_full ? std::optional(full_since_.value_or(now)) : std::nullopt;
  const Duration disk = busy_for(std::min(lanes.write, lanes.read), now);
  const Duration machine = busy_for(lanes.apply, now);
  Health health;
  health.trailing_bytes_max = space_.trailing_bytes_max();
  health.is_stopping = is_stopping_;
  if (disk >= options_.disk_stall_max / 2 && disk > Duration{}) {
    health.impairment = Impairment::stalled_disk;
    health.is_lasting = disk >= options_.disk_stall_max || machine >= options_.apply_stall_max;
  } else if (full_since_ && machine < options_.apply_stall_max) {
    health.impairment = Impairment::no_space;
    health.is_lasting = now - *full_since_ >= space_wait_max(options_);
  } else if (machine >= options_.apply_stall_max / 2 && machine > Duration{}) {
    health.impairment = Impairment::stalled_state_machine;
    health.is_lasting = machine >= options_.apply_stall_max;
  }
  if (health == health_) return false;
  if (health.trailing_bytes_max && !health_.trailing_bytes_max) reporter_.marks().hit(Mark::space_short);
  health_ = health;
  const bool waits = lanes.is_restore_waiting && health.impairment == Impairment::stalled_state_machine;
  if (!std::exchange(waits_for_restore_, waits) && waits) {
    reporter_.log(LogLevel::warning,
                  "a snapshot waits to be restored, because other groups use all of restores_max. The node resumes by "
                  "itself");
  }
  return true;
}

Impairment HealthWatch::reported() const {
  return health_.impairment == Impairment::no_space && !health_.is_lasting ? Impairment::none : health_.impairment;
}

SpaceUsage usage_of(const Core& core) {
  const CoreStatus status = core.status();
  const core::SnapshotStatus snapshots = core::snapshot_status(core);
  SpaceUsage usage;
  if (snapshots.newest) {
    usage.snapshot_index = snapshots.newest->last.index;
    usage.snapshot = snapshots.newest->size;
  }
  usage.covered_log = core::log_bytes(core, status.log_start.index, usage.snapshot_index);
  usage.new_log = core::log_bytes(core, usage.snapshot_index, status.log_last.index);
  usage.incoming = snapshots.incoming_bytes;
  usage.is_saving = snapshots.is_saving;
  if (snapshots.is_declined) {
    usage.covered_log += usage.snapshot + usage.new_log;
    usage.snapshot = usage.new_log = 0;
  }
  return usage;
}

}  // namespace libraft::node
