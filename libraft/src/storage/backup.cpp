// The file of a backup. docs/internals/formats.md has its grammar.
#include "storage/backup.hpp"

#include "base/descent.hpp"
#include "base/digest.hpp"
#include "base/index_bump.hpp"
#include "base/little_endian.hpp"
#include "base/to_size.hpp"
#include "platform/errors.hpp"
#include "platform/files.hpp"
#include "platform/paths.hpp"
#include "storage/failures.hpp"
#include "storage/survivor.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>
#include <libraft/storage/open_backup.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft {
namespace {

constexpr std::string_view kMagic = "raft-bak";
constexpr std::uint64_t kFormat = 1;
constexpr std::size_t kNumberBytes = 8;
/// The numbers between the magic and the description of the snapshot.
enum class Field : std::uint8_t { format, cluster, group, node, incarnation, meta_bytes, end };
constexpr std::size_t offset_of(Field field) {
  return kMagic.size() + static_cast<std::size_t>(field) * kNumberBytes;
}
constexpr std::size_t kFixedBytes = offset_of(Field::end);
constexpr std::uint64_t kMetaBytesMax = 32u << 20;
constexpr std::size_t kBlockBytes = 1u << 20;

void append_number(std::string& bytes, std::uint64_t number) {
  bytes.resize(bytes.size() + kNumberBytes);
  base::put_number(bytes.data() + bytes.size() - kNumberBytes, number);
}

/// `begin` has the first bytes of the file.
std::string why_no_backup(std::string_view begin) {
  constexpr std::array<std::array<std::string_view, 2>, 4> kCompressors{
      {{"gzip", "\x1f\x8b"}, {"zstd", "\x28\xb5\x2f\xfd"}, {"xz", "\xfd\x37zXZ"}, {"bzip2", "BZh"}}};
  for (const auto& [name, magic] : kCompressors) {
    if (begin.starts_with(magic)) return fmt::format("the file is compressed with {0}. Unpack it with '{0} -d'", name);
  }
  return begin.empty() ? "the file is empty" : "the file is not a backup of libraft";
}

/// Reads and checks a backup.
class BackupFile {
 public:
  using Sink = std::function<std::error_code(std::string_view)>;

  explicit BackupFile(File& file) : file_(file) {}

  Expected<BackupInfo> read_head() {
    const auto size = file_.size();
    if (!size && size.error() != std::errc::invalid_seek) return cannot_read(size.error());
    is_stream_ = !size;
    const auto fixed = read_at_most(0, kFixedBytes);
    LIBRAFT_TRY(fixed);
    if (!fixed->starts_with(kMagic)) return failed(errc::malformed, why_no_backup(*fixed));
    if (fixed->size() < kFixedBytes) return ends_early();
    const auto field = [&fixed](Field which) { return base::get_number(*fixed, offset_of(which)); };
    const std::uint64_t meta_bytes = field(Field::meta_bytes);
    if (meta_bytes > kMetaBytesMax) return failed(errc::corrupt_data, "the head of the backup is damaged");
    const auto rest = read(kFixedBytes, base::to_size(meta_bytes + kNumberBytes));
    LIBRAFT_TRY(rest);
    const std::string head = *fixed + *rest;
    const std::string_view checked = std::string_view(head).substr(0, base::to_size(kFixedBytes + meta_bytes));
    if (base::digest64(checked) != base::get_number(head, checked.size())) {
      return failed(errc::corrupt_data, "the head of the backup is damaged");
    }
    const auto meta = decode_snapshot_meta(Bytes(checked.substr(kFixedBytes)));
    if (field(Field::format) != kFormat || meta.error() == errc::unsupported_version) {
      return failed(errc::unsupported_version, "a newer release made the backup. Use that release");
    }
    if (!meta) return failed(errc::corrupt_data, "the head of the backup is damaged");
    const std::uint64_t data_bytes = is_stream_ ? meta->size : *size - head.size();
    if (data_bytes != meta->size) {
      return failed(errc::corrupt_data,
                    fmt::format("the backup is {}: it has {} bytes of data instead of {}",
                                data_bytes < meta->size ? "incomplete" : "too long", data_bytes, meta->size));
    }
    BackupInfo info;
    info.source = {{field(Field::cluster)}, {field(Field::group)}, {field(Field::node)}, {field(Field::incarnation)}};
    info.snapshot = *meta;
    info.size = head.size() + data_bytes;
    return info;
  }

