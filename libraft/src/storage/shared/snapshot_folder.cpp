#include "storage/shared/snapshot_folder.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include "storage/segment/snapshots.hpp"

namespace libraft::shared {
namespace {

/// Removes a number and a dot from the beginning of `name`.
bool take_field(std::string_view& name, std::uint64_t& number) {
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  name.remove_prefix(static_cast<std::size_t>(end - name.data()));
  if (error != std::errc{} || !name.starts_with('.')) return false;
  name.remove_prefix(1);
  return true;
}

}  // namespace

Fault SnapshotFolder::survey(Replayed& log) {
  const auto names = files_->list(path_);
  if (names.error() == std::errc::no_such_file_or_directory) return {};
  if (!names) return {names.error(), path_ + ": " + names.error().message()};
  const std::lock_guard lock(mutex_);
  for (const std::string& whole : *names) {
    std::string_view name = whole;
    Owner owner;
    if (!take_field(name, owner.group.value) || !take_field(name, owner.generation)) continue;
    const bool is_snapshot = name == wal::kSnapshotName;
    const bool is_part = name.ends_with(wal::kPartSuffix);
    if (!name.starts_with(wal::kSnapshotName) || !(is_snapshot || is_part || name.ends_with(wal::kTemporarySuffix))) {
      continue;
    }
    if (log.is_salvaged) log.next_generation = std::max(log.next_generation, owner.generation + 1);
    if (owner.generation >= log.next_generation) {
      return {errc::corrupt_data,
              fmt::format("{}/{}: the log has never had this group, so log files are missing or old", path_, whole)};
    }
    const Group* const group = log.index.find(owner.group);
    const bool is_alive = group != nullptr && group->generation == owner.generation;
    if (is_alive && is_snapshot) {
      groups_[owner].version = ++numbers_;
    } else if (is_alive && is_part && groups_[owner].part.empty()) {
      groups_[owner].part = name;
    } else {
      leftovers_.push_back(whole);
    }
  }
  return {};
}

Fault SnapshotFolder::resume() {
  std::error_code error = files_->create_directories(path_);
  for (const std::string& name : std::exchange(leftovers_, {})) {
    if (!error) error = files_->remove(path_ + "/" + name);
  }
  // The last process may have ended between a rename and its sync.
  if (!error) error = files_->sync_directory(path_);
  return error ? Fault{error, path_ + ": " + error.message()} : Fault{};
}

SnapshotFolder::Files SnapshotFolder::files_of(const Owner& owner) const {
  const std::lock_guard lock(mutex_);
  const auto found = groups_.find(owner);
  return found == groups_.end() ? Files{} : found->second;
}

std::optional<Owner> SnapshotFolder::next_with_snapshot(const Owner& owner) const {
  const std::lock_guard lock(mutex_);
  for (auto found = groups_.upper_bound(owner); found != groups_.end(); ++found) {
    if (found->second.version != 0) return found->first;
  }
  return std::nullopt;
}

void SnapshotFolder::note_snapshot(const Owner& owner) {
  const std::lock_guard lock(mutex_);
  groups_[owner].version = ++numbers_;
}

void SnapshotFolder::forget_snapshot(const Owner& owner) {
  const std::lock_guard lock(mutex_);
  groups_[owner].version = 0;
}

void SnapshotFolder::note_part(const Owner& owner, std::string name) {
  const std::lock_guard lock(mutex_);
  groups_[owner].part = std::move(name);
}

void SnapshotFolder::remove(const Owner& owner) {
  std::unique_lock lock(mutex_);
  const auto removed = groups_.extract(owner);
  lock.unlock();
  if (removed.empty()) return;
  static_cast<void>(files_->remove(snapshot_path(owner)));
  if (!removed.mapped().part.empty()) static_cast<void>(files_->remove(prefix(owner) + "." + removed.mapped().part));
}

std::uint64_t SnapshotFolder::take_number() {
  const std::lock_guard lock(mutex_);
  return ++numbers_;
}

std::string SnapshotFolder::prefix(const Owner& owner) const {
  return fmt::format("{}/{}.{}", path_, owner.group.value, owner.generation);
}

std::string SnapshotFolder::snapshot_path(const Owner& owner) const {
  return fmt::format("{}.{}", prefix(owner), wal::kSnapshotName);
}

}  // namespace libraft::shared
