// Reads and copies what is left of the data of a node, for a recovery and for a replica that a host sets aside.
#pragma once

#include "base/expected.hpp"

#include <libraft/export.hpp>
#include <libraft/salvage.hpp>
#include <libraft/storage.hpp>
#include <libraft/storage/recover_cluster.hpp>

#include <cstddef>
#include <string>
#include <system_error>

namespace libraft::storage {

inline constexpr std::size_t kCopyBytes = 4u << 20;

struct FromTo {
  Storage& from;
  Storage& to;
};

/// The data of the survivor. They are read through `salvage` if it is set, and otherwise through the storage.
struct OldData {
  Damage found;
  Salvage* salvage = nullptr;
};

/// Explains that `what` has failed in the storage `where`.
[[nodiscard]] std::unexpected<Failure> failed_in(const Storage& where, std::error_code error, const char* what);
/// Returns `errc::not_formatted` if there are none.
[[nodiscard]] LIBRAFT_EXPORT Expected<OldData> open_old_data(Storage& storage, bool accepts_damage);
/// Keeps the snapshot, and the entries that follow it without a gap.
[[nodiscard]] LIBRAFT_EXPORT Survivor survivor_of(const Damage& found);
/// Publishes the bytes of `reader` as the snapshot `meta`, and lets the log start after it.
[[nodiscard]] Expected<> copy_snapshot(SnapshotReader& reader, const SnapshotMeta& meta, FromTo storages);
/// Works like recover_cluster(), for a new history whose founder was decided before.
[[nodiscard]] Expected<> recover_as(Incarnation founder, FromTo storages, const RecoveredCluster& cluster);

}  // namespace libraft::storage
