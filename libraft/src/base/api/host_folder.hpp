// Tells the folder of a GroupHost from that of a single node.
#pragma once

#include <libraft/file_system.hpp>

#include <algorithm>
#include <string>

namespace libraft::base {

/// Returns true if `folder` has the shared log of a host, and no data of a single node. Many programs have a subfolder
/// `log` of their own, so its name alone proves nothing.
[[nodiscard]] inline bool is_folder_of_host(FileSystem& files, const std::string& folder) {
  const auto has_log = [&files](const std::string& path) {
    const auto names = files.list(path);
    return names && std::any_of(names->begin(), names->end(), [](const std::string& name) {
             return name.ends_with(".wal") || name == "mark.1" || name == "mark.2" || name == "raft_state.json";
           });
  };
  return has_log(folder + "/log") && !has_log(folder);
}

}  // namespace libraft::base
