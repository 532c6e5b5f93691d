#include <libraft/storage/json_storage.hpp>

#include "json_storage/json_storage.hpp"
#include "storage/batch_rules.hpp"

#include <libraft/error.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace libraft::readable::storage {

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

bool JsonStorage::cuts_log(const WriteBatch& batch) const {
  return batch.truncate_from && *batch.truncate_from <= log_->last();
}

std::error_code JsonStorage::check(const WriteBatch& batch, LogIndex snapshot) {
  const std::string_view rule = libraft::storage::broken_rule(batch, log_->start(), log_->last(), snapshot);
  return rule.empty() ? std::error_code{} : fail_for_good(errc::invalid_argument, "", rule);
}

std::error_code JsonStorage::write(const WriteBatch& batch) {
  if (const auto error = usable()) return error;
  if (const auto error = check(batch, snapshot_index())) return error;
  return run_write([&] { return apply(batch); });
}

std::error_code JsonStorage::apply(const WriteBatch& batch) {
  if (superblock_->is_urgent()) {
    if (const auto error = record_superblock()) return error;
  }
  const bool is_milestone = (batch.hard_state && *batch.hard_state != state_.hard_state) || batch.new_start;
  if (const auto error = change(batch)) return error;
  padding_bytes_ = log_->take_padding();
  superblock_->on_written(batch, log_->extent());
  if (log_->is_removed()) return check_folder();
  if (!is_milestone && !libraft::storage::changes_voters(batch)) return {};
  // The batch is durable, so it must not end with errc::no_space. tend() records the mark later.
  const auto error = record_superblock();
  return error == errc::no_space ? std::error_code{} : error;
}

std::error_code JsonStorage::change(const WriteBatch& batch) {
  const bool compacts = batch.new_start && *batch.new_start != state_.base;
  if (cuts_log(batch) || (!compacts && !batch.entries.empty())) {  // only these append to the present file
    if (const auto error = log_->align(state_.base)) return failed_write(error, kLogName);
  }
  const StateRecord before = state_;
  const auto error = compacts ? compact(batch) : append(batch);
  if (!error || usable()) return error;
  // The disk is full. The term and the vote may be written already, but no part of the batch may stay.
  const auto failure = restore_state(before);
  return failure ? failure : error;
}

std::error_code JsonStorage::append(const WriteBatch& batch) {
  if (const auto error = replace_state(state_for(batch))) return error;
  const auto error = log_->append(cuts_log(batch) ? batch.truncate_from : std::nullopt, batch.entries);
  return error ? failed_write(error, kLogName) : error;
}

/// Writes the new log first, because it needs the most space. If the disk is full, nothing has changed yet.
std::error_code JsonStorage::compact(const WriteBatch& batch) {
  const bool cuts = cuts_log(batch);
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
  if (const auto error = check_folder()) return error;
  if (const auto error = replace_file(*files_, folder_, std::string(kStateName), state_text(state, *names_))) {
    return failed_write(error, kStateName);
  }
  state_ = state;
  return {};
}

// --- The mark --------------------------------------------------------------------------------------------------------

std::error_code JsonStorage::write_memo(std::string_view memo) {
  if (const auto error = usable()) return error;
  if (const auto error = check_folder()) return error;
  const auto error = run_write([&] { return superblock_->record_memo(memo); });
  return error ? failed_write(error, kSuperblockNames[0]) : check_folder();
}

std::error_code JsonStorage::tend() {
  if (const auto error = usable()) return error == errc::not_formatted ? std::error_code{} : error;
  return run_write([this] { return superblock_->was_idle() ? record_superblock() : check_folder(); });
}

std::error_code JsonStorage::record_superblock() {
  if (const auto error = check_folder()) return error;
  const auto error = superblock_->record();
  return error ? failed_write(error, kSuperblockNames[0]) : error;
}

/// Fails for good if writes would not reach the next start. The path may even lead to the folder of another process.
std::error_code JsonStorage::check_folder() {
  if (lock_->is_lost()) {
    return fail_for_good(errc::io_error, "", "the folder was deleted, moved or unmounted while the node used it");
  }
  if (log_ && log_->is_removed()) {
    return fail_for_good(errc::io_error, kLogName, "the file was deleted while the node used it");
  }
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
  if (const auto error = check_folder()) return error;
  return run_write([&] { return install(*draft, with); });
}

std::error_code JsonStorage::install(SnapshotDraft& draft, const WriteBatch& with) {
  if (const auto error = draft.rename_into_place()) return failed_write(error, kSnapshotName);
  if (const auto error = files_->sync_directory(folder_)) {
    return fail_for_good(error == errc::no_space ? errc::io_error : error, kSnapshotName, "");
  }
  {
    const std::lock_guard lock(mutex_);
    snapshot_ = std::make_shared<const Snapshot>(draft.take());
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

}  // namespace libraft::readable::storage

namespace libraft {

std::unique_ptr<Storage> json_storage(std::string folder, JsonOptions options) {
  // Does not own the caller's file system.
  auto files = options.files == nullptr ? posix_file_system()
                                        : std::shared_ptr<FileSystem>(std::shared_ptr<void>(), options.files);
  auto names = options.names ? std::move(options.names) : std::make_shared<http::NodeNames>();
  return std::make_unique<readable::storage::JsonStorage>(std::move(folder), std::move(files), std::move(names));
}

}  // namespace libraft
