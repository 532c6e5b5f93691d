#include "node/state/file_set.hpp"

#include "base/little_endian.hpp"
#include "base/to_size.hpp"
#include "codec/reader.hpp"
#include "codec/writer.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <limits>
#include <utility>

namespace libraft::node {
namespace {

constexpr std::string_view kFileSetMagic = "\xffraft-f1";
/// The magic number and the size of the list.
constexpr std::size_t kFileSetFixedBytes = kFileSetMagic.size() + sizeof(std::uint64_t);
/// Enough for half a million files with names like those of RocksDB.
constexpr std::uint64_t kFileListBytesMax = 8u << 20;
constexpr std::size_t kFileNameBytesMax = 255;
/// Keeps the sum of all sizes from overflowing.
constexpr std::uint64_t kFileSetBytesMax = std::uint64_t{1} << 62;
/// Each sync holds up the transfer, but a long one would hold up the logs on the same device.
constexpr std::uint64_t kFolderUnsyncedBytesMax = 16u << 20;
constexpr std::size_t kResumeBlockBytes = 256u << 10;

bool is_plain_file_name(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && name.find_first_of(std::string_view("/\0", 2)) == name.npos;
}

}  // namespace

std::error_code SnapshotFolder::clear() const {
  if (const auto error = files->remove(rest())) return error;
  if (const auto error = files->create_directories(path)) return error;
  const auto names = files->list(path);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (const auto error = files->remove(path + "/" + name)) return error;
  }
  return {};
}

// The layout.

Result<std::uint64_t> FileLayout::head_bytes(std::string_view head, std::uint64_t snapshot_size) {
  if (head.size() < kFileSetFixedBytes || !head.starts_with(kFileSetMagic)) {
    return std::min<std::uint64_t>(kFileSetFixedBytes, snapshot_size);
  }
  const std::uint64_t list_bytes = base::get_number(head, kFileSetMagic.size());
  if (list_bytes > kFileListBytesMax || kFileSetFixedBytes + list_bytes > snapshot_size) return errc::corrupt_data;
  return kFileSetFixedBytes + list_bytes;
}

Result<FileLayout> FileLayout::parse(std::string_view head) {
  FileLayout layout;
  if (!head.starts_with(kFileSetMagic)) return layout;
  if (head.size() < kFileSetFixedBytes) return errc::corrupt_data;
  layout.begin_ = layout.end_ = head.size();
  const Bytes list(head.substr(kFileSetFixedBytes));
  const CodecLimits limits;
  codec::Reader in(list, limits, nullptr);
  for (std::size_t left = in.count("the number of files", kFileListBytesMax, 3); left > 0 && !in.failed(); --left) {
    Member member{std::string(in.bytes("the name of a file", kFileNameBytesMax).view()), layout.end_};
    member.size = in.varint("the size of a file");
    const bool ascends = layout.members_.empty() || layout.members_.back().name < member.name;
    if (!ascends || !is_plain_file_name(member.name) || member.size > kFileSetBytesMax - layout.end_) {
      return errc::corrupt_data;
    }
    layout.end_ += member.size;
    layout.members_.push_back(std::move(member));
  }
  in.finish();
  if (in.failed()) return errc::corrupt_data;
  return layout;
}

FileLayout::Piece FileLayout::piece_at(const SnapshotFolder& folder, std::uint64_t offset) const {
  if (offset < begin_) return {folder.rest(), offset, begin_ - offset};
  if (offset >= end_) return {folder.rest(), offset - member_bytes(), std::numeric_limits<std::uint64_t>::max()};
  const auto member = std::partition_point(members_.begin(), members_.end(),
                                           [offset](const Member& each) { return each.offset + each.size <= offset; });
  return {folder.path + "/" + member->name, offset - member->offset, member->offset + member->size - offset};
}

Result<bool> is_file_set(SnapshotReader& snapshot) {
  std::string magic(kFileSetMagic.size(), '\0');
  const auto count = snapshot.read_at(0, magic);
  if (!count) return count.error();
  return *count == magic.size() && magic == kFileSetMagic;
}

Result<std::string> describe_files(const SnapshotFolder& folder) {
  const auto names = folder.files->list(folder.path);
  if (!names) return names.error();
  std::string list;
  codec::Writer items(list);
  items.varint(names->size());
  for (const std::string& name : *names) {
    const auto file = folder.files->open(folder.path + "/" + name, OpenMode::read);
    const auto size = file ? (*file)->size() : file.error();
    if (!size) return size.error();
    items.text(name);
    items.varint(*size);
  }
  if (list.size() > kFileListBytesMax) return errc::message_too_large;
  std::string rest(kFileSetMagic);
  codec::Writer out(rest);
  out.fixed(list.size());
  out.bytes(list);
  out.byte(0);  // follows the last file in the snapshot, whose end could otherwise pass for a trailer
  return rest;
}

// Reading.

