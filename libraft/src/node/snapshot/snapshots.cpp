#include "node/snapshot/snapshots.hpp"

#include "base/exception_text.hpp"
#include "node/state/replay_rules.hpp"
#include "node/state/saved_state.hpp"
#include "node/state/snapshot_trailer.hpp"
#include "protocol/envelope.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::node {

void Snapshots::save(const TakeSnapshot& what, std::unique_ptr<SnapshotTask> task) {
  Save save;
  save.what = what;
  save.task = std::move(task);
  save.stop = std::make_shared<StopFlag>();
  add(std::move(save));
}

void Snapshots::store(StoreSnapshotChunk chunk) {
  if (chunk.chunk.offset == 0) cancel_saves();
  receiving_ = chunk.chunk.meta.last.index;
  Store store;
  store.chunk = std::move(chunk.chunk);
  add(std::move(store));
}

std::unique_ptr<SnapshotWriter> Snapshots::take_finished(const SnapshotMeta& meta, PersistId by) {
  if (!finished_ || !finished_->writer || finished_->meta != meta) return nullptr;
  publishing_ = Publishing{meta.last, by, is_finished_own_};
  return std::move(finished_->writer);
}

void Snapshots::on_persisted(PersistId upto) {
  if (!publishing_ || upto < publishing_->by) return;
  if (publishing_->is_own) parts_.reporter.on_snapshot_taken(publishing_->last);
  publishing_.reset();
  start_next();
}

void Snapshots::on_applied(LogIndex applied) {
  if (!receiving_ || applied < *receiving_) return;
  receiving_.reset();
  add(Discard{applied});
}

void Snapshots::close() {
  is_closed_ = true;
  cancel_saves();
}

void Snapshots::release() noexcept {
  queue_.clear();
  task_.reset();
  finished_.reset();
  incoming_.reset();
}

void Snapshots::read(Gauges& gauges) const {
  for (const Task& task : queue_) {
    if (std::holds_alternative<Save>(task)) ++gauges.saves;
    const auto* store = std::get_if<Store>(&task);
    if (store == nullptr) continue;
    ++gauges.chunks_to_store.count;
    gauges.chunks_to_store.bytes += store->chunk.data.size();
  }
}

void Snapshots::cancel_saves() {
  if (running_save_) running_save_->request();
  for (Task& task : queue_) {
    if (auto* save = std::get_if<Save>(&task)) save->stop->request();
  }
}

void Snapshots::add(Task task) {
  if (is_closed_) return;
  queue_.push_back(std::move(task));
  start_next();
}

void Snapshots::start_next() {
  if (is_closed_ || is_running_ || queue_.empty()) return;
  Task& next = queue_.front();
  const auto* save = std::get_if<Save>(&next);
  const auto* store = std::get_if<Store>(&next);
  const bool begins_snapshot = save != nullptr || (store != nullptr && store->chunk.offset == 0);
  // Storage drops an unpublished snapshot when another begins.
  if (begins_snapshot && publishing_) return;
  if (save != nullptr) running_save_ = save->stop;
  if (save != nullptr) pacing_.begin_save();
  task_.emplace(std::move(next));
  queue_.pop_front();
  is_running_ = true;
  runtime_.submit(Lane::background, *this);
}

// On the background lane.

void Snapshots::run() noexcept {
  try {
    std::visit([this](auto& task) { carry_out(task); }, *task_);
  } catch (...) {
    error_ = errc::state_machine_failed;
    detail_ = base::exception_text("an exception was thrown while a snapshot was written: ");
  }
}

void Snapshots::carry_out(Save& task) {
  // A snapshot from the leader has priority if it covers more than this one.
  Discard overtaken{task.what.last.index};
  carry_out(overtaken);
  task.error = task.stop->requested() || incoming_ ? make_error_code(errc::cancelled) : write_snapshot(task);
  task.task.reset();
  if (task.error) task.finished.writer.reset();
  // The log may have overtaken a whole snapshot, or one from before a restart. The state is durable now.
  if (!task.error && parts_.area != nullptr) parts_.area->discard_incoming(task.what.last.index);
}

std::error_code Snapshots::fail_if_device_is_broken(std::error_code error) {
  const bool is_broken = error == errc::io_error || error == std::errc::io_error ||
                         error == std::errc::read_only_file_system || error == std::errc::no_such_device_or_address;
  if (is_broken) {
    error_ = error;
    const std::string cause = error == errc::io_error ? storage_.error_detail() : std::string();
    detail_ = "the storage could not write a snapshot: " + (cause.empty() ? error.message() : cause);
  }
  return error;
}

std::error_code Snapshots::write_snapshot(Save& task) {
  SnapshotMeta& meta = task.finished.meta;
  meta.last = task.what.last;
  meta.configuration = task.what.configuration;
  auto writer = storage_.create_snapshot(meta);
  if (!writer) return fail_if_device_is_broken(writer.error());
  task.finished.writer = *std::move(writer);
  TimePoint worked_since = runtime_.now();
  const auto after_write = [&](std::uint64_t saved_bytes) {
    constexpr Duration kWorkMin = std::chrono::microseconds(200);  // shorter pauses cost more than they save
    parts_.reporter.on_saving({saved_bytes, last_saved_bytes_ == 0 ? 0 : std::max(saved_bytes, last_saved_bytes_)});
    const TimePoint now = runtime_.now();
    if (parts_.pause == nullptr || now - worked_since < kWorkMin) return;
    const Duration pause = pacing_.pause_after(now, now - worked_since, saved_bytes);
    worked_since = now;
    if (pause == Duration::zero() || task.stop->requested()) return;
    (*parts_.pause)(pause);
    worked_since = runtime_.now();
    pacing_.on_paused(worked_since - now - pause);
  };
  const auto [of_storage, error] = save_state(*task.task, *task.stop, *task.finished.writer, meta, after_write);
  if (of_storage) return fail_if_device_is_broken(of_storage);
  if (error == make_error_code(errc::cancelled) && task.stop->requested()) return error;
  if (error == make_error_code(errc::no_space)) return error;
  if (error) {
    error_ = errc::state_machine_failed;
    detail_ = "the state machine could not save a snapshot: " + error.message();
  }
  return error;
}

