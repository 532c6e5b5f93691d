#include "storage/segment/snapshots.hpp"

#include "base/to_size.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <limits>

namespace libraft::storage {
namespace {

constexpr std::size_t kFlushBytes = 256u << 10;
/// A sync of the log waits for the sync of a snapshot, about 2 ms for each MiB.
constexpr std::uint64_t kUnsyncedBytesMax = 256u << 10;
/// The log is idle while a snapshot of a leader arrives, and each sync holds up the transfer.
constexpr std::uint64_t kUnsyncedReceivedBytesMax = 16u << 20;
/// The rest of a node's own snapshot leaves the cache of the system. It is rarely read, and the next writes reuse its
/// memory, which is faster than fresh memory.
constexpr std::uint64_t kCachedBytesMax = 16u << 20;

}  // namespace

/// Writes to a temporary file, or to the lasting file of a snapshot from a leader. A newer writer cancels this one.
class Snapshots::Writer final : public SnapshotWriter {
 public:
  Writer(Directory directory, const Identity& identity, std::string name)
      : directory_(std::move(directory)), identity_(identity), name_(std::move(name)) {}
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;
  ~Writer() override {
    if (file_ && !is_lasting_) directory_.discard(name_);
  }

  /// Opens the file of a snapshot from a leader, and computes the digest of what it has.
  std::error_code resume(bool exists, std::uint64_t size_max) {
    auto file = directory_.files().open(directory_.path(name_), exists ? OpenMode::write : OpenMode::create);
    if (!file) return file.error();
    file_ = *std::move(file);
    is_lasting_ = true;
    const auto size = file_->size();
    if (!size) return size.error();
    std::string block;
    for (const std::uint64_t end = std::min(*size, size_max); size_ < end; size_ += block.size()) {
      block.resize(base::to_size(std::min<std::uint64_t>(1u << 20, end - size_)));
      const auto got = file_->read_at(size_, block);
      if (!got || *got != block.size()) return checked(got ? make_error_code(errc::io_error) : got.error());
      digest_.update(block);
    }
    resumed_at_ = size_;
    return {};
  }

  [[nodiscard]] std::uint64_t size() const override { return resumed_at_; }

  std::error_code write(std::string_view bytes) override {
    if (*is_cancelled_) return errc::cancelled;
    if (is_finished_) return errc::invalid_argument;
    buffer_.append(bytes);
    // Chunks from a leader are large enough, and an interruption should lose none of them.
    return buffer_.size() < kFlushBytes && !is_lasting_ ? std::error_code{} : flush();
  }

  std::error_code finish(const SnapshotMeta& meta) override {
    if (*is_cancelled_) return errc::cancelled;
    if (is_finished_ || meta.size != size_ + buffer_.size()) return errc::invalid_argument;
    if (const auto error = flush()) return error;
    // The data must match its digest, or the next start would refuse the file as damaged.
    // A power failure can have damaged the part of a received snapshot that was there before.
    if (meta.digest != digest_.value()) return checked(resumed_at_ > 0 ? errc::corrupt_data : errc::invalid_argument);
    if (const auto error = checked(file_->write_at(size_, encode_trailer(identity_, meta)))) return error;
    if (const auto error = checked(file_->sync())) return error;
    meta_ = meta;
    is_finished_ = true;
    return {};
  }

  void discard() noexcept override { is_lasting_ = false; }

 private:
  friend class Snapshots;

  std::error_code flush() {
    if (!file_) {
      auto file = directory_.files().open(directory_.path(name_), OpenMode::create_or_truncate);
      if (!file) return file.error();
      file_ = *std::move(file);
    }
    if (const auto error = checked(file_->write_at(size_, buffer_))) return error;
    digest_.update(buffer_);
    size_ += buffer_.size();
    buffer_.clear();
    if (size_ - synced_ < (is_lasting_ ? kUnsyncedReceivedBytesMax : kUnsyncedBytesMax)) return {};
    if (const auto error = checked(file_->sync())) return error;
    const std::uint64_t from = std::exchange(synced_, size_);
    if (!is_lasting_ && from >= kCachedBytesMax)
      file_->forget_cache(from - kUnsyncedBytesMax, size_ - from + kUnsyncedBytesMax);
    return {};
  }

