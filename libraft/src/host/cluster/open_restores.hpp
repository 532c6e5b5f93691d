// OpenRestores: tells the repeat of a restore from a second one, which must not claim that it has brought data back.
#pragma once

#include <libraft/placement.hpp>

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>

namespace libraft::hosting {

/// Has the placement::GroupEntry::source of each group. Thread-safe.
class OpenRestores {
 public:
  void begin(GroupId group, std::uint64_t source) {
    const std::lock_guard lock(mutex_);
    sources_[group] = source;
  }
  void end(GroupId group) {
    const std::lock_guard lock(mutex_);
    sources_.erase(group);
  }
  [[nodiscard]] bool has(GroupId group, std::uint64_t source) const {
    const std::lock_guard lock(mutex_);
    const auto found = sources_.find(group);
    return found != sources_.end() && found->second == source;
  }
  /// See PlacementStatus::restore.
  void show(std::optional<RestoreProgress> progress) {
    const std::lock_guard lock(mutex_);
    progress_ = progress;
  }
  [[nodiscard]] std::optional<RestoreProgress> progress() const {
    const std::lock_guard lock(mutex_);
    return progress_;
  }

 private:
  mutable std::mutex mutex_;
  std::map<GroupId, std::uint64_t> sources_;  // by mutex_
  std::optional<RestoreProgress> progress_;   // by mutex_
};

}  // namespace libraft::hosting
