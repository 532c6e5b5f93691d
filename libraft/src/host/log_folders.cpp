#include "host/log_folders.hpp"

#include "base/host_folder.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <random>
#include <sstream>
#include <utility>

namespace libraft::hosting {
namespace {

constexpr const char* kListName = "more_folders";
constexpr const char* kLostLogName = "/log.damaged";
constexpr const char* kIdName = "folder_id";
/// Precedes an id in the list while its folder may still lack it.
constexpr char kPendingSign = '+';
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
    : files_(files),
      cluster_(setup.cluster),
      self_(setup.id),
      options_(options),
      accepts_loss_(setup.cluster_exists),
      has_peers_(setup.members.size() > 1) {
  const auto add = [&](const std::string& path) {
    folders_.push_back({path, storage::shared::hosted_log(path + "/log", options),
                        std::make_shared<node::SharedSpace>(setup.budget.snapshots_max)});
  };
  add(setup.folder);
  std::for_each(setup.more_folders.begin(), setup.more_folders.end(), add);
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
  // A crash may have come between setting a log aside and making a new one.
  std::size_t unfinished = 0;
  for (const Folder& folder : folders_) {
    const Result<bool> exists = files_.exists(folder.path + kLostLogName);
    if (!exists) return failure_at(folder.path, exists.error());
    if (!*exists) continue;
    has_lost_log_ = true;
    if (!base::is_folder_of_host(files_, folder.path)) ++unfinished;
    note(folder.path + kLostLogName +
         " has a log that could not be opened. Until you delete it, `create` founds no group");
  }
  const std::vector<std::string> doubts = doubts_about(listed);
  for (const std::string& doubt : doubts) {
    if (!accepts_loss_ && doubts.size() > unfinished)
      return Failure{errc::invalid_options, doubt + ". If its data are lost, set `cluster_exists`"};
    note(doubt + ". Its groups count as lost");
  }
  for (std::size_t number = 0; number < folders_.size(); ++number) {
    if (Outcome failure = open_log(number)) return failure;
  }
  return write_ids(listed);
}

/// The ids and the list are written after the logs, so a folder that has one of them must have a log.
std::vector<std::string> LogFolders::doubts_about(const List& listed) const {
  std::vector<std::string> doubts;
  const Folder& first = folders_.front();
  if (!listed.empty() && !base::is_folder_of_host(files_, first.path)) doubts.push_back(first.path + " has no log");
  for (const auto& item : listed) {
    const auto is_it = [&](const Folder& each) {
      return each.id == item.first && base::is_folder_of_host(files_, each.path);
    };
    if (item.first.front() == kPendingSign || std::any_of(folders_.begin(), folders_.end(), is_it)) continue;
    doubts.push_back(fmt::format(
        "the folder that was at {} is missing or empty. Mount it, and list it in `more_folders`", item.second));
  }
  for (const Folder& folder : folders_) {
    if (folder.id.empty() || listed.contains(folder.id) || listed.contains(kPendingSign + folder.id)) continue;
    doubts.push_back(
        fmt::format("{} does not know the folder {}. Check that it is mounted, and that both belong to this host",
                    first.path, folder.path));
  }
  return doubts;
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
    const Folder& same =
        *std::find_if(folders_.begin(), folders_.end(), [&](const Folder& each) { return each.id == folder.id; });
    if (!folder.id.empty() && &same != &folder) {
      return Failure{errc::invalid_options,
                     fmt::format("{} and {} are the same folder, or copies. List only one", same.path, folder.path)};
    }
  }
  if (folders_.front().id.empty()) return {};
  return Failure{errc::invalid_options,
                 folders_.front().path + " is one of the `more_folders` of a host. Keep the first folder in `folder`"};
}

LogFolders::Outcome LogFolders::open_log(std::size_t number) {
  Folder& folder = folders_[number];
  std::error_code error = folder.log->open();
  if (error == errc::corrupt_data && has_peers_) {
    if (Outcome failure = set_aside(folder)) return failure;
    error = folder.log->open();
  }
  if (error) return Failure{error, folder.log->error_detail()};
  note(folder.log->error_detail());
  const std::vector<GroupId> groups = folder.log->groups();
  if (number != 0 && folder.id.empty() && !groups.empty()) {
    return Failure{errc::invalid_options,
                   folder.path + " has the groups of another host, or has lost its file folder_id"};
  }
  if (Outcome failure = check_owner(folder)) return failure;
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

/// Nothing tells the votes of such a log, so its groups must come back as after a lost disk (§3.8).
LogFolders::Outcome LogFolders::set_aside(Folder& folder) {
  std::string aside = folder.path + kLostLogName;
  for (int number = 2;; ++number) {
    const Result<bool> exists = files_.exists(aside);
    if (!exists) return failure_at(aside, exists.error());
    if (!*exists) break;
    aside = fmt::format("{}{}.{}", folder.path, kLostLogName, number);
  }
  std::error_code error = files_.rename(folder.path + "/log", aside);
  if (!error) error = files_.sync_directory(folder.path);
  if (error)
    return Failure{errc::corrupt_data,
                   fmt::format("{}. It could not be set aside: {}", folder.log->error_detail(), error.message())};
  note(fmt::format("{}. The host keeps these files in {}, and goes on as with a lost disk", folder.log->error_detail(),
                   aside));
  folder.log = storage::shared::hosted_log(folder.path + "/log", options_);
  has_lost_log_ = true;
  return {};
}

/// An older release let a host with a wrong id add groups. If some groups are those of this host, only the others fail.
LogFolders::Outcome LogFolders::check_owner(const Folder& folder) const {
  const std::vector<Identity> stored = folder.log->identities();
  const auto is_own = [this](const Identity& each) { return each.cluster == cluster_ && each.node == self_; };
  if (stored.empty() || std::any_of(stored.begin(), stored.end(), is_own)) return {};
  return Failure{
      errc::identity_mismatch,
      fmt::format("{} belongs to host {} of cluster {:016x}, but this is host {} of cluster {:016x}. Check "
                  "`id`, `cluster` and `folder`",
                  folder.path, stored.front().node.value, stored.front().cluster.value, self_.value, cluster_.value)};
}

/// A new id is first listed as pending. So after a crash, the list knows each id, and demands none that is missing.
LogFolders::Outcome LogFolders::write_ids(const List& listed) {
  List pending;
  List wanted;
  std::vector<const Folder*> added;
  for (auto folder = folders_.begin() + 1; folder != folders_.end(); ++folder) {
    const bool is_new = folder->id.empty();
    if (is_new) {
      std::random_device device;
      folder->id = fmt::format("{:016x}", std::uniform_int_distribution<std::uint64_t>()(device));
      added.push_back(&*folder);
    }
    wanted[folder->id] = pending[is_new ? kPendingSign + folder->id : folder->id] = folder->path;
  }
  if (Outcome failure = added.empty() ? Outcome() : write_list(pending)) return failure;
  for (const Folder* const folder : added) {
    if (const auto error = replace_file(files_, folder->path, kIdName, folder->id + "\n"))
      return failure_at(folder->path, error);
  }
  return wanted == listed && added.empty() ? Outcome() : write_list(wanted);
}

LogFolders::Outcome LogFolders::write_list(const List& list) {
  std::string text;
  for (auto [id, path] : list) {
    std::replace(path.begin(), path.end(), '\n', ' ');
    text += fmt::format("{} {}\n", id, path);
  }
  const std::error_code error = replace_file(files_, folders_.front().path, kListName, text);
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

std::map<std::string, Duration> LogFolders::busy_times() const {
  const std::lock_guard lock(mutex_);
  std::map<std::string, Duration> times;
  for (const Folder& folder : folders_) times[folder.path] = folder.log->busy_for();
  return times;
}

std::vector<GroupId> LogFolders::groups_in(const std::string& folder) const {
  const std::lock_guard lock(mutex_);
  std::vector<GroupId> found;
  for (const auto& [group, home] : homes_) {
    if (folders_[home].path == folder) found.push_back(group);
  }
  return found;
}

std::shared_ptr<node::SharedSpace> LogFolders::space_of(GroupId group) const {
  const std::lock_guard lock(mutex_);
  return folders_[homes_.at(group)].space;
}

std::string LogFolders::error_detail() const {
  const std::lock_guard lock(mutex_);
  return detail_;
}

}  // namespace libraft::hosting
