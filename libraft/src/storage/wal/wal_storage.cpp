// The durable storage. wal/log.hpp has the log, wal/snapshot_files.hpp the snapshots, and wal/mark.hpp what is
// known about the log outside of it.
#include <libraft/storage/wal_storage.hpp>

#include <libraft/error.hpp>
#include <libraft/salvage.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <optional>
#include <utility>

#include "storage/batch_rules.hpp"
#include "storage/segment/fault.hpp"
#include "storage/segment/manifest_files.hpp"
#include "storage/segment/retired_files.hpp"
#include "storage/segment/snapshots.hpp"
#include "storage/wal/folder_scan.hpp"
#include "storage/wal/log.hpp"
#include "storage/wal/scrubber.hpp"
#include "storage/wal/wal_salvage.hpp"

namespace libraft {
namespace {

constexpr std::string_view kLockName = "lock";
constexpr std::uint64_t kSegmentBytesMin = 4u << 10;
constexpr std::size_t kMemoBytesMax = 16u << 10;
/// After a failed update of the mark, tend() waits for twice as many calls as before, up to this number.
constexpr unsigned kMarkPauseMax = 64;

/// Returns by how many bytes `batch` can make the mark grow.
std::uint64_t mark_growth(const WriteBatch& batch) {
  constexpr std::uint64_t kItemBytes = 32;
  std::uint64_t bytes = 0;
  Term term;
  for (const Entry& entry : batch.entries) {
    if (std::exchange(term, entry.id.term) != entry.id.term) bytes += kItemBytes;
    if (entry.kind == EntryKind::configuration) bytes += kItemBytes + entry.data.size();
  }
  return bytes;
}

/// Invariant: `log_` exists from format() or a successful open() to close(). After an error that may have left the
/// files in an unknown state, `final_error_` is set. The mark is written after the records that it describes.
class WalStorage final : public Storage {
 public:
  WalStorage(std::string folder, const WalOptions& options)
      : files_(options.files == nullptr ? posix_file_system()
                                        : std::shared_ptr<FileSystem>(std::shared_ptr<void>(), options.files)),
        folder_(trimmed(std::move(folder))),
        segment_bytes_(std::max(options.segment_bytes, kSegmentBytesMin)),
        damaged_bytes_max_(options.damaged_bytes_max),
        retired_(std::make_shared<wal::RetiredFiles>(files_, folder_)),
        snapshots_(files_, folder_, retired_),
        marks_(*files_, folder_) {}
  WalStorage(const WalStorage&) = delete;
  WalStorage& operator=(const WalStorage&) = delete;
  ~WalStorage() override { close(); }

  Result<std::optional<RecoveredState>> open() override { return open_as(wal::Opening::whole); }
  Result<std::optional<RecoveredState>> open_lazily() override { return open_as(wal::Opening::lazy); }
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
  std::error_code write_memo(std::string_view memo) override;
  std::error_code tend() override;
  Result<Scrubbed> scrub(std::size_t bytes) override;
  [[nodiscard]] bool can_salvage() const override { return true; }
  Result<Salvage*> salvage() override;
  Result<std::uint64_t> free_bytes() override;
  Result<bool> reclaim() override;
  [[nodiscard]] std::uint64_t last_padding_bytes() const noexcept override { return padding_bytes_; }

 private:
  static std::string trimmed(std::string folder) {
    while (folder.size() > 1 && folder.back() == '/') folder.pop_back();
    return folder;
  }
  [[nodiscard]] std::string path(std::string_view name) const { return folder_ + "/" + std::string(name); }
  [[nodiscard]] wal::Folder parts() { return {*files_, folder_, marks_, snapshots_}; }

  Result<std::optional<RecoveredState>> open_as(wal::Opening opening);
  std::error_code take_lock();
  Result<std::optional<RecoveredState>> load();
  void adopt(std::unique_ptr<wal::Log> log);
  void close_files() noexcept;
  std::error_code remove_temporary_files();
  [[nodiscard]] RecoveredState recovered() const;

  std::error_code check(const WriteBatch& batch, LogIndex snapshot);
  std::error_code append(const WriteBatch& batch);
  std::error_code write_mark(const wal::Log& log);
  [[nodiscard]] bool mark_is_behind() const { return marked_ != log_->end() || marks_.needs_repair(); }

