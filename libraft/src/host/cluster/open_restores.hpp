// OpenRestores: tells the repeat of a restore from a second one, which must not claim that it has brought data back.
#pragma once

#include <libraft/types.hpp>

#include <cstdint>
#include <map>
#include <mutex>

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

 private:
  mutable std::mutex mutex_;
  std::map<GroupId, std::uint64_t> sources_;  // by mutex_
};

}  // namespace libraft::hosting
