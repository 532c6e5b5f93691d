#include "node/state/transfer_area.hpp"

#include "base/digest.hpp"
#include "base/to_size.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::node {
namespace {

/// Bounds the disk space of captures. Followers share one, so only backups that stay open need many.
constexpr unsigned kCaptureSlots = 8;
constexpr std::size_t kTransferBlockBytes = 256u << 10;
constexpr std::uint64_t kIncomingMetaBytesMax = 16u << 20;
constexpr const char* kIncomingMetaName = "incoming.meta";

/// Gathers the small writes of a state machine.
class RestSink final : public SnapshotSink {
 public:
  explicit RestSink(File& file) : file_(file) {}

  std::error_code write(std::string_view bytes) override {
    buffer_ += bytes;
    return buffer_.size() < kTransferBlockBytes ? std::error_code{} : flush();
  }
  std::error_code flush() {
    if (!error_) error_ = file_.write_at(size_, buffer_);
    size_ += buffer_.size();
    buffer_.clear();
    return error_;
  }

 private:
  File& file_;
  std::string buffer_;
  std::uint64_t size_ = 0;
  std::error_code error_;
};

std::error_code write_rest(const SnapshotFolder& folder, SnapshotTask& task, const StopFlag& stop) {
  const auto file = folder.files->open(folder.rest(), OpenMode::create_or_truncate);
  if (!file) return file.error();
  RestSink sink(**file);
  const std::error_code error = task.save(sink, stop);
  return error ? error : sink.flush();
}

std::error_code for_each_block(SnapshotReader& snapshot, const StopFlag& stop,
                               const std::function<std::error_code(std::string_view)>& use) {
  std::string block(base::to_size(std::min<std::uint64_t>(kTransferBlockBytes, snapshot.meta().size)), '\0');
  for (std::uint64_t offset = 0; offset < snapshot.meta().size;) {
    if (stop.requested()) return errc::cancelled;
    const auto count = snapshot.read_at(offset, block);
    if (!count) return count.error();
    if (*count == 0) return errc::corrupt_data;
    if (const auto error = use({block.data(), *count})) return error;
    offset += *count;
  }
  return {};
}

}  // namespace

// Captures.

CaptureSlot::~CaptureSlot() {
  try {
    static_cast<void>(folder_.clear());
  } catch (...) {  // NOLINT(bugprone-empty-catch): the next user of the slot clears it
  }
}

Result<std::shared_ptr<SnapshotReader>> finish_capture(BegunCapture capture, const SnapshotMeta& meta,
                                                       const StopFlag& stop,
                                                       const std::function<void(WorkProgress)>& on_read) {
  const std::error_code unwritten = write_rest(capture.slot->folder(), *capture.rest, stop);
  capture.rest.reset();  // it may pin an old state
  if (unwritten) return unwritten;
  const auto reader = FolderReader::open(capture.slot->folder(), meta, capture.slot);
  if (!reader) return reader.error();
  base::Digest digest;
  std::uint64_t read = 0;
  const auto hash = [&](std::string_view block) {
    digest.update(block);
    if (on_read) on_read({read += block.size(), (*reader)->meta().size});
    return std::error_code{};
  };
  if (const auto error = for_each_block(**reader, stop, hash)) return error;
  (*reader)->set_digest(digest.value());
  return std::shared_ptr<SnapshotReader>(*reader);
}

Result<std::shared_ptr<CaptureSlot>> TransferArea::claim_slot() {
  for (unsigned number = 0; number < kCaptureSlots; ++number) {
    auto slot = claim_slot(number);
    if (slot.error() != errc::locked) return slot;
  }
  return errc::overloaded;
}

Result<std::shared_ptr<CaptureSlot>> TransferArea::claim_slot(unsigned number) {
  SnapshotFolder folder{root_.files, root_.path + "/outgoing-" + std::to_string(number)};
  auto lock = root_.files->lock(folder.path + ".lock");
  if (!lock) return lock.error();
  if (const auto error = folder.clear()) return error;
  return std::make_shared<CaptureSlot>(std::move(folder), *std::move(lock));
}

// The start.

std::error_code TransferArea::open() {
  if (const auto error = root_.files->create_directories(root_.path)) return error;
  const auto names = root_.files->list(root_.path);
  if (!names) return names.error();
  const auto has = [&names](const std::string& name) { return std::binary_search(names->begin(), names->end(), name); };
  for (unsigned number = 0; number < kCaptureSlots; ++number) {
    if (has("outgoing-" + std::to_string(number) + ".lock")) static_cast<void>(claim_slot(number));
  }
  const std::lock_guard lock(incoming_mutex_);
  if (has(kIncomingMetaName)) {
    auto bytes = read_file(*root_.files, root_.path + "/" + kIncomingMetaName, kIncomingMetaBytesMax);
    if (!bytes && bytes.error() != errc::message_too_large) return bytes.error();
    if (auto meta = bytes ? decode_snapshot_meta(Bytes(*std::move(bytes))) : bytes.error())
      incoming_ = *std::move(meta);
  }
  if (!incoming_) static_cast<void>(incoming_folder().clear());
  return {};
}

