// Mark: what a storage records about its log outside of the log. docs/formats.md describes the layout.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/segment/record.hpp"
#include "storage/wal/log_state.hpp"

namespace libraft::wal {

/// The facts of a storage that no record of the log contains.
struct SideState {
  Configuration genesis;  ///< applies again if the snapshot is lost while the log is still complete
  LogLoss loss;
  std::string memo;
};

/// A state that the log had durably. It names each entry up to `head.last`, whatever happens to the segments.
struct Mark {
  SegmentHead head;
  std::vector<LogId> term_runs;
  std::vector<ConfigurationAt> configurations;  ///< of the entries in the log
  Place begin;                                  ///< no entry of the log is before this place
  Place end;                                    ///< behind the last record
  std::uint64_t checksum = 0;                   ///< of the last record
  SideState side;
  std::string appendix = {};  ///< of the current mark: a roster or a LogOutline; older releases ignore it
};

[[nodiscard]] Mark mark_of(const LogState& log, const Place& end, std::uint64_t checksum, const SideState& side);

/// The contents of a mark file.
struct MarkFile {
  std::uint64_t sequence = 0;  ///< of two files, the one with the higher number is newer
  std::optional<Mark> current;
  /// The mark of a rebuilt log. It replaces `current` as soon as its segment exists.
  std::optional<Mark> rebuilt;
};

[[nodiscard]] std::string encode_mark_file(const MarkFile& file);
/// Returns how many bytes at the beginning of a mark file count, according to the first eight.
[[nodiscard]] std::uint64_t mark_file_bytes(std::string_view beginning);
/// Returns errc::corrupt_data or errc::unsupported_version if `bytes` is not what encode_mark_file() returned.
[[nodiscard]] Result<MarkFile> decode_mark_file(std::string_view bytes);

/// Returns true if both are the same node, perhaps in different incarnations.
[[nodiscard]] inline bool is_same_node(const Identity& a, const Identity& b) {
  return a.cluster == b.cluster && a.group == b.group && a.node == b.node;
}

}  // namespace libraft::wal
