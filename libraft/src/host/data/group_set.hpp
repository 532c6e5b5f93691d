// GroupSet: a durable set of ids of groups.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/types.hpp>

#include <charconv>
#include <span>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::hosting {

/// Keeps an empty file for each group, with the id as its name. Thread-safe.
class GroupSet {
 public:
  GroupSet(FileSystem& files, std::string folder) : files_(files), folder_(std::move(folder)) {}

  [[nodiscard]] const std::string& folder() const { return folder_; }
  [[nodiscard]] Result<bool> contains(GroupId group) const { return files_.exists(path_of(group)); }
  [[nodiscard]] Result<std::vector<GroupId>> all() const {
    const Result<std::vector<std::string>> names = files_.list(folder_);
    std::vector<GroupId> groups;
    if (!names) return names.error() == std::errc::no_such_file_or_directory ? Result(groups) : names.error();
    for (const std::string& name : *names) {
      GroupId group;
      if (std::from_chars(name.data(), name.data() + name.size(), group.value).ec == std::errc())
        groups.push_back(group);
    }
    return groups;
  }

  /// An empty file consists of its name, so the sync of the folder is enough.
  [[nodiscard]] std::error_code add(std::span<const GroupId> groups) const {
    if (groups.empty()) return {};
    if (const auto error = files_.create_directories(folder_)) return error;
    for (const GroupId group : groups) {
      if (const auto file = files_.open(path_of(group), OpenMode::create_or_truncate); !file) return file.error();
    }
    return files_.sync_directory(folder_);
  }
  [[nodiscard]] std::error_code erase(std::span<const GroupId> groups) const {
    if (groups.empty()) return {};
    const Result<bool> exists = files_.exists(folder_);
    if (!exists || !*exists) return exists.error();
    for (const GroupId group : groups) {
      if (const auto error = files_.remove(path_of(group))) return error;
    }
    return files_.sync_directory(folder_);
  }

 private:
  [[nodiscard]] std::string path_of(GroupId group) const { return folder_ + "/" + std::to_string(group.value); }

  FileSystem& files_;
  const std::string folder_;
};

}  // namespace libraft::hosting