Result<std::shared_ptr<FolderReader>> FolderReader::open(SnapshotFolder folder, SnapshotMeta meta,
                                                         std::shared_ptr<void> owner) {
  const auto rest = folder.files->open(folder.rest(), OpenMode::read);
  const auto rest_bytes = rest ? (*rest)->size() : rest.error();
  if (!rest_bytes) return rest_bytes.error();
  std::string head;
  while (true) {
    const auto needed = FileLayout::head_bytes(head, *rest_bytes);
    if (!needed) return needed.error();
    if (*needed == head.size()) break;
    head.resize(base::to_size(*needed));
    const auto count = (*rest)->read_at(0, head);
    if (!count) return count.error();
    if (*count != head.size()) return errc::corrupt_data;
  }
  auto layout = FileLayout::parse(head);
  if (!layout) return layout.error();
  auto reader = std::make_shared<FolderReader>();
  reader->owner_ = std::move(owner);
  reader->folder_ = std::move(folder);
  reader->meta_ = std::move(meta);
  reader->meta_.size = *rest_bytes + layout->member_bytes();
  reader->layout_ = *std::move(layout);
  return reader;
}

Result<std::size_t> FolderReader::read_at(std::uint64_t offset, std::span<char> into) {
  if (offset >= meta_.size) return std::size_t{0};
  into = into.first(base::to_size(std::min<std::uint64_t>(into.size(), meta_.size - offset)));
  const std::lock_guard lock(mutex_);
  for (std::size_t filled = 0; filled < into.size();) {
    const FileLayout::Piece piece = layout_.piece_at(folder_, offset + filled);
    if (piece.path != path_) {
      auto file = folder_.files->open(piece.path, OpenMode::read);
      if (!file) return file.error() == std::errc::no_such_file_or_directory ? errc::corrupt_data : file.error();
      file_ = *std::move(file);
      path_ = piece.path;
    }
    const std::span<char> part =
        into.subspan(filled, base::to_size(std::min<std::uint64_t>(into.size() - filled, piece.bytes_max)));
    const auto count = file_->read_at(piece.offset, part);
    if (!count) return count;
    if (*count != part.size()) return errc::corrupt_data;  // the file was cut
    filled += part.size();
  }
  return into.size();
}

// Writing.

std::error_code FolderWriter::resume() {
  std::string block(base::to_size(std::min<std::uint64_t>(kResumeBlockBytes, meta_.size)), '\0');
  while (size_ < meta_.size) {
    const auto piece = open_next();
    if (!piece) return piece.error();
    const std::span<char> into =
        std::span(block).first(base::to_size(std::min<std::uint64_t>(block.size(), piece->bytes_max)));
    const auto count = file_->read_at(piece->offset, into);
    if (!count) return count.error();
    if (*count == 0) break;
    if (const auto error = advance({block.data(), *count})) return error;
  }
  return {};
}

std::error_code FolderWriter::write(std::string_view bytes) {
  if (bytes.size() > meta_.size - size_) return errc::corrupt_data;
  while (!bytes.empty()) {
    const auto piece = open_next();
    if (!piece) return piece.error();
    const std::string_view part = bytes.substr(0, base::to_size(piece->bytes_max));
    if (const auto error = file_->write_at(piece->offset, part)) return error;
    if (const auto error = advance(part)) return error;
    bytes.remove_prefix(part.size());
    unsynced_bytes_ += part.size();
  }
  if (unsynced_bytes_ < kFolderUnsyncedBytesMax) return {};
  unsynced_bytes_ = 0;
  return file_->sync();
}

std::error_code FolderWriter::finish() {
  if (size_ != meta_.size || digest_.value() != meta_.digest) return errc::corrupt_data;
  for (const FileLayout::Member& member : layout_ ? std::span(layout_->members()) : std::span<FileLayout::Member>()) {
    if (member.size != 0) continue;
    if (const auto error = open(folder_.path + "/" + member.name)) return error;
  }
  if (const auto error = open(folder_.rest())) return error;  // an empty snapshot has none yet
  if (const auto error = file_->sync()) return error;
  return folder_.files->sync_directory(folder_.path);
}

Result<FileLayout::Piece> FolderWriter::open_next() {
  FileLayout::Piece piece{folder_.rest(), size_};
  if (layout_) {
    piece = layout_->piece_at(folder_, size_);
  } else {
    const auto needed = FileLayout::head_bytes(head_, meta_.size);
    if (!needed) return needed.error();
    piece.bytes_max = *needed - size_;
  }
  piece.bytes_max = std::min(piece.bytes_max, meta_.size - size_);
  if (const auto error = open(piece.path)) return error;
  return piece;
}

std::error_code FolderWriter::open(const std::string& path) {
  if (path == path_) return {};
  if (const auto error = file_ ? file_->sync() : std::error_code{}) return error;
  unsynced_bytes_ = 0;
  const auto exists = folder_.files->exists(path);
  auto file = exists ? folder_.files->open(path, *exists ? OpenMode::write : OpenMode::create) : exists.error();
  if (!file) return file.error();
  file_ = *std::move(file);
  path_ = path;
  return {};
}

std::error_code FolderWriter::advance(std::string_view bytes) {
  digest_.update(bytes);
  size_ += bytes.size();
  if (layout_) return {};
  head_ += bytes;
  const auto needed = FileLayout::head_bytes(head_, meta_.size);
  if (!needed || *needed != head_.size()) return needed.error();
  auto layout = FileLayout::parse(std::exchange(head_, {}));
  if (!layout || layout->end() > meta_.size) return errc::corrupt_data;
  layout_ = *std::move(layout);
  return {};
}

}  // namespace libraft::node
