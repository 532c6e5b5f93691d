#include "host/log_folders.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <random>
#include <sstream>
#include <utility>

namespace libraft::hosting {
namespace {

constexpr const char* kListName = "more_folders";
constexpr const char* kIdName = "folder_id";
constexpr std::size_t kListBytesMax = 1u << 20;

/// Returns an empty text if the file does not exist.
Result<std::string> text_of(FileSystem& files, const std::string& path) {
  auto text = read_file(files, path, kListBytesMax);
  return text.error() == std::errc::no_such_file_or_directory ? std::string() : text;
}

Failure failure_at(const std::string& path, std::error_code error) {
  return {error, path + ": " + error.message()};
}

}  // namespace

LogFolders::LogFolders(const HostSetup& setup, FileSystem& files, const SharedLogOptions& options)
    : files_(files), accepts_loss_(setup.cluster_exists) {
  folders_.push_back({setup.folder, shared_log(setup.folder + "/log", options)});
  for (const std::string& path : setup.more_folders) folders_.push_back({path, shared_log(path + "/log", options)});
}

// The start.

std::error_code LogFolders::open() {
  const std::lock_guard lock(mutex_);
  const Outcome failure = open_all();
  if (failure) detail_ = failure->reason;
  return failure ? failure->error : std::error_code{};
}

LogFolders::Outcome LogFolders::open_all() {
  List listed;
  if (Outcome failure = read_ids(listed)) return failure;
  for (const auto& [id, path] : listed) {
    if (std::any_of(folders_.begin(), folders_.end(), [&id = id](const Folder& each) { return each.id == id; }))
      continue;
    if (!accepts_loss_) {
      return Failure{errc::invalid_options,
                     fmt::format("the folder that was at {} is missing or empty. Mount it, and list it in "
                                 "`more_folders`. If it is lost, set `cluster_exists`",
                                 path)};
    }
    note(fmt::format("the folder that was at {} counts as lost. Create its groups again", path));
  }
  for (std::size_t number = 0; number < folders_.size(); ++number) {
    if (Outcome failure = open_log(number, listed)) return failure;
  }
  return write_ids(listed);
}

LogFolders::Outcome LogFolders::read_ids(List& listed) {
  const std::string list_path = folders_.front().path + "/" + kListName;
  const auto list = text_of(files_, list_path);
  if (!list) return failure_at(list_path, list.error());
  std::istringstream lines(*list);
  for (std::string id; lines >> id;) std::getline(lines >> std::ws, listed[id]);
  for (Folder& folder : folders_) {
    const std::string id_path = folder.path + "/" + kIdName;
    const auto id = text_of(files_, id_path);
    if (!id) return failure_at(id_path, id.error());
    std::istringstream(*id) >> folder.id;
  }
  if (folders_.front().id.empty()) return {};
  return Failure{errc::invalid_options,
                 folders_.front().path + " is one of the `more_folders` of a host. Keep the first folder in `folder`"};
}

LogFolders::Outcome LogFolders::open_log(std::size_t number, const List& listed) {
  Folder& folder = folders_[number];
  if (const std::error_code error = folder.log->open()) return Failure{error, folder.log->error_detail()};
  note(folder.log->error_detail());
  const std::vector<GroupId> groups = folder.log->groups();
  if (number != 0 && !groups.empty() && !listed.contains(folder.id) && !accepts_loss_) {
    return Failure{errc::invalid_options,
                   fmt::format("{} has groups, but {} does not know that folder. Check that both are mounted and "
                               "belong to this host. If the second one is lost, set `cluster_exists`",
                               folder.path, folders_.front().path)};
  }
  folder.groups = groups.size();
  for (const GroupId group : groups) {
    const std::size_t home = homes_.try_emplace(group, number).first->second;
    if (home == number) continue;
    return Failure{errc::invalid_options,
                   fmt::format("group {} is in both {} and {}. Empty the folder that is outdated", group.value,
                               folders_[home].path, folder.path)};
  }
  return {};
}

/// After a crash between the ids and the list, the folders that the list lacks have no groups.
LogFolders::Outcome LogFolders::write_ids(const List& listed) {
  List wanted;
  for (auto folder = folders_.begin() + 1; folder != folders_.end(); ++folder) {
    if (folder->id.empty()) {
      std::random_device device;
      folder->id = fmt::format("{:016x}", std::uniform_int_distribution<std::uint64_t>()(device));
      if (const auto error = replace_file(files_, folder->path, kIdName, folder->id + "\n")) {
        return failure_at(folder->path, error);
      }
    }
    std::string& path = wanted[folder->id] = folder->path;
    std::replace(path.begin(), path.end(), '\n', ' ');
  }
  if (wanted == listed) return {};
  std::string list;
  for (const auto& [id, path] : wanted) list += fmt::format("{} {}\n", id, path);
  const std::error_code error = replace_file(files_, folders_.front().path, kListName, list);
  return error ? Outcome(failure_at(folders_.front().path, error)) : Outcome();
}

void LogFolders::note(const std::string& sentence) {
  if (!sentence.empty()) detail_ += (detail_.empty() ? "" : "; ") + sentence;
}

// Groups.

std::vector<GroupId> LogFolders::groups() const {
  std::vector<GroupId> all;
  for (const Folder& folder : folders_) {
    const std::vector<GroupId> own = folder.log->groups();
    all.insert(all.end(), own.begin(), own.end());
  }
  std::sort(all.begin(), all.end());
  return all;
}

std::unique_ptr<Storage> LogFolders::storage(GroupId group) {
  const std::lock_guard lock(mutex_);
  const auto emptiest = std::min_element(folders_.begin(), folders_.end(),
                                         [](const Folder& a, const Folder& b) { return a.groups < b.groups; });
  const auto [home, is_new] = homes_.try_emplace(group, static_cast<std::size_t>(emptiest - folders_.begin()));
  if (is_new) ++emptiest->groups;
  return folders_[home->second].log->storage(group);
}

std::error_code LogFolders::remove(GroupId group) {
  std::unique_lock lock(mutex_);
  const auto home = homes_.find(group);
  if (home == homes_.end()) return {};
  Folder& folder = folders_[home->second];
  lock.unlock();  // so that removals share a sync
  const std::error_code error = folder.log->remove(group);
  lock.lock();
  if (error) {
    detail_ = folder.log->error_detail();
  } else if (homes_.erase(group) != 0) {
    --folder.groups;
  }
  return error;
}

std::string LogFolders::error_detail() const {
  const std::lock_guard lock(mutex_);
  return detail_;
}

}  // namespace libraft::hosting
