// The Salvage of a wal_storage.
#pragma once

#include <cstdint>
#include <memory>

#include "storage/segment/salvage.hpp"
#include "storage/wal/wal_files.hpp"

namespace libraft::storage::wal {

/// Finds the intact parts of a locked directory, and changes nothing. `files` must outlive the result. See WalOptions
/// for `damaged_bytes_max`.
[[nodiscard]] Expected<std::unique_ptr<Salvage>> salvage_files(WalFiles& files, std::uint64_t damaged_bytes_max,
                                                               SegmentSalvage::Explain explain);

}  // namespace libraft::storage::wal
