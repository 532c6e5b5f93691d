#include "placement/host_folder.hpp"

#include "routing/replicas.hpp"
#include "storage/wal/wal_storage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

namespace placement_test {
namespace {

using namespace std::chrono_literals;
using libraft::routing::kPlacementGroup;

constexpr std::string_view kPlacementFolder = "/data/placement";

std::unique_ptr<libraft::Storage> wal_on(libraft::FileSystem& files) {
  return libraft::storage::wal::storage_in({kit::with_quota_tracker(files), std::string(kPlacementFolder)},
                                           {.segment_bytes = 8192});
}

Outcome copy(libraft::Storage& from, libraft::Storage& to, const libraft::RecoveredCluster& cluster) {
  std::string reason;
  const std::error_code error = libraft::recover_cluster(from, to, cluster, &reason);
  return error ? Outcome({error, reason}) : Outcome();
}

}  // namespace

HostFolder::HostFolder(kit::SimulatedRuntime& machine, std::uint64_t seed, libraft::NodeId host,
                       std::function<void(GroupId)> on_snapshot_wanted)
    : disk(seed, host),
      log(machine, disk, {.log_bytes_goal = 64u << 10, .turn_delay_max = 5ms}, seed + host.value,
          {std::move(on_snapshot_wanted), [this] { log.poll(); }, [] {}}),
      founded(disk.files(), "/data/founded") {}

Outcome HostFolder::open() {
  disk.begin_life();
  log.open();
  if (log.is_usable()) return {};
  return libraft::Failure{libraft::errc::io_error, log.log().error_detail()};
}

void HostFolder::crash(kit::Unsynced unsynced) {
  log.close();
  static_cast<void>(disk.crash(unsynced));
}

bool HostFolder::has_placement() {
  const auto exists = disk.files().exists(std::string(kPlacementFolder));
  if (!exists || !*exists) return false;
  const auto state = storage(kPlacementGroup)->open();
  return !state || state->has_value();
}

std::unique_ptr<libraft::Storage> HostFolder::storage(GroupId group) {
  return group == kPlacementGroup ? wal_on(disk.files()) : log.log().storage(group);
}

std::error_code HostFolder::erase(GroupId group) {
  if (group != kPlacementGroup) return log.log().remove(group);
  if (disk.files().power_is_off()) return libraft::errc::io_error;
  erase_files(kPlacementFolder);  // a host renames the folder, so all files vanish together
  return {};
}

void HostFolder::erase_files(std::string_view folder) {
  for (const std::string& path : disk.files().paths()) {
    if (path.starts_with(folder)) disk.files().erase(path);
  }
}

Outcome HostFolder::recover(GroupId group, libraft::RecoveredCluster cluster) {
  kit::FaultFileSystem spare;
  const auto now = cluster.now.value_or(std::chrono::system_clock::time_point());
  cluster.now = now - 1s;  // as in replace_by_recovery()
  if (Outcome failure = copy(*storage(group), *wal_on(spare), cluster)) return failure;
  if (const auto error = erase(group)) return libraft::Failure{error, "the old data could not be deleted"};
  cluster.now = now;
  ++cluster.incarnation.value;
  return copy(*wal_on(spare), *storage(group), cluster);
}

// Faults.

kit::Corruption HostFolder::damage(kit::RandomStream& random) {
  std::vector<std::string> paths = disk.files().paths();
  std::erase_if(paths, [](const std::string& path) {
    return !path.ends_with(".wal") && !path.ends_with(".snapshot") && path != fmt::format("{}/mark.1", kit::kLogFolder);
  });
  if (paths.empty()) return {};
  using Kind = kit::Corruption::Kind;
  kit::Corruption corruption{static_cast<Kind>(random.below(4)), paths[random.below(paths.size())]};
  const std::string contents = disk.files().contents(corruption.path).value_or("");
  corruption.offset = random.below(contents.find_last_not_of('\0') + 1);
  const auto flipped = static_cast<char>(contents[corruption.offset] ^ (1 << random.below(7)));
  corruption.bytes = random.below(2) == 0 ? std::string(1, flipped) : std::string(512, '\0');
  corruption.bytes.resize(std::min<std::size_t>(corruption.bytes.size(), contents.size() - corruption.offset));
  corruption.path.starts_with(kit::kLogFolder) ? log.corrupt(corruption) : corruption.apply_to(disk.files());
  return corruption;
}

void HostFolder::lose_shared_log() {
  disk.files().crash(1);  // keeps all pending changes, so that no power failure brings a deleted file back
  erase_files(kit::kLogFolder);
  log.forget_damage();
}

void HostFolder::lose_entries(GroupId group, libraft::LogIndex committed) {
  const std::unique_ptr<libraft::Storage> own = storage(group);
  const auto opened = own->open();
  const libraft::RecoveredState state = (opened ? *opened : std::nullopt).value_or(libraft::RecoveredState());
  if (state.configurations.empty() || state.last.index >= committed) return;
  const libraft::LogIndex covered = state.snapshot ? state.snapshot->last.index : state.start.index;
  const libraft::LogIndex kept = std::max(covered, state.configurations.back().at.index);
  libraft::WriteBatch batch;
  batch.truncate_from = next(kept);
  if (kept < state.last.index) static_cast<void>(own->write(batch));  // a full disk may refuse the fault
}

}  // namespace placement_test
