// Reads and copies what is left of the data of a node, for a recovery and for a replica that a host sets aside.
#pragma once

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

[[nodiscard]] std::string reason_of(std::error_code error, const char* what, const Storage& where);
/// Returns `errc::not_formatted` if there are none.
[[nodiscard]] LIBRAFT_EXPORT Result<OldData> open_old_data(Storage& storage, bool accepts_damage, std::string& reason);
/// Keeps the snapshot, and the entries that follow it without a gap.
[[nodiscard]] LIBRAFT_EXPORT Survivor survivor_of(const Damage& found);
/// Publishes the bytes of `reader` as the snapshot `meta`, and lets the log start after it.
[[nodiscard]] std::error_code copy_snapshot(SnapshotReader& reader, const SnapshotMeta& meta, FromTo storages,
                                            std::string& reason);
/// Works like recover_cluster(), for a new history whose founder was decided before.
[[nodiscard]] std::error_code recover_as(Incarnation founder, FromTo storages, const RecoveredCluster& cluster,
                                         std::string& reason);

}  // namespace libraft::storage
