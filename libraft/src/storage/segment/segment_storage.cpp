#include "storage/segment/segment_storage.hpp"

namespace libraft::storage {

Result<std::optional<RecoveredState>> SegmentStorage::opened(Expected<std::optional<RecoveredState>> found) {
  covered_.reset();
  if (!found) close();
  if (found && *found && (*found)->snapshot) covered_ = (*found)->snapshot->last.index;
  return report(std::move(found));
}

// --- Snapshots -----------------------------------------------------------------------------------------------------

Result<std::unique_ptr<SnapshotWriter>> SegmentStorage::create_snapshot(const SnapshotMeta&) {
  if (const auto error = usable()) return error;
  return snapshots().create();
}

Result<std::unique_ptr<SnapshotWriter>> SegmentStorage::receive_snapshot(const SnapshotMeta& meta) {
  if (const auto error = usable()) return error;
  return snapshots().receive(meta);
}

std::error_code SegmentStorage::publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) {
  if (const auto error = usable()) return error;
  const auto meta = snapshots().finished(snapshot.get());
  if (!meta) return fail(meta.error());
  if (covered_ >= meta->last.index) return fail({errc::snapshot_stale, "the newest snapshot already covers as much"});
  const std::string_view rule = rule_broken_by(batch, meta->last.index);
  if (!rule.empty()) return end_write(failed(errc::invalid_argument, std::string(rule)));
  const auto error = run_write([&]() -> Expected<> {
    LIBRAFT_TRY(snapshots().publish(*snapshot));
    covered_ = meta->last.index;
    on_published(*meta);
    return {};
  });
  return error ? error : write(batch);
}

Result<std::shared_ptr<SnapshotReader>> SegmentStorage::newest_snapshot() {
  if (const auto error = usable()) return error;
  return report(snapshots().newest());
}

// --- Errors --------------------------------------------------------------------------------------------------------

std::error_code SegmentStorage::usable() {
  if (const auto error = report(obstacle())) return error;
  const std::lock_guard lock(mutex_);
  return final_error_;
}

std::error_code SegmentStorage::fail(Failure failure) {
  const std::lock_guard lock(mutex_);
  if (!final_error_ && !failure.reason.empty()) detail_ = std::move(failure.reason);
  return failure.error;
}

std::error_code SegmentStorage::end_write(Expected<> result) {
  if (result.has_value()) return {};
  const std::lock_guard lock(mutex_);
  detail_ = std::move(result.error().reason);
  if (error_of(result) != errc::no_space) final_error_ = error_of(result);
  return error_of(result);
}

void SegmentStorage::clear_errors() {
  const std::lock_guard lock(mutex_);
  final_error_.clear();
  detail_.clear();
}

std::string SegmentStorage::error_detail() const {
  const std::lock_guard lock(mutex_);
  return detail_;
}

}  // namespace libraft::storage