  /// Passes the data to `sink`, and compares them with their digest at the end. An error of `sink` has no reason.
  Expected<> read_data(const BackupInfo& info, const Sink& sink) {
    base::Digest digest;
    for (std::uint64_t at = info.size - info.snapshot.size; at < info.size; at += kBlockBytes) {
      const auto block = read(at, base::to_size(std::min<std::uint64_t>(kBlockBytes, info.size - at)));
      LIBRAFT_TRY(block);
      digest.update(*block);
      if (const auto error = sink(*block)) return failed(error);
    }
    if (digest.value() != info.snapshot.digest) {
      return failed(errc::corrupt_data, "the data of the backup do not match their checksum");
    }
    if (!is_stream_) return {};
    const auto more = read_at_most(info.size, 1);
    LIBRAFT_TRY(more);
    return more->empty() ? Expected<>{} : failed(errc::corrupt_data, "the backup is too long");
  }

  /// Returns true if read_head() has found that each byte can be read only once.
  [[nodiscard]] bool is_stream() const { return is_stream_; }

 private:
  Expected<std::string> read_at_most(std::uint64_t offset, std::size_t count) {
    std::string bytes(count, '\0');
    const auto got = file_.read_at(offset, bytes);
    if (!got) return cannot_read(got.error());
    bytes.resize(*got);
    return bytes;
  }
  Expected<std::string> read(std::uint64_t offset, std::size_t count) {
    auto bytes = read_at_most(offset, count);
    if (bytes && bytes->size() != count) return ends_early();
    return bytes;
  }
  static std::unexpected<Failure> cannot_read(std::error_code error) {
    return failed(error, "the backup could not be read: " + error.message());
  }
  static std::unexpected<Failure> ends_early() { return failed(errc::corrupt_data, "the backup is incomplete"); }

  File& file_;
  bool is_stream_ = false;
};

std::error_code ignore_block(std::string_view) {
  return {};
}

/// A pipe, a device or the standard input. It can only be read, and only in order.
class InputStream final : public File {
 public:
  explicit InputStream(platform::ReadSome read) : read_(std::move(read)) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (offset != position_) return std::make_error_code(std::errc::invalid_seek);
    std::size_t done = 0;
    while (done < into.size()) {
      const auto count = read_(into.subspan(done));
      if (!count) return count;
      if (*count == 0) break;
      done += *count;
      position_ += *count;
    }
    return done;
  }
  Result<std::uint64_t> size() override { return std::make_error_code(std::errc::invalid_seek); }
  std::error_code write_at(std::uint64_t, std::string_view) override { return platform::file_error(EBADF); }
  std::error_code truncate(std::uint64_t) override { return platform::file_error(EBADF); }
  std::error_code sync() override { return platform::file_error(EBADF); }

 private:
  const platform::ReadSome read_;
  std::uint64_t position_ = 0;
};

/// The storage has no voters until the snapshot is published, so a node cannot lead with a part of the data. An
/// error of the storage has no reason.
Expected<> write_cluster(BackupFile& file, const BackupInfo& info, Storage& to, const RestoredNode& node) {
  const auto opened = to.open();
  if (!opened) return failed(opened.error());
  if (*opened) return failed(errc::already_formatted, "the storage is not empty");
  if (const auto error = to.format(node.identity, {})) return failed(error);

  Configuration members;
  members.voters.push_back({node.identity.node, node.address, node.identity.incarnation});
  members.founder =
      base::child_of(info.snapshot.configuration.value.founder, base::Descent::restore, node.identity.incarnation);
  members.versions = info.snapshot.configuration.value.versions;
  SnapshotMeta meta = info.snapshot;
  meta.last = base::bumped_start(meta.last, node.now);
  meta.configuration.value = members;
  auto writer = to.create_snapshot(meta);
  if (!writer) return failed(writer.error());
  LIBRAFT_TRY(file.read_data(info, [&writer](std::string_view block) { return (*writer)->write(block); }));
  if (const auto error = (*writer)->finish(meta)) return failed(error);
  const auto error =
      to.publish(*std::move(writer), {.hard_state = HardState{meta.last.term, {}}, .new_start = meta.last});
  return error ? failed(error) : Expected<>{};
}

}  // namespace

