#include "http/handler_threads.hpp"

#include <algorithm>
#include <exception>
#include <optional>
#include <utility>

namespace libraft::http {
namespace {

constexpr std::chrono::seconds kThreadIdleMax{5};
constexpr std::chrono::seconds kPauseAfterRefusal{1};

}  // namespace

HandlerThreads::HandlerThreads(std::size_t jobs_max, StartThread start_thread)
    : jobs_max_(jobs_max), start_thread_(std::move(start_thread)) {}

HandlerThreads::~HandlerThreads() {
  std::unique_lock lock(mutex_);
  threads_max_ = 0;
  has_work_.notify_all();
  has_ended_.wait(lock, [this] { return threads_.empty(); });
  if (ended_.joinable()) ended_.join();
}

bool HandlerThreads::try_run(Job job) {
  {
    const std::lock_guard lock(mutex_);
    if (jobs_ >= jobs_max_) return false;
    add_threads();
    if (jobs_ >= std::min(threads_.size(), threads_max_)) return false;
    queue_.push_back(std::move(job));
    ++jobs_;
  }
  has_work_.notify_one();
  return true;
}

/// Starts the threads for one more job, and the spare ones. Call it with the lock.
void HandlerThreads::add_threads() {
  const std::size_t spare = std::min(jobs_, kSpareThreadsMax);
  if (Clock::now() >= limited_until_) threads_max_ = SIZE_MAX;
  try {
    while (threads_.size() < std::min(jobs_ + 1 + spare, threads_max_)) {
      Threads added(1);
      added.front() = start_thread_([this, self = added.begin()] { work(self); });
      threads_.splice(threads_.end(), added);
    }
  } catch (const std::exception&) {
    threads_max_ = threads_.size() - std::min(spare, threads_.size() / 2);
    limited_until_ = Clock::now() + kPauseAfterRefusal;
    has_work_.notify_all();
  }
}

void HandlerThreads::work(Threads::iterator self) {
  std::unique_lock lock(mutex_);
  const auto is_woken = [this] { return !queue_.empty() || threads_.size() > threads_max_; };
  while (has_work_.timed_wait(lock, kThreadIdleMax, is_woken) && !queue_.empty()) {
    {
      const Job job = std::move(queue_.front());  // ends without the lock
      queue_.pop_front();
      lock.unlock();
      run(job);
    }
    lock.lock();
  }
  std::thread earlier = std::exchange(ended_, std::move(*self));
  threads_.erase(self);
  has_ended_.notify_one();
  lock.unlock();
  if (earlier.joinable()) earlier.join();
}

void HandlerThreads::run(const Job& job) {
  std::optional<HttpReply> reply;
  try {
    reply = job.make_reply();
  } catch (...) {
    reply.reset();  // the end of `answer` tells the client
  }
  {
    // Before the answer, so that the next request of this client finds the place free.
    const std::lock_guard lock(mutex_);
    --jobs_;
  }
  if (reply) job.answer(*std::move(reply));
}

}  // namespace libraft::http
