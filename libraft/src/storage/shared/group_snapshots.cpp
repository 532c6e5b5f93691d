#include "storage/shared/group_snapshots.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

namespace libraft::storage::shared {
namespace {

/// Removes a number and a dot from the beginning of `name`.
bool take_field(std::string_view& name, std::uint64_t& number) {
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  name.remove_prefix(static_cast<std::size_t>(end - name.data()));
  if (error != std::errc{} || !name.starts_with('.')) return false;
  name.remove_prefix(1);
  return true;
}

}  // namespace

std::string snapshot_name(const Owner& owner) {
  return fmt::format("{}.{}.{}", owner.group.value, owner.generation, kSnapshotName);
}

// --- All groups ----------------------------------------------------------------------------------------------------

Expected<> SnapshotDirectory::survey(Replayed& log) {
  const auto names = directory_.list();
  if (error_of(names) == std::errc::no_such_file_or_directory) return {};
  LIBRAFT_TRY(names);
  const std::lock_guard lock(mutex_);
  for (const std::string& whole : *names) {
    std::string_view name = whole;
    Owner owner;
    if (!take_field(name, owner.group.value) || !take_field(name, owner.generation)) continue;
    const bool is_snapshot = name == kSnapshotName;
    const bool is_part = name.ends_with(kPartSuffix);
    if (!name.starts_with(kSnapshotName) || !(is_snapshot || is_part || name.ends_with(kTemporarySuffix))) {
      continue;
    }
    if (log.is_salvaged) log.next_generation = std::max(log.next_generation, owner.generation + 1);
    if (owner.generation >= log.next_generation) {
      return failed(errc::corrupt_data,
                    directory_.path(whole) + ": the log has never had this group, so log files are missing or old");
    }
    const Group* const group = log.index.find(owner.group);
    const bool is_alive = group != nullptr && group->generation == owner.generation;
    if (is_alive && is_snapshot) {
      groups_[owner].version = ++numbers_;
    } else if (is_alive && is_part && groups_[owner].part.empty()) {
      groups_[owner].part = whole;
    } else {
      leftovers_.push_back(whole);
    }
  }
  return {};
}

Expected<> SnapshotDirectory::resume() {
  LIBRAFT_TRY(with_path(directory_.path(), directory_.files().create_directories(directory_.path())));
  LIBRAFT_TRY(directory_.remove(std::exchange(leftovers_, {})));
  // The last process may have ended between a rename and its sync.
  return with_path(directory_.path(), directory_.files().sync_directory(directory_.path()));
}

SnapshotDirectory::Files SnapshotDirectory::files_of(const Owner& owner) const {
  const std::lock_guard lock(mutex_);
  const auto found = groups_.find(owner);
  return found == groups_.end() ? Files{} : found->second;
}

std::optional<Owner> SnapshotDirectory::next_with_snapshot(const Owner& owner) const {
  const std::lock_guard lock(mutex_);
  for (auto found = groups_.upper_bound(owner); found != groups_.end(); ++found) {
    if (found->second.version != 0) return found->first;
  }
  return std::nullopt;
}

Expected<std::optional<SnapshotMeta>> SnapshotDirectory::verify(const Owner& owner, const Identity& identity,
                                                                Opening opening) const {
  if (files_of(owner).version == 0) return std::nullopt;
  auto file = load_snapshot(directory_, snapshot_name(owner), identity, opening);
  LIBRAFT_TRY(file);
  return std::move(file->meta);
}

void SnapshotDirectory::remove(const Owner& owner) {
  std::unique_lock lock(mutex_);
  const auto removed = groups_.extract(owner);
  lock.unlock();
  if (removed.empty()) return;
  bytes_ -= removed.mapped().bytes;
  directory_.discard(snapshot_name(owner));
  if (!removed.mapped().part.empty()) directory_.discard(removed.mapped().part);
}

// --- One group -----------------------------------------------------------------------------------------------------

/// Opens the file for each read, because thousands of nodes may hold a reader while they wait for a thread.
class GroupSnapshots::Reader final : public SnapshotReader {
 public:
  Reader(Directory directory, std::string name, SnapshotMeta meta)
      : directory_(std::move(directory)), name_(std::move(name)), meta_(std::move(meta)) {}

  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (offset >= meta_.size) return std::size_t{0};
    const std::lock_guard lock(mutex_);
    Result<InputFile> opened = kept_ ? InputFile{} : open();
    Result<InputFile>& file = kept_ ? *kept_ : opened;
    return file ? read_snapshot(*file, meta_, offset, into) : as_damage(file.error());
  }

