// Checks and opens the data folder of a node before the node starts.
#pragma once

#include "config.hpp"

#include <libraft/storage/data_folder.hpp>

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace kvserver {

/// Returns the folder of this node, with the storage that KV_STORAGE names.
[[nodiscard]] libraft::DataFolder data_folder_of(const Config& config, const std::shared_ptr<NodeNames>& names);

/// Opens the folder, unless it has the data of another node or storage. If the node has taken its other name from a
/// cluster, sets `config.self.name`. Adds the nodes of the settings to `names`. After an interrupted --recover, sets
/// `notice` to a sentence about it.
[[nodiscard]] std::optional<StartRefused> open_data(libraft::DataFolder& data, Config& config, NodeNames& names,
                                                    std::string& notice);

/// Makes the open and empty folder that of the node `name` in `cluster`.
[[nodiscard]] std::optional<StartRefused> format_for(libraft::DataFolder& data, const Config& config,
                                                     libraft::ClusterId cluster, const std::string& name);

/// Returns a refusal if the data belong to another node. The sentence names the file.
[[nodiscard]] std::optional<StartRefused> check_owner(const Config& config, const NodeNames& names,
                                                      const libraft::RecoveredState& state);

/// Returns a sentence for each setting that contradicts the data. After the first start, the data decide.
[[nodiscard]] std::vector<std::string> differences(const Config& config, const NodeNames& names,
                                                   const libraft::RecoveredState& state);

[[nodiscard]] StartRefused refusal_of(const libraft::FolderProblem& problem);

}  // namespace kvserver