  /// After an error, the contents of the file are unknown, so no other writer may continue it.
  std::error_code checked(std::error_code error) {
    if (error && is_lasting_) directory_.discard(name_);
    return error;
  }

  const Directory directory_;  // a copy, because a writer may outlive its storage
  const Identity identity_;
  const std::string name_;
  const std::shared_ptr<std::atomic<bool>> is_cancelled_ = std::make_shared<std::atomic<bool>>(false);
  std::unique_ptr<File> file_;
  std::string buffer_;
  std::uint64_t size_ = 0;  // in the file
  std::uint64_t synced_ = 0;
  base::Digest digest_;
  SnapshotMeta meta_;
  bool is_finished_ = false;
  bool is_lasting_ = false;  // the file stays if the snapshot is not published
  std::uint64_t resumed_at_ = 0;
};

std::unique_ptr<Snapshots::Writer> Snapshots::make_writer(std::string file) {
  auto writer = std::make_unique<Writer>(directory_, identity_, std::move(file));
  const std::lock_guard lock(writer_mutex_);
  if (const auto older = std::exchange(is_cancelled_, writer->is_cancelled_)) *older = true;
  return writer;
}

void Snapshots::cancel_writer() {
  const std::lock_guard lock(writer_mutex_);
  if (const auto older = std::exchange(is_cancelled_, nullptr)) *older = true;
}

std::unique_ptr<SnapshotWriter> Snapshots::create() {
  return make_writer(fmt::format("{}.{}{}", name(), begin_writer(), kTemporarySuffix));
}

/// Equal snapshots have parts with equal names, and no others.
Result<std::unique_ptr<SnapshotWriter>> Snapshots::receive(const SnapshotMeta& meta) {
  begin_writer();
  std::string description;
  encode(meta, description);
  const std::string part =
      fmt::format("{}.{}.{:016x}{}", name(), meta.last.index.value, base::digest64(description), kPartSuffix);
  auto writer = make_writer(part);
  remove_parts(LogIndex{std::numeric_limits<std::uint64_t>::max()}, part);
  FileSystem& files = directory_.files();
  const auto exists = files.exists(directory_.path(part));
  if (!exists) return exists.error();
  note_part(part);
  if (const auto error = writer->resume(*exists, meta.size)) {
    // The leader can send a part again that has become unreadable.
    const bool is_discarded = *exists && is_unreadable(error) && !files.remove(directory_.path(part));
    return is_discarded ? receive(meta) : error;
  }
  if (const auto error = *exists ? std::error_code{} : files.sync_directory(directory_.path())) return error;
  return std::unique_ptr<SnapshotWriter>(std::move(writer));
}

/// A file that stays costs only space, and the next call removes it.
void Snapshots::remove_parts(LogIndex covered, std::string_view kept) {
  const std::string prefix = name() + ".";
  for (const std::string& file : list_parts()) {
    if (!file.starts_with(prefix) || !file.ends_with(kPartSuffix) || file == kept) continue;
    LogIndex index;
    std::from_chars(file.data() + prefix.size(), file.data() + file.size(), index.value);
    if (index <= covered) directory_.discard(file);
  }
}

Expected<SnapshotMeta> Snapshots::finished(const SnapshotWriter* writer) const {
  const auto* const own = dynamic_cast<const Writer*>(writer);
  const std::lock_guard lock(writer_mutex_);
  if (own != nullptr && own->is_finished_ && own->is_cancelled_ == is_cancelled_) return own->meta_;
  return failed(errc::invalid_argument, "the snapshot is not finished, or a newer one was begun");
}

Expected<SnapshotFile> Snapshots::install(SnapshotWriter& writer) {
  auto& own = dynamic_cast<Writer&>(writer);
  LIBRAFT_TRY(with_path(path(), directory_.files().rename(directory_.path(own.name_), path())));
  InputFile input{std::move(own.file_)};
  SnapshotFile installed{path(), std::move(input), own.meta_};
  LIBRAFT_TRY(with_path(path(), directory_.sync()));
  remove_parts(own.meta_.last.index, own.name_);
  return installed;
}

Expected<> Snapshots::remove_damaged() {
  LIBRAFT_TRY(directory_.remove({name()}));
  return with_path(path(), directory_.sync());
}

}  // namespace libraft::storage
