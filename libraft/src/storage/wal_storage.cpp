// The durable storage. wal/log.hpp has the log, wal/snapshot_files.hpp the snapshots.
#include <libraft/storage/wal_storage.hpp>

#include <libraft/error.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include "storage/batch_rules.hpp"
#include "storage/wal/log.hpp"
#include "storage/wal/log_scan.hpp"
#include "storage/wal/snapshot_files.hpp"

namespace libraft {
namespace {

constexpr std::string_view kLockName = "lock";
constexpr std::uint64_t kSegmentBytesMin = 4u << 10;

/// The newest snapshot covers everything that was removed from the log. Returns a sentence if it does not.
std::string snapshot_problem(const wal::LogState& log, const SnapshotReader* snapshot, const std::string& path) {
  const LogId start = log.head.start;
  const LogId covered = snapshot == nullptr ? LogId{} : snapshot->meta().last;
  if (covered.index > start.index || covered == start) return {};
  if (snapshot == nullptr) {
    return fmt::format("{}: the file is missing, but the log starts after entry {}", path, start.index.value);
  }
  return fmt::format("{}: the snapshot covers entries up to {} (term {}), but the log starts after entry {} (term {})",
                     path, covered.index.value, covered.term.value, start.index.value, start.term.value);
}

/// Invariant: `log_` exists from format() or a successful open() to close(). After an error that may have left the
/// files in an unknown state, `final_error_` is set.
class WalStorage final : public Storage {
 public:
  WalStorage(std::string folder, const WalOptions& options)
      : files_(options.files == nullptr ? posix_file_system()
                                        : std::shared_ptr<FileSystem>(std::shared_ptr<void>(), options.files)),
        folder_(trimmed(std::move(folder))),
        segment_bytes_(std::max(options.segment_bytes, kSegmentBytesMin)),
        snapshots_(files_, folder_) {}
  WalStorage(const WalStorage&) = delete;
  WalStorage& operator=(const WalStorage&) = delete;
  ~WalStorage() override { close(); }

  Result<std::optional<RecoveredState>> open() override;
  std::error_code format(const Identity& identity, const Configuration& genesis) override;
  std::error_code write(const WriteBatch& batch) override;
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override;
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override;
  Result<std::unique_ptr<SnapshotWriter>> receive_snapshot(const SnapshotMeta& meta) override;
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) override;
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override;
  void close() noexcept override;
  [[nodiscard]] std::string error_detail() const override;
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }

 private:
  static std::string trimmed(std::string folder) {
    while (folder.size() > 1 && folder.back() == '/') folder.pop_back();
    return folder;
  }
  [[nodiscard]] std::string path(std::string_view name) const { return folder_ + "/" + std::string(name); }

  Result<std::optional<RecoveredState>> load();
  std::error_code remove_temporary_files();
  [[nodiscard]] RecoveredState recovered() const;

  std::error_code check(const WriteBatch& batch, LogIndex snapshot);
  std::error_code append(const WriteBatch& batch);
  [[nodiscard]] std::error_code usable() const;
  std::error_code fail(std::error_code error, std::string detail);
  std::error_code fail_for_good(std::error_code error, std::string detail);

  const std::shared_ptr<FileSystem> files_;
  const std::string folder_;
  const std::uint64_t segment_bytes_;
  wal::SnapshotFiles snapshots_;
  std::unique_ptr<FileLock> lock_;
  std::unique_ptr<wal::Log> log_;

  mutable std::mutex mutex_;  // guards the members below
  std::error_code final_error_;
  std::string detail_;
};

// --- Errors --------------------------------------------------------------------------------------------------------

std::error_code WalStorage::fail(std::error_code error, std::string detail) {
  const std::lock_guard lock(mutex_);
  detail_ = std::move(detail);
  return error;
}

std::error_code WalStorage::fail_for_good(std::error_code error, std::string detail) {
  const std::lock_guard lock(mutex_);
  detail_ = std::move(detail);
  final_error_ = error;
  return error;
}

std::error_code WalStorage::usable() const {
  if (!log_) return errc::not_formatted;
  const std::lock_guard lock(mutex_);
  return final_error_;
}

