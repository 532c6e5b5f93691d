#include <libraft/storage/json_storage.hpp>

#include "json_storage/format.hpp"
#include "json_storage/log.hpp"
#include "json_storage/migration.hpp"
#include "json_storage/snapshot.hpp"
#include "storage/batch_rules.hpp"

#include <libraft/error.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

namespace libraft::readable::storage {
namespace {

constexpr std::uint64_t kStateBytesMax = 16u << 20u;

/// A disk that lost a synced write leaves the same traces as a crash, so the sentence mentions both.
std::string sentence_of(const TornTail& tail, const std::string& log_path) {
  const std::string what = tail.batch == 0 ? "the header" : fmt::format("batch {}", tail.batch);
  return fmt::format(
      "{}: removed a torn write at byte {} ({} bytes, {} {}, {}). A crash during a write causes this, and no "
      "acknowledged write is lost. If this node did not crash, its disk has damaged the file.",
      log_path, tail.offset, tail.bytes, tail.lines, tail.lines == 1 ? "line" : "lines", what);
}

/// Invariant: `state_` and `log_` agree with the files, except during a write. After an error that may have broken
/// this, `failed_` is set.
class JsonStorage final : public Storage {
 public:
  JsonStorage(std::string folder, std::shared_ptr<FileSystem> files, std::shared_ptr<NodeNames> names)
      : folder_(std::move(folder)), files_(std::move(files)), names_(std::move(names)) {
    while (folder_.size() > 1 && folder_.back() == '/') folder_.pop_back();
  }
  ~JsonStorage() override { close(); }

  Result<std::optional<RecoveredState>> open() override;
  std::error_code format(const Identity& identity, const Configuration& genesis) override;
  std::error_code write(const WriteBatch& batch) override;
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override;
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override;
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& with) override;
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override;
  void close() noexcept override;
  [[nodiscard]] std::string error_detail() const override;
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }

 private:
  struct Present {
    bool state = false;
    bool log = false;
    bool snapshot = false;
  };

  [[nodiscard]] std::string path(std::string_view name) const { return folder_ + "/" + std::string(name); }
  std::error_code fail(std::error_code error, std::string_view file, std::string_view what);
  std::error_code fail_for_good(std::error_code error, std::string_view file, std::string_view what);
  [[nodiscard]] std::error_code usable() const;
  [[nodiscard]] LogIndex snapshot_index() const;

  // Opening.
  Result<std::optional<RecoveredState>> take_over();
  Result<std::optional<RecoveredState>> load(const Present& present);
  Result<Present> look() const;
  std::error_code check_never_used(const Present& present);
  std::error_code load_state();
  std::error_code load_snapshot(const Present& present);
  Result<std::string> migrate_format_1(bool is_fresh);
  std::error_code remove_temporary_files();
  [[nodiscard]] RecoveredState recovered(LogFile::Contents log) const;

  // Writing.
  std::error_code check(const WriteBatch& batch, LogIndex snapshot);
  std::error_code apply(const WriteBatch& batch);
  std::error_code append(const WriteBatch& batch);
  std::error_code compact(const WriteBatch& batch);
  std::error_code cut_and_replace_state(const WriteBatch& batch, const StateRecord& compacted);
  std::error_code failed_write(std::error_code error, std::string_view file);
  // After errc::no_space, nothing has changed. Any other error is final.
  std::error_code replace_state(const StateRecord& state);
  std::error_code write_state(const StateRecord& state);
  std::error_code restore_state(const StateRecord& before);
  [[nodiscard]] StateRecord state_for(const WriteBatch& batch) const;

  std::string folder_;
  const std::shared_ptr<FileSystem> files_;
  const std::shared_ptr<NodeNames> names_;
  std::unique_ptr<FileLock> lock_;
  StateRecord state_;
  std::unique_ptr<LogFile> log_;
  std::shared_ptr<SnapshotDraft::Shared> drafts_;

  mutable std::mutex mutex_;  // guards the members below, which other threads read
  bool formatted_ = false;
  std::shared_ptr<const Snapshot> snapshot_;
  std::error_code failed_;
  std::string detail_;
};

// --- Errors --------------------------------------------------------------------------------------------------------

