#include "host/group_table.hpp"

#include "host/host_summary.hpp"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

namespace libraft::hosting {
namespace {

/// After this time, the next group gets its turn, so that a stuck state machine does not keep the log from shrinking.
constexpr std::chrono::seconds kSnapshotTurn{5};

}  // namespace

task::Task<Result<GroupTable::Claim>> GroupTable::claim(std::vector<GroupId> groups) {
  std::sort(groups.begin(), groups.end());
  groups.erase(std::unique(groups.begin(), groups.end()), groups.end());
  const auto is_claimed = [this](GroupId group) { return claimed_.contains(group); };
  bool is_taken = false;
  co_await released_.until([&] {
    const std::lock_guard lock(mutex_);
    is_taken = !is_closed_ && std::ranges::none_of(groups, is_claimed);
    if (is_taken) claimed_.insert(groups.begin(), groups.end());
    return is_taken || is_closed_;
  });
  if (!is_taken) co_return errc::stopped;
  co_return Claim(*this, std::move(groups));
}

bool GroupTable::reserve(std::span<const GroupId> groups) {
  const std::lock_guard lock(mutex_);
  std::vector<GroupId> missing;
  std::copy_if(groups.begin(), groups.end(), std::back_inserter(missing),
               [this](GroupId group) { return !replicas_.contains(group); });
  if (replicas_.size() + reserved_.size() + missing.size() > budget_.groups_max) return false;
  reserved_.insert(missing.begin(), missing.end());
  return true;
}

void GroupTable::release(std::span<const GroupId> groups) {
  const std::lock_guard lock(mutex_);
  for (const GroupId group : groups) {
    claimed_.erase(group);
    reserved_.erase(group);
  }
  released_.notify();
}

task::Task<task::Done> GroupTable::close() {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  released_.notify();
  return released_.until([this] {
    const std::lock_guard later(mutex_);
    return claimed_.empty();
  });
}

void GroupTable::add(Replica replica) {
  const GroupId group = replica.group;
  const std::lock_guard lock(mutex_);
  reserved_.erase(group);
  replicas_.emplace(group, std::move(replica));
  add_change(group);
}

void GroupTable::erase(const Replica& replica) {
  const std::lock_guard lock(mutex_);
  if (replicas_.erase(replica.group) == 0) return;
  add_change(replica.group);
  if (claimed_.contains(replica.group)) reserved_.insert(replica.group);  // a restart must find its room again
  add_metrics(replica.node->metrics(), erased_);
  erased_.requests_waiting = 0;
  erased_.sessions = 0;
  erased_.session_filter_fill_ppm = 0;
}

Replica GroupTable::find(GroupId group) const {
  const std::lock_guard lock(mutex_);
  const auto found = replicas_.find(group);
  return found == replicas_.end() ? Replica{group} : found->second;
}

GroupTable::Contents GroupTable::contents() const {
  const std::lock_guard lock(mutex_);
  Contents contents{{}, erased_};
  contents.replicas.reserve(replicas_.size());
  for (const auto& [group, replica] : replicas_) contents.replicas.push_back(replica);
  return contents;
}

std::vector<GroupId> GroupTable::groups() const {
  const std::lock_guard lock(mutex_);
  std::vector<GroupId> ids;
  ids.reserve(replicas_.size());
  for (const auto& [group, replica] : replicas_) ids.push_back(group);
  return ids;
}

void GroupTable::note_change(GroupId group) {
  const std::lock_guard lock(mutex_);
  add_change(group);
}

void GroupTable::add_change(GroupId group) {
  if (group != GroupId{} && changes_.size() < kChangesMax && std::ranges::count(changes_, group) == 0)
    changes_.push_back(group);
  if (wake_) wake_();
}

void GroupTable::watch(std::function<void()> wake) {
  const std::lock_guard lock(mutex_);
  wake_ = std::move(wake);
}

std::vector<GroupId> GroupTable::take_changes() {
  const std::lock_guard lock(mutex_);
  return std::exchange(changes_, {});
}

void GroupTable::request_snapshot(GroupId group) {
  const std::lock_guard lock(mutex_);
  if (!snapshots_wanted_.insert(group).second) return;
  snapshot_queue_.push_back(group);
  begin_snapshots();
}

/// Call it with the lock. It takes no share of a node, because the thread of the log must never destroy one.
///
/// A group captures its state as soon as it is asked, which costs memory. So only as many are asked as keep the threads
/// busy.
void GroupTable::begin_snapshots() {
  while (!snapshot_queue_.empty() && snapshots_wanted_.size() - snapshot_queue_.size() < 2 * budget_.snapshots_max) {
    const GroupId group = snapshot_queue_.front();
    snapshot_queue_.pop_front();
    const auto found = replicas_.find(group);
    if (found == replicas_.end() || is_closed_) {
      snapshots_wanted_.erase(group);
      continue;
    }
    // The node logs a failure itself, and the log copies the entries that remain.
    const auto on_end = [self = shared_from_this(), group](std::error_code, LogId) {
      const std::lock_guard lock(self->mutex_);
      self->snapshots_wanted_.erase(group);
      self->begin_snapshots();
    };
    found->second.node->snapshot(kSnapshotTurn, detail::make_completion<std::error_code, LogId>(on_end));
  }
}

}  // namespace libraft::hosting