  [[nodiscard]] std::error_code usable() const;
  std::error_code check_folder();
  std::error_code fail_for_deleted_segment();
  std::error_code fail_for_mark(std::error_code error);
  std::error_code fail(std::error_code error, std::string detail);
  std::error_code fail_for_good(std::error_code error, std::string detail);

  const std::shared_ptr<FileSystem> files_;
  const std::string folder_;
  const std::uint64_t segment_bytes_;
  const std::uint64_t damaged_bytes_max_;
  const std::shared_ptr<wal::RetiredFiles> retired_;
  wal::SnapshotFiles snapshots_;
  wal::MarkFiles marks_;
  std::unique_ptr<FileLock> lock_;
  std::unique_ptr<wal::Log> log_;
  std::optional<wal::Scrubber> scrubber_;  // exists with log_
  std::unique_ptr<Salvage> salvage_;       // never exists with log_

  // Used by the thread that writes.
  wal::Opening opening_ = wal::Opening::whole;
  wal::SideState side_;
  wal::Place marked_;  // the end of the log according to the mark
  wal::Place tended_;  // the end of the log at the last tend()
  unsigned mark_pause_ = 0;
  unsigned mark_pause_left_ = 0;
  std::atomic<std::uint64_t> padding_bytes_{0};

  mutable std::mutex mutex_;  // guards the members below
  std::error_code final_error_;
  std::string detail_;
};

// --- Errors --------------------------------------------------------------------------------------------------------

std::error_code WalStorage::fail(std::error_code error, std::string detail) {
  const std::lock_guard lock(mutex_);
  if (!final_error_) detail_ = std::move(detail);
  return error;
}

std::error_code WalStorage::fail_for_good(std::error_code error, std::string detail) {
  const std::lock_guard lock(mutex_);
  detail_ = std::move(detail);
  final_error_ = error;
  return error;
}

std::error_code WalStorage::fail_for_mark(std::error_code error) {
  if (const auto lost = check_folder()) return lost;
  std::string detail = path(wal::kMarkPrefix) + "*: " + error.message();
  return error == errc::no_space ? fail(error, std::move(detail)) : fail_for_good(error, std::move(detail));
}

std::error_code WalStorage::check_folder() {
  if (!lock_->is_lost()) return {};
  return fail_for_good(errc::io_error, folder_ +
                                           ": the folder or its file 'lock' was deleted, moved or unmounted while the "
                                           "node was running. The node cannot store anything any more");
}

/// The mark gets all acknowledged entries of the deleted file, so that a repair knows which ones to fetch.
std::error_code WalStorage::fail_for_deleted_segment() {
  if (const auto lost = check_folder()) return lost;
  static_cast<void>(write_mark(*log_));  // without it, a repair suspects a loss
  return fail_for_good(errc::corrupt_data, log_->last_path() + ": the file was deleted while the node was running");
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

Result<std::optional<RecoveredState>> WalStorage::open_as(wal::Opening opening) {
  close();
  opening_ = opening;
  auto opened = load();
  if (!opened) {
    const std::string detail = error_detail();
    close();
    return fail(opened.error(), detail);
  }
  return opened;
}

std::error_code WalStorage::take_lock() {
  auto lock = files_->lock(path(kLockName));
  if (!lock) {
    return fail(lock.error(), path(kLockName) + ": " +
                                  (lock.error() == errc::locked ? "another node uses this folder. Stop it, or choose "
                                                                  "another folder for this node"
                                                                : lock.error().message()));
  }
  lock_ = *std::move(lock);
  return {};
}

Result<std::optional<RecoveredState>> WalStorage::load() {
  if (const auto error = files_->create_directories(folder_)) return fail(error, folder_ + ": " + error.message());
  if (const auto error = take_lock()) return error;
  std::string why;
  auto scanned = wal::scan_folder(parts(), opening_, {}, why);
  if (!scanned) return fail(scanned.error(), why);
  if (!*scanned) return std::optional<RecoveredState>{};
  wal::FolderScan& scan = **scanned;
  side_ = std::move(scan.side);

  if (const auto error = remove_temporary_files()) return fail(error, folder_ + ": " + error.message());
  auto log = std::make_unique<wal::Log>(*files_, *retired_, folder_, segment_bytes_);
  if (const auto error = log->resume(scan.log)) return fail(error, folder_ + ": " + error.message());
  if (log->state().head.configuration.at != LogId{}) log->set_configuration({{}, side_.genesis});
  if (const auto snapshot = snapshots_.newest()) log->set_configuration(snapshot->meta().configuration);
  // The mark must record a suspected loss before its evidence is removed.
  marks_.resume();
  if (const auto error = write_mark(*log); error && error != errc::no_space) return fail_for_mark(error);
  if (const auto error = log->remove_remains(scan.log)) return fail(error, folder_ + ": " + error.message());
  adopt(std::move(log));
  static_cast<void>(fail({}, scan.remarks));  // the node logs it
  return std::optional(recovered());
}

void WalStorage::adopt(std::unique_ptr<wal::Log> log) {
  log_ = std::move(log);
  scrubber_.emplace(parts(), *log_);
  tended_ = log_->end();
  mark_pause_ = mark_pause_left_ = 0;
}

/// Removes the files that an interrupted write left behind.
std::error_code WalStorage::remove_temporary_files() {
  const auto names = files_->list(folder_);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!name.ends_with(wal::kTemporarySuffix)) continue;
    const std::string_view target(name.data(), name.size() - wal::kTemporarySuffix.size());
    const bool is_own = target.ends_with(wal::kSegmentSuffix) || target.starts_with(wal::kSnapshotName) ||
                        target.starts_with(wal::kMarkPrefix);
    if (!is_own) continue;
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
  state.loss = side_.loss;
  state.memo = side_.memo;
  return state;
}

std::error_code WalStorage::format(const Identity& identity, const Configuration& genesis) {
  if (!lock_) return errc::not_formatted;
  if (log_ || salvage_) return fail(errc::already_formatted, folder_ + ": the folder already contains a log");
  auto log = std::make_unique<wal::Log>(*files_, *retired_, folder_, segment_bytes_);
  wal::SegmentHead head;
  head.identity = identity;
  head.configuration.value = genesis;
  if (const auto error = log->create(head)) return fail(error, folder_ + ": " + error.message());
  side_ = {genesis, {}, {}};
  adopt(std::move(log));
  const auto error = write_mark(*log_);
  return error && error != errc::no_space ? fail_for_mark(error) : std::error_code{};
}

Result<Salvage*> WalStorage::salvage() {
  // The lock stays. A new one could be in another folder, for example under a mount point.
  close_files();
  if (const auto error = lock_ ? check_folder() : take_lock()) return error;
  const auto explain = [this](std::string detail) { static_cast<void>(fail({}, std::move(detail))); };
  std::string why;
  auto salvage = wal::salvage_folder(parts(), {damaged_bytes_max_, explain}, why);
  if (!salvage) {
    close();
    return fail(salvage.error(), why);
  }
  salvage_ = *std::move(salvage);
  return salvage_.get();
}

void WalStorage::close() noexcept {
  close_files();
  lock_.reset();
}

void WalStorage::close_files() noexcept {
  try {
    if (!usable() && mark_is_behind() && !lock_->is_lost()) static_cast<void>(write_mark(*log_));
  } catch (...) {  // NOLINT(bugprone-empty-catch): the older mark stays, as after a crash
  }
  salvage_.reset();
  scrubber_.reset();
  marks_.close();
  snapshots_.close();
  retired_->close();
  log_.reset();
  marked_ = {};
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

/// Most writes need no mark. It is needed where damage could otherwise hide a vote, a whole segment, or the removal of
/// entries from the end of the log.
std::error_code WalStorage::append(const WriteBatch& batch) {
  const wal::SegmentHead& head = log_->state().head;
  const bool votes = batch.hard_state && *batch.hard_state != head.hard_state;
  const bool cuts = (batch.truncate_from && *batch.truncate_from <= head.last.index) ||
                    (batch.new_start && batch.new_start->index > head.last.index);
  const std::uint64_t segment = log_->end().segment;
  if (votes) {
    // Once the batch is in the log, it is too late for errc::no_space.
    if (const auto error = marks_.reserve(log_->mark(side_), mark_growth(batch))) return fail_for_mark(error);
  }
  if (const auto error = log_->write(batch)) {
    if (error == errc::corrupt_data) return fail_for_deleted_segment();
    if (const auto lost = check_folder()) return lost;
    std::string detail = log_->last_path() + ": " + error.message();
    return error == errc::no_space ? fail(error, std::move(detail)) : fail_for_good(error, std::move(detail));
  }
  padding_bytes_ = log_->last_padding_bytes();
  if (!batch.entries.empty()) side_.loss.is_suspected = false;
  if (head.last >= side_.loss.last) side_.loss.last = {};
  if (!votes && !cuts && log_->end().segment == segment) return {};
  if (const auto lost = check_folder()) return lost;
  const auto error = write_mark(*log_);
  if (!error || (error == errc::no_space && !votes)) return {};  // tend() tries again
  return fail_for_mark(wal::final_error(error));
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
  retired_->close_unnamed();
  return snapshots_.create(log_->state().head.identity);
}

Result<std::unique_ptr<SnapshotWriter>> WalStorage::receive_snapshot(const SnapshotMeta& meta) {
  if (const auto error = usable()) return error;
  retired_->close_unnamed();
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

Result<std::uint64_t> WalStorage::free_bytes() {
  if (const auto error = usable()) return error;
  const auto snapshot = snapshots_.newest();
  return log_->free_bytes(snapshot ? snapshot->meta().size : 0);
}

Result<bool> WalStorage::reclaim() {
  if (usable()) return false;  // the call that has failed reports it
  const auto has_freed = retired_->reclaim();
  return has_freed ? has_freed : fail_for_good(has_freed.error(), folder_ + ": " + has_freed.error().message());
}

// --- The mark and the scrub ----------------------------------------------------------------------------------------

/// No space is reserved for the outline, so a mark does without it if either copy has no room.
std::error_code WalStorage::write_mark(const wal::Log& log) {
  const bool has_outline = opening_ == wal::Opening::lazy;
  wal::Mark mark = log.mark(side_);
  if (has_outline) mark.appendix = wal::encode_outline(log.outline());
  auto error = marks_.write(std::move(mark));
  if (has_outline && (error ? error == errc::no_space : marks_.needs_repair())) error = marks_.write(log.mark(side_));
  marked_ = error ? wal::Place{} : log.end();
  return error;
}

std::error_code WalStorage::write_memo(std::string_view memo) {
  if (const auto error = usable()) return error;
  if (memo.size() > kMemoBytesMax) return fail_for_good(errc::invalid_argument, "the memo has more than 16 KiB");
  if (const auto lost = check_folder()) return lost;
  std::string old = std::exchange(side_.memo, std::string(memo));
  const auto error = write_mark(*log_);
  if (!error) return {};
  side_.memo = std::move(old);
  return fail_for_mark(error);
}

std::error_code WalStorage::tend() {
  if (const auto error = usable()) return error;
  if (const auto lost = check_folder()) return lost;
  if (log_->last_file_is_removed()) return fail_for_deleted_segment();
  const bool is_idle = std::exchange(tended_, log_->end()) == log_->end();
  if (mark_pause_left_ > 0) {
    --mark_pause_left_;
  } else if (is_idle ? mark_is_behind() : marks_.needs_repair()) {
    const bool has_failed = write_mark(*log_) || marks_.needs_repair();
    mark_pause_ = mark_pause_left_ = has_failed ? std::min(2 * mark_pause_ + 1, kMarkPauseMax) : 0;
  }
  return {};
}

Result<Scrubbed> WalStorage::scrub(std::size_t bytes) {
  if (const auto error = usable()) return error;
  std::string why;
  const auto scrubbed = scrubber_->step(bytes, why);
  if (!scrubbed) return fail(scrubbed.error(), why);
  return scrubbed;
}

}  // namespace

std::unique_ptr<Storage> wal_storage(std::string folder, WalOptions options) {
  return std::make_unique<WalStorage>(std::move(folder), options);
}

Result<std::string> inspect_wal(FileSystem& files, const std::string& folder,
                                const std::function<void(const WalRecord&)>& visit, std::string& reason) {
  const auto report = [&visit](const wal::Place& place, const wal::Record& record) {
    if (record.type == wal::kPaddingRecord) return;
    const std::string file = wal::segment_name(place.segment);
    visit({file, place.offset, record.bytes, record.type, record.id, record.begins_write, record.data});
  };
  wal::SnapshotFiles snapshots(std::shared_ptr<FileSystem>(std::shared_ptr<void>(), &files), folder);
  wal::MarkFiles marks(files, folder);
  const auto scan = wal::scan_folder({files, folder, marks, snapshots}, wal::Opening::whole, report, reason);
  if (!scan) return scan.error();
  if (!*scan) {
    reason = folder + ": there is no log";
    return errc::not_formatted;
  }
  if (!(*scan)->is_mark_lost) return (*scan)->remarks;
  reason = (*scan)->remarks;
  return errc::corrupt_data;
}

}  // namespace libraft
