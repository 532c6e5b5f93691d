// Turns the files of either log into those that a release without padding would have written.
#pragma once

#include <libraft/testkit/fault_file_system.hpp>

#include "base/little_endian.hpp"
#include "base/to_size.hpp"
#include "storage/segment/record.hpp"
#include "storage/segment/superblock.hpp"
#include "storage/shared/records.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

namespace libraft::test {

/// Writes the same records without padding and end markers, and lets the marks name their new places. The log in the
/// folder `data` must be closed, intact and without summaries.
inline void pack_log(testkit::FaultFileSystem& disk) {
  using storage::Place;
  std::map<Place, std::pair<Place, std::uint64_t>> moved;  // the new place, and the checksum of the record before it
  std::optional<std::uint64_t> checksum;
  for (const std::string& path : disk.paths()) {
    if (!path.ends_with(".wal")) continue;
    const std::string aligned = disk.contents(path).value();
    std::string packed;
    std::string write;
    std::optional<storage::WriteEncoder> encoder;
    for (Place at{std::stoull(path.substr(5)), 0};;) {
      const auto record = storage::parse_record(std::string_view(aligned).substr(base::to_size(at.offset)), at);
      if (!record || record->type == storage::kEndMarker) break;
      if (record->begins_write) {
        encoder.emplace(Place{at.segment, packed.size()}, checksum.value_or(record->previous), write);
      }
      std::string data(record->data);
      if (at.offset == 0) {
        const bool is_shared = base::get_number(data, 0) == storage::shared::kAlignedSharedLogVersion;
        base::put_number(data.data(), is_shared ? storage::shared::kSharedLogVersion : storage::kFormatVersion);
      }
      if (record->type == storage::kPaddingRecord) {
        packed += write;
      } else {
        encoder->add(record->type, record->id, data);
      }
      checksum = encoder->checksum();
      at.offset += record->bytes;
      moved[at] = {encoder->end(), *checksum};
    }
    packed.resize(aligned.size(), '\0');
    disk.put(path, packed);
  }
  for (const std::string path : {"data/mark.1", "data/mark.2"}) {
    const auto bytes = disk.contents(path);
    if (!bytes) continue;
    const std::string_view counted(bytes->data(), base::to_size(storage::superblock_file_bytes(*bytes)));
    storage::SuperblockFile file = storage::decode_superblock_file(counted).value();
    storage::Superblock& mark = file.current.value();
    if (moved.contains(mark.begin)) mark.begin = moved.at(mark.begin).first;
    if (moved.contains(mark.end)) std::tie(mark.end, mark.checksum) = moved.at(mark.end);
    disk.overwrite(path, 0, storage::encode_superblock_file(file));
  }
}

}  // namespace libraft::test
