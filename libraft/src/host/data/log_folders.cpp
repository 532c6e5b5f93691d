#include "host/data/log_folders.hpp"

#include "base/api/host_folder.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <sstream>
#include <utility>

namespace libraft::hosting {
namespace {

constexpr const char* kListName = "more_folders";
constexpr const char* kLostListName = "lost_folders";
/// The search for lost logs goes on over this many numbers that an operator has deleted.
constexpr int kLostLogGapMax = 8;
constexpr const char* kIdName = "folder_id";
/// Precedes an id in the list while its folder may still lack it.
constexpr char kPendingSign = '+';
constexpr std::size_t kListBytesMax = 1u << 20;

/// Returns an empty text if the file does not exist.
Result<std::string> text_of(FileSystem& files, const std::string& path) {
  auto text = read_file(files, path, kListBytesMax);
  return text.error() == std::errc::no_such_file_or_directory ? std::string() : text;
}

std::string lost_log_path(const std::string& folder, int number) {
  return number == 1 ? folder + "/log.damaged" : fmt::format("{}/log.damaged.{}", folder, number);
}

}  // namespace

LogFolders::LogFolders(const HostSetup& setup, Process& process, const SharedLogOptions& options)
    : process_(process),
      files_(*options.files),
      cluster_(setup.cluster),
      self_(setup.id),
      options_(options),
      accepts_loss_(setup.cluster_exists),
      has_peers_(setup.members.size() > 1) {
  const auto add = [&](const std::string& path) {
    folders_.push_back({path, process_.make_log(path + "/log", options),
                        std::make_shared<node::SharedSpace>(setup.budget.snapshots_max)});
  };
  add(setup.folder);
  std::for_each(setup.more_folders.begin(), setup.more_folders.end(), add);
}

// The start.

Expected<> LogFolders::open() {
  const std::lock_guard lock(mutex_);
  List listed;
  List lost;
  if (auto done = read_list(kListName, listed); !done) return done;
  if (auto done = read_list(kLostListName, lost); !done) return done;
  if (auto done = read_ids(); !done) return done;
  // A crash may have come between setting a log aside and making a new one.
  std::size_t unfinished = 0;
  for (const Folder& folder : folders_) {
    const std::size_t before = lost_logs_.size();
    if (auto done = find_lost_logs(folder); !done) return done;
    if (lost_logs_.size() != before && !base::is_folder_of_host(files_, folder.path)) ++unfinished;
  }
  for (const std::string& path : lost_logs_)
    note(path + " has a log that could not be opened. Until you discard it, `create` bootstraps no group");
  const std::vector<std::string> doubts = doubts_about(listed, lost);
  for (const std::string& doubt : doubts) {
    if (!accepts_loss_ && doubts.size() > unfinished)
      return failed(errc::invalid_options, doubt + ". If its data are lost, set `cluster_exists`");
    note(doubt + ". Its groups count as lost");
  }
  for (std::size_t number = 0; number < folders_.size(); ++number) {
    if (auto done = open_log(number); !done) return done;
  }
  return write_ids(listed, lost);
}

Expected<> LogFolders::find_lost_logs(const Folder& folder) {
  for (int number = 1, last = 0; number <= last + kLostLogGapMax; ++number) {
    const std::string path = lost_log_path(folder.path, number);
    const Result<std::vector<std::string>> names = files_.list(path);
    if (names.error() == std::errc::no_such_file_or_directory) continue;
    if (!names) return failure_of(names.error(), path);
    last = number;
    if (!names->empty()) lost_logs_.push_back(path);
  }
  return {};
}

/// The ids and the list are written after the logs, so a folder that has one of them must have a log.
std::vector<std::string> LogFolders::doubts_about(const List& listed, const List& lost) const {
  std::vector<std::string> doubts;
  const Folder& first = folders_.front();
  if (!listed.empty() && !base::is_folder_of_host(files_, first.path)) doubts.push_back(first.path + " has no log");
  for (const auto& item : listed) {
    const auto is_it = [&](const Folder& each) {
      // A folder that returns hides the one that has stood in for it.
      const bool has_returned = lost.contains(each.id) && each.path == item.second;
      return (each.id == item.first || has_returned) && base::is_folder_of_host(files_, each.path);
    };
    if (item.first.front() == kPendingSign || std::any_of(folders_.begin(), folders_.end(), is_it)) continue;
    doubts.push_back(fmt::format(
        "the folder that was at {} is missing or empty. Mount it, and list it in `more_folders`", item.second));
  }
  for (const Folder& folder : folders_) {
    if (folder.id.empty() || listed.contains(folder.id) || listed.contains(kPendingSign + folder.id)) continue;
    if (lost.contains(folder.id)) continue;
    doubts.push_back(
        fmt::format("{} does not know the folder {}. Check that it is mounted, and that both belong to this host",
                    first.path, folder.path));
  }
  return doubts;
}

Expected<> LogFolders::read_list(const char* name, List& list) const {
  const std::string path = folders_.front().path + "/" + name;
  const auto text = text_of(files_, path);
  if (!text) return failure_of(text.error(), path);
  std::istringstream lines(*text);
  for (std::string id; lines >> id;) std::getline(lines >> std::ws, list[id]);
  return {};
}

Expected<> LogFolders::read_ids() {
  for (Folder& folder : folders_) {
    const std::string id_path = folder.path + "/" + kIdName;
    const auto id = text_of(files_, id_path);
    if (!id) return failure_of(id.error(), id_path);
    std::istringstream(*id) >> folder.id;
    const Folder& same =
        *std::find_if(folders_.begin(), folders_.end(), [&](const Folder& each) { return each.id == folder.id; });
    if (!folder.id.empty() && &same != &folder) {
      return failed(errc::invalid_options,
                    fmt::format("{} and {} are the same folder, or copies. List only one", same.path, folder.path));
    }
  }
  if (folders_.front().id.empty()) return {};
  return failed(errc::invalid_options,
                folders_.front().path + " is one of the `more_folders` of a host. Keep the first folder in `folder`");
}

Expected<> LogFolders::open_log(std::size_t number) {
  Folder& folder = folders_[number];
  std::error_code error = folder.log->open();
  if (error == errc::corrupt_data && has_peers_) {
    if (auto done = set_aside(folder); !done) return done;
    error = folder.log->open();
  }
  if (error) return failed(error, folder.log->error_detail());
  // A new log may wait for space. But a folder with an id and without a log would count as lost after a restart.
  if (folders_.size() > 1 && !base::is_folder_of_host(files_, folder.path))
    return failure_of(errc::no_space, folder.path);
  note(folder.log->error_detail());
  const std::vector<GroupId> groups = folder.log->groups();
  if (number != 0 && folder.id.empty() && !groups.empty()) {
    return failed(errc::invalid_options,
                  folder.path + " has the groups of another host, or has lost its file folder_id");
  }
  if (auto done = check_owner(folder); !done) return done;
  folder.groups = groups.size();
  for (const GroupId group : groups) {
    const std::size_t home = homes_.try_emplace(group, number).first->second;
    if (home == number) continue;
    repeated_.insert(group);
    if (folders_[home].log->identity_of(group) != folder.log->identity_of(group)) continue;
    return failed(errc::invalid_options, fmt::format("group {} is in both {} and {}. Empty the folder that is outdated",
                                                     group.value, folders_[home].path, folder.path));
  }
  return {};
}

/// Nothing tells the votes of such a log, so its groups must come back as after a lost disk (§3.8).
Expected<> LogFolders::set_aside(Folder& folder) {
  std::string aside;
  for (int number = 1;; ++number) {
    aside = lost_log_path(folder.path, number);
    const Result<bool> exists = files_.exists(aside);
    if (!exists) return failure_of(exists.error(), aside);
    if (!*exists) break;
  }
  std::error_code error = files_.rename(folder.path + "/log", aside);
  if (!error) error = files_.sync_directory(folder.path);
  if (error)
    return failed(errc::corrupt_data,
                  fmt::format("{}. It could not be set aside: {}", folder.log->error_detail(), error.message()));
  note(fmt::format("{}. The host keeps these files in {}, and goes on as with a lost disk", folder.log->error_detail(),
                   aside));
  folder.log = process_.make_log(folder.path + "/log", options_);
  lost_logs_.push_back(aside);
  return {};
}

/// An older release let a host with a wrong id add groups. If some groups are those of this host, only the others fail.
Expected<> LogFolders::check_owner(const Folder& folder) const {
  const std::vector<Identity> stored = folder.log->identities();
  const auto is_own = [this](const Identity& each) { return each.cluster == cluster_ && each.node == self_; };
  if (stored.empty() || std::any_of(stored.begin(), stored.end(), is_own)) return {};
  return failed(
      errc::identity_mismatch,
      fmt::format("{} belongs to host {} of cluster {:016x}, but this is host {} of cluster {:016x}. Check "
                  "`id`, `cluster` and `folder`",
                  folder.path, stored.front().node.value, stored.front().cluster.value, self_.value, cluster_.value));
}

/// A new id is first listed as pending. So after a crash, the list knows each id, and demands none that is missing.
Expected<> LogFolders::write_ids(const List& listed, const List& lost) {
  List pending;
  List wanted;
  std::vector<const Folder*> added;
  for (auto folder = folders_.begin() + 1; folder != folders_.end(); ++folder) {
    const bool is_new = folder->id.empty();
    if (is_new) {
      folder->id = fmt::format("{:016x}", process_.draw());
      added.push_back(&*folder);
    }
    wanted[folder->id] = pending[is_new ? kPendingSign + folder->id : folder->id] = folder->path;
  }
  List missing = lost;
  for (const auto& [id, path] : listed) {
    if (id.front() != kPendingSign && !wanted.contains(id)) missing[id] = path;
  }
  if (auto done = missing == lost ? Expected<>() : write_list(kLostListName, missing); !done) return done;
  if (auto done = added.empty() ? Expected<>() : write_list(kListName, pending); !done) return done;
  for (const Folder* const folder : added) {
    if (const auto error = replace_file(files_, folder->path, kIdName, folder->id + "\n"))
      return failure_of(error, folder->path);
  }
  return wanted == listed && added.empty() ? Expected<>() : write_list(kListName, wanted);
}

Expected<> LogFolders::write_list(const char* name, const List& list) {
  std::string text;
  for (auto [id, path] : list) {
    std::replace(path.begin(), path.end(), '\n', ' ');
    text += fmt::format("{} {}\n", id, path);
  }
  const std::error_code error = replace_file(files_, folders_.front().path, name, text);
  return error ? failure_of(error, folders_.front().path) : Expected<>();
}

void LogFolders::note(const std::string& sentence) {
  if (!sentence.empty()) remarks_ += (remarks_.empty() ? "" : "; ") + sentence;
}

// Groups.

std::vector<GroupId> LogFolders::groups() const {
  std::vector<GroupId> all;
  for (const Folder& folder : folders_) {
    const std::vector<GroupId> own = folder.log->groups();
    all.insert(all.end(), own.begin(), own.end());
  }
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
}

std::unique_ptr<Storage> LogFolders::storage(GroupId group) {
  const std::lock_guard lock(mutex_);
  const auto is_better = [](const Folder& a, const Folder& b) {
    return std::pair(a.log->has_failed(), a.groups) < std::pair(b.log->has_failed(), b.groups);
  };
  const auto emptiest = std::min_element(folders_.begin(), folders_.end(), is_better);
  // A replica that has stored nothing need not stay with a log that has failed.
  if (const auto home = homes_.find(group); home != homes_.end()) {
    Folder& folder = folders_[home->second];
    if (folder.log->has_failed() && !folder.log->identity_of(group)) {
      --folder.groups;
      homes_.erase(home);
    }
  }
  const auto [home, is_new] = homes_.try_emplace(group, static_cast<std::size_t>(emptiest - folders_.begin()));
  if (is_new) ++emptiest->groups;
  return folders_[home->second].log->storage(group);
}

std::vector<Incarnation> LogFolders::replicas_of(GroupId group) const {
  std::vector<Incarnation> found;
  for (const Folder& folder : folders_) {
    if (const std::optional<Identity> identity = folder.log->identity_of(group)) found.push_back(identity->incarnation);
  }
  return found;
}

const LogFolders::Folder* LogFolders::folder_of(GroupId group, Incarnation replica) const {
  const auto has_it = [&](const Folder& folder) {
    const std::optional<Identity> identity = folder.log->identity_of(group);
    return identity && identity->incarnation == replica;
  };
  const auto found = std::find_if(folders_.begin(), folders_.end(), has_it);
  return found == folders_.end() ? nullptr : &*found;
}

std::vector<std::string> LogFolders::snapshot_files(GroupId group, Incarnation replica) const {
  const std::string snapshots = folder_of(group, replica)->path + "/log/snapshots";
  const Result<std::vector<std::string>> names = files_.list(snapshots);
  if (!names) return {};
  std::vector<std::string> paths;
  for (const std::string& name : *names) {
    if (name.starts_with(fmt::format("{}.", group.value)) && name.ends_with(".snapshot"))
      paths.push_back(fmt::format("{}/{}", snapshots, name));
  }
  return paths;
}

/// Holds no lock while it waits for the disk, so that removals share a sync.
Expected<> LogFolders::remove(GroupId group, Incarnation replica) {
  const Folder* const folder = folder_of(group, replica);
  if (folder == nullptr) return {};
  if (const std::error_code error = folder->log->remove(group)) {
    return failure_of(error, fmt::format("the data of group {} could not be deleted", group.value),
                      folder->log->error_detail());
  }
  const std::vector<Incarnation> others = replicas_of(group);
  const Folder* const other = others.empty() ? nullptr : folder_of(group, others.front());
  const std::lock_guard lock(mutex_);
  --folders_[static_cast<std::size_t>(folder - folders_.data())].groups;
  if (other != nullptr) homes_[group] = static_cast<std::size_t>(other - folders_.data());
  if (other == nullptr) homes_.erase(group);
  return {};
}

std::map<std::string, std::shared_ptr<node::SharedSpace>> LogFolders::spaces() const {
  const std::lock_guard lock(mutex_);
  std::map<std::string, std::shared_ptr<node::SharedSpace>> all;
  for (const Folder& folder : folders_) all[folder.path] = folder.space;
  return all;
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

}  // namespace libraft::hosting
