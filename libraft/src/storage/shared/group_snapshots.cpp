#include "storage/shared/group_snapshots.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "storage/segment/fault.hpp"
#include "storage/segment/snapshots.hpp"

namespace libraft::shared {

/// Shows the files of one group as if they had a folder of their own, whose path is their prefix.
class GroupSnapshots::View final : public FileSystem {
 public:
  View(SnapshotFolder& folder, const Owner& owner)
      : files_(folder.files()),
        folder_(folder.path()),
        prefix_(folder.prefix(owner)),
        known_part_(folder.files_of(owner).part),
        number_(folder.take_number()) {}

  [[nodiscard]] const std::string& prefix() const { return prefix_; }
  /// The name of the unfinished snapshot of a leader that was opened through this view.
  [[nodiscard]] const std::string& opened_part() const { return opened_part_; }

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    if (path.ends_with(wal::kPartSuffix)) opened_part_ = path.substr(prefix_.size() + 1);
    return files_->open(real(path), mode);
  }
  Result<bool> exists(const std::string& path) override { return files_->exists(real(path)); }
  std::error_code rename(const std::string& from, const std::string& to) override {
    return files_->rename(real(from), real(to));
  }
  std::error_code remove(const std::string& path) override { return files_->remove(real(path)); }
  std::error_code create_directories(const std::string&) override { return files_->create_directories(folder_); }
  /// wal::SnapshotFiles lists its folder only to find unfinished snapshots of leaders.
  Result<std::vector<std::string>> list(const std::string&) override {
    return known_part_.empty() ? std::vector<std::string>{} : std::vector{known_part_};
  }
  std::error_code sync_directory(const std::string&) override { return files_->sync_directory(folder_); }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override { return files_->lock(real(path)); }

 private:
  /// A writer that was given up removes its temporary file later, so each view needs a name of its own for it.
  [[nodiscard]] std::string real(std::string path) const {
    if (path.ends_with(wal::kTemporarySuffix)) {
      return fmt::format("{}.{}.{}{}", prefix_, wal::kSnapshotName, number_, wal::kTemporarySuffix);
    }
    path[prefix_.size()] = '.';
    return path;
  }

  const std::shared_ptr<FileSystem> files_;
  const std::string folder_;
  const std::string prefix_;
  const std::string known_part_;
  const std::uint64_t number_;
  std::string opened_part_;
};

/// Exists only while a snapshot is verified or written, so that a group at rest needs neither its memory nor its file.
class GroupSnapshots::Session {
 public:
  Session(SnapshotFolder& folder, const Owner& owner)
      : view(std::make_shared<View>(folder, owner)), files(view, view->prefix()) {}

  const std::shared_ptr<View> view;
  wal::SnapshotFiles files;
};

class GroupSnapshots::Writer final : public SnapshotWriter {
 public:
  Writer(std::shared_ptr<Session> of, std::unique_ptr<SnapshotWriter> to)
      : session(std::move(of)), file(std::move(to)) {}

  [[nodiscard]] std::uint64_t size() const override { return file->size(); }
  std::error_code write(std::string_view bytes) override { return file->write(bytes); }
  std::error_code finish(const SnapshotMeta& meta) override { return file->finish(meta); }
  void discard() noexcept override { file->discard(); }

  const std::shared_ptr<Session> session;
  const std::unique_ptr<SnapshotWriter> file;
};

/// Opens the file for each read, because thousands of nodes may hold a reader while they wait for a thread.
class GroupSnapshots::Reader final : public SnapshotReader {
 public:
  Reader(std::shared_ptr<FileSystem> files, std::string path, SnapshotMeta meta)
      : files_(std::move(files)), path_(std::move(path)), meta_(std::move(meta)) {}

  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (offset >= meta_.size) return std::size_t{0};
    into = into.first(std::min<std::uint64_t>(into.size(), meta_.size - offset));
    const std::lock_guard lock(mutex_);
    if (lost_) return lost_;
    const auto opened = kept_ ? std::unique_ptr<File>() : files_->open(path_, OpenMode::read);
    if (!opened) return wal::as_damage(opened.error());
    const auto got = (kept_ ? kept_ : *opened)->read_at(offset, into);
    if (!got) return wal::as_damage(got.error());
    if (*got != into.size()) return errc::corrupt_data;  // the file was cut
    return got;
  }

  /// Keeps the file open from now on. Call it before the name can lead to another snapshot.
  std::error_code keep_file() {
    const std::lock_guard lock(mutex_);
    auto file = files_->open(path_, OpenMode::read);
    if (!file) return file.error();
    kept_ = *std::move(file);
    return {};
  }
  /// Makes all reads fail, because keep_file() has failed.
  void lose_file(std::error_code error) {
    const std::lock_guard lock(mutex_);
    lost_ = wal::as_damage(error);
  }

 private:
  const std::shared_ptr<FileSystem> files_;
  const std::string path_;
  const SnapshotMeta meta_;
  std::mutex mutex_;  // guards the members below
  std::unique_ptr<File> kept_;
  std::error_code lost_;
};

