// LogFolders: the shared logs in all folders of a host, as one log.
//
// A folder whose disk is not mounted looks like a new one, and the host would found its groups again. So each further
// folder has a random id in the file `folder_id`, and the first folder lists these ids in the file `more_folders`.
#pragma once

#include "node/space/shared_space.hpp"
#include "storage/shared/shared_log.hpp"

#include <libraft/group_host.hpp>

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace libraft::hosting {

/// Invariant: each group is in one log. Thread-safe after open().
class LogFolders final : public SharedLog {
 public:
  /// `files` is the file system that `options` mean.
  LogFolders(const HostSetup& setup, FileSystem& files, const SharedLogOptions& options);

  [[nodiscard]] std::error_code open() override;
  [[nodiscard]] std::vector<GroupId> groups() const override;
  [[nodiscard]] std::unique_ptr<Storage> storage(GroupId group) override;
  [[nodiscard]] std::error_code remove(GroupId group) override;
  [[nodiscard]] std::string error_detail() const override;

  /// Returns HostedLog::busy_for of each folder.
  [[nodiscard]] std::map<std::string, Duration> busy_times() const;
  [[nodiscard]] std::vector<GroupId> groups_in(const std::string& folder) const;
  /// Returns the reserve of the folder that storage() has chosen.
  [[nodiscard]] std::shared_ptr<node::SharedSpace> space_of(GroupId group) const;
  /// Returns true while a folder has a log that could not be opened, and was set aside. It counts as a lost disk.
  [[nodiscard]] bool has_lost_log() const { return has_lost_log_; }

 private:
  using Outcome = std::optional<Failure>;
  /// The paths of further folders by their ids.
  using List = std::map<std::string, std::string>;

  struct Folder {
    std::string path;
    std::unique_ptr<storage::shared::HostedLog> log;
    std::shared_ptr<node::SharedSpace> space;
    std::string id = {};  ///< empty for the first folder, and for a new one
    std::size_t groups = 0;
  };

  [[nodiscard]] Outcome open_all();
  [[nodiscard]] Outcome read_ids(List& listed);
  /// Returns a sentence for each folder that seems to have lost its data.
  [[nodiscard]] std::vector<std::string> doubts_about(const List& listed) const;
  [[nodiscard]] Outcome open_log(std::size_t number);
  [[nodiscard]] Outcome set_aside(Folder& folder);
  [[nodiscard]] Outcome check_owner(const Folder& folder) const;
  [[nodiscard]] Outcome write_ids(const List& listed);
  [[nodiscard]] Outcome write_list(const List& list);
  void note(const std::string& sentence);

  FileSystem& files_;
  const ClusterId cluster_;
  const NodeId self_;
  const SharedLogOptions options_;
  const bool accepts_loss_;
  const bool has_peers_;
  bool has_lost_log_ = false;
  mutable std::mutex mutex_;
  // By mutex_:
  std::vector<Folder> folders_;
  std::map<GroupId, std::size_t> homes_;  // the position of the folder of each group
  std::string detail_;
};

}  // namespace libraft::hosting