void Snapshots::carry_out(Store& task) {
  task.stored.last = task.chunk.meta.last;
  task.stored.error = store_chunk(task);
  if (!task.stored.error) return;
  incoming_.reset();
  task.stored.next_offset = 0;
}

std::error_code Snapshots::store_chunk(Store& task) {
  const InstallSnapshot& chunk = task.chunk;
  if (chunk.offset == 0) {
    if (const auto error = begin_incoming(chunk.meta)) return error;
  }
  if (!incoming_ || incoming_->meta != chunk.meta) return errc::cancelled;
  if (chunk.offset != incoming_->size) {
    // This chunk is repeated, or the one before it is missing. The answer tells the leader where to continue. After a
    // restart, the storage may even have the whole snapshot.
    task.stored.next_offset = incoming_->size;
    return incoming_->size == chunk.meta.size ? finish_incoming(task) : std::error_code{};
  }
  if (chunk.data.size() > chunk.meta.size - incoming_->size) return errc::corrupt_data;
  if (const auto error = incoming_->writer->write(chunk.data.view())) return fail_if_device_is_broken(error);
  if (incoming_->digest) incoming_->digest->update(chunk.data.view());
  incoming_->size += chunk.data.size();
  task.stored.next_offset = incoming_->size;
  return incoming_->size == chunk.meta.size ? finish_incoming(task) : std::error_code{};
}

std::error_code Snapshots::begin_incoming(const SnapshotMeta& meta) {
  incoming_.reset();
  auto writer = parts_.area != nullptr ? parts_.area->receive(meta) : storage_.receive_snapshot(meta);
  if (!writer) return fail_if_device_is_broken(writer.error());
  const std::uint64_t size = (*writer)->size();
  incoming_ = Incoming{meta, *std::move(writer), size, {}};
  if (size == 0 && parts_.area == nullptr) incoming_->digest.emplace();
  return {};
}

std::error_code Snapshots::finish_incoming(Store& task) {
  if (incoming_->digest && incoming_->digest->value() != incoming_->meta.digest) return errc::corrupt_data;
  if (const auto error = incoming_->writer->finish(incoming_->meta)) return fail_if_device_is_broken(error);
  if (parts_.area != nullptr) {
    auto placeholder = write_placeholder_of(incoming_->meta);
    if (!placeholder) return fail_if_device_is_broken(placeholder.error());
    incoming_->writer = *std::move(placeholder);
  }
  task.finished.meta = incoming_->meta;
  task.finished.writer = std::move(incoming_->writer);
  incoming_.reset();
  return {};
}

Result<std::unique_ptr<SnapshotWriter>> Snapshots::write_placeholder_of(SnapshotMeta received) {
  Result<Trailer> trailer = Trailer{};
  if (ReplayRules::allow_envelopes(received.configuration)) {
    const auto snapshot = parts_.area->received(received.last);
    trailer = snapshot ? read_trailer(**snapshot) : snapshot.error();
  }
  if (trailer.error() == errc::corrupt_data) incoming_->writer->discard();
  if (!trailer) return trailer.error();
  auto writer = storage_.create_snapshot(received);
  if (const auto error = writer ? save_placeholder(trailer->data.view(), **writer, received) : writer.error()) {
    return error;
  }
  return writer;
}

void Snapshots::carry_out(Delete& task) {
  task.writer->discard();
  task.writer.reset();
}

void Snapshots::carry_out(Discard& task) {
  if (!incoming_ || incoming_->meta.last.index > task.upto) return;
  incoming_->writer->discard();
  incoming_.reset();
}

// Back on the protocol lane.

void Snapshots::done() noexcept try {
  is_running_ = false;
  if (std::exchange(running_save_, nullptr)) parts_.reporter.on_saving({});
  if (is_closed_) return;
  if (error_) {
    close();
    return parts_.events.fail(error_, std::move(detail_));
  }
  Task task = std::move(*task_);
  task_.reset();
  // The core may answer by publishing the snapshot, which decides what may start next.
  std::visit([this](auto& alternative) { report(alternative); }, task);
  delete_unpublished();
  start_next();
} catch (...) {
  parts_.events.fail_by_exception();
}

void Snapshots::report(Save& task) {
  pacing_.end_save(task.what.last.index);
  if (!task.error) last_saved_bytes_ = task.finished.meta.size;
  if (!task.error) finished_ = std::move(task.finished);
  is_finished_own_ = true;
  parts_.events.deliver(SnapshotSaved{task.error, task.error ? SnapshotMeta{} : finished_->meta});
}

void Snapshots::report(Store& task) {
  if (task.finished.writer) {
    finished_ = std::move(task.finished);
    receiving_.reset();
  }
  is_finished_own_ = false;
  parts_.events.deliver(task.stored);
}

void Snapshots::delete_unpublished() {
  if (is_closed_ || !finished_) return;
  // It goes first, because at most one unpublished snapshot may exist.
  if (finished_->writer) queue_.emplace_front(Delete{std::move(finished_->writer)});
  finished_.reset();
}

}  // namespace libraft::node
