// Opens, formats and closes a JsonStorage. docs/internals/formats.md lists what a start repairs and what it refuses.
#include "json_storage/json_storage.hpp"
#include "json_storage/migration.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <exception>

namespace libraft::readable::storage {
namespace {

constexpr std::uint64_t kStateBytesMax = 16u << 20u;

/// A disk that lost a synced write leaves the same traces as a crash, so the sentence mentions both.
std::string sentence_of(const TornTail& tail, const std::string& log_path) {
  const std::string what = tail.batch == 0 ? "the header" : fmt::format("batch {}", tail.batch);
  return fmt::format(
      "{}: removed a torn write at byte {} ({} bytes, {} {}, {}). A crash during a write causes this. If this node did "
      "not crash, its disk has damaged the file.",
      log_path, tail.offset, tail.bytes, tail.lines, tail.lines == 1 ? "line" : "lines", what);
}

std::string sentence_of_loss(const RecoveredState& state, const std::optional<TornTail>& tail,
                             const std::string& log_path) {
  return fmt::format(
      "{}: the log has lost entries. It ends with entry {} (term {}), and once ended with entry {} (term {}).{}",
      log_path, state.last.index.value, state.last.term.value, state.loss.last.index.value, state.loss.last.term.value,
      tail ? fmt::format(" Removed {} damaged bytes at byte {}.", tail->bytes, tail->offset) : "");
}

}  // namespace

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
  if (const auto error = load_superblock()) return error;

  const bool is_fresh = state_.hard_state == HardState{} && state_.base == LogId{} && !snapshot_;
  log_ = std::make_unique<LogFile>(*files_, folder_, *names_);
  auto notice = state_.format == kFormat1 ? migrate_format_1(is_fresh) : Result<std::string>(std::string());
  if (!notice) return notice.error();
  auto state = load_log(is_fresh, *notice);
  if (!state) return state.error();
  if (const auto error = remove_temporary_files()) return error;
  // A former process may have renamed a file and then failed to sync the folder.
  if (const auto error = files_->sync_directory(folder_)) return fail(error, "", "");
  if (superblock_->is_urgent() || superblock_->lacks_copy()) {
    // A node starts on a full disk, too. The next write or tend() tries again.
    const auto error = superblock_->record();
    if (error && error != errc::no_space) return fail(error, kSuperblockNames[0], "");
  }
  {
    const std::lock_guard guard(mutex_);
    formatted_ = true;
    detail_ = *std::move(notice);
  }
  return std::optional(*std::move(state));
}

std::error_code JsonStorage::load_superblock() {
  std::string why;
  superblock_ = std::make_unique<SuperblockKeeper>(*files_, folder_, *names_);
  if (const auto error = superblock_->read(state_.identity, why)) return fail(error, kSuperblockNames[0], why);
  // The superblock is written after raft_state.json, so no crash leaves it ahead.
  const HardState& recorded = superblock_->stored().hard_state;
  const HardState& stated = state_.hard_state;
  if (recorded.term < stated.term || (recorded.term == stated.term && (stated.vote || !recorded.vote))) return {};
  return fail(errc::corrupt_data, kStateName,
              fmt::format("the file was rolled back: it lacks the {} {}, which {} records",
                          recorded.vote ? "vote in term" : "term", recorded.term.value, kSuperblockNames[0]));
}

/// Sets `notice` if the log was damaged.
Result<RecoveredState> JsonStorage::load_log(bool is_fresh, std::string& notice) {
  std::string why;
  const Superblock& superblock = superblock_->stored();
  auto scan = log_->inspect(state_, is_fresh || std::max(superblock.last, superblock.lost) > state_.base, why);
  if (!scan) return fail(scan.error(), kLogName, why);
  if (const auto error = superblock_->judge(*scan); error && error != errc::no_space)
    return fail(error, kSuperblockNames[0], "");
  const std::optional<TornTail> tail = scan->torn_tail;
  auto contents = log_->open(state_, *std::move(scan), superblock);
  if (!contents) return fail(contents.error(), kLogName, "");
  RecoveredState state = recovered(*std::move(contents));
  superblock_->follow(state, log_->extent());
  if (state.loss.last != LogId{}) {
    notice = sentence_of_loss(state, tail, path(kLogName));
  } else if (tail) {
    notice = sentence_of(*tail, path(kLogName));
  }
  return state;
}

Result<JsonStorage::Present> JsonStorage::look() const {
  Present present;
  for (const auto& [name, found] :
       {std::pair{kStateName, &present.state}, std::pair{kLogName, &present.log},
        std::pair{kSnapshotName, &present.snapshot}, std::pair{kSuperblockNames[0], &present.superblock},
        std::pair{kSuperblockNames[1], &present.superblock}}) {
    const auto exists = files_->exists(path(name));
    if (!exists) return exists.error();
    *found = *found || *exists;
  }
  return present;
}

/// The first start creates an empty raft_log.jsonl and then raft_state.json. Any other file without a raft_state.json
/// means that the vote of this node is lost.
std::error_code JsonStorage::check_never_used(const Present& present) {
  if (present.snapshot) return fail(errc::corrupt_data, kStateName, "the file is missing, but snapshot.json exists");
  if (present.log) {
    const auto file = files_->open(path(kLogName), OpenMode::read);
    if (!file) return fail(file.error(), kLogName, "");
    const auto size = (*file)->size();
    if (!size) return fail(size.error(), kLogName, "");
    if (*size > 0) return fail(errc::corrupt_data, kStateName, "the file is missing, but raft_log.jsonl contains data");
  }
  if (!present.superblock) return {};
  return fail(errc::corrupt_data, kStateName, "the file is missing, but a raft_mark file shows that it existed");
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
    const bool is_ours = name.starts_with(kStateName) || name.starts_with(kLogName) ||
                         name.starts_with(kSnapshotName) || name.starts_with(kSuperblockNames[0]) ||
                         name.starts_with(kSuperblockNames[1]);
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
  found.log_bytes = log_->extent().bytes;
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
  try {
    if (!usable()) (void)record_superblock();
  } catch (...) {  // NOLINT(bugprone-empty-catch): the older superblock stays, as after a crash
  }
  superblock_.reset();
  log_.reset();
  const std::lock_guard lock(mutex_);
  formatted_ = false;
  snapshot_.reset();
  failed_.clear();
  detail_.clear();
  lock_.reset();
}

}  // namespace libraft::readable::storage
