#include "host/cluster/replacement.hpp"

#include "routing/replicas.hpp"

#include <libraft/storage/recover_cluster.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <random>
#include <string_view>

namespace libraft::hosting {
namespace {

using routing::kPlacementGroup;

constexpr std::string_view kUnfinishedPrefix = "recovery.";
constexpr std::uint64_t kSmallSegmentBytes = 256u << 10;

/// The placement group has its own, so that the placer and a user never share one.
std::string spare_folder(const LocalGroups& local, GroupId group) {
  return local.setup.folder + (group == kPlacementGroup ? "/recovery/placement" : "/recovery/group");
}

std::string unfinished_path(const LocalGroups& local, GroupId group) {
  return fmt::format("{}/{}{}", local.setup.folder, kUnfinishedPrefix, group.value);
}

std::unique_ptr<Storage> small_wal(LocalGroups& local, std::string folder) {
  return wal_storage(std::move(folder), {.files = &local.files(), .segment_bytes = kSmallSegmentBytes});
}

std::error_code remove_files(FileSystem& files, const std::string& folder) {
  const Result<std::vector<std::string>> names = files.list(folder);
  if (!names) return names.error() == std::errc::no_such_file_or_directory ? std::error_code{} : names.error();
  for (const std::string& name : *names) {
    if (const auto error = files.remove(fmt::format("{}/{}", folder, name))) return error;
  }
  return files.sync_directory(folder);
}

/// The rename lets the storage vanish at once, because a part of its files would look like damage.
std::error_code remove_wal(FileSystem& files, const std::string& parent, const std::string& folder) {
  const std::string trash = folder + ".deleted";
  std::error_code error = remove_files(files, trash);
  if (!error) error = files.rename(folder, trash);
  if (error == std::errc::no_such_file_or_directory) return {};
  if (!error) error = files.sync_directory(parent);
  return error ? error : remove_files(files, trash);
}

Outcome copy(Storage& from, Storage& to, const LocalGroups& local, std::chrono::seconds earlier) {
  const RecoveredCluster recovered{local.setup.cluster, random_incarnation(), own_address(local.setup), true,
                                   std::chrono::system_clock::now() - earlier};
  std::string reason;
  const std::error_code error = recover_cluster(from, to, recovered, &reason);
  return error ? Outcome(Failure{error, reason}) : Outcome();
}

Outcome copy_back(LocalGroups& local, GroupId group) {
  Outcome failure = delete_storage(local, group);
  if (!failure) failure = copy(*small_wal(local, spare_folder(local, group)), *storage_of(local, group), local, {});
  if (failure) return failure;
  FileSystem& files = local.files();
  std::error_code error = files.remove(unfinished_path(local, group));
  if (!error) error = files.sync_directory(local.setup.folder);
  if (!error) error = remove_files(files, spare_folder(local, group));
  return error ? Outcome(failure_of(error, local.setup.folder)) : Outcome();
}

/// Returns the groups whose replacement has begun and not ended.
Result<std::vector<GroupId>> unfinished_groups(LocalGroups& local) {
  const Result<std::vector<std::string>> names = local.files().list(local.setup.folder);
  if (!names) return names.error();
  std::vector<GroupId> groups;
  for (const std::string& name : *names) {
    if (!name.starts_with(kUnfinishedPrefix)) continue;
    GroupId group;
    const char* const end = name.data() + name.size();
    const auto [rest, error] = std::from_chars(name.data() + kUnfinishedPrefix.size(), end, group.value);
    if (error == std::errc() && rest == end) groups.push_back(group);
  }
  return groups;
}

}  // namespace

std::string placement_folder(const LocalGroups& local) {
  return local.setup.folder + "/placement";
}

std::string own_address(const HostSetup& setup) {
  const auto is_self = [&setup](const Peer& peer) { return peer.id == setup.id; };
  return std::find_if(setup.members.begin(), setup.members.end(), is_self)->address;
}

Incarnation random_incarnation() {
  std::random_device device;
  return {std::uniform_int_distribution<std::uint64_t>(1)(device)};
}

std::unique_ptr<Storage> storage_of(LocalGroups& local, GroupId group) {
  return group == kPlacementGroup ? small_wal(local, placement_folder(local)) : local.log().storage(group);
}

Outcome delete_storage(LocalGroups& local, GroupId group) {
  if (group == kPlacementGroup) {
    const std::error_code error = remove_wal(local.files(), local.setup.folder, placement_folder(local));
    return error ? Outcome(failure_of(error, placement_folder(local) + " could not be deleted")) : Outcome();
  }
  const std::error_code error = local.log().remove(group);
  return error ? Outcome(failure_of(error, "the old data could not be deleted", local.log().error_detail()))
               : Outcome();
}

Outcome replace_by_recovery(LocalGroups& local, GroupId group) {
  FileSystem& files = local.files();
  const std::string spare = spare_folder(local, group);
  const Result<std::vector<GroupId>> unfinished = unfinished_groups(local);
  if (!unfinished) return failure_of(unfinished.error(), local.setup.folder);
  for (const GroupId other : *unfinished) {
    if (other == group) return copy_back(local, group);
    if (spare_folder(local, other) != spare) continue;
    return Failure{errc::locked, fmt::format("the recovery of group {} has failed. Repeat it first", other.value)};
  }
  if (const auto error = remove_files(files, spare)) return failure_of(error, spare);
  // Each copy begins above the one before. With an earlier time for this one, the clock alone decides about the second.
  if (Outcome failure = copy(*storage_of(local, group), *small_wal(local, spare), local, std::chrono::seconds(1)))
    return failure;
  std::error_code error = files.open(unfinished_path(local, group), OpenMode::create_or_truncate).error();
  if (!error) error = files.sync_directory(local.setup.folder);
  return error ? failure_of(error, local.setup.folder) : copy_back(local, group);
}

bool is_unfinished(LocalGroups& local, GroupId group) {
  const Result<bool> exists = local.files().exists(unfinished_path(local, group));
  return exists && *exists;
}

Outcome finish_replacement(LocalGroups& local) {
  const Result<std::vector<GroupId>> unfinished = unfinished_groups(local);
  if (!unfinished) return failure_of(unfinished.error(), local.setup.folder);
  for (const GroupId group : *unfinished) {
    if (const Outcome failure = copy_back(local, group)) {
      return failure_of(failure->error, fmt::format("the recovery of group {} could not be completed", group.value),
                        failure->reason);
    }
  }
  return {};
}

}  // namespace libraft::hosting
