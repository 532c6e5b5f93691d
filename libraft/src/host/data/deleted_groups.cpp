#include "host/data/deleted_groups.hpp"

#include "base/digest.hpp"
#include "base/little_endian.hpp"
#include "placement/map/map_codec.hpp"

#include <cstdint>
#include <limits>
#include <string_view>
#include <utility>

namespace libraft::hosting {
namespace {

constexpr const char* kDeletedName = "deleted";
constexpr std::size_t kDigestBytes = sizeof(std::uint64_t);
/// So a write costs a few bytes for each new id, however long the file is.
constexpr std::size_t kRangesOfWaitingGroup = 8;

}  // namespace

std::error_code DeletedGroups::open(FileSystem& files, std::string folder) {
  files_ = &files;
  folder_ = std::move(folder);
  const Result<std::string> bytes =
      read_file(files, folder_ + "/" + kDeletedName, std::numeric_limits<std::size_t>::max());
  const bool is_lost = bytes.error() == std::errc::no_such_file_or_directory || bytes.error() == std::errc::io_error;
  if (!bytes) return is_lost ? std::error_code{} : bytes.error();
  if (bytes->size() < kDigestBytes) return {};
  const std::string ranges = bytes->substr(kDigestBytes);
  if (base::get_number(*bytes, 0) != base::digest64(ranges)) return {};
  if (Result<placement::GroupRanges> decoded = placement::decode_ranges(Bytes(ranges))) stored_ = *std::move(decoded);
  return {};
}

bool DeletedGroups::contains(GroupId group) const {
  const std::lock_guard lock(mutex_);
  return stored_.contains(group);
}

std::vector<GroupId> DeletedGroups::add(std::span<const GroupId> groups, const placement::GroupRanges& all_forgotten) {
  std::unique_lock lock(mutex_);
  waiting_.insert(groups.begin(), groups.end());
  if (groups.empty() || waiting_.size() <= stored_.ranges().size() / kRangesOfWaitingGroup) return {};
  std::vector<GroupId> added(waiting_.begin(), waiting_.end());
  lock.unlock();
  placement::GroupRanges all = stored_;
  for (const GroupId group : added) {
    all.add(group);
    if (const auto* const range = all_forgotten.ranges().floor(group)) all.add(range->first, range->second);
  }
  const Bytes ranges = placement::encode_ranges(all);
  std::string bytes(kDigestBytes, '\0');
  base::put_number(bytes.data(), base::digest64(ranges.view()));
  if (replace_file(*files_, folder_, kDeletedName, bytes.append(ranges.view()))) return {};
  lock.lock();
  stored_ = std::move(all);
  waiting_.clear();
  return added;
}

void DeletedGroups::withdraw(std::span<const GroupId> groups) {
  const std::lock_guard lock(mutex_);
  for (const GroupId group : groups) waiting_.erase(group);
}

}  // namespace libraft::hosting
