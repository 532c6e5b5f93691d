#include "data_folder.hpp"

#include "replacement.hpp"
#include "server.hpp"

#include <libraft/salvage.hpp>
#include <libraft/storage/json_storage.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <random>
#include <set>
#include <string_view>

namespace kvserver {
namespace {

using libraft::readable::node_id_of;
using libraft::readable::NodeNames;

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
    const std::string url = config.member_at(peer.address).raft_url;
    shown.push_back(card ? fmt::format("{} ({})", card->name, url) : url);
  }
  std::sort(shown.begin(), shown.end());
  return fmt::format("{}", fmt::join(shown, ", "));
}

bool is_full(std::error_code error) {
  return error == libraft::errc::no_space || error == std::errc::no_space_on_device ||
         error == std::error_condition(EDQUOT, std::generic_category());
}

StartRefused space_refusal(const Config& config) {
  return {kExitFull, fmt::format("{}: no space is left on the volume. Make room, and start the node again.",
                                 config.folder().string())};
}

StartRefused folder_refusal(const Config& config, std::error_code error) {
  if (is_full(error)) return space_refusal(config);
  return {kExitConfig, fmt::format("RAFT_DATA_DIR: cannot use the folder {}: {}. Check its path and its permissions.",
                                   config.folder().string(), error.message())};
}

// Whether another folder would solve the problem. It would not if a single file in a usable folder is unreadable: the
// node would start without its data.
bool is_about_folder(const Config& config, std::error_code error, std::string_view detail) {
  if (error == std::errc::read_only_file_system || error == std::errc::not_a_directory) return true;
  const std::string folder = config.folder().string() + "/";
  const bool names_data_file = detail.starts_with(folder) && !detail.starts_with(folder + "lock: ");
  return !names_data_file && (error == std::errc::permission_denied || error == std::errc::operation_not_permitted);
}

std::optional<StartRefused> compare(const Config& config, const NodeNames& names,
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

/// This empty file allows the data to have Config::other_name(). Without it, they may be a copy from another machine.
std::string alias_file(const Config& config) {
  return config.node_id + ".alias";
}

/// Refuses a folder that this process may not write to. Otherwise, the node would start, and fail when it first votes.
std::optional<StartRefused> check_access(const Config& config) {
  if (::access(config.folder().c_str(), R_OK | W_OK | X_OK) == 0 || errno == ENOENT) return std::nullopt;
  return folder_refusal(config, {errno, std::generic_category()});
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

Opened salvaged_state(libraft::Storage& storage) {
  const auto salvage = storage.salvage();
  return salvage ? Opened((*salvage)->damage().state) : Opened(salvage.error());
}

}  // namespace

bool NodeData::is_empty() const {
  return !state || (state->last == libraft::LogId{} && state->loss.last == libraft::LogId{} && !state->snapshot);
}

std::variant<NodeData, StartRefused> open_data(Config& config, const std::shared_ptr<NodeNames>& names) {
  if (auto refused = check_access(config)) return *refused;
  const auto kept = finish_replacement(*libraft::posix_file_system(), config.folder());
  if (!kept) return replacement_refusal(config, kept.error());
  if (auto refused = check_file_types(config)) return *refused;

  for (const Member& node : config.everyone()) names->add(node_id_of(node.name), node.name);
  auto storage = make_storage(config, config.folder(), names);
  Opened opened = storage->open();
  Opened found =
      opened.error() == libraft::errc::corrupt_data && storage->can_salvage() ? salvaged_state(*storage) : opened;
  std::error_code ignored;
  if (found && *found && (*found)->identity.node == node_id_of(config.other_name()) &&
      std::filesystem::exists(config.folder() / alias_file(config), ignored)) {
    config.self.name = config.other_name();
    names->add(node_id_of(config.self.name), config.self.name);
  }
  if (auto refused = check_data(config, *names, found, storage->error_detail())) return *refused;
  return NodeData{std::make_unique<OpenedStorage>(std::move(storage), std::move(opened)), *std::move(found),
                  kept->empty() ? "" : "completed an interrupted replacement; the old data are in " + kept->string()};
}

std::optional<StartRefused> format_for(const Config& config, libraft::ClusterId cluster, const std::string& name) {
  const auto files = libraft::posix_file_system();
  if (name != config.self.name) {
    const auto error = libraft::replace_file(*files, config.folder(), alias_file(config), "");
    if (error) return folder_refusal(config, error);
  }
  const auto names = std::make_shared<NodeNames>();
  names->add(node_id_of(name), name);
  const auto draft = make_storage(config, draft_folder(config.folder()), names);
  std::error_code error = draft->open().error();
  if (!error) error = draft->format({cluster, {}, node_id_of(name), {random_number()}}, {});
  if (error) return data_refusal(config, error, draft->error_detail());
  draft->close();
  const auto kept = replace_data(*files, config.folder());
  if (!kept) return replacement_refusal(config, kept.error());
  discard_empty_data(*kept);
  return std::nullopt;
}

std::unique_ptr<libraft::Storage> make_storage(const Config& config, const std::filesystem::path& folder,
                                               std::shared_ptr<NodeNames> names) {
  return config.is_wal ? libraft::wal_storage(folder) : libraft::json_storage(folder, {.names = std::move(names)});
}

std::uint64_t random_number() {
  std::random_device source;
  return (std::uint64_t{source()} << 32 | source()) | 1;
}

std::optional<StartRefused> check_data(const Config& config, const NodeNames& names, const Opened& opened,
                                       const std::string& detail) {
  if (!opened) return data_refusal(config, opened.error(), detail);
  return *opened ? compare(config, names, **opened) : std::nullopt;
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
  const auto is_called = [&state](const std::string& name) {
    return state.identity.cluster == libraft::readable::cluster_id_of(name);
  };
  if (config.is_cluster_named && !is_called(config.cluster) && !is_called(config.literal_cluster)) {
    found.push_back(fmt::format("this node does not belong to the cluster \"{}\" of KV_CLUSTER, but to the one in {}.",
                                config.cluster, config.folder().string()));
  }
  return found;
}

StartRefused replacement_refusal(const Config& config, std::error_code error) {
  if (is_full(error)) return space_refusal(config);
  if (error == libraft::errc::locked) {
    return {kExitData, fmt::format("{}: another process uses this folder. Stop it.", config.folder().string())};
  }
  return {kExitData, fmt::format("{}: the data cannot be replaced: {}. Remove the cause, delete nothing, and start the "
                                 "node. It completes the replacement or keeps the old data.",
                                 config.folder().string(), error.message())};
}

StartRefused data_refusal(const Config& config, std::error_code error, const std::string& detail) {
  if (is_full(error)) return space_refusal(config);
  if (is_about_folder(config, error, detail)) return folder_refusal(config, error);
  std::string what = detail.empty() ? error.message() : detail;
  if (error == libraft::errc::corrupt_data) {
    what += what.ends_with('.') ? " " : ". ";
    what +=
        "Keep these files. If the other nodes have a leader, move the files away and start this node with "
        "KV_CLUSTER_STATE=existing. The leader then sends it all data.";
  }
  const std::string folder = config.folder().string();
  // The sentence must name the file, or at least its folder.
  if (what.find(folder) != std::string::npos) return {kExitData, what};
  return {kExitData, fmt::format("{}: {}", folder, what)};
}

}  // namespace kvserver
