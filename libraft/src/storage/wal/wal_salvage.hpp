// The Salvage of the durable storage.
#pragma once

#include <libraft/result.hpp>
#include <libraft/salvage.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "storage/wal/folder_scan.hpp"

namespace libraft::wal {

struct SalvageOptions {
  std::uint64_t damaged_bytes_max = 0;  ///< see WalOptions
  /// Gets a sentence about each error of the Salvage.
  std::function<void(std::string)> explain;
};

/// Finds the intact parts of a locked folder, and changes nothing. The parts of `folder` must outlive the result. After
/// an error, `why` says what is wrong.
[[nodiscard]] Result<std::unique_ptr<Salvage>> salvage_folder(const Folder& folder, SalvageOptions options,
                                                              std::string& why);

}  // namespace libraft::wal
