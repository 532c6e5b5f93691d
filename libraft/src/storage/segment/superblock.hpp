// Superblock: what the files `mark.1` and `mark.2` record about a log. docs/internals/formats.md has their layout.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/failures.hpp"
#include "storage/segment/record.hpp"

namespace libraft::storage {

/// The state of a log with one group. Each segment of such a log begins with it, so that older ones can be removed.
struct SegmentHead {
  Identity identity;
  HardState hard_state;
  LogId start;  ///< the log starts after this entry
  LogId last;   ///< the last entry in the segments before
  ConfigurationAt configuration;
};

/// A superblock has the head with kFormatVersion.
[[nodiscard]] std::string encode_head(const SegmentHead& head, std::uint64_t version = kAlignedFormatVersion);
/// Returns errc::corrupt_data or errc::unsupported_version if `data` is not what encode_head() returned.
[[nodiscard]] Expected<SegmentHead> decode_head(std::string_view data);

/// The facts of a storage that no record of the log contains.
struct SideState {
  Configuration genesis;  ///< applies again if the snapshot is lost while the log is still complete
  LogLoss loss;
  std::string memo;
};

/// A state that the log had durably. It names each entry up to `head.last`, whatever happens to the segments. The
/// shared log has the states of its groups in the appendix instead.
struct Superblock {
  SegmentHead head;
  std::vector<LogId> term_runs;
  std::vector<ConfigurationAt> configurations;  ///< of the entries in the log
  Place begin;                                  ///< no entry of the log is before this place
  Place end;                                    ///< behind the last record
  std::uint64_t checksum = 0;                   ///< of the last record
  SideState side;
  std::string appendix = {};  ///< only the current superblock has one; older releases ignore it
};

/// The contents of one copy.
struct SuperblockFile {
  std::uint64_t sequence = 0;  ///< of two files, the one with the higher number is newer
  std::optional<Superblock> current;
  /// The superblock of a rebuilt log. It replaces `current` as soon as its segment exists.
  std::optional<Superblock> rebuilt;
};

[[nodiscard]] std::string encode_superblock_file(const SuperblockFile& file);
/// Returns how many bytes at the beginning of the file count, according to the first eight.
[[nodiscard]] std::uint64_t superblock_file_bytes(std::string_view beginning);
/// Returns errc::corrupt_data or errc::unsupported_version if `bytes` is not what encode_superblock_file() returned.
[[nodiscard]] Result<SuperblockFile> decode_superblock_file(std::string_view bytes);

}  // namespace libraft::storage