std::error_code JsonStorage::fail(std::error_code error, std::string_view file, std::string_view what) {
  const std::lock_guard lock(mutex_);
  detail_ =
      fmt::format("{}: {}", file.empty() ? folder_ : path(file), what.empty() ? error.message() : std::string(what));
  return error;
}

std::error_code JsonStorage::fail_for_good(std::error_code error, std::string_view file, std::string_view what) {
  (void)fail(error, file, what);
  const std::lock_guard lock(mutex_);
  failed_ = error;
  return error;
}

std::error_code JsonStorage::usable() const {
  const std::lock_guard lock(mutex_);
  return formatted_ ? failed_ : errc::not_formatted;
}

std::string JsonStorage::error_detail() const {
  const std::lock_guard lock(mutex_);
  return detail_;
}

// --- Opening -------------------------------------------------------------------------------------------------------

Result<std::optional<RecoveredState>> JsonStorage::open() {
  close();
  auto opened = take_over();
  if (!opened) {
    const std::string detail = error_detail();
    close();
    const std::lock_guard lock(mutex_);
    detail_ = detail;
  }
  return opened;
}

Result<std::optional<RecoveredState>> JsonStorage::take_over() {
  if (const auto error = files_->create_directories(folder_)) return fail(error, "", "");
  auto lock = files_->lock(path(kLockName));
  if (!lock) {
    return fail(
        lock.error(), kLockName,
        lock.error() == errc::locked ? "another process uses this folder. Stop it, or choose another folder." : "");
  }
  lock_ = std::move(*lock);

  const auto present = look();
  if (!present) return fail(present.error(), "", "");
  if (!present->state) {
    if (const auto error = check_never_used(*present)) return error;
    if (const auto error = remove_temporary_files()) return error;
    return std::optional<RecoveredState>{};
  }
  return load(*present);
}

Result<std::optional<RecoveredState>> JsonStorage::load(const Present& present) {
  if (const auto error = load_state()) return error;
  if (const auto error = load_snapshot(present)) return error;
  if (!present.log) return fail(errc::corrupt_data, kLogName, "the file is missing, but raft_state.json exists");

  std::string why;
  const bool is_fresh = state_.hard_state == HardState{} && state_.base == LogId{} && !snapshot_;
  log_ = std::make_unique<LogFile>(*files_, folder_, *names_);
  auto migration = state_.format == kFormat1 ? migrate_format_1(is_fresh) : Result<std::string>(std::string());
  if (!migration) return migration.error();
  auto contents = log_->open(state_, is_fresh, why);
  if (!contents) return fail(contents.error(), kLogName, why);
  if (const auto error = remove_temporary_files()) return error;
  // A former process may have renamed a file and then failed to sync the folder.
  if (const auto error = files_->sync_directory(folder_)) return fail(error, "", "");
  {
    const std::lock_guard guard(mutex_);
    formatted_ = true;
    detail_ = log_->torn_tail() ? sentence_of(*log_->torn_tail(), path(kLogName)) : *std::move(migration);
  }
  return std::optional(recovered(std::move(*contents)));
}

Result<JsonStorage::Present> JsonStorage::look() const {
  Present present;
  for (const auto& [name, found] : {std::pair{kStateName, &present.state}, std::pair{kLogName, &present.log},
                                    std::pair{kSnapshotName, &present.snapshot}}) {
    const auto exists = files_->exists(path(name));
    if (!exists) return exists.error();
    *found = *exists;
  }
  return present;
}

/// The first start creates an empty raft_log.jsonl and then raft_state.json. Any other file without a raft_state.json
/// means that the vote of this node is lost.
std::error_code JsonStorage::check_never_used(const Present& present) {
  if (present.snapshot) return fail(errc::corrupt_data, kStateName, "the file is missing, but snapshot.json exists");
  if (!present.log) return {};
  const auto file = files_->open(path(kLogName), OpenMode::read);
  if (!file) return fail(file.error(), kLogName, "");
  const auto size = (*file)->size();
  if (!size) return fail(size.error(), kLogName, "");
  return *size == 0 ? std::error_code{}
                    : fail(errc::corrupt_data, kStateName, "the file is missing, but raft_log.jsonl contains data");
}

