#include "node/space/space_watch.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// Twice the default of CoreOptions::in_flight_bytes_max, which a follower takes before its leader reacts.
constexpr std::int64_t kSlackBytes = std::int64_t{32} << 20;

/// No volume has more, and sums of such numbers do not overflow.
std::int64_t amount(std::uint64_t bytes) {
  return static_cast<std::int64_t>(std::min(bytes, std::uint64_t{1} << 59));
}

}  // namespace

bool SpaceWatch::on_measured(std::uint64_t free_bytes, const SpaceUsage& usage, TimePoint now) {
  measure(free_bytes, usage);
  return wants_snapshot(usage, now);
}

void SpaceWatch::measure(std::uint64_t free_bytes, const SpaceUsage& usage) {
  const std::int64_t free = free_ = amount(free_bytes) + amount(usage.incoming) - amount(usage.unwritten);
  const std::int64_t next_snapshot = amount(usage.snapshot) + amount(usage.new_log);
  if (usage.is_saving && space_) {
    // The reserve is in use. But another program may fill the volume too.
    room_ = std::min(room_, free - slack_ / 2);
    space_->free_bytes = free_bytes;
  } else {
    // The slack grows with the state, because it also bounds how often a snapshot is written.
    const std::int64_t volume = free + next_snapshot + amount(usage.covered_log) + amount(usage.other_snapshots);
    const std::int64_t state = amount(usage.snapshot) + amount(usage.other_snapshots);
    const std::int64_t wanted = std::max(kSlackBytes, state / 16);
    // A node works on with less. But it reports what it wants, because another program may have made the volume small.
    slack_ = std::min(wanted, std::max<std::int64_t>(volume / 8, 0));
    room_ = free - next_snapshot - slack_;
    space_ = DiskSpace{free_bytes, static_cast<std::uint64_t>(next_snapshot + wanted),
                       usage.snapshot + usage.other_snapshots + usage.covered_log + usage.new_log,
                       free + amount(usage.new_log) < 2 * (amount(usage.snapshot) + wanted)};
  }
  space_->lacks_inodes = usage.lacks_inodes;
  measure_at_ = room_ > slack_ ? std::max(room_ / 2, slack_ - 1) : room_ - slack_ / 4;
}

bool SpaceWatch::wants_snapshot(const SpaceUsage& usage, TimePoint now) {
  if (!is_snapshot_due(free_, usage, now)) return false;
  attempt_ = Attempt{usage.snapshot_index, free_, now};
  return true;
}

void SpaceWatch::follow(const SpaceWatch& volume, std::size_t groups) {
  space_ = volume.space_;
  free_ = volume.free_;
  slack_ = volume.slack_;
  room_ = volume.room_;
  groups_ = amount(groups);
}

bool SpaceWatch::is_snapshot_due(std::int64_t free, const SpaceUsage& usage, TimePoint now) const {
  const auto trailing = trailing_bytes_max();
  if (!trailing || usage.is_saving) return false;
  if (usage.covered_log > *trailing) return false;  // the core removes these entries first, which may be enough
  if (usage.new_log == 0 || amount(usage.new_log) < slack_ / (room_ > 0 ? 4 : 16) / groups_) return false;
  const bool is_repeated = attempt_ && attempt_->snapshot_index == usage.snapshot_index;
  return !is_repeated || now - attempt_->at >= retry_pause_ || free - attempt_->free > slack_ / 4;
}

bool SpaceWatch::on_appended(std::uint64_t bytes) {
  if (!space_) return false;
  room_ -= 2 * amount(bytes);
  if (!measure_at_ || room_ > *measure_at_) return false;
  measure_at_.reset();
  return true;
}

std::optional<std::uint64_t> SpaceWatch::trailing_bytes_max() const {
  if (!space_ || room_ >= slack_) return std::nullopt;
  return static_cast<std::uint64_t>(slack_ / 4 / groups_);
}

}  // namespace libraft::node