Result<std::optional<SnapshotMeta>> GroupSnapshots::open(const Owner& owner, const Identity& identity, std::string& why,
                                                         wal::Opening opening) {
  owner_ = owner;
  identity_ = identity;
  newest_.reset();
  if (folder_.files_of(owner).version == 0) return std::optional<SnapshotMeta>{};
  Session session(folder_, owner);
  if (const auto error = session.files.open(identity, why, opening)) {
    if (why.starts_with(session.view->prefix() + "/")) why[session.view->prefix().size()] = '.';
    return error;
  }
  const auto reader = session.files.newest();
  if (!reader) {
    why = folder_.snapshot_path(owner) + ": the file is missing";
    return errc::corrupt_data;
  }
  newest_ = reader->meta().last;
  session.files.remove_parts(newest_->index);
  return std::optional(reader->meta());
}

void GroupSnapshots::close() {
  const std::lock_guard lock(mutex_);
  if (const auto session = std::exchange(session_, {}).lock()) session->files.close();
  if (const auto reader = std::exchange(reader_, {}).lock()) {
    if (const auto error = reader->keep_file()) reader->lose_file(error);
  }
}

std::shared_ptr<GroupSnapshots::Session> GroupSnapshots::begin_session() {
  if (const auto older = session_.lock()) older->files.close();
  // Not make_shared, whose memory session_ would keep.
  std::shared_ptr<Session> session = std::make_unique<Session>(folder_, owner_);
  session_ = session;
  return session;
}

std::unique_ptr<SnapshotWriter> GroupSnapshots::create() {
  const std::lock_guard lock(mutex_);
  const auto session = begin_session();
  return std::make_unique<Writer>(session, session->files.create(identity_));
}

Result<std::unique_ptr<SnapshotWriter>> GroupSnapshots::receive(const SnapshotMeta& meta) {
  std::unique_lock lock(mutex_);
  const auto session = begin_session();
  lock.unlock();  // to continue a transfer, all its bytes are read
  auto file = session->files.receive(identity_, meta);
  if (!session->view->opened_part().empty()) folder_.note_part(owner_, session->view->opened_part());
  if (!file) return file.error();
  return std::make_unique<Writer>(session, *std::move(file));
}

Result<SnapshotMeta> GroupSnapshots::finished(const SnapshotWriter* writer) const {
  const auto* const own = dynamic_cast<const Writer*>(writer);
  const std::lock_guard lock(mutex_);
  if (own == nullptr || own->session != session_.lock()) return errc::invalid_argument;
  return own->session->files.finished(own->file.get());
}

bool GroupSnapshots::covers(LogIndex last) const {
  const std::lock_guard lock(mutex_);
  return newest_ && last <= newest_->index;
}

Fault GroupSnapshots::publish(SnapshotWriter& writer) {
  auto& own = dynamic_cast<Writer&>(writer);
  const std::lock_guard lock(mutex_);
  if (const auto error = detach_reader()) return fail_to_replace(error);
  if (const auto error = own.session->files.publish(*own.file)) return fail_to_replace(error);
  newest_ = own.session->files.newest()->meta().last;
  folder_.note_snapshot(owner_);
  return {};
}

Fault GroupSnapshots::remove_damaged() {
  if (folder_.files_of(owner_).version == 0) return {};
  if (const auto error = folder_.files()->remove(folder_.snapshot_path(owner_))) return fail_to_replace(error);
  if (const auto error = folder_.files()->sync_directory(folder_.path()))
    return fail_to_replace(wal::final_error(error));
  folder_.forget_snapshot(owner_);
  return {};
}

/// A failed change of the folder leaves the names of all groups in doubt.
Fault GroupSnapshots::fail_to_replace(std::error_code error) {
  Fault fault{error, folder_.snapshot_path(owner_) + ": " + error.message()};
  if (error != errc::no_space && error != std::errc::no_such_file_or_directory) faults_.fail(fault);
  return fault;
}

std::error_code GroupSnapshots::detach_reader() {
  if (const auto reader = reader_.lock()) {
    const auto error = reader->keep_file();
    if (wal::is_too_many_files(error)) return errc::no_space;  // nothing has changed, so the node may retry
    if (error) reader->lose_file(error);
  }
  reader_.reset();
  return {};
}

Result<std::shared_ptr<SnapshotReader>> GroupSnapshots::newest(std::string& why) {
  const std::lock_guard lock(mutex_);
  if (!newest_) return errc::no_snapshot;
  if (auto reader = reader_.lock()) return reader;
  const std::string path = folder_.snapshot_path(owner_);
  const auto file = folder_.files()->open(path, OpenMode::read);
  auto meta = file ? wal::read_trailer(**file, identity_, why) : file.error();
  if (!meta || meta->last != *newest_) {
    const std::error_code error = meta ? make_error_code(errc::corrupt_data) : meta.error();
    if (meta) why = "another snapshot has replaced the file";
    const bool is_explained =
        error == errc::corrupt_data || error == errc::unsupported_version || error == errc::identity_mismatch;
    why = path + ": " + (is_explained ? why : error.message());
    return wal::as_damage(error);
  }
  why.clear();
  std::shared_ptr<Reader> reader = std::make_unique<Reader>(folder_.files(), path, *std::move(meta));
  reader_ = reader;
  return reader;
}

}  // namespace libraft::shared