std::error_code JsonStorage::load_state() {
  const auto text = read_file(*files_, path(kStateName), kStateBytesMax);
  if (text.error() == errc::message_too_large)
    return fail(errc::corrupt_data, kStateName, "the file is too large to be valid");
  if (!text) return fail(text.error(), kStateName, "");
  std::string why;
  auto state = read_state(*text, *names_, why);
  if (!state) return fail(state.error(), kStateName, why);
  state_ = std::move(*state);
  const std::uint64_t drafts_before = drafts_ ? drafts_->newest.load() : 0;
  drafts_ = std::make_shared<SnapshotDraft::Shared>();
  drafts_->newest = drafts_before;  // so that no file name is used twice
  drafts_->files = files_;
  drafts_->directory = folder_;
  drafts_->identity = state_.identity;
  drafts_->names = names_;
  return {};
}

std::error_code JsonStorage::load_snapshot(const Present& present) {
  if (!present.snapshot) {
    if (state_.base.index.value == 0) return {};
    return fail(errc::corrupt_data, kSnapshotName,
                fmt::format("the file is missing, but the log starts after entry {}", state_.base.index.value));
  }
  auto text = read_file(*files_, path(kSnapshotName), kSnapshotFileBytesMax);
  if (text.error() == errc::message_too_large)
    return fail(errc::corrupt_data, kSnapshotName, "the file is too large to be valid");
  if (!text) return fail(text.error(), kSnapshotName, "");
  std::string why;
  auto snapshot = read_snapshot(std::move(*text), state_.identity, *names_, why);
  if (!snapshot) return fail(snapshot.error(), kSnapshotName, why);
  if (const auto error = check_format_against(state_, snapshot->format, why)) return fail(error, kSnapshotName, why);
  const LogId last = snapshot->meta.last;
  if (last.index < state_.base.index || (last.index == state_.base.index && last.term != state_.base.term)) {
    return fail(errc::corrupt_data, kSnapshotName,
                fmt::format("the snapshot ends at entry {} (term {}), but the log starts after entry {} (term {})",
                            last.index.value, last.term.value, state_.base.index.value, state_.base.term.value));
  }
  const std::lock_guard lock(mutex_);
  snapshot_ = std::make_shared<const Snapshot>(std::move(*snapshot));
  return {};
}

/// Returns the sentences for the log of the node.
Result<std::string> JsonStorage::migrate_format_1(bool is_fresh) {
  std::string why;
  const auto scan = log_->inspect(state_, is_fresh, why);
  if (!scan) return fail(scan.error(), kLogName, why);
  if (const auto error = remove_temporary_files()) return error;  // the migration may need their space
  if (const auto error = migrate(*files_, {folder_, state_, snapshot_.get(), *scan}, *names_)) {
    return fail(
        error, "",
        error == errc::no_space
            ? "the disk is too full to migrate the files from format 1. Free a little more space than the "
              "folder takes, and start again."
            : fmt::format("the migration from format 1 failed: {}. The next start repeats it.", error.message()));
  }
  state_.format = kFormatVersion;
  std::string sentence = fmt::format("{}: migrated the files from format 1 to format {}.", folder_, kFormatVersion);
  if (!scan->torn_tail) return sentence;
  return fmt::format("{} {}", sentence, sentence_of(*scan->torn_tail, path(kLogName)));
}

/// Removes the files that an interrupted replacement left behind.
std::error_code JsonStorage::remove_temporary_files() {
  const auto names = files_->list(folder_);
  if (!names) return fail(names.error(), "", "");
  for (const std::string& name : *names) {
    const bool is_ours = name.starts_with(kStateName) || name.starts_with(kLogName) || name.starts_with(kSnapshotName);
    if (!is_ours || !name.ends_with(kTemporarySuffix)) continue;
    if (const auto error = files_->remove(path(name))) return fail(error, name, "");
  }
  return {};
}

