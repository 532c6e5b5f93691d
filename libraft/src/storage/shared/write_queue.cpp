#include "storage/shared/write_queue.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::storage::shared {
namespace {

/// The log counts as idle after this time, even if all its nodes sleep and none calls Storage::tend.
constexpr std::chrono::milliseconds kIdleAfter(400);
constexpr std::chrono::milliseconds kGatheringMax(2);

}  // namespace

Expected<> WriteQueue::run(Request request) {
  std::unique_lock lock(mutex_);
  add(request);
  const bool is_first = !std::exchange(is_awaited_, true);
  if ((returning_ != 0 && --returning_ == 0) || (is_first && returning_ == 0)) arrived_.notify_one();
  while (!request.is_done) {
    if (has_thread_ || in_turn_since_) {
      turned_.wait(lock);
    } else {
      turn(lock);
    }
  }
  return std::move(request.result);
}

bool WriteQueue::begin(Request& request) {
  if (!has_thread_ && !is_driven_) return false;
  const std::lock_guard lock(mutex_);
  add(request);
  return true;
}

Expected<> WriteQueue::tend() {
  if (!has_thread_) return run({.kind = Request::Kind::tend});
  const std::lock_guard lock(mutex_);
  if (!tend_.is_done) return {};
  add(tend_);
  tend_ = {.kind = Request::Kind::tend};
  return {};  // an error is final, so each storage reports it with its next call
}

void WriteQueue::add(Request& request) {
  arrivals_.push_back(&request);
  if (std::exchange(is_asleep_, false)) arrived_.notify_one();
}

void WriteQueue::serve() {
  std::unique_lock lock(mutex_);
  const auto is_woken = [this] { return !is_asleep_; };
  std::chrono::steady_clock::time_point begun;
  while (!is_stopping_ || !arrivals_.empty() || !waiting_.empty()) {
    if (has_work()) {
      collect(lock, begun);
      begun = std::chrono::steady_clock::now();
      turn(lock);
      // Threads that start many groups would otherwise form two halves, which take turns and need twice the syncs.
      const auto patience = std::min<Duration>((std::chrono::steady_clock::now() - begun) / 4, kGatheringMax);
      if (returning_ != 0) arrived_.timed_wait(lock, patience, [this] { return returning_ == 0; });
      continue;
    }
    is_asleep_ = true;
    if (!commit_.superblock_is_behind()) {
      arrived_.wait(lock, is_woken);
    } else if (!arrived_.timed_wait(lock, kIdleAfter, is_woken)) {
      is_asleep_ = false;
      in_turn_since_ = std::chrono::steady_clock::now();
      lock.unlock();
      commit_.settle();
      lock.lock();
      in_turn_since_.reset();
    }
  }
}

void WriteQueue::collect(std::unique_lock<std::mutex>& lock, std::chrono::steady_clock::time_point last_turn) {
  if (!collect_for_ || is_awaited_ || !waiting_.empty() || commit_.has_chores()) return;
  Duration time{};
  commit_.fail_log_unless([&] {
    time = std::min<Duration>(collect_for_(), kIdleAfter);
    return Expected<>{};
  });
  if (time > Duration::zero())
    arrived_.timed_wait(lock, last_turn + time, [this] { return is_awaited_ || is_stopping_; });
}

void WriteQueue::stop() {
  const std::lock_guard lock(mutex_);
  is_stopping_ = true;
  is_asleep_ = false;
  arrived_.notify_one();
}

Duration WriteQueue::busy_for() {
  const std::lock_guard lock(mutex_);
  return in_turn_since_ ? std::chrono::steady_clock::now() - *in_turn_since_ : Duration::zero();
}

void WriteQueue::take_turn() {
  std::unique_lock lock(mutex_);
  turn(lock);
}

void WriteQueue::turn(std::unique_lock<std::mutex>& lock) {
  in_turn_since_ = std::chrono::steady_clock::now();
  commit_.fail_log_unless([this] {
    waiting_.insert(waiting_.end(), arrivals_.begin(), arrivals_.end());
    arrivals_.clear();
    return Expected<>{};
  });
  is_awaited_ = false;
  lock.unlock();

  done_.clear();
  commit_.turn(waiting_, done_);
  std::size_t blocking = 0;
  for (Request* const request : done_) {
    // As soon as its listener knows the result, a request may be used again or destroyed.
    if (request->listener != nullptr) {
      request->listener->on_written(error_of(request->result));
    } else {
      done_[blocking++] = request;
    }
  }

  lock.lock();
  returning_ = 0;
  for (std::size_t i = 0; i < blocking; ++i) {
    const Request::Kind kind = done_[i]->kind;
    if (kind == Request::Kind::format || kind == Request::Kind::memo || kind == Request::Kind::removal) ++returning_;
    done_[i]->is_done = true;
  }
  in_turn_since_.reset();
  if (blocking != 0) turned_.notify_all();
}

}  // namespace libraft::storage::shared
