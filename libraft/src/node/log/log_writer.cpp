#include "node/log/log_writer.hpp"

#include "base/assert.hpp"
#include "base/exception_text.hpp"
#include "base/to_size.hpp"
#include "node/request.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

/// The number of entries from the front that fit into `bytes_max`, but not less than `at_least`.
std::size_t fitting(const Entries& entries, std::size_t bytes_max, std::size_t at_least) {
  std::size_t count = 0;
  std::size_t bytes = 0;
  for (const Entry& entry : entries) {
    bytes += charged_bytes(entry);
    if (bytes > bytes_max && count >= at_least) break;
    ++count;
  }
  return count;
}

}  // namespace

bool MergedWrite::can_take(const PersistBatch& batch) const {
  if (is_empty_) return true;
  // Storage publishes a snapshot before it writes the batch that comes with it.
  if (publish_ || batch.publish) return false;
  if (batch.truncate_from && new_start_) {
    // Storage truncates before it moves the start. Here the start moves first, which makes no difference only if the
    // truncation removes nothing that the storage already has.
    return !runs_.empty() && runs_.front().front().id.index < *batch.truncate_from;
  }
  if (batch.new_start) {
    // Storage moves the start before it appends.
    if (truncate_from_) return false;
    return runs_.empty() || batch.new_start->index < runs_.front().front().id.index;
  }
  return true;
}

void MergedWrite::take(const PersistBatch& batch, std::size_t entries) {
  is_empty_ = false;
  if (batch.publish) publish_ = batch.publish;
  if (batch.hard_state) hard_state_ = batch.hard_state;
  if (batch.truncate_from) truncate(*batch.truncate_from);
  if (batch.new_start) new_start_ = batch.new_start;
  if (entries != 0) {
    Entries run = batch.entries.slice(0, entries);
    RAFT_ASSERT(runs_.empty() || next(runs_.back().back().id.index) == run.front().id.index, "the log has no gaps");
    bytes_ += charged_bytes(run);
    base::borrow(runs_).push_back(std::move(run));
  }
  if (entries == batch.entries.size()) proves_ = batch.id;
}

void MergedWrite::truncate(LogIndex from) {
  while (!runs_.empty() && runs_.back().back().id.index >= from) {
    Entries& run = runs_.back();
    bytes_ -= charged_bytes(run);
    const LogIndex first = run.front().id.index;
    if (first < from) {
      run = run.slice(0, base::to_size(from.value - first.value));
      bytes_ += charged_bytes(run);
      return;
    }
    runs_.pop_back();
  }
  // If unwritten entries before `from` remain, the storage has none behind them that it could truncate.
  if (!runs_.empty()) return;
  truncate_from_ = truncate_from_ ? std::min(*truncate_from_, from) : from;
}

WriteBatch MergedWrite::view() const {
  WriteBatch batch;
  batch.hard_state = hard_state_;
  batch.truncate_from = truncate_from_;
  batch.new_start = new_start_;
  batch.entries = EntryRange(runs_);
  return batch;
}

void MergedWrite::clear() {
  is_empty_ = true;
  proves_ = {};
  publish_.reset();
  hard_state_.reset();
  truncate_from_.reset();
  new_start_.reset();
  base::recycle(runs_);
  bytes_ = 0;
}

void LogWriter::write(PersistBatch batch, std::unique_ptr<SnapshotWriter> snapshot) {
  RAFT_ASSERT(batch.publish.has_value() == (snapshot != nullptr), "a snapshot to publish is finished and at hand");
  if (is_closed_) return;
  if (batch.hard_state && parts_.sender.drop_older_than(batch.hard_state->term) != 0) {
    parts_.reporter.marks().hit(Mark::held_messages_dropped_with_term);
  }
  queue_.push_back({std::move(batch), std::move(snapshot)});
}

void LogWriter::note_compaction() {
  if (is_closed_) return;
  const PersistBatch& batch = queue_.back().batch;
  compaction_ = Compaction{batch.id, batch.new_start};
}

void LogWriter::start() {
  // A write that waits for space is not empty. on_time() repeats it.
  if (is_closed_ || is_writing_ || !write_.is_empty()) return;
  gather();
  if (!write_.is_empty()) submit_job();
}

void LogWriter::on_time(TimePoint now) {
  if (now >= retry_at_) {
    retry_at_ = kNever;
    retry();
  }
  if (now >= stall_at_) {
    stall_at_ = kNever;
    parts_.reporter.on_disk_stalled(options_.disk_stall_max);
    parts_.events.deliver(StepDownRequested{});
  }
}

TimePoint LogWriter::next_deadline() const {
  return std::min(retry_at_, stall_at_);
}

void LogWriter::close() {
  is_closed_ = true;
  retry_at_ = kNever;
  stall_at_ = kNever;
}

void LogWriter::release() noexcept {
  queue_.clear();
  snapshot_.reset();
}

void LogWriter::read(Gauges& gauges) const {
  gauges.write = {write_.entry_count(), write_.bytes()};
  for (const Queued& queued : queue_) {
    gauges.unwritten.count += queued.batch.entries.size();
    gauges.unwritten.bytes += charged_bytes(queued.batch.entries);
  }
}

void LogWriter::gather() {
  while (!queue_.empty()) {
    Queued& head = queue_.front();
    if (!write_.can_take(head.batch)) return;
    const std::size_t room = options_.write_bytes_max - std::min(options_.write_bytes_max, write_.bytes());
    const std::size_t count = fitting(head.batch.entries, room, write_.has_entries() ? 0 : 1);
    if (count == 0 && !head.batch.entries.empty()) return;
    write_.take(head.batch, count);
    if (head.snapshot) {
      snapshot_ = std::move(head.snapshot);
      snapshot_last_ = head.batch.publish->last;
    }
    if (count < head.batch.entries.size()) {
      // The batch is too long for one sync. Its remaining entries stay at the front of the queue.
      PersistBatch rest;
      rest.id = head.batch.id;
      rest.entries = head.batch.entries.slice(count, head.batch.entries.size());
      head.batch = std::move(rest);
      return;
    }
    queue_.pop_front();
  }
}

