#include "storage/segment/snapshots.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <span>
#include <utility>

#include "base/digest.hpp"
#include "base/little_endian.hpp"
#include "storage/segment/fault.hpp"
#include "storage/wal/device_file.hpp"

namespace libraft::wal {
namespace {

constexpr std::size_t kFlushBytes = 256u << 10;
/// A sync of the log waits for the sync of a snapshot, about 2 ms for each MiB.
constexpr std::uint64_t kUnsyncedBytesMax = 256u << 10;
/// The log is idle while a snapshot of a leader arrives, and each sync holds up the transfer.
constexpr std::uint64_t kUnsyncedReceivedBytesMax = 16u << 20;
/// The rest of a node's own snapshot leaves the cache of the system. It is rarely read, and the next writes reuse its
/// memory, which is faster than fresh memory.
constexpr std::uint64_t kCachedBytesMax = 16u << 20;
constexpr std::size_t kNumbers = 4;  // before the encoded description: version, cluster, group, size of the description
constexpr std::size_t kDescriptionBytesMax = 16u << 20;

/// The end of the file describes the snapshot, because size and digest are known last.
std::string encode_trailer(const Identity& identity, const SnapshotMeta& meta) {
  std::string description;
  encode(meta, description);
  std::string out = description;
  const auto append = [&out](std::uint64_t number) {
    out.resize(out.size() + 8);
    base::put_number(out.data() + out.size() - 8, number);
  };
  for (const std::uint64_t number :
       {kFormatVersion, identity.cluster.value, identity.group.value, std::uint64_t{description.size()}}) {
    append(number);
  }
  append(base::digest64(out));
  return out;
}

}  // namespace

class SnapshotFiles::Reader final : public SnapshotReader {
 public:
  /// A reader of an earlier life of the storage may still use a file that was `found`, so that one must stay whole.
  enum class Origin { found, written };

  Reader(SnapshotMeta meta, std::unique_ptr<File> file, Origin origin)
      : meta_(std::move(meta)), origin_(origin), file_(std::move(file)) {}
  Reader(const Reader&) = delete;
  Reader& operator=(const Reader&) = delete;
  ~Reader() override {
    if (const auto retired = retired_.lock()) retired->add_snapshot(std::move(file_), origin_ == Origin::written);
  }

  /// Call it once a newer snapshot has durably replaced this one.
  void retire_to(std::weak_ptr<RetiredFiles> retired) { retired_ = std::move(retired); }

  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (offset >= meta_.size) return std::size_t{0};
    const std::lock_guard lock(mutex_);
    into = into.first(std::min<std::uint64_t>(into.size(), meta_.size - offset));
    const auto got = file_->read_at(offset, into);
    if (!got) return as_damage(got.error());
    if (*got != into.size()) return errc::corrupt_data;  // the file was cut
    return got;
  }

 private:
  const SnapshotMeta meta_;
  const Origin origin_;
  std::weak_ptr<RetiredFiles> retired_;
  std::mutex mutex_;  // a File belongs to one thread at a time
  std::unique_ptr<File> file_;
};

/// Writes to a temporary file, or to the lasting file of a snapshot from a leader. A newer writer cancels this one.
class SnapshotFiles::Writer final : public SnapshotWriter {
 public:
  Writer(std::shared_ptr<Shared> shared, const Identity& identity, std::uint64_t number, std::string path)
      : shared_(std::move(shared)), identity_(identity), number_(number), path_(std::move(path)) {}
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;
  ~Writer() override {
    // If this fails, the next open() removes the file.
    if (file_ && !is_lasting_) static_cast<void>(shared_->files->remove(path_));
  }

  /// Opens the file of a snapshot from a leader, and computes the digest of what it has.
  std::error_code resume(bool exists, std::uint64_t size_max) {
    auto file = shared_->files->open(path_, exists ? OpenMode::write : OpenMode::create);
    if (!file) return file.error();
    file_ = *std::move(file);
    is_lasting_ = true;
    const auto size = file_->size();
    if (!size) return size.error();
    std::string block;
    for (const std::uint64_t end = std::min(*size, size_max); size_ < end; size_ += block.size()) {
      block.resize(std::min<std::uint64_t>(1u << 20, end - size_));
      const auto got = file_->read_at(size_, block);
      if (!got || *got != block.size()) return checked(got ? make_error_code(errc::io_error) : got.error());
      digest_.update(block);
    }
    resumed_at_ = size_;
    return {};
  }

  [[nodiscard]] std::uint64_t size() const override { return resumed_at_; }