std::string WalStorage::error_detail() const {
  const std::lock_guard lock(mutex_);
  return detail_;
}

// --- Opening -------------------------------------------------------------------------------------------------------

Result<std::optional<RecoveredState>> WalStorage::open() {
  close();
  auto opened = load();
  if (!opened) {
    const std::string detail = error_detail();
    close();
    return fail(opened.error(), detail);
  }
  return opened;
}

Result<std::optional<RecoveredState>> WalStorage::load() {
  if (const auto error = files_->create_directories(folder_)) return fail(error, folder_ + ": " + error.message());
  auto lock = files_->lock(path(kLockName));
  if (!lock) {
    return fail(lock.error(), path(kLockName) + ": " +
                                  (lock.error() == errc::locked ? "another node uses this folder. Stop it, or choose "
                                                                  "another folder for this node"
                                                                : lock.error().message()));
  }
  lock_ = *std::move(lock);

  std::string why;
  auto scan = wal::scan_log(*files_, folder_, {}, why);
  if (!scan) return fail(scan.error(), why);
  if (!*scan) {
    const auto has_snapshot = files_->exists(path(wal::kSnapshotName));
    if (!has_snapshot)
      return fail(has_snapshot.error(), path(wal::kSnapshotName) + ": " + has_snapshot.error().message());
    if (*has_snapshot)
      return fail(errc::corrupt_data, folder_ + ": the log files are missing, but there is a snapshot");
    return std::optional<RecoveredState>{};
  }
  if (const auto error = snapshots_.open((*scan)->state.head.identity, why)) return fail(error, why);
  const std::string problem = snapshot_problem((*scan)->state, snapshots_.newest().get(), path(wal::kSnapshotName));
  if (!problem.empty()) return fail(errc::corrupt_data, problem);

  if (const auto error = remove_temporary_files()) return fail(error, folder_ + ": " + error.message());
  const std::string torn_write = (*scan)->torn_write;
  auto log = std::make_unique<wal::Log>(*files_, folder_, segment_bytes_);
  if (const auto error = log->resume(**std::move(scan))) return fail(error, folder_ + ": " + error.message());
  if (const auto snapshot = snapshots_.newest()) log->set_configuration(snapshot->meta().configuration);
  log_ = std::move(log);
  static_cast<void>(fail({}, torn_write));  // the node logs it
  return std::optional(recovered());
}

/// Removes the files that an interrupted write left behind.
std::error_code WalStorage::remove_temporary_files() {
  const auto names = files_->list(folder_);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!name.ends_with(wal::kTemporarySuffix)) continue;
    const std::string_view target(name.data(), name.size() - wal::kTemporarySuffix.size());
    if (!target.ends_with(wal::kSegmentSuffix) && !target.starts_with(wal::kSnapshotName)) continue;
    if (const auto error = files_->remove(path(name))) return error;
  }
  if (const auto snapshot = snapshots_.newest()) snapshots_.remove_parts(snapshot->meta().last.index);
  return {};
}

RecoveredState WalStorage::recovered() const {
  const wal::LogState& log = log_->state();
  const auto snapshot = snapshots_.newest();
  RecoveredState state;
  state.identity = log.head.identity;
  state.hard_state = log.head.hard_state;
  state.start = log.head.start;
  state.last = log.head.last;
  state.term_runs = log.term_runs;
  state.log_bytes = log_->bytes();
  state.configurations =
      log.configurations.after(log.head.configuration, snapshot ? snapshot->meta().last.index : LogIndex{});
  if (snapshot) state.snapshot = snapshot->meta();
  return state;
}

std::error_code WalStorage::format(const Identity& identity, const Configuration& genesis) {
  if (!lock_) return errc::not_formatted;
  if (log_) return fail(errc::already_formatted, folder_ + ": the folder already contains a log");
  auto log = std::make_unique<wal::Log>(*files_, folder_, segment_bytes_);
  wal::SegmentHead head;
  head.identity = identity;
  head.configuration.value = genesis;
  if (const auto error = log->create(head)) return fail(error, folder_ + ": " + error.message());
  log_ = std::move(log);
  return {};
}