/// The batch of the compaction keeps its new start, which then changes nothing.
void LogWriter::retry() {
  if (compaction_) {
    ahead_ = compaction_;
    for (Queued& queued : queue_) {
      if (queued.batch.id != compaction_->batch || !queued.snapshot) continue;
      snapshot_ = std::move(queued.snapshot);
      snapshot_last_ = queued.batch.publish->last;
      queued.batch.publish.reset();
    }
  }
  submit_job();
}

WriteBatch LogWriter::view() const {
  if (!ahead_) return write_.view();
  WriteBatch batch;
  batch.new_start = ahead_->new_start;
  return batch;
}

void LogWriter::submit_job() {
  is_writing_ = true;
  begun_at_ = runtime_.now();
  stall_at_ = deadline_after(begun_at_, options_.disk_stall_max);
  error_ = {};
  detail_.clear();
  parts_.lane != nullptr && !snapshot_ ? parts_.lane->write(*this) : runtime_.submit(Lane::storage, *this);
}

template <class Call>
void LogWriter::attempt(Call call) noexcept {
  try {
    call();
  } catch (...) {
    error_ = errc::io_error;
    detail_ = base::exception_text("it threw an exception: ");
  }
}

bool LogWriter::begin(WriteListener& listener) noexcept {
  bool has_begun = false;
  begun_ = view();
  attempt([&] { has_begun = storage_.begin_write(begun_, listener); });
  return has_begun;
}

void LogWriter::end(std::error_code error) noexcept {
  error_ = error;
  if (error) attempt([this] { detail_ = storage_.error_detail(); });
  took_ = runtime_.now() - begun_at_;
}

// On the storage lane.

void LogWriter::run() noexcept {
  if (error_) return;  // begin() has thrown
  const TimePoint start = runtime_.now();
  attempt([this] { write_or_publish(); });
  took_ = runtime_.now() - start;
}

void LogWriter::write_or_publish() {
  if (snapshot_) {
    publish();
  } else {
    error_ = storage_.write(view());
  }
  if (error_ && detail_.empty()) detail_ = storage_.error_detail();
}

void LogWriter::publish() {
  error_ = storage_.publish(std::move(snapshot_), view());
  if (error_ == make_error_code(errc::snapshot_stale)) {
    // The storage already has a newer snapshot, which serves as well. Only the rest of the batch is missing.
    error_ = storage_.write(view());
  } else if (error_ == make_error_code(errc::no_space)) {
    // publish() used the snapshot up. If it is the newest now, only the rest of the batch is missing: retry that.
    const auto newest = storage_.newest_snapshot();
    if (newest && (*newest)->meta().last == snapshot_last_) return;
    error_ = errc::io_error;
    detail_ = "the disk was full while a snapshot was published: " + storage_.error_detail();
  }
}

// Back on the protocol lane.

void LogWriter::done() noexcept try {
  is_writing_ = false;
  stall_at_ = kNever;
  if (is_closed_) return;
  const bool has_space = error_ != make_error_code(errc::no_space);
  if (error_ && has_space) {
    fail(error_, detail_);
  } else if (ahead_) {
    ahead_.reset();
    if (has_space) compaction_.reset();
    submit_job();  // the write that waits
  } else if (!has_space) {
    wait_for_space();
  } else {
    try {
      finish_write();
    } catch (const InvariantViolation& violation) {
      close();
      parts_.events.fail(errc::invariant_violated, violation.what());
    }
  }
} catch (...) {
  parts_.events.fail_by_exception();
}

void LogWriter::wait_for_space() {
  const TimePoint now = runtime_.now();
  const bool was_full = space_deadline_.has_value();
  if (!was_full) {
    space_deadline_ = deadline_after(now, options_.no_space_max);
  } else if (now >= *space_deadline_) {
    return fail(errc::no_space, "the disk stayed full: " + (detail_.empty() ? error_.message() : detail_));
  }
  retry_at_ = deadline_after(now, options_.no_space_retry_interval);
  if (was_full) return parts_.events.settle();
  parts_.reporter.on_disk_full(options_.no_space_max);
  // Without a limit, the HealthWatch takes over, and a leader without a successor goes on serving reads.
  options_.no_space_max == Duration::max() ? parts_.events.settle() : parts_.events.deliver(StepDownRequested{});
}

void LogWriter::finish_write() {
  if (space_deadline_) parts_.reporter.on_disk_has_space();
  space_deadline_.reset();
  Metrics& metrics = parts_.reporter.metrics();
  ++metrics.writes;
  metrics.write_times.add(took_);
  metrics.entries_written += write_.entry_count();
  const PersistId proves = write_.proves();
  write_.clear();
  if (compaction_ && compaction_->batch <= proves) compaction_.reset();
  padding_bytes_ += storage_.last_padding_bytes();
  if (proves == PersistId{}) return start();  // a part of a batch
  parts_.sender.on_persisted(proves);
  // The next write begins at the end of this round.
  parts_.events.deliver(Persisted{proves, std::exchange(padding_bytes_, 0)});
}

void LogWriter::fail(std::error_code error, const std::string& detail) {
  close();
  parts_.reporter.marks().hit(Mark::node_failed_by_write);
  parts_.events.fail(error, "the storage could not write: " + (detail.empty() ? error.message() : detail));
}

}  // namespace libraft::node
