#include "node/lanes/storage_lane.hpp"

namespace libraft::node {

void StorageLane::submit(Lane lane, Job& job) {
  lane == Lane::storage ? add(job, nullptr) : runtime_.submit(lane, job);
}

void StorageLane::wait_for_write() {
  std::unique_lock lock(mutex_);
  written_.wait(lock, [this] { return writes_ended_ == writes_begun_; });
}

void StorageLane::add(Job& job, WriteJob* write) {
  if (unused_.empty()) unused_.emplace_back(*this);
  waiting_.splice(waiting_.end(), unused_, unused_.begin());
  waiting_.back().job = &job;
  waiting_.back().write = write;
  advance();
}

void StorageLane::advance() {
  while (!waiting_.empty() && !is_writing_) {
    Turn& turn = waiting_.front();
    const bool is_lane_free = started_.empty();
    // With a storage that only blocks, waiting here would cost a trip over the protocol lane for nothing.
    if (turn.write != nullptr && writes_begun_ != 0 && !is_lane_free) return;
    started_.splice(started_.end(), waiting_, waiting_.begin());
    is_writing_ = turn.write != nullptr && is_lane_free && begin(*turn.write);
    if (!is_writing_) runtime_.submit(Lane::storage, turn);
  }
}

/// Without the lock, because the storage may call the listener under a lock of its own.
bool StorageLane::begin(WriteJob& job) {
  if (!job.begin(*this)) return false;
  ++writes_begun_;
  return true;
}

void StorageLane::end_first_turn() {
  Job& job = *started_.front().job;
  unused_.splice(unused_.end(), started_, started_.begin());
  advance();
  job.done();  // last, because it may destroy the node
}

/// Holds the lock to the end, so that the node outlives this call.
void StorageLane::on_written(std::error_code error) noexcept {
  const std::lock_guard lock(mutex_);
  ++writes_ended_;
  result_ = error;
  runtime_.post(*this);
  written_.notify_all();
}

void StorageLane::run() noexcept {
  std::unique_lock lock(mutex_);
  const std::error_code result = result_;
  lock.unlock();
  is_writing_ = false;
  started_.front().write->end(result);
  end_first_turn();
}

}  // namespace libraft::node