std::string storage::head_of_backup(const Identity& source, const SnapshotMeta& snapshot) {
  std::string meta;
  encode(snapshot, meta);
  std::string head(kMagic);
  for (const std::uint64_t number : {kFormat, source.cluster.value, source.group.value, source.node.value,
                                     source.incarnation.value, std::uint64_t{meta.size()}}) {
    append_number(head, number);
  }
  head += meta;
  append_number(head, base::digest64(head));
  return head;
}

struct Backup::State {
  BackupInfo info;
  std::string head;
  std::shared_ptr<SnapshotReader> snapshot;
  std::uint64_t offset = 0;  // in the file
  base::Digest digest;
  std::error_code error;  // final
};

Backup::Backup() : state_(std::make_unique<State>()) {}

Backup::Backup(const Identity& source, std::shared_ptr<SnapshotReader> snapshot) : Backup() {
  state_->head = storage::head_of_backup(source, snapshot->meta());
  state_->info.source = source;
  state_->info.snapshot = snapshot->meta();
  state_->info.size = state_->head.size() + snapshot->meta().size;
  state_->snapshot = std::move(snapshot);
}

Backup::Backup(Backup&&) noexcept = default;
Backup& Backup::operator=(Backup&&) noexcept = default;
Backup::~Backup() = default;

const BackupInfo& Backup::info() const {
  return state_->info;
}

Result<std::size_t> Backup::read(std::span<char> into) {
  State& state = *state_;
  if (state.error) return state.error;
  into = into.first(base::to_size(std::min<std::uint64_t>(into.size(), state.info.size - state.offset)));
  if (into.empty()) return std::size_t{0};
  if (state.offset < state.head.size()) {
    const std::size_t count = state.head.copy(into.data(), into.size(), base::to_size(state.offset));
    state.offset += count;
    return count;
  }
  const auto count = state.snapshot->read_at(state.offset - state.head.size(), into);
  if (!count) return count;
  state.digest.update({into.data(), *count});
  state.offset += *count;
  const bool is_end = state.offset == state.info.size;
  if (*count != 0 && (!is_end || state.digest.value() == state.info.snapshot.digest)) return count;
  state.error = errc::corrupt_data;
  return state.error;
}

Result<std::unique_ptr<File>> open_backup(const std::string& path) {
  // posix_file_system() follows no link. A file that has lost its name, such as /dev/fd/3, is read as a stream.
  std::error_code error;
  const std::filesystem::path target = path == "-" ? "" : std::filesystem::canonical(platform::path_of(path), error);
  if (std::filesystem::is_regular_file(target, error) || std::filesystem::is_directory(target, error)) {
    return posix_file_system()->open(platform::text_of(target), OpenMode::read);
  }
  auto stream = platform::open_input(path);
  if (!stream) return stream.error();
  return std::make_unique<InputStream>(*std::move(stream));
}

Result<BackupInfo> verify_backup(File& backup, std::string* reason) {
  BackupFile file(backup);
  const auto verify = [&file](const BackupInfo& info) {
    return file.read_data(info, ignore_block).transform([&] { return info; });
  };
  return storage::with_reason(file.read_head().and_then(verify), reason);
}

Result<BackupInfo> restore_backup(File& backup, Storage& to, const RestoredNode& node, std::string* reason) {
  return storage::with_reason(storage::restore_as(backup, to, node, {}), reason);
}

Expected<BackupInfo> storage::restore_as(File& backup, Storage& to, RestoredNode node, ClusterId bits_of_backup) {
  if (node.identity.node == NodeId{} || node.identity.incarnation == Incarnation{}) {
    return failed(errc::invalid_argument, "the id and the incarnation of the node must not be zero");
  }
  BackupFile file(backup);
  auto info = file.read_head();
  LIBRAFT_TRY(info);
  std::string head;
  encode(info->snapshot, head);
  // The lowest bit keeps the id from staying the same.
  node.identity.cluster.value ^= (base::digest64(head) | 1) & bits_of_backup.value;
  // A stream is verified while it is written, which is still before the snapshot is published.
  if (!file.is_stream()) LIBRAFT_TRY(file.read_data(*info, ignore_block));
  auto written = write_cluster(file, *info, to, node);
  if (!written.has_value() && written.error().reason.empty()) {
    written = failed_in(to, error_of(written), "the storage could not be written");
  }
  to.close();
  LIBRAFT_TRY(written);
  return info;
}

}  // namespace libraft
