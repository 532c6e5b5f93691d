// ForeignMarks: the replicas that a host has had under a placement that it has left. The new one adopts none of them.
#pragma once

#include "host/data/group_set.hpp"

#include <atomic>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::hosting {

/// A GroupSet that answers from memory. Thread-safe after open().
class ForeignMarks {
 public:
  [[nodiscard]] std::error_code open(FileSystem& files, std::string folder) {
    const Result<std::vector<GroupId>> groups = stored_.emplace(files, std::move(folder)).all();
    if (groups) change([&] { groups_.insert(groups->begin(), groups->end()); });
    return groups.error();
  }
  [[nodiscard]] bool is_empty() const { return is_empty_; }
  [[nodiscard]] bool contains(GroupId group) const {
    if (is_empty_) return false;
    const std::lock_guard lock(mutex_);
    return groups_.contains(group);
  }
  [[nodiscard]] std::vector<GroupId> all() const {
    const std::lock_guard lock(mutex_);
    return {groups_.begin(), groups_.end()};
  }
  [[nodiscard]] std::error_code add(std::span<const GroupId> groups) {
    change([&] { groups_.insert(groups.begin(), groups.end()); });
    return stored_->add(groups);
  }
  [[nodiscard]] std::error_code erase(std::vector<GroupId> groups) {
    std::erase_if(groups, [this](GroupId group) { return !contains(group); });
    const std::error_code error = stored_->erase(groups);
    if (error) return error;
    change([&] {
      for (const GroupId group : groups) groups_.erase(group);
    });
    return {};
  }

 private:
  template <class Change>
  void change(const Change& work) {
    const std::lock_guard lock(mutex_);
    work();
    is_empty_ = groups_.empty();
  }

  std::optional<GroupSet> stored_;
  mutable std::mutex mutex_;
  std::set<GroupId> groups_;  // by mutex_
  std::atomic<bool> is_empty_ = true;
};

}  // namespace libraft::hosting
