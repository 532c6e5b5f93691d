#include "node/log/storage_reader.hpp"

#include "base/exception_text.hpp"
#include "core/snapshot_window.hpp"
#include "node/request.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

/// Snapshots that are open at the same time. The least recently used one is closed for one more.
constexpr std::size_t kReadersMax = 4;
/// A snapshot from which no chunk was read for this long is closed, so that its file can be deleted. A follower that
/// restarts in the middle of a transfer has this time to come back.
constexpr Duration kReadersIdleMax = std::chrono::seconds(60);

/// The service may have too many connections for a moment. That must not cost the node.
constexpr Duration kDescriptorPause = std::chrono::milliseconds(100);

bool is_lack_of_descriptors(std::error_code error) {
  return error == std::errc::too_many_files_open || error == std::errc::too_many_files_open_in_system;
}

/// The core can deal with entries that are compacted or not there yet. Any other error fails the node.
bool is_answer(std::error_code error) {
  return !error || error == make_error_code(errc::compacted) || error == make_error_code(errc::unavailable);
}

}  // namespace

StorageReader::StorageReader(const base::CoreSettings& options, Storage& storage, Runtime& runtime, const Parts& parts)
    : chunks_max_(core::snapshot_parts_max(options)),
      chunk_bytes_(options.snapshot_chunk_bytes),
      storage_(storage),
      runtime_(runtime),
      parts_(parts) {}

void StorageReader::read(const ReadLog& read) {
  add(LogTask{read, {}});
}

void StorageReader::send(const SendSnapshotChunk& chunk) {
  add(ChunkTask{chunk, {}});
}

void StorageReader::send(const SendSnapshotChunk& chunk, const std::weak_ptr<SnapshotReader>& capture) {
  add(ChunkTask{chunk, {}, false, capture});
}

void StorageReader::forget(const SnapshotMeta& meta) {
  add(CloseReaders{meta});
}

void StorageReader::on_time(TimePoint now, bool is_receiving) {
  if (now >= retry_at_) start();
  if (now < close_readers_at_) return;
  if (is_receiving) {
    close_readers_at_ = deadline_after(now, kReadersIdleMax);
    return;
  }
  close_readers_at_ = kNever;
  add(CloseReaders{});
}

void StorageReader::read(Gauges& gauges) const {
  for (const Task& task : waiting_) {
    if (std::holds_alternative<LogTask>(task)) ++gauges.log_reads;
    if (std::holds_alternative<ChunkTask>(task)) ++gauges.chunks_to_send;
  }
}

void StorageReader::close() {
  is_closed_ = true;
  close_readers_at_ = retry_at_ = kNever;
  waiting_.clear();
}

void StorageReader::add(Task task) {
  if (is_closed_) return;
  enqueue(std::move(task));
  if (!is_reading_) start();
}

void StorageReader::enqueue(Task task) {
  if (const auto* chunk = std::get_if<ChunkTask>(&task)) drop_chunks_outdated_by(chunk->request);
  waiting_.push_back(std::move(task));
}

/// The core asks for the chunks of a follower in order. If it goes back, it asks for the later ones again. If it skips
/// some, the follower has them. And only its newest requests can still be in flight.
void StorageReader::drop_chunks_outdated_by(const SendSnapshotChunk& newest) {
  std::uint64_t next_offset = newest.offset;
  std::size_t room = chunks_max_ - 1;
  for (auto at = waiting_.end(); at != waiting_.begin();) {
    const auto* const other = std::get_if<ChunkTask>(&*--at);
    if (other == nullptr || other->request.to != newest.to) continue;
    const SendSnapshotChunk& request = other->request;
    if (room == 0 || request.meta.last != newest.meta.last || request.offset + request.bytes_max != next_offset) {
      at = waiting_.erase(at);
      continue;
    }
    next_offset = request.offset;
    --room;
  }
}

void StorageReader::start() {
  is_reading_ = true;
  begun_at_ = runtime_.now();
  retry_at_ = kNever;
  tasks_.swap(waiting_);
  waiting_.clear();
  runtime_.submit(Lane::reads, *this);
}

// On the reads lane.

void StorageReader::run() noexcept {
  try {
    for (Task& task : tasks_) {
      std::visit([this](auto& alternative) { carry_out(alternative); }, task);
      if (error_ || lacks_descriptors_) return;
    }
  } catch (...) {
    error_ = errc::io_error;
    detail_ = base::exception_text("it threw an exception: ");
  }
}

void StorageReader::carry_out(LogTask& task) {
  const ReadLog& request = task.request;
  task.answer = {};  // the read may be a repetition
  task.answer.id = request.id;
  auto entries = storage_.read(request.first, request.last, request.bytes_max);
  if (!entries) {
    task.answer.error = entries.error();
    if (is_answer(entries.error())) return;
    lacks_descriptors_ = is_lack_of_descriptors(entries.error());
    if (lacks_descriptors_) return;
    error_ = entries.error();
    detail_ = storage_.error_detail();
  } else if (entries->empty() || entries->front().id.index != request.first) {
    task.answer.error = errc::unavailable;
  } else {
    task.answer.entries = Entries(*std::move(entries));
  }
}

