// LogScrub: verifies the segments, the snapshots, the marks and the roster of an open shared log, in steps.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/digest.hpp"
#include "storage/shared/cleaner.hpp"
#include "storage/shared/faults.hpp"
#include "storage/shared/journal.hpp"
#include "storage/shared/snapshot_folder.hpp"

namespace libraft::shared {

/// Invariant: a pass verifies the log up to where it ended when the pass began, so that writes cannot prolong it.
///
/// Damage stops only the groups that need the damaged bytes. For a segment, the cleaner finds them while it moves the
/// others out.
///
/// Threads: one at a time, beside the writes of the log.
class LogScrub {
 public:
  LogScrub(Journal& journal, SnapshotFolder& snapshots, Cleaner& cleaner, Faults& faults)
      : journal_(journal), snapshots_(snapshots), cleaner_(cleaner), faults_(faults) {}

  /// See Storage::scrub(). Returns std::errc::bad_message for damage, because it may be that of another group. After an
  /// error, `why` names the file, and the next step continues with the next one.
  [[nodiscard]] Result<Scrubbed> step(std::size_t bytes, std::string& why);

 private:
  struct SnapshotPass {
    std::uint64_t version = 0;
    std::unique_ptr<File> file;
    SnapshotMeta meta;
    std::uint64_t offset = 0;
    base::Digest digest;
  };

  /// Returns the part of a segment that this pass verifies next.
  [[nodiscard]] std::optional<std::uint64_t> next_segment_end();
  [[nodiscard]] std::error_code verify_segment(std::uint64_t end, std::string& why);
  [[nodiscard]] std::error_code read_records(std::uint64_t end);
  [[nodiscard]] std::error_code verify_snapshot(std::string& why);
  [[nodiscard]] std::error_code open_snapshot(std::string& what);
  [[nodiscard]] std::error_code read_snapshot(std::string& what);

  Journal& journal_;
  SnapshotFolder& snapshots_;
  Cleaner& cleaner_;
  Faults& faults_;

  std::uint64_t limit_ = 0;  // the bytes of this step
  std::uint64_t used_ = 0;
  wal::Place next_;             // the next record
  std::uint64_t checksum_ = 0;  // of the record before it, within a segment
  wal::Place end_;              // zero between two passes
  Owner owner_;                 // of the current or the last snapshot
  std::optional<SnapshotPass> snapshot_;
};

}  // namespace libraft::shared
