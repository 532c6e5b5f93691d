// SegmentStorage: what wal_storage and a group of the shared log do in the same way.
#pragma once

#include <libraft/storage.hpp>

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "base/exception_text.hpp"
#include "storage/segment/snapshots.hpp"

namespace libraft::storage {

/// Keeps the errors of a storage, and handles its snapshots. Invariant: after an error that may have left the files in
/// an unknown state, usable() returns this error until clear_errors().
class SegmentStorage : public Storage {
 public:
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) final;
  Result<std::unique_ptr<SnapshotWriter>> receive_snapshot(const SnapshotMeta& meta) final;
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) final;
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() final;
  [[nodiscard]] std::string error_detail() const final;
  [[nodiscard]] std::uint32_t newest_cluster_version() const final { return kNewestClusterVersion; }
  [[nodiscard]] bool can_salvage() const final { return true; }

 protected:
  [[nodiscard]] virtual Snapshots& snapshots() = 0;
  /// Returns why the log cannot be used now.
  [[nodiscard]] virtual Expected<> obstacle() const = 0;
  /// Applies storage::broken_rule() to the log.
  [[nodiscard]] virtual std::string_view rule_broken_by(const WriteBatch& batch, LogIndex snapshot) const = 0;
  virtual void on_published(const SnapshotMeta& /*meta*/) {}

  /// Ends an opening. After an error, the storage is closed.
  [[nodiscard]] Result<std::optional<RecoveredState>> opened(Expected<std::optional<RecoveredState>> found);
  /// The last entry of the newest snapshot. Only for the call that writes.
  [[nodiscard]] LogIndex covered() const { return covered_.value_or(LogIndex{}); }

  [[nodiscard]] std::error_code usable();
  // Each keeps the reason for error_detail(), and returns the rest.
  std::error_code fail(Failure failure);
  std::error_code report(Expected<> result) {
    return result.has_value() ? std::error_code{} : fail(std::move(result).error());
  }
  template <class T>
  Result<T> report(Expected<T> result) {
    if (!result) return fail(std::move(result).error());
    return *std::move(result);
  }
  /// Any error but errc::no_space is final.
  std::error_code end_write(Expected<> result);
  /// Passes the result of `write` to end_write(). An exception is final too: the state in memory may then differ from
  /// the files, and no superblock may record it.
  template <class Write>
  std::error_code run_write(Write write) try {
    return end_write(write());
  } catch (...) {
    static_cast<void>(end_write(failed(errc::io_error, base::exception_text("an exception has ended a write: "))));
    throw;
  }
  void clear_errors();

 private:
  std::optional<LogIndex> covered_;

  mutable std::mutex mutex_;  // guards the members below
  std::error_code final_error_;
  std::string detail_;
};

}  // namespace libraft::storage
