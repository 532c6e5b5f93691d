// Finds all intact records of a damaged wal_storage. Changes nothing.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "storage/segment/directory.hpp"
#include "storage/segment/superblock.hpp"

namespace libraft::storage::wal {

/// A Record without the data of its command.
struct IntactRecord {
  Place place;
  std::uint64_t bytes = 0;
  std::uint64_t checksum = 0;
  std::uint64_t previous = 0;
  LogId id;
  RecordType type{};
  bool begins_write = false;

  [[nodiscard]] Place end() const { return {place.segment, place.offset + bytes}; }
};

struct IntactRecords {
  std::vector<std::uint64_t> segments;  ///< the numbers of the files that exist; ascending
  std::vector<IntactRecord> records;    ///< ascending by place
  // The data of some records, by their place.
  std::map<Place, SegmentHead> heads;
  std::map<Place, HardState> hard_states;
  std::map<Place, Configuration> configurations;
  /// True if the last record is followed by zeros or an end marker, as each write is, and by no further segment.
  bool ends_cleanly = false;
};

/// Refuses files of different nodes and of unknown versions.
[[nodiscard]] Expected<IntactRecords> find_intact_records(const Directory& directory);

}  // namespace libraft::storage::wal