RecoveredState JsonStorage::recovered(LogFile::Contents log) const {
  RecoveredState found;
  found.identity = state_.identity;
  found.hard_state = state_.hard_state;
  found.start = state_.base;
  found.last = log.term_runs.empty() ? state_.base : log.term_runs.back();
  found.term_runs = std::move(log.term_runs);
  found.log_bytes = log_->position().end;
  if (snapshot_) found.snapshot = snapshot_->meta;
  found.configurations = log.configurations.after(snapshot_ ? snapshot_->meta.configuration : state_.configuration,
                                                  snapshot_ ? snapshot_->meta.last.index : LogIndex{});
  return found;
}

std::error_code JsonStorage::format(const Identity& identity, const Configuration& genesis) {
  if (!lock_) return fail(errc::not_formatted, "", "the storage is not open");
  if (failed_) return failed_;
  const auto present = look();
  if (!present) return fail(present.error(), "", "");
  if (present->state) return fail(errc::already_formatted, kStateName, "the file already exists");

  LogFile log(*files_, folder_, *names_);
  if (const auto error = log.create()) return fail(error, kLogName, "");
  StateRecord state;
  state.identity = identity;
  state.configuration = {{}, genesis};
  if (const auto error = write_state(state)) return error;
  // Writes the header of the log.
  return load({.state = true, .log = true, .snapshot = false}).error();
}

void JsonStorage::close() noexcept {
  if (drafts_) ++drafts_->newest;  // cancels the last snapshot writer
  log_.reset();
  const std::lock_guard lock(mutex_);
  formatted_ = false;
  snapshot_.reset();
  failed_.clear();
  detail_.clear();
  lock_.reset();
}

// --- Writing -------------------------------------------------------------------------------------------------------

LogIndex JsonStorage::snapshot_index() const {
  const std::lock_guard lock(mutex_);
  return snapshot_ ? snapshot_->meta.last.index : LogIndex{};
}

/// Returns what raft_state.json must say before the log gets the entries of `batch`.
StateRecord JsonStorage::state_for(const WriteBatch& batch) const {
  StateRecord state = state_;
  if (batch.hard_state) state.hard_state = *batch.hard_state;
  for (const Entry& entry : batch.entries) state.format = std::max<std::uint64_t>(state.format, version_of(entry));
  return state;
}

std::error_code JsonStorage::check(const WriteBatch& batch, LogIndex snapshot) {
  const std::string_view rule = libraft::storage::broken_rule(batch, log_->start(), log_->last(), snapshot);
  return rule.empty() ? std::error_code{} : fail_for_good(errc::invalid_argument, "", rule);
}

std::error_code JsonStorage::write(const WriteBatch& batch) {
  if (const auto error = usable()) return error;
  if (const auto error = check(batch, snapshot_index())) return error;
  return apply(batch);
}

std::error_code JsonStorage::apply(const WriteBatch& batch) {
  const StateRecord before = state_;
  const auto error = batch.new_start && *batch.new_start != state_.base ? compact(batch) : append(batch);
  if (!error || usable()) return error;
  // The disk is full. The term and the vote may be written already, but no part of the batch may stay.
  const auto failure = restore_state(before);
  return failure ? failure : error;
}

std::error_code JsonStorage::append(const WriteBatch& batch) {
  if (const auto error = replace_state(state_for(batch))) return error;
  const bool cuts = batch.truncate_from && *batch.truncate_from <= log_->last();
  const auto error = log_->append(cuts ? batch.truncate_from : std::nullopt, batch.entries);
  return error ? failed_write(error, kLogName) : error;
}

/// Writes the new log first, because it needs the most space. If the disk is full, nothing has changed yet.
std::error_code JsonStorage::compact(const WriteBatch& batch) {
  const bool cuts = batch.truncate_from && *batch.truncate_from <= log_->last();
  const auto truncate_from = cuts ? batch.truncate_from : std::nullopt;
  if (const auto error = log_->prepare_rewrite(*batch.new_start, truncate_from, batch.entries)) {
    return failed_write(error, kLogName);
  }
  StateRecord compacted = state_for(batch);
  compacted.base = *batch.new_start;
  if (snapshot_) compacted.configuration = snapshot_->meta.configuration;
  if (const auto error = cuts ? cut_and_replace_state(batch, compacted) : replace_state(compacted)) {
    log_->abandon_rewrite();
    return error;
  }
  const auto error = log_->commit_rewrite();
  return error ? fail_for_good(error, kLogName, "") : error;
}

