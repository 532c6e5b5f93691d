#include "simulation/log_folder.hpp"

#include "storage/segment/salvage.hpp"
#include "storage/shared/shared_log.hpp"

#include <libraft/storage/shared_log.hpp>

#include <string>
#include <vector>

namespace libraft::testkit {
namespace {

std::string_view name_in_log(std::string_view path) {
  return path.substr(kLogFolder.size() + 1);
}

/// Returns the records of all groups before the last write. The log cannot tell damage there from a torn write.
std::vector<DiskRange> records_before_last_write(const FaultFileSystem& disk) {
  FaultFileSystem copy;  // because reading the disk itself would count as a call of the host
  copy.restore(disk.image());
  std::vector<DiskRange> records;
  std::size_t last_write = 0;
  for (const std::string& path : copy.paths()) {
    if (kind_of_log_file(path) != LogFile::segment) continue;
    const auto visit = [&](const storage::Place& place, const storage::Record& record) {
      if (record.begins_write) last_write = records.size();
      if (record.type != storage::kPaddingRecord) records.push_back({path, place.offset, record.bytes});
      return Expected<>{};
    };
    if (!storage::visit_intact_records({&copy, std::string(kLogFolder)}, number_of_segment(path), visit)) return {};
  }
  records.resize(last_write);
  return records;
}

std::optional<DiskRange> find_in_log(const FaultFileSystem& disk, GroupId group, DiskPart part) {
  if (part == DiskPart::log_middle || part == DiskPart::log_tail) {
    const std::vector<DiskRange> records = records_before_last_write(disk);
    if (records.empty()) return std::nullopt;
    // The end of the log is less often garbage than its middle.
    return part == DiskPart::log_middle ? records[records.size() * 3 / 4] : records.back();
  }
  for (const std::string& path : disk.paths()) {
    const bool is_snapshot = path.ends_with(".snapshot") && is_used_by(path, group);
    if (part == DiskPart::snapshot ? !is_snapshot : kind_of_log_file(path) != LogFile::mark) continue;
    return DiskRange{path, 0, disk.contents(path)->find_last_not_of('\0') + 1};
  }
  return std::nullopt;
}

}  // namespace

LogFile kind_of_log_file(std::string_view path) {
  const std::string_view name = name_in_log(path);
  if (name.starts_with("snapshots/")) return LogFile::snapshot;
  if (name.ends_with(".wal")) return LogFile::segment;
  if (name.ends_with(".wal.tmp")) return LogFile::spare;
  if (name.starts_with("roster.")) return LogFile::roster;
  return name == "mark.1" || name == "mark.2" ? LogFile::mark : LogFile::other;
}

std::uint64_t number_of_segment(std::string_view path) {
  return std::stoull(std::string(name_in_log(path)));
}

bool is_used_by(std::string_view path, GroupId group) {
  const LogFile kind = kind_of_log_file(path);
  if (kind != LogFile::snapshot) return kind != LogFile::other;
  return name_in_log(path).starts_with("snapshots/" + std::to_string(group.value) + ".");
}

DiskStorage shared_log_storages(GroupId group) {
  DiskStorage storage;
  storage.make = [group](FileSystem& files, NodeId) {
    const auto log =
        storage::shared::hosted_log(std::string(kLogFolder), {.files = &files, .segment_bytes = kLogSegmentBytes},
                                    {.has_thread = false, .may_open_lazily = false});
    static_cast<void>(log->open());  // the storage reports the error
    return log->storage(group);
  };
  storage.find = [group](const FaultFileSystem& disk, NodeId, DiskPart part) { return find_in_log(disk, group, part); };
  storage.survives_garbled_sectors = true;
  return storage;
}

}  // namespace libraft::testkit
