#include "node/space/shared_space.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::node {

SharedSpace::Share::Share(SharedSpace& space, GroupId group, const std::function<void()>& wake)
    : space_(space), group_(group), wake_(wake) {
  const std::lock_guard lock(space_.mutex_);
  space_.shares_.push_back(this);
  space_.first_ = space_.shares_.front();
}

/// The node may have failed because the log has. If so, the first of the others fails too, and alerts all.
SharedSpace::Share::~Share() {
  const std::lock_guard lock(space_.mutex_);
  space_.replace(usage_, {});
  space_.shares_.erase(std::find(space_.shares_.begin(), space_.shares_.end(), this));
  space_.first_ = space_.shares_.empty() ? nullptr : space_.shares_.front();
  if (!space_.shares_.empty()) space_.shares_.front()->alert();
}

void SharedSpace::Share::on_measured(std::uint64_t free_bytes, const SpaceUsage& usage, SpaceWatch& own) {
  const std::lock_guard lock(space_.mutex_);
  space_.replace(usage_, usage);
  SpaceUsage all = space_.sum_;
  all.unwritten = usage.unwritten;
  all.lacks_inodes = usage.lacks_inodes;
  all.other_snapshots = std::exchange(all.snapshot, 0);
  auto size = space_.snapshots_.begin();
  for (std::size_t i = 0; i < space_.snapshots_max_ && size != space_.snapshots_.end(); ++i) all.snapshot += *size++;
  all.other_snapshots -= all.snapshot;
  space_.volume_.measure(free_bytes, all);
  space_.announce(false);
  own.follow(space_.volume_, space_.shares_.size());
}

bool SharedSpace::Share::on_appended(std::uint64_t bytes, SpaceWatch& own) {
  const std::lock_guard lock(space_.mutex_);
  usage_.new_log += bytes;
  space_.sum_.new_log += bytes;
  const bool is_due = space_.volume_.on_appended(bytes);
  space_.announce(is_due);
  own.follow(space_.volume_, space_.shares_.size());
  return is_due;
}

void SharedSpace::Share::follow(SpaceWatch& own) const {
  const std::lock_guard lock(space_.mutex_);
  own.follow(space_.volume_, space_.shares_.size());
}

bool SharedSpace::Share::claim_upkeep(TimePoint now, Duration interval) {
  TimePoint due = space_.next_upkeep_;
  return now >= due && space_.next_upkeep_.compare_exchange_strong(due, now + interval);
}

void SharedSpace::Share::alert_all(TimePoint now) {
  const std::lock_guard lock(space_.mutex_);
  if (now < space_.next_alert_) return;
  space_.next_alert_ = now + std::chrono::seconds(1);
  for (Share* const share : space_.shares_) share->alert();
}

std::optional<DiskSpace> SharedSpace::space() {
  const std::lock_guard lock(mutex_);
  return shares_.empty() ? std::nullopt : volume_.space();
}

std::map<GroupId, SpaceUsage> SharedSpace::usages() {
  std::map<GroupId, SpaceUsage> all;
  const std::lock_guard lock(mutex_);
  for (const Share* const share : shares_) all.emplace(share->group_, share->usage_);
  return all;
}

void SharedSpace::replace(SpaceUsage& old, const SpaceUsage& usage) {
  if (usage.snapshot != old.snapshot) {
    if (usage.snapshot != 0) snapshots_.insert(usage.snapshot);  // first, because it may throw
    if (old.snapshot != 0) snapshots_.erase(snapshots_.find(old.snapshot));
  }
  for (const auto part : {&SpaceUsage::snapshot, &SpaceUsage::covered_log, &SpaceUsage::new_log}) {
    sum_.*part += usage.*part - old.*part;
  }
  old = usage;
}

void SharedSpace::announce(bool has_log_grown) {
  const Level level = volume_.is_exhausted()         ? Level::exhausted
                      : volume_.trailing_bytes_max() ? Level::short_of_space
                                                     : Level::ample;
  if (std::exchange(level_, level) == level && (level == Level::ample || !has_log_grown)) return;
  for (const Share* const share : shares_) share->wake_();
}

}  // namespace libraft::node
