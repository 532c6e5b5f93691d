// LogFolders: the shared logs in all folders of a host, as one log.
//
// A folder whose disk is not mounted looks like a new one, and the host would found its groups again. So each further
// folder has a random id in the file `folder_id`, and the first folder lists these ids in the file `more_folders`.
// The ids of those that were declared lost move to the file `lost_folders`, so that such a folder may return.
#pragma once

#include "host/process.hpp"
#include "node/space/shared_space.hpp"
#include "storage/shared/shared_log.hpp"

#include <libraft/group_host.hpp>

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace libraft::hosting {

/// Invariant: each group is in one log, except for those of repeated(). Thread-safe after open().
class LogFolders {
 public:
  LogFolders(const HostSetup& setup, Process& process, const SharedLogOptions& options);

  // These work like the functions of SharedLog.
  [[nodiscard]] Expected<> open();
  [[nodiscard]] std::vector<GroupId> groups() const;
  [[nodiscard]] std::unique_ptr<Storage> storage(GroupId group);

  /// Returns sentences about what open() has repaired.
  [[nodiscard]] const std::string& remarks() const { return remarks_; }
  /// Returns the groups that open() has found in several folders, as after the return of a lost one.
  [[nodiscard]] const std::set<GroupId>& repeated() const { return repeated_; }
  /// Returns the incarnation with which each replica of `group` was formatted.
  [[nodiscard]] std::vector<Incarnation> replicas_of(GroupId group) const;
  /// Returns the log that has this replica, which must exist.
  [[nodiscard]] storage::shared::HostedLog& log_of(GroupId group, Incarnation replica) const {
    return *folder_of(group, replica)->log;
  }
  /// Returns the paths of the snapshot files of a replica.
  [[nodiscard]] std::vector<std::string> snapshot_files(GroupId group, Incarnation replica) const;
  /// Succeeds if there is no such replica.
  [[nodiscard]] Expected<> remove(GroupId group, Incarnation replica);

  /// Returns HostedLog::busy_for of each folder.
  [[nodiscard]] std::map<std::string, Duration> busy_times() const;
  [[nodiscard]] std::vector<GroupId> groups_in(const std::string& folder) const;
  /// Returns the reserve of the folder that storage() has chosen.
  [[nodiscard]] std::shared_ptr<node::SharedSpace> space_of(GroupId group) const;
  /// Returns the reserve of each folder, by its path.
  [[nodiscard]] std::map<std::string, std::shared_ptr<node::SharedSpace>> spaces() const;
  /// Returns the paths of the logs that could not be opened, now or earlier. Each counts as a lost disk.
  [[nodiscard]] const std::vector<std::string>& lost_logs() const { return lost_logs_; }

 private:
  /// The paths of further folders by their ids.
  using List = std::map<std::string, std::string>;

  struct Folder {
    std::string path;
    std::shared_ptr<storage::shared::HostedLog> log;
    std::shared_ptr<node::SharedSpace> space;
    std::string id = {};  ///< empty for the first folder, and for a new one
    std::size_t groups = 0;
  };

  [[nodiscard]] Expected<> find_lost_logs(const Folder& folder);
  [[nodiscard]] Expected<> read_list(const char* name, List& list) const;
  [[nodiscard]] Expected<> read_ids();
  /// Returns a sentence for each folder that seems to have lost its data.
  [[nodiscard]] std::vector<std::string> doubts_about(const List& listed, const List& lost) const;
  [[nodiscard]] Expected<> open_log(std::size_t number);
  [[nodiscard]] Expected<> set_aside(Folder& folder);
  [[nodiscard]] Expected<> check_owner(const Folder& folder) const;
  [[nodiscard]] Expected<> write_ids(const List& listed, const List& lost);
  [[nodiscard]] Expected<> write_list(const char* name, const List& list);
  [[nodiscard]] const Folder* folder_of(GroupId group, Incarnation replica) const;
  void note(const std::string& sentence);

  Process& process_;
  FileSystem& files_;
  const ClusterId cluster_;
  const NodeId self_;
  const SharedLogOptions options_;
  const bool accepts_loss_;
  const bool has_peers_;
  std::vector<std::string> lost_logs_;
  std::set<GroupId> repeated_;
  std::string remarks_;
  mutable std::mutex mutex_;
  // By mutex_:
  std::vector<Folder> folders_;
  std::map<GroupId, std::size_t> homes_;  // the position of the folder of each group
};

}  // namespace libraft::hosting
