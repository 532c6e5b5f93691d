#include "host/data/replica_store.hpp"

#include "base/printable.hpp"
#include "host/data/folders.hpp"
#include "routing/replicas.hpp"
#include "storage/survivor.hpp"

#include <libraft/storage/wal_storage.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

namespace libraft::hosting {

using routing::kPlacementGroup;

std::string own_address(const HostSetup& setup) {
  const auto is_self = [&setup](const Peer& peer) { return peer.id == setup.id; };
  return std::find_if(setup.members.begin(), setup.members.end(), is_self)->address;
}

void log(const HostSetup& setup, LogLevel level, std::string_view line) {
  if (setup.logger->is_enabled(level)) setup.logger->log(level, base::printable(line));
}

Expected<> ReplicaStore::open(const SharedLogOptions& options) {
  constexpr std::uint64_t kSmallSegmentBytes = 256u << 10;
  files_ = options.files;
  segment_bytes_ = std::min(options.segment_bytes, kSmallSegmentBytes);
  const auto is_of_node = [](const std::string& name) { return name.ends_with(".wal") || name == "raft_state.json"; };
  std::vector<std::string> folders = setup_.more_folders;
  folders.push_back(setup_.folder);
  for (const std::string& folder : folders) {
    const auto names = files_->list(folder);
    if (!names || std::none_of(names->begin(), names->end(), is_of_node)) continue;
    return failed(errc::invalid_options,
                  folder + " has the data of a single node, which a host cannot open. Choose another `folder`");
  }
  logs_ = std::make_shared<LogFolders>(setup_, process_, options);
  if (auto done = logs_->open(); !done) return failure_of(done.error(), "the log could not be opened");
  if (!logs_->remarks().empty()) log(setup_, LogLevel::warning, logs_->remarks());
  return finish_old_recoveries();
}

std::unique_ptr<Storage> ReplicaStore::wal(std::string folder, std::uint64_t bytes) const {
  const std::uint64_t segment_bytes = std::clamp(bytes / 4, segment_bytes_, WalOptions().segment_bytes);
  return wal_storage(std::move(folder), {.files = files_, .segment_bytes = segment_bytes});
}

std::unique_ptr<Storage> ReplicaStore::storage(GroupId group) const {
  return group == kPlacementGroup ? wal(placement_folder()) : logs_->storage(group);
}

std::vector<Incarnation> ReplicaStore::replicas_of(GroupId group) const {
  if (group != kPlacementGroup) return logs_->replicas_of(group);
  const Result<std::vector<std::string>> names = names_in(*files_, placement_folder());
  return std::vector<Incarnation>(names && names->empty() ? 0 : 1);
}

Expected<> ReplicaStore::remove(GroupId group, Incarnation replica) const {
  if (group != kPlacementGroup) return logs_->remove(group, replica);
  const std::error_code error = remove_folder(*files_, placement_folder());
  return error ? failure_of(error, placement_folder() + " could not be deleted") : Expected<>();
}

Expected<> ReplicaStore::recover(Storage& from, Storage& to, Incarnation founder) const {
  const RecoveredCluster recovered{setup_.cluster, founder, own_address(setup_), true, process_.wall_time()};
  return storage::recover_as(founder, {from, to}, recovered);
}

/// While release 0.11.0 had the file `recovery.ID`, the only whole copy of that group was in the folder `recovery`.
Expected<> ReplicaStore::finish_old_recoveries() const {
  constexpr std::string_view kPrefix = "recovery.";
  const Result<std::vector<std::string>> names = names_in(*files_, setup_.folder);
  if (!names) return failure_of(names.error(), setup_.folder);
  for (const std::string& name : *names) {
    GroupId group;
    const char* const end = name.data() + name.size();
    if (!name.starts_with(kPrefix) || name.size() == kPrefix.size() ||
        std::from_chars(name.data() + kPrefix.size(), end, group.value).ptr != end) {
      continue;
    }
    const std::string copy = setup_.folder + (group == kPlacementGroup ? "/recovery/placement" : "/recovery/group");
    Expected<> done;
    for (const Incarnation partial : replicas_of(group)) keep_first(done, remove(group, partial));
    if (done) done = recover(*wal(copy), *storage(group), {process_.draw()});
    if (!done)
      return failure_of(done.error(), fmt::format("the recovery of group {} could not be completed", group.value));
    std::error_code error = files_->remove(fmt::format("{}/{}", setup_.folder, name));
    if (!error) error = files_->sync_directory(setup_.folder);
    if (!error) error = remove_folder(*files_, copy);
    if (error) return failure_of(error, setup_.folder);
  }
  return {};
}

}  // namespace libraft::hosting