  std::error_code write(std::string_view bytes) override {
    if (is_cancelled()) return errc::cancelled;
    if (is_finished_) return errc::invalid_argument;
    buffer_.append(bytes);
    // Chunks from a leader are large enough, and an interruption should lose none of them.
    return buffer_.size() < kFlushBytes && !is_lasting_ ? std::error_code{} : flush();
  }

  std::error_code finish(const SnapshotMeta& meta) override {
    if (is_cancelled()) return errc::cancelled;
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

  [[nodiscard]] bool may_publish(const Shared& storage) const {
    return is_finished_ && &storage == shared_.get() && !is_cancelled();
  }
  [[nodiscard]] const SnapshotMeta& meta() const { return meta_; }
  [[nodiscard]] const std::string& path() const { return path_; }
  /// The file, after it was renamed.
  [[nodiscard]] std::unique_ptr<File> take_file() { return std::move(file_); }

 private:
  [[nodiscard]] bool is_cancelled() const { return shared_->newest_writer.load() != number_; }

  std::error_code flush() {
    if (!file_) {
      auto file = shared_->files->open(path_, OpenMode::create_or_truncate);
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
    if (error && is_lasting_) static_cast<void>(shared_->files->remove(path_));
    return error;
  }

  const std::shared_ptr<Shared> shared_;
  const Identity identity_;
  const std::uint64_t number_;
  const std::string path_;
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

SnapshotFiles::SnapshotFiles(std::shared_ptr<FileSystem> files, const std::string& folder,
                             std::weak_ptr<RetiredFiles> retired)
    : shared_(std::make_shared<Shared>()), retired_(std::move(retired)) {
  shared_->files = std::move(files);
  shared_->folder = folder;
}

Result<SnapshotMeta> read_trailer(File& file, const Identity& identity, std::string& why) {
  constexpr std::size_t kFixedBytes = (kNumbers + 1) * 8;
  const auto size = file.size();
  if (!size) return size.error();
  why = "the description at the end is damaged";
  if (*size < kFixedBytes) return errc::corrupt_data;
  std::string fixed(kFixedBytes, '\0');
  if (const auto got = file.read_at(*size - kFixedBytes, fixed); !got) return got.error();
  const std::uint64_t description_bytes = base::get_number(fixed, 24);
  if (description_bytes > kDescriptionBytesMax || description_bytes > *size - kFixedBytes) return errc::corrupt_data;
  std::string trailer(description_bytes + kFixedBytes, '\0');
  if (const auto got = file.read_at(*size - trailer.size(), trailer); !got) return got.error();
  const std::string_view covered = std::string_view(trailer).substr(0, trailer.size() - 8);
  if (base::digest64(covered) != base::get_number(trailer, trailer.size() - 8)) return errc::corrupt_data;
  if (const std::uint64_t version = base::get_number(fixed, 0); version != kFormatVersion) {
    why = explain_version(version);
    return errc::unsupported_version;
  }
  if (base::get_number(fixed, 8) != identity.cluster.value || base::get_number(fixed, 16) != identity.group.value) {
    why = "the snapshot belongs to another cluster or group than the log";
    return errc::identity_mismatch;
  }
  auto meta = decode_snapshot_meta(Bytes(std::string_view(trailer).substr(0, description_bytes)));
  if (!meta || meta->size != *size - trailer.size()) return errc::corrupt_data;
  return meta;
}

namespace {

std::error_code verify_data(File& file, const SnapshotMeta& meta, std::string& why) {
  base::Digest digest;
  std::string block;
  for (std::uint64_t at = 0; at < meta.size; at += block.size()) {
    block.resize(std::min<std::uint64_t>(1u << 20, meta.size - at));
    const auto got = file.read_at(at, block);
    if (!got) return got.error();
    if (*got != block.size()) return errc::io_error;
    digest.update(block);
  }
  if (digest.value() == meta.digest) return {};
  why = "the data does not match its digest";
  return errc::corrupt_data;
}

}  // namespace

std::error_code SnapshotFiles::open(const Identity& identity, std::string& why, Opening opening) {
  const std::string path = shared_->folder + "/" + std::string(kSnapshotName);
  const auto fail = [&](std::error_code error) {
    const bool is_explained =
        error == errc::corrupt_data || error == errc::unsupported_version || error == errc::identity_mismatch;
    why = fmt::format("{}: {}", path, is_explained ? why : error.message());
    return as_damage(error);
  };
  const auto exists = shared_->files->exists(path);
  if (!exists) return fail(exists.error());
  if (!*exists) return {};
  auto file = opening == Opening::whole_on_device ? open_on_device(*shared_->files, path)
                                                  : shared_->files->open(path, OpenMode::read);
  if (!file) return fail(file.error());
  auto meta = read_trailer(**file, identity, why);
  if (!meta) return fail(meta.error());
  if (opening != Opening::lazy) {
    if (const auto error = verify_data(**file, *meta, why)) return fail(error);
  }
  const std::lock_guard lock(mutex_);
  newest_ = std::make_shared<Reader>(*std::move(meta), *std::move(file), Reader::Origin::found);
  why.clear();
  return {};
}

namespace {

/// Equal snapshots have equal names, and no others.
std::string part_name(const SnapshotMeta& meta) {
  std::string description;
  encode(meta, description);
  return fmt::format("{}.{}.{:016x}{}", kSnapshotName, meta.last.index.value, base::digest64(description), kPartSuffix);
}

/// Returns the last entry that an unfinished snapshot of a leader covers, or nullopt if the file is another one.
std::optional<LogIndex> part_index(std::string_view name) {
  if (!name.starts_with(kSnapshotName) || !name.ends_with(kPartSuffix)) return std::nullopt;
  name.remove_prefix(std::min(kSnapshotName.size() + 1, name.size()));
  LogIndex index;
  std::from_chars(name.data(), name.data() + name.size(), index.value);
  return index;
}

}  // namespace

void SnapshotFiles::remove_parts(LogIndex covered, std::string_view kept) {
  const auto names = shared_->files->list(shared_->folder);
  if (!names) return;  // a file that stays costs only space, and the next call removes it
  for (const std::string& name : *names) {
    const auto index = part_index(name);
    if (!index || *index > covered || name == kept) continue;
    static_cast<void>(shared_->files->remove(shared_->folder + "/" + name));
  }
}

void SnapshotFiles::close() {
  ++shared_->newest_writer;
  const std::lock_guard lock(mutex_);
  newest_.reset();
}

std::unique_ptr<SnapshotWriter> SnapshotFiles::create(const Identity& identity) {
  const std::uint64_t number = ++shared_->newest_writer;
  return std::make_unique<Writer>(shared_, identity, number,
                                  fmt::format("{}/{}.{}{}", shared_->folder, kSnapshotName, number, kTemporarySuffix));
}

Result<std::unique_ptr<SnapshotWriter>> SnapshotFiles::receive(const Identity& identity, const SnapshotMeta& meta) {
  const std::string name = part_name(meta);
  const std::string path = shared_->folder + "/" + name;
  remove_parts(LogIndex{std::numeric_limits<std::uint64_t>::max()}, name);
  const auto exists = shared_->files->exists(path);
  if (!exists) return exists.error();
  auto writer = std::make_unique<Writer>(shared_, identity, ++shared_->newest_writer, path);
  if (const auto error = writer->resume(*exists, meta.size)) {
    // The leader can send a part again that has become unreadable.
    const bool is_discarded = *exists && is_unreadable(error) && !shared_->files->remove(path);
    return is_discarded ? receive(identity, meta) : error;
  }
  if (!*exists) {
    if (const auto error = shared_->files->sync_directory(shared_->folder)) return error;
  }
  return std::unique_ptr<SnapshotWriter>(std::move(writer));
}

Result<SnapshotMeta> SnapshotFiles::finished(const SnapshotWriter* writer) const {
  const auto* const own = dynamic_cast<const Writer*>(writer);
  if (own == nullptr || !own->may_publish(*shared_)) return errc::invalid_argument;
  return own->meta();
}

Result<LogIndex> SnapshotFiles::check(const SnapshotWriter* writer) const {
  const auto meta = finished(writer);
  if (!meta) return meta.error();
  const auto current = newest();
  if (current && meta->last.index <= current->meta().last.index) return errc::snapshot_stale;
  return meta->last.index;
}

std::error_code SnapshotFiles::publish(SnapshotWriter& writer) {
  auto& own = dynamic_cast<Writer&>(writer);
  const std::string path = shared_->folder + "/" + std::string(kSnapshotName);
  if (const auto error = shared_->files->rename(own.path(), path)) return error;
  auto reader = std::make_shared<Reader>(own.meta(), own.take_file(), Reader::Origin::written);
  // The name may be durable or not after an error, so no error can promise that nothing has changed.
  if (const auto error = shared_->files->sync_directory(shared_->folder)) {
    return error == errc::no_space ? make_error_code(errc::io_error) : error;
  }
  remove_parts(own.meta().last.index);
  const std::lock_guard lock(mutex_);
  newest_.swap(reader);  // the older snapshot, which may be large, is closed without the lock
  if (reader) reader->retire_to(retired_);
  return {};
}

std::shared_ptr<SnapshotReader> SnapshotFiles::newest() const {
  const std::lock_guard lock(mutex_);
  return newest_;
}

}  // namespace libraft::wal
