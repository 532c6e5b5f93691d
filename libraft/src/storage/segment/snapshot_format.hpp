// The file of a snapshot: its data, and then its description, because size and digest are known last.
#pragma once

#include <libraft/message.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/digest.hpp"
#include "storage/segment/directory.hpp"

namespace libraft::storage {

inline constexpr std::string_view kSnapshotName = "snapshot";
inline constexpr std::string_view kPartSuffix = ".part";

/// How much of the stored data a start verifies; see Storage::open_lazily.
enum class Opening {
  whole,
  lazy,
  /// A salvage keeps an intact snapshot in its file, so an intact copy in the cache is not enough.
  whole_on_device,
};

/// An open snapshot with an intact description.
struct SnapshotFile {
  std::string path;
  InputFile input;
  SnapshotMeta meta;
  std::uint64_t verified = 0;  ///< the bytes of the data in `digest`
  base::Digest digest = {};

  /// Reads at most `bytes` more of the data. At their end, compares them with their digest.
  [[nodiscard]] Expected<> verify(std::uint64_t bytes);
};

[[nodiscard]] std::string encode_trailer(const Identity& identity, const SnapshotMeta& meta);
/// Reads the description. Refuses a snapshot of another cluster or group, and one of a newer release.
[[nodiscard]] Expected<SnapshotFile> open_snapshot(const Directory& directory, std::string_view name,
                                                   const Identity& identity, Access access = Access::cached);
/// Also verifies the data, unless `opening` is lazy.
[[nodiscard]] Expected<SnapshotFile> load_snapshot(const Directory& directory, std::string_view name,
                                                   const Identity& identity, Opening opening);
/// See SnapshotReader::read_at.
[[nodiscard]] Result<std::size_t> read_snapshot(InputFile& input, const SnapshotMeta& meta, std::uint64_t offset,
                                                std::span<char> into);
/// Returns a sentence if the snapshot at `path` does not cover everything up to `start`, the start of the log.
[[nodiscard]] std::string snapshot_problem(const std::string& path, const std::optional<SnapshotMeta>& snapshot,
                                           const LogId& start);

}  // namespace libraft::storage
