// The durable storage on simulated disks.
#include "simulation/simulated_disk.hpp"
#include "storage/wal/wal_storage.hpp"

#include <libraft/testkit/fault_file_system.hpp>
#include <libraft/testkit/simulation.hpp>

#include <string>
#include <vector>

namespace libraft::testkit {
namespace {

/// Small files, so that the log often begins a new one and compactions often remove one.
constexpr std::uint64_t kSegmentBytes = 4096;

std::string folder_of(NodeId id) {
  return "/data/node-" + std::to_string(id.value);
}

struct Found {
  DiskRange range;
  WalRecord::Kind kind;
};

/// Returns the records before the last write. The storage cannot tell damage in that write from a torn write.
std::vector<Found> noticeable_records(const FaultFileSystem& disk, const std::string& folder) {
  FaultFileSystem copy;  // because reading the disk itself would count as a call of the node
  for (const std::string& path : disk.paths()) {
    if (const auto contents = disk.durable_contents(path); contents && path.starts_with(folder + "/"))
      copy.put(path, *contents);
  }
  std::vector<Found> records;
  std::size_t last_write = 0;
  std::string reason;
  const auto visit = [&](const WalRecord& record) {
    if (record.begins_write) last_write = records.size();
    records.push_back({{folder + "/" + std::string(record.file), record.offset, record.bytes}, record.kind});
  };
  if (!inspect_wal(copy, folder, visit, reason)) return {};
  records.resize(last_write);
  return records;
}

bool is_part(WalRecord::Kind kind, DiskPart part) {
  const bool is_entry =
      kind == WalRecord::Kind::noop || kind == WalRecord::Kind::command || kind == WalRecord::Kind::configuration;
  return part == DiskPart::hard_state ? kind == WalRecord::Kind::hard_state : is_entry;
}

std::optional<DiskRange> find(const FaultFileSystem& disk, NodeId id, DiskPart part) {
  const std::string folder = folder_of(id);
  if (part == DiskPart::snapshot) {
    const std::string path = folder + "/snapshot";
    const auto contents = disk.durable_contents(path);
    return contents ? std::optional(DiskRange{path, 0, contents->size()}) : std::nullopt;
  }
  std::vector<DiskRange> ranges;
  std::optional<DiskRange> head;  // it repeats term and vote
  for (const Found& record : noticeable_records(disk, folder)) {
    if (is_part(record.kind, part)) ranges.push_back(record.range);
    if (record.kind == WalRecord::Kind::segment && part == DiskPart::hard_state) head = record.range;
  }
  if (ranges.empty()) return head;
  return part == DiskPart::log_middle ? ranges[ranges.size() / 2] : ranges.back();
}

}  // namespace

DiskStorage wal_storages() {
  DiskStorage storage;
  storage.make = [](FileSystem& files, NodeId id) {
    return libraft::storage::wal::storage_in({with_quota_tracker(files), folder_of(id)},
                                             {.segment_bytes = kSegmentBytes});
  };
  storage.find = find;
  storage.survives_garbled_sectors = true;
  storage.survives_garbled_blocks = true;
  return storage;
}

}  // namespace libraft::testkit