  [[nodiscard]] Result<InputFile> open() const { return directory_.open(name_); }
  /// All further reads use this file, or fail with its error. Call it before the name can lead to another snapshot.
  void keep(Result<InputFile> file) {
    const std::lock_guard lock(mutex_);
    kept_ = std::move(file);
  }

 private:
  const Directory directory_;
  const std::string name_;
  const SnapshotMeta meta_;
  std::mutex mutex_;  // guards kept_
  std::optional<Result<InputFile>> kept_;
};

Expected<std::optional<SnapshotMeta>> GroupSnapshots::open(const Owner& owner, const Identity& identity,
                                                           Opening opening) {
  owner_ = owner;
  identity_ = identity;
  auto meta = all_.verify(owner, identity, opening);
  newest_ = meta && *meta ? std::optional((*meta)->last) : std::nullopt;
  if (newest_) {
    note_bytes((*meta)->size);
    remove_parts(newest_->index);
  }
  return meta;
}

void GroupSnapshots::close() {
  cancel_writer();
  const std::lock_guard lock(mutex_);
  if (const auto reader = std::exchange(reader_, {}).lock()) reader->keep(reader->open());
}

Expected<std::shared_ptr<SnapshotReader>> GroupSnapshots::newest() {
  const std::lock_guard lock(mutex_);
  if (!newest_) return failed(errc::no_snapshot);
  if (auto reader = reader_.lock()) return reader;
  auto file = open_snapshot(directory_, name(), identity_);
  LIBRAFT_TRY(file);
  if (file->meta.last != *newest_)
    return failed(errc::corrupt_data, path() + ": another snapshot has replaced the file");
  // Not make_shared, whose memory reader_ would keep.
  std::shared_ptr<Reader> reader = std::make_unique<Reader>(directory_, name(), std::move(file->meta));
  reader_ = reader;
  return reader;
}

Expected<> GroupSnapshots::publish(SnapshotWriter& writer) {
  const std::lock_guard lock(mutex_);
  if (const auto reader = reader_.lock()) {
    auto file = reader->open();
    if (is_too_many_files(file.error())) return failed_in(path(), as_no_space(file.error()));
    reader->keep(std::move(file));
  }
  reader_.reset();
  const auto file = install(writer);
  if (file) {
    newest_ = file->meta.last;
    note_bytes(file->meta.size);
  }
  return note_version(++all_.numbers_, file.transform([](const SnapshotFile&) {}));
}

Expected<> GroupSnapshots::remove_damaged() {
  return all_.files_of(owner_).version == 0 ? Expected<>{} : note_version(0, Snapshots::remove_damaged());
}

/// Takes the result of a change of the directory. A failed one leaves the names of all groups in doubt.
Expected<> GroupSnapshots::note_version(std::uint64_t version, Expected<> change) {
  const std::error_code error = error_of(change);
  if (error && error != errc::no_space && error != std::errc::no_such_file_or_directory) faults_.fail(change.error());
  const std::lock_guard lock(all_.mutex_);
  if (!error) all_.groups_[owner_].version = version;
  return change;
}

void GroupSnapshots::note_bytes(std::uint64_t bytes) {
  const std::lock_guard lock(all_.mutex_);
  all_.bytes_ += bytes - std::exchange(all_.groups_[owner_].bytes, bytes);
}

void GroupSnapshots::note_part(const std::string& part) {
  const std::lock_guard lock(all_.mutex_);
  all_.groups_[owner_].part = part;
}

}  // namespace libraft::storage::shared
