// Copies a replica that has stopped into a folder of its own, as a wal_storage.
#pragma once

#include "host/data/replica_store.hpp"
#include "host/data/set_aside_record.hpp"

#include <cstdint>
#include <string>

namespace libraft::hosting {

/// Makes a durable copy of `record.occupant` in `folder`, which must be empty, and fills in what it finds.
///
/// The storage of the copy has the snapshot and the entries that follow it without a gap. The intact entries behind a
/// gap go to the file `entries.damaged`, and a damaged snapshot to `snapshot.damaged`.
[[nodiscard]] Expected<> copy_replica(const ReplicaStore& store, const std::string& folder, SetAsideRecord& record);

struct ReplicaExtent {
  std::uint64_t bytes = 0;  ///< an estimate
  LogId last;               ///< where a copy would end
};
/// Reads `record.occupant` in its place. The fields that it cannot learn stay zero.
[[nodiscard]] ReplicaExtent measure_replica(const ReplicaStore& store, const SetAsideRecord& record);

}  // namespace libraft::hosting