void WalStorage::close() noexcept {
  snapshots_.close();
  log_.reset();
  lock_.reset();
  const std::lock_guard lock(mutex_);
  final_error_.clear();
  detail_.clear();
}

// --- Writing and reading -------------------------------------------------------------------------------------------

std::error_code WalStorage::check(const WriteBatch& batch, LogIndex snapshot) {
  const wal::SegmentHead& log = log_->state().head;
  const std::string_view rule = storage::broken_rule(batch, log.start.index, log.last.index, snapshot);
  return rule.empty() ? std::error_code{} : fail_for_good(errc::invalid_argument, std::string(rule));
}

std::error_code WalStorage::append(const WriteBatch& batch) {
  const auto error = log_->write(batch);
  if (!error) return {};
  std::string detail = log_->last_path() + ": " + error.message();
  return error == errc::no_space ? fail(error, std::move(detail)) : fail_for_good(error, std::move(detail));
}

std::error_code WalStorage::write(const WriteBatch& batch) {
  if (const auto error = usable()) return error;
  const auto snapshot = snapshots_.newest();
  if (const auto error = check(batch, snapshot ? snapshot->meta().last.index : LogIndex{})) return error;
  return append(batch);
}

Result<std::vector<Entry>> WalStorage::read(LogIndex first, LogIndex last, std::size_t bytes_max) {
  if (const auto error = usable()) return error;
  std::string why;
  auto entries = log_->read(first, last, bytes_max, why);
  if (!entries && !why.empty()) return fail(entries.error(), why);
  return entries;
}

Result<std::unique_ptr<SnapshotWriter>> WalStorage::create_snapshot(const SnapshotMeta&) {
  if (const auto error = usable()) return error;
  return snapshots_.create(log_->state().head.identity);
}

Result<std::unique_ptr<SnapshotWriter>> WalStorage::receive_snapshot(const SnapshotMeta& meta) {
  if (const auto error = usable()) return error;
  return snapshots_.receive(log_->state().head.identity, meta);
}

std::error_code WalStorage::publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) {
  if (const auto error = usable()) return error;
  const auto covered = snapshots_.check(snapshot.get());
  if (!covered) {
    return fail(covered.error(), covered.error() == errc::snapshot_stale
                                     ? "the newest snapshot already covers as much"
                                     : "the snapshot is not finished, or a newer one was begun");
  }
  if (const auto error = check(batch, *covered)) return error;
  if (const auto error = snapshots_.publish(*snapshot)) {
    std::string detail = path(wal::kSnapshotName) + ": " + error.message();
    return error == errc::no_space ? fail(error, std::move(detail)) : fail_for_good(error, std::move(detail));
  }
  log_->set_configuration(snapshots_.newest()->meta().configuration);
  return append(batch);
}

Result<std::shared_ptr<SnapshotReader>> WalStorage::newest_snapshot() {
  if (const auto error = usable()) return error;
  auto newest = snapshots_.newest();
  if (!newest) return errc::no_snapshot;
  return newest;
}

}  // namespace

std::unique_ptr<Storage> wal_storage(std::string folder, WalOptions options) {
  return std::make_unique<WalStorage>(std::move(folder), options);
}

Result<std::string> inspect_wal(FileSystem& files, const std::string& folder,
                                const std::function<void(const WalRecord&)>& visit, std::string& reason) {
  const auto report = [&visit](const wal::Place& place, const wal::Record& record) {
    const std::string file = wal::segment_name(place.segment);
    visit({file, place.offset, record.bytes, record.type, record.id, record.begins_write, record.data});
  };
  const auto scan = wal::scan_log(files, folder, report, reason);
  if (!scan) return scan.error();
  if (!*scan) {
    reason = folder + ": there is no log";
    return errc::not_formatted;
  }
  wal::SnapshotFiles snapshots(std::shared_ptr<FileSystem>(std::shared_ptr<void>(), &files), folder);
  if (const auto error = snapshots.open((*scan)->state.head.identity, reason)) return error;
  const std::string path = folder + "/" + std::string(wal::kSnapshotName);
  reason = snapshot_problem((*scan)->state, snapshots.newest().get(), path);
  if (!reason.empty()) return errc::corrupt_data;
  return (*scan)->torn_write;
}

}  // namespace libraft
