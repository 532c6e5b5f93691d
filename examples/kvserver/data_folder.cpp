#include "data_folder.hpp"

#include <libraft/storage/json_storage.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <set>

namespace kvserver {
namespace {

std::set<libraft::NodeId> ids_of(const libraft::Configuration& members) {
  std::set<libraft::NodeId> ids;
  for (const libraft::Peer& peer : members.voters) ids.insert(peer.id);
  return ids;
}

/// A member that this node has not met since it was started has no name yet.
std::string names_of(const libraft::Configuration& members, const NodeNames& names, const Config& config) {
  std::vector<std::string> shown;
  for (const libraft::Peer& peer : members.voters) {
    const auto card = names.card(peer.id);
    const std::string url = config.addresses().member_at(peer.address).raft_url;
    shown.push_back(card ? fmt::format("{} ({})", card->name, url) : url);
  }
  std::sort(shown.begin(), shown.end());
  return fmt::format("{}", fmt::join(shown, ", "));
}

/// This empty file allows the data to have Config::other_name(). Without it, they may be a copy from another machine.
std::string alias_file(const Config& config) {
  return config.node_id + ".alias";
}

std::optional<StartRefused> check_file_types(const Config& config) {
  std::error_code error;
  for (const auto& file : std::filesystem::directory_iterator(config.folder(), error)) {
    const std::string type = file.path().extension().string();
    const bool is_wal = type == ".wal";
    if ((!is_wal && type != ".json" && type != ".jsonl") || is_wal == config.is_wal) continue;
    const std::filesystem::path state = config.folder() / "raft_state.json";
    const std::filesystem::path shown = !is_wal && std::filesystem::exists(state, error) ? state : file.path();
    return StartRefused{kExitData, fmt::format("{} was written with KV_STORAGE={}. Set it again.", shown.string(),
                                               is_wal ? "wal" : "json")};
  }
  return std::nullopt;
}

}  // namespace

libraft::DataFolder data_folder_of(const Config& config, const std::shared_ptr<NodeNames>& names) {
  return libraft::DataFolder(config.folder(), [is_wal = config.is_wal, names](const std::string& folder) {
    return is_wal ? libraft::wal_storage(folder) : libraft::json_storage(folder, {.names = names});
  });
}

std::optional<StartRefused> open_data(libraft::DataFolder& data, Config& config, NodeNames& names,
                                      std::string& notice) {
  const auto kept = data.prepare();
  if (!kept) return refusal_of(data.problem());
  notice = kept->empty() ? "" : "completed an interrupted replacement; the old data are in " + kept->string();
  if (auto refused = check_file_types(config)) return refused;

  for (const Member& node : config.everyone()) names.add(node_id_of(node.name), node.name);
  if (data.open()) return refusal_of(data.problem());
  if (!data.state()) return std::nullopt;
  std::error_code ignored;
  if (data.state()->identity.node == node_id_of(config.other_name()) &&
      std::filesystem::exists(config.folder() / path_of(alias_file(config)), ignored)) {
    config.self.name = config.other_name();
    names.add(node_id_of(config.self.name), config.self.name);
  }
  return check_owner(config, names, *data.state());
}

std::optional<StartRefused> format_for(libraft::DataFolder& data, const Config& config, libraft::ClusterId cluster,
                                       const std::string& name) {
  if (name != config.self.name) {
    const auto error =
        libraft::replace_file(*libraft::posix_file_system(), config.folder().string(), alias_file(config), "");
    if (error) return refusal_of(data.explain_folder_error(error));
  }
  if (data.format(cluster, node_id_of(name))) return refusal_of(data.problem());
  return std::nullopt;
}

std::optional<StartRefused> check_owner(const Config& config, const NodeNames& names,
                                        const libraft::RecoveredState& state) {
  const auto refused = [&config](const std::string& what) {
    const std::filesystem::path place = config.is_wal ? config.folder() : config.folder() / "raft_state.json";
    return StartRefused{kExitData, fmt::format("{} {}", place.string(), what)};
  };
  if (state.identity.node == node_id_of(config.self.name)) return std::nullopt;
  if (state.identity.node == node_id_of(config.other_name())) {
    return refused(fmt::format(
        "belongs to the node {}, but this node is {}. PEER_IDS and KV_JOIN name a node by its NODE_ID, and otherwise "
        "its port names it. If these are the data of this node, set or unset them as at its first start.",
        config.other_name(), config.self.name));
  }
  return refused(fmt::format("belongs to the node {}, but this node is {}. Check NODE_ID, PEER_IDS and RAFT_DATA_DIR.",
                             names.name(state.identity.node), config.self.name));
}

std::vector<std::string> differences(const Config& config, const NodeNames& names,
                                     const libraft::RecoveredState& state) {
  std::vector<std::string> found;
  const libraft::Configuration& stored = state.configurations.back().value;
  const libraft::Configuration given = config.members();
  if (config.join.empty() && !stored.voters.empty() && ids_of(stored) != ids_of(given)) {
    found.push_back(fmt::format("the cluster has the members {}, but PEERS and PEER_IDS say {}. The cluster is right.",
                                names_of(stored, names, config), names_of(given, names, config)));
  }
  const std::vector<libraft::ClusterId> named = config.named_clusters();
  if (!named.empty() && std::find(named.begin(), named.end(), state.identity.cluster) == named.end()) {
    found.push_back(fmt::format("this node does not belong to the cluster \"{}\" of KV_CLUSTER, but to the one in {}.",
                                config.cluster, config.folder().string()));
  }
  return found;
}

StartRefused refusal_of(const libraft::FolderProblem& problem) {
  using Cause = libraft::FolderProblem::Cause;
  if (problem.cause == Cause::folder) return {kExitConfig, "RAFT_DATA_DIR: " + problem.sentence};
  return {problem.cause == Cause::space ? kExitFull : kExitData, with_variable_names(problem.sentence)};
}

}  // namespace kvserver