/// Installs a snapshot that the log contradicts. Each step is durable before the next, so that a crash cannot leave the
/// new start of the log together with the old entries.
std::error_code JsonStorage::cut_and_replace_state(const WriteBatch& batch, const StateRecord& compacted) {
  if (const auto error = replace_state(state_for(batch))) return error;
  LogFile::Position before = log_->position();
  if (const auto error = log_->append(batch.truncate_from, {})) return failed_write(error, kLogName);
  const auto error = replace_state(compacted);
  if (error != errc::no_space) return error;
  const auto failure = log_->roll_back(std::move(before));
  return failure ? fail_for_good(failure, kLogName, "") : error;
}

std::error_code JsonStorage::restore_state(const StateRecord& before) {
  const auto error = replace_state(before);
  return error == errc::no_space
             ? fail_for_good(errc::io_error, kStateName, "the disk is full, so a write could not be undone")
             : error;
}

/// Makes the storage unusable after any error except errc::no_space.
std::error_code JsonStorage::failed_write(std::error_code error, std::string_view file) {
  return error == errc::no_space ? fail(error, file, "") : fail_for_good(error, file, "");
}

std::error_code JsonStorage::replace_state(const StateRecord& state) {
  return state == state_ ? std::error_code{} : write_state(state);
}

std::error_code JsonStorage::write_state(const StateRecord& state) {
  if (const auto error = replace_file(*files_, folder_, std::string(kStateName), state_text(state, *names_))) {
    return failed_write(error, kStateName);
  }
  state_ = state;
  return {};
}

// --- Snapshots and reading -----------------------------------------------------------------------------------------

Result<std::unique_ptr<SnapshotWriter>> JsonStorage::create_snapshot(const SnapshotMeta&) {
  if (const auto error = usable()) return error;
  return std::make_unique<SnapshotDraft>(drafts_, ++drafts_->newest);
}

std::error_code JsonStorage::publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& with) {
  if (const auto error = usable()) return error;
  auto* const draft = dynamic_cast<SnapshotDraft*>(snapshot.get());
  if (draft == nullptr || !draft->may_publish(*drafts_)) {
    return fail(errc::invalid_argument, kSnapshotName, "the snapshot is not finished, or a newer one was begun");
  }
  const LogIndex reached = draft->meta().last.index;
  if (reached <= snapshot_index())
    return fail(errc::snapshot_stale, kSnapshotName, "the newest snapshot covers the same entries");
  if (const auto error = check(with, reached)) return error;

  if (const auto error = draft->rename_into_place()) return failed_write(error, kSnapshotName);
  if (const auto error = files_->sync_directory(folder_)) {
    return fail_for_good(error == errc::no_space ? errc::io_error : error, kSnapshotName, "");
  }
  {
    const std::lock_guard lock(mutex_);
    snapshot_ = std::make_shared<const Snapshot>(draft->take());
  }
  return apply(with);
}

Result<std::shared_ptr<SnapshotReader>> JsonStorage::newest_snapshot() {
  if (const auto error = usable()) return error;
  const std::lock_guard lock(mutex_);
  if (!snapshot_) return errc::no_snapshot;
  return reader_of(snapshot_);
}

Result<std::vector<Entry>> JsonStorage::read(LogIndex first, LogIndex last, std::size_t bytes_max) {
  if (const auto error = usable()) return error;
  std::string why;
  auto entries = log_->read(first, last, bytes_max, why);
  if (!entries && !why.empty()) return fail(entries.error(), kLogName, why);
  return entries;
}

}  // namespace
}  // namespace libraft::readable::storage

namespace libraft {

std::unique_ptr<Storage> json_storage(std::string folder, JsonOptions options) {
  // Does not own the caller's file system.
  auto files = options.files == nullptr ? posix_file_system()
                                        : std::shared_ptr<FileSystem>(std::shared_ptr<void>(), options.files);
  auto names = options.names ? std::move(options.names) : std::make_shared<readable::NodeNames>();
  return std::make_unique<readable::storage::JsonStorage>(std::move(folder), std::move(files), std::move(names));
}

}  // namespace libraft
