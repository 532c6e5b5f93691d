// GroupSet: a durable set of ids of groups.
#pragma once

#include "host/data/folders.hpp"
#include "host/failures.hpp"

#include <algorithm>
#include <atomic>
#include <charconv>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace libraft::hosting {

/// Keeps an empty file for each group, with the id as its name, and answers from memory. After an error, it contains
/// each group that the disk may have. Thread-safe after open().
class GroupSet {
 public:
  explicit GroupSet(std::string folder) : folder_(std::move(folder)) {}

  [[nodiscard]] Expected<> open(FileSystem& files) {
    files_ = &files;
    const Result<std::vector<std::string>> names = names_in(files, folder_);
    if (!names) return failure_of(names.error(), folder_);
    for (const std::string& name : *names) {
      GroupId group;
      if (std::from_chars(name.data(), name.data() + name.size(), group.value).ec == std::errc()) groups_.insert(group);
    }
    size_ = groups_.size();
    return {};
  }

  [[nodiscard]] const std::string& folder() const { return folder_; }
  [[nodiscard]] bool is_empty() const { return size_ == 0; }
  [[nodiscard]] bool contains(GroupId group) const {
    if (is_empty()) return false;
    const std::lock_guard lock(mutex_);
    return groups_.contains(group);
  }
  /// Asks the disk, on which an operator may have deleted the file.
  [[nodiscard]] Result<bool> has_file(GroupId group) const { return files_->exists(path_of(group)); }
  [[nodiscard]] std::vector<GroupId> all() const {
    const std::lock_guard lock(mutex_);
    return {groups_.begin(), groups_.end()};
  }

  /// An empty file consists of its name, so the sync of the folder is enough.
  [[nodiscard]] Expected<> add(std::span<const GroupId> groups) {
    if (groups.empty()) return {};
    std::unique_lock lock(mutex_);
    groups_.insert(groups.begin(), groups.end());
    size_ = groups_.size();
    lock.unlock();
    std::error_code error = files_->create_directories(folder_);
    for (const GroupId group : groups) {
      if (!error) error = files_->open(path_of(group), OpenMode::create_or_truncate).error();
    }
    return sync_unless(error);
  }
  [[nodiscard]] Expected<> erase(std::span<const GroupId> groups) {
    if (std::ranges::none_of(groups, [this](GroupId group) { return contains(group); })) return {};
    std::error_code error = files_->create_directories(folder_);
    for (const GroupId group : groups) {
      if (!error && contains(group)) error = files_->remove(path_of(group));
    }
    if (auto done = sync_unless(error); !done) return done;
    const std::lock_guard lock(mutex_);
    for (const GroupId group : groups) groups_.erase(group);
    size_ = groups_.size();
    return {};
  }

 private:
  [[nodiscard]] std::string path_of(GroupId group) const { return folder_ + "/" + std::to_string(group.value); }
  [[nodiscard]] Expected<> sync_unless(std::error_code error) const {
    if (!error) error = files_->sync_directory(folder_);
    return error ? failure_of(error, "the host could not write to " + folder_) : Expected<>();
  }

  const std::string folder_;
  FileSystem* files_ = nullptr;
  mutable std::mutex mutex_;
  std::set<GroupId> groups_;           // by mutex_
  std::atomic<std::size_t> size_ = 0;  // spares each request the lock
};

}  // namespace libraft::hosting
