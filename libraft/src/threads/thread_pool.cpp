#include "threads/thread_pool.hpp"

#include "base/memory/spares.hpp"
#include "platform/process.hpp"
#include "platform/processors.hpp"

#include <algorithm>
#include <cstdint>
#include <exception>
#include <string>
#include <system_error>

namespace libraft::threads {
namespace {

thread_local ThreadPool* here = nullptr;
thread_local bool is_blocking = false;
thread_local bool lacks_relief = false;

/// If more threads than this block, the next one takes over at once. Otherwise, the delays of many hung disks add up.
constexpr std::size_t kBlockedWithDelayMax = 2;

}  // namespace

std::shared_ptr<ThreadPool> ThreadPool::shared() {
  static std::mutex mutex;
  static std::weak_ptr<ThreadPool> known;
  static std::uint64_t process = 0;  // a child of fork() has none of the threads
  const std::lock_guard lock(mutex);
  std::shared_ptr<ThreadPool> pool = known.lock();
  if (!pool || process != platform::process_id()) {
    // The other half of the processors is for threads that write to disks, and for the rest of the program.
    pool = std::make_shared<ThreadPool>(
        Options{.active_max = std::max<std::size_t>(platform::usable_processors() / 2, 1)});
    known = pool;
    process = platform::process_id();
  }
  return pool;
}

bool ThreadPool::must_not_block() {
  return here != nullptr && !is_blocking;
}

bool ThreadPool::blocks_all_work() {
  return lacks_relief;
}

bool ThreadPool::is_active_here() const {
  return here == this && !is_blocking;
}

/// One thread more than may be active rests until all others block. The pool needs two, and does without the others if
/// the system refuses them.
ThreadPool::ThreadPool(const Options& options) : options_(options) {
  try {
    const std::lock_guard lock(mutex_);
    while (threads_.size() <= options_.active_max) add_thread();
  } catch (...) {
    if (threads_.size() >= 2) return;
    end();
    throw;
  }
}

ThreadPool::~ThreadPool() {
  end();
}

void ThreadPool::end() {
  context_.stop();
  {
    const std::lock_guard lock(mutex_);
    is_ending_ = true;
  }
  alarm_.ring();
  for (std::thread& thread : threads_) thread.join();  // none blocks any more, so none adds another one
}

/// Call it with the lock.
void ThreadPool::add_thread() {
  threads_.emplace_back([this, number = threads_.size() + 1] { run(number); });
  ++active_;
  has_reported_refusal_ = false;
}

// An exception in a handler of the user must not end the process. It is logged, and the thread continues.
void ThreadPool::run(std::size_t number) noexcept {
  here = this;
  { const std::lock_guard lock(mutex_); }  // waits until add_thread() has counted this thread
  platform::name_this_thread(options_.name + "-" + std::to_string(number));
  while (!context_.stopped()) {
    try {
      work();
    } catch (...) {
      report_exception();
    }
  }
}

void ThreadPool::report_exception() {
  try {
    throw;
  } catch (const std::exception& thrown) {
    report("an exception was not caught: ", thrown.what());
  } catch (...) {
    report("an exception that is not derived from std::exception was not caught");
  }
}

void ThreadPool::work() {
  if (active_ <= options_.active_max) {
    context_.run_one();
  } else if (context_.poll_one() == 0) {
    rest();
  }
}

void ThreadPool::rest() {
  std::unique_lock lock(mutex_);
  if (active_ <= options_.active_max) return;
  --active_;
  // Slow state machines leave a thread each, and the memory of a host must not grow with their number.
  const bool is_surplus = ++resting_ > kBlockedWithDelayMax;
  while (active_ > 0 && !is_ending_) {
    lock.unlock();
    if (is_surplus) base::SparesOfThread::free_all();
    alarm_.wait();
    lock.lock();
  }
  --resting_;
  ++active_;
  if (is_ending_) alarm_.ring();  // for the next resting thread
}

void ThreadPool::wake() {
  if (active_ == 0) alarm_.ring();
}

void ThreadPool::help() {
  try {
    context_.run_one_for(std::chrono::milliseconds(100));
  } catch (...) {
    report_exception();
  }
}

void ThreadPool::watch(platform::SocketHandle socket) {
  alarm_.watch(socket);
}

/// If this was the last active thread, arranges for another one to take its place. Returns true if input now rings the
/// alarm.
bool ThreadPool::begin_to_block(Relief relief) {
  {
    const std::lock_guard lock(mutex_);
    if (--active_ > 0) return false;
    if (resting_ == 0) {
      add_thread();
      return false;
    }
    // schedule() counts its function and then reads `active_`. So either it wakes a thread, or its count is seen here.
    if (relief == Relief::on_input && unwatched_ > 0) relief = Relief::at_once;
    if (threads_.size() - resting_ > kBlockedWithDelayMax) relief = Relief::at_once;
    if (relief != Relief::at_once) alarm_.ring_within(options_.relief_delay_max);
  }
  // Without the lock, which the woken thread needs.
  if (relief == Relief::at_once) alarm_.ring();
  if (relief == Relief::on_input) alarm_.ring_on_input();
  return relief == Relief::on_input;
}

void ThreadPool::report_to(const std::shared_ptr<Logger>& logger) {
  const std::lock_guard lock(mutex_);
  // Only before the vector grows, because thousands of nodes may come one after the other.
  if (loggers_.size() == loggers_.capacity()) {
    std::erase_if(loggers_, [](const std::weak_ptr<Logger>& known) { return known.expired(); });
  }
  if (logger) loggers_.push_back(logger);
}

void ThreadPool::report(std::string_view what, std::string_view detail) noexcept {
  std::shared_ptr<Logger> logger;
  {
    const std::lock_guard lock(mutex_);
    for (const std::weak_ptr<Logger>& known : loggers_) {
      if (auto alive = known.lock()) logger = std::move(alive);
    }
  }
  if (!logger || !logger->is_enabled(LogLevel::error)) return;
  logger->log(LogLevel::error, std::string(what).append(detail));
}

ThreadPool::Blocking::Blocking(Relief relief) : pool_(must_not_block() ? here : nullptr) {
  if (here == nullptr) return;
  if (is_blocking) {
    if (relief == Relief::at_once) here->wake();  // the outer section may have delayed the relief
    return;
  }
  is_blocking = true;
  try {
    watches_input_ = pool_->begin_to_block(relief);
  } catch (const std::exception& error) {
    lacks_relief = true;
    if (pool_->has_reported_refusal_.exchange(true)) return;
    pool_->report("a blocked thread delays everything else, because no other one can start: ", error.what());
  }
}

ThreadPool::Blocking::~Blocking() {
  if (pool_ == nullptr) return;
  is_blocking = false;
  lacks_relief = false;
  if (watches_input_) pool_->alarm_.ignore_input();
  ++pool_->active_;
}

}  // namespace libraft::threads
