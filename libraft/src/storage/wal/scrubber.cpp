#include "storage/wal/scrubber.hpp"

namespace libraft::storage::wal {

Expected<Scrubbed> Scrubber::step(std::size_t bytes) {
  ScrubBudget budget(bytes);
  const auto ends = [this] { return log_.segment_ends(); };
  auto is_complete = segments_.step(files_.directory, ends, budget);
  if (is_complete && *is_complete) is_complete = verify_snapshot(budget);
  if (is_complete ? !*is_complete : is_too_many_files(error_of(is_complete))) return Scrubbed{budget.used, false};
  segments_.restart();
  snapshot_.reset();
  LIBRAFT_TRY(is_complete);
  return Scrubbed{budget.used + files_.superblock.verify(), true};
}

Expected<bool> Scrubber::verify_snapshot(ScrubBudget& budget) {
  const auto newest = files_.snapshots.newest();
  // A snapshot that has replaced ours was verified while it was written. The next pass reads it.
  if (!newest || (snapshot_ && newest_.lock() != *newest)) return true;
  if (budget.left() == 0) return false;
  auto verified = snapshot_ ? Expected<>{} : open_snapshot(*newest);
  if (verified.has_value()) verified = budget.verify(*snapshot_, budget.left());
  if (verified.has_value()) return snapshot_->verified == snapshot_->meta.size;
  if (const auto now = files_.snapshots.newest(); !now || *now != *newest) return true;
  return std::unexpected(verified.error());
}

/// Opens the file by its name, to notice a deletion. A publish() may already have given the name to a newer snapshot,
/// so the file is compared with its own description.
Expected<> Scrubber::open_snapshot(const std::shared_ptr<SnapshotReader>& newest) {
  auto file = open_to_scrub(files_.directory, kSnapshotName, identity_);
  LIBRAFT_TRY(file);
  if (file->meta.last.index <= newest->meta().last.index && file->meta != newest->meta()) {
    return failed(errc::corrupt_data, file->path + ": another snapshot has replaced the file");
  }
  snapshot_ = *std::move(file);
  newest_ = newest;
  return {};
}

}  // namespace libraft::storage::wal
