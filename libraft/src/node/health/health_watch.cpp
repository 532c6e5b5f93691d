#include "node/health/health_watch.hpp"

#include "core/queries.hpp"
#include "node/request.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::node {
namespace {

constexpr int kSnapshotRetryTimeouts = 30;

Duration busy_for(TimePoint since, TimePoint now) {
  return since < now ? now - since : Duration{};
}

double in_seconds(Duration duration) {
  return std::chrono::duration<double>(duration).count();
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
  const Impairment was_reported = reported();
  is_restore_waiting_ = lanes.is_restore_waiting;
  report(std::exchange(health_, health), was_reported);
  return true;
}

Impairment HealthWatch::reported() const {
  return health_.impairment == Impairment::no_space && !health_.is_lasting ? Impairment::none : health_.impairment;
}

void HealthWatch::report(const Health& before, Impairment was_reported) {
  if (health_.trailing_bytes_max && !before.trailing_bytes_max) reporter_.marks().hit(Mark::space_short);
  if (reported() == was_reported) return;
  switch (reported()) {
    case Impairment::stalled_disk:
      return reporter_.log(LogLevel::warning, "a call of the storage has not returned for {} s. Check the disk",
                           in_seconds(options_.disk_stall_max / 2));
    case Impairment::stalled_state_machine:
      if (is_restore_waiting_) {
        return reporter_.log(LogLevel::warning,
                             "a snapshot has waited for {} s to be restored, because other groups use all of "
                             "restores_max. The node resumes by itself",
                             in_seconds(options_.apply_stall_max / 2));
      }
      return reporter_.log(LogLevel::warning,
                           "a call of the state machine has not returned for {} s. If it needs this long, raise "
                           "apply_stall_max. If it hangs, restart the node",
                           in_seconds(options_.apply_stall_max / 2));
    case Impairment::no_space:
      if (const auto& space = space_.space(); space_.is_exhausted()) {
        return reporter_.log(
            LogLevel::error,
            "the volume has no room for more commands: {} bytes are free, and the node needs a "
            "reserve of {}. Enlarge the volume or remove other files from it. The node resumes by itself",
            space->free_bytes, space->reserve_bytes);
      }
      return;  // the write or the restore that found no space is logged
    case Impairment::none:
    case Impairment::stalled_replication:
      return reporter_.log(LogLevel::info, "this node is no longer impaired ({})", to_string(was_reported));
  }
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