void StorageReader::carry_out(ChunkTask& task) {
  const SendSnapshotChunk& request = task.request;
  if (damaged_ == request.meta) return;
  const auto reader = reader_of(task);
  auto data = reader ? (*reader)->part(request.offset, request.bytes_max) : reader.error();
  if (data) {
    task.data = *std::move(data);
  } else if (task.capture) {
    task.error = data.error();  // the storage is not at fault, and the next capture may have the same bytes
  } else if (data.error() == errc::corrupt_data) {
    damaged_ = request.meta;
    task.has_found_damage = true;
  }
  if (reader && !task.data) readers_.clear();  // the file may be deleted, so the next attempt opens it again
}

Result<OutgoingSnapshot*> StorageReader::reader_of(const ChunkTask& task) {
  const SnapshotMeta& meta = task.request.meta;
  const auto found =
      std::find_if(readers_.begin(), readers_.end(), [&](const auto& reader) { return reader.meta() == meta; });
  if (found != readers_.end()) {
    std::rotate(found, found + 1, readers_.end());  // the least recently used one comes first
    return &readers_.back();
  }
  auto newest =
      task.capture ? Result<std::shared_ptr<SnapshotReader>>(task.capture->lock()) : storage_.newest_snapshot();
  if (!newest) return newest.error();
  if (!*newest || (*newest)->meta() != meta) return errc::snapshot_stale;
  if (readers_.size() == kReadersMax) readers_.erase(readers_.begin());
  return &readers_.emplace_back(*std::move(newest), chunk_bytes_);
}

void StorageReader::carry_out(CloseReaders& task) {
  std::erase_if(readers_,
                [&task](const OutgoingSnapshot& reader) { return !task.only || reader.meta() == *task.only; });
}

// Back on the protocol lane.

void StorageReader::done() noexcept try {
  is_reading_ = false;
  if (is_closed_) return;
  if (error_) {
    close();
    const std::string& reason = detail_.empty() ? error_.message() : detail_;
    return parts_.events.fail(error_, "the storage could not read: " + reason);
  }
  if (lacks_descriptors_) return postpone();
  has_warned_ = false;
  std::vector<Task> tasks;
  tasks.swap(tasks_);
  if (!waiting_.empty()) start();
  for (Task& task : tasks) {
    if (is_closed_) return;
    std::visit([this](auto& alternative) { report(alternative); }, task);
  }
} catch (...) {
  parts_.events.fail_by_exception();
}

/// Repeats all reads of this job later, in their order. Reading twice does no harm.
void StorageReader::postpone() {
  lacks_descriptors_ = false;
  for (Task& later : std::exchange(waiting_, std::exchange(tasks_, {}))) enqueue(std::move(later));
  if (!std::exchange(has_warned_, true)) {
    parts_.reporter.log(LogLevel::warning, "the log cannot be read now, because too many files are open");
  }
  retry_at_ = deadline_after(runtime_.now(), kDescriptorPause);
  parts_.events.settle();
}

void StorageReader::report(LogTask& task) {
  parts_.events.deliver(std::move(task.answer));
}

void StorageReader::report(ChunkTask& task) {
  const SendSnapshotChunk& request = task.request;
  close_readers_at_ = deadline_after(runtime_.now(), kReadersIdleMax);
  if (task.has_found_damage) report_damage(request.meta);
  if (task.error && task.error != errc::snapshot_stale) {
    parts_.reporter.log(LogLevel::warning, "the checkpoint after entry {} cannot be sent: {}",
                        request.meta.last.index.value, task.error.message());
  }
  if (!task.data) return parts_.events.deliver(SnapshotSendFailed{request.to, request.meta.last});
  // A follower refuses chunks of a leadership that has ended.
  if (parts_.status.role != Role::leader || parts_.status.term != request.term) {
    return parts_.reporter.marks().hit(Mark::chunk_of_former_leadership);
  }
  if (request.offset + task.data->size() == request.meta.size) ++parts_.reporter.metrics().snapshots_sent;
  Outgoing outgoing;
  outgoing.message.route.to = request.to;
  outgoing.message.body = InstallSnapshot{request.term, request.meta, request.offset, *std::move(task.data)};
  outgoing.after = request.after;
  parts_.sender.submit(std::move(outgoing));
  parts_.events.wake();
}

void StorageReader::report_damage(const SnapshotMeta& meta) {
  parts_.reporter.marks().hit(Mark::damaged_snapshot_withheld);
  const std::string what = fmt::format("the stored snapshot that covers entry {} is damaged", meta.last.index.value);
  const bool is_newest = parts_.status.snapshot == meta.last;
  if (is_newest && storage_.can_salvage()) return parts_.events.fail(errc::corrupt_data, what);
  ++parts_.reporter.metrics().damage_found;
  parts_.reporter.log(LogLevel::warning, "{}. The node takes another one. Check the disk", what);
  // The next snapshot must cover more than this one. The first entry of the next leader allows that.
  if (is_newest && parts_.status.log_last == meta.last) parts_.events.deliver(StepDownRequested{});
}

}  // namespace libraft::node