std::error_code TransferArea::sync() {
  const std::lock_guard lock(state_mutex_);
  return state_.sync();
}

// The incoming snapshot.

class TransferArea::Receiver final : public SnapshotWriter {
 public:
  Receiver(TransferArea& area, const SnapshotMeta& meta)
      : area_(area), last_(meta.last.index), writer_(area.incoming_folder(), meta) {}

  std::error_code resume() { return checked(writer_.resume()); }
  [[nodiscard]] std::uint64_t size() const override { return writer_.size(); }
  std::error_code write(std::string_view bytes) override { return checked(writer_.write(bytes)); }
  std::error_code finish(const SnapshotMeta&) override {
    const std::error_code error = writer_.finish();
    return checked(error ? error : area_.root_.files->sync_directory(area_.root_.path));
  }
  void discard() noexcept override {
    try {
      area_.discard_incoming(last_);
    } catch (...) {  // NOLINT(bugprone-empty-catch): the next transfer removes the files
    }
  }

 private:
  /// After an error, the contents of the files are unknown, so no other writer may continue them.
  std::error_code checked(std::error_code error) {
    if (error) discard();
    return error;
  }

  TransferArea& area_;
  const LogIndex last_;
  FolderWriter writer_;
};

Result<std::unique_ptr<SnapshotWriter>> TransferArea::receive(const SnapshotMeta& meta) {
  if (std::unique_lock lock(incoming_mutex_); is_only_copy_) {
    const LogIndex restored = incoming_->last.index;
    lock.unlock();
    if (const auto error = release_incoming(restored)) return error == errc::no_space ? error : errc::io_error;
  }
  if (const std::lock_guard lock(incoming_mutex_); incoming_ != meta) {
    if (const auto error = clear_incoming()) return error;
    // A power failure must not bring files of another snapshot back under the new description.
    if (const auto error = root_.files->sync_directory(incoming_folder().path)) return error;
    if (const auto error = root_.files->sync_directory(root_.path)) return error;
    std::string description;
    encode(meta, description);
    if (const auto error = replace_file(*root_.files, root_.path, kIncomingMetaName, description)) return error;
    incoming_ = meta;
  }
  auto receiver = std::make_unique<Receiver>(*this, meta);
  if (const auto error = receiver->resume()) return error;
  return std::unique_ptr<SnapshotWriter>(std::move(receiver));
}

std::error_code TransferArea::unpack(SnapshotReader& snapshot, const StopFlag& stop) {
  discard_incoming(snapshot.meta().last.index);  // so that receive() continues nothing
  const auto writer = receive(snapshot.meta());
  if (!writer) return writer.error();
  const auto write = [&writer](std::string_view block) { return (*writer)->write(block); };
  if (const auto error = for_each_block(snapshot, stop, write)) return error;
  return (*writer)->finish(snapshot.meta());
}

Result<std::shared_ptr<SnapshotReader>> TransferArea::received(LogId last) {
  const std::lock_guard lock(incoming_mutex_);
  if (!incoming_ || incoming_->last != last) return errc::no_snapshot;
  const auto reader = FolderReader::open(incoming_folder(), *incoming_);
  if (!reader) return reader.error() == std::errc::no_such_file_or_directory ? errc::no_snapshot : reader.error();
  if ((*reader)->meta() != *incoming_) return errc::corrupt_data;
  return std::shared_ptr<SnapshotReader>(*reader);
}

std::optional<LogIndex> TransferArea::incoming_index() {
  const std::lock_guard lock(incoming_mutex_);
  return incoming_ ? std::optional(incoming_->last.index) : std::nullopt;
}

void TransferArea::discard_incoming(LogIndex upto) {
  const std::lock_guard lock(incoming_mutex_);
  if (incoming_ && incoming_->last.index <= upto) static_cast<void>(clear_incoming());
}

std::error_code TransferArea::release_incoming(LogIndex applied) {
  const std::error_code error = sync();
  if (!error) discard_incoming(applied);
  const std::lock_guard lock(incoming_mutex_);
  is_only_copy_ = error && incoming_ && incoming_->last.index <= applied;
  return error;
}

std::error_code TransferArea::clear_incoming() {
  incoming_.reset();
  is_only_copy_ = false;
  if (const auto error = root_.files->remove(root_.path + "/" + kIncomingMetaName)) return error;
  return incoming_folder().clear();
}

}  // namespace libraft::node
