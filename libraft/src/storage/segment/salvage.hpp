// Finds what is intact in a damaged log, keeps copies of the damaged files, and replaces the log.
#pragma once

#include <libraft/export.hpp>
#include <libraft/salvage.hpp>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "storage/segment/snapshots.hpp"

namespace libraft::storage {

using IntactVisitor = std::function<Expected<>(const Place&, const Record&)>;

/// Tries each position of a segment, and passes the intact records to `visit`. A missing file has none. Ends with the
/// first error of `visit`, and adds the file and the position to it.
[[nodiscard]] LIBRAFT_EXPORT Expected<> visit_intact_records(const Directory& directory, std::uint64_t segment,
                                                             const IntactVisitor& visit);
/// Returns true if the record proves that its segment is aligned.
[[nodiscard]] bool shows_alignment(const Record& record);
/// Returns true if zeros or end markers are at `end`, as behind each write. Any other end may have hit later writes.
[[nodiscard]] Expected<bool> ends_cleanly(const Directory& directory, const Place& end, Layout layout);

struct DamagedFile {
  std::string name;          ///< without the directory
  std::uint64_t offset = 0;  ///< of the first damage
};

/// Copies the files to `damaged.REPAIR.NAME.OFFSET`, or their parts around the damage. Removes the copies of the oldest
/// repairs, so that all copies have at most `bytes_max` bytes. Best effort: no repair may fail because of it.
void keep_aside(const Directory& directory, const std::vector<DamagedFile>& damaged, std::uint64_t bytes_max);

/// Checks the calls of a Salvage, and handles its snapshot. Invariant: nothing changes before rebuild().
class SegmentSalvage : public Salvage {
 public:
  /// Keeps the reason of an error for Storage::error_detail, and returns its code.
  using Explain = std::function<std::error_code(Expected<>)>;

  [[nodiscard]] const Damage& damage() const final { return damage_; }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) final;
  Result<std::shared_ptr<SnapshotReader>> snapshot() final;
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) final;
  std::error_code rebuild(Rebuild contents) final;

 protected:
  /// `subject` names the log in sentences. `snapshots` must outlive this object.
  SegmentSalvage(std::string subject, Snapshots& snapshots, Explain explain)
      : subject_(std::move(subject)), snapshots_(snapshots), explain_(std::move(explain)) {}

  /// See Storage::read(). None of the entries is in Damage::unreadable.
  [[nodiscard]] virtual Expected<std::vector<Entry>> read_intact(LogIndex first, LogIndex last,
                                                                 std::size_t bytes_max) = 0;
  /// Prepares the new log, which goes with `snapshot`, and calls install().
  [[nodiscard]] virtual Expected<> replace(const Rebuild& contents, const std::optional<SnapshotMeta>& snapshot) = 0;

  /// Replaces the snapshot, and lets `commit` replace the log in one step, in the order that survives a crash.
  [[nodiscard]] Expected<> install(const Rebuild& contents, const std::function<Expected<>()>& commit);
  /// Returns the first unreadable range that ends at `index` or later, or null.
  [[nodiscard]] const IndexRange* hole_from(LogIndex index) const;
  [[nodiscard]] std::unexpected<Failure> refuse(std::error_code error, std::string_view what) const;
  void describe(std::string_view finding) { add_text(damage_.description, "; ", finding); }

  Damage damage_;

 private:
  [[nodiscard]] Expected<> check_and_replace(const Rebuild& contents);

  const std::string subject_;
  Snapshots& snapshots_;
  const Explain explain_;
  bool is_used_up_ = false;
  bool is_older_ = false;  // the new snapshot is older than an intact one
};

}  // namespace libraft::storage
