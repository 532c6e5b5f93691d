#include "threads/worker.hpp"

#include "platform/compiler.hpp"

#include <asio/dispatch.hpp>
#include <asio/post.hpp>

#include <algorithm>
#include <exception>
#include <future>
#include <utility>

namespace libraft::threads {
namespace {

thread_local const Worker* in_turn = nullptr;

/// The data of so many actors stay in the cache of a core until their jobs have run. Sockets and timers wait as long.
constexpr std::size_t kVisitsOfTurn = 16;
/// Enough to take the result of a job, answer its requests, and take the next ones. Then the others have their turn.
constexpr int kBatchesOfVisit = 4;
/// Enough for a request to pass from its router to its group and on to the connections.
constexpr std::size_t kFollowUps = 2;
/// With more actors in the queue, the processor is the limit.
constexpr std::size_t kBacklogActors = 8;
/// Enough for what a turn has caused to end. If work is still left then, the pool needs another thread anyway.
constexpr int kYieldsMax = 2;

}  // namespace

Worker::Worker(std::shared_ptr<ThreadPool> pool, std::shared_ptr<Backlog> backlog)
    : pool_(std::move(pool)),
      backlog_(std::move(backlog)),
      strand_(asio::make_strand(pool_->executor())),
      executor_(*strand_) {}

Worker::Worker(std::shared_ptr<ThreadPool> pool, const asio::any_io_executor& given)
    : pool_(std::move(pool)),
      strand_(given ? std::nullopt : std::optional(asio::make_strand(pool_->executor()))),
      executor_(given ? asio::any_io_executor(asio::make_strand(given)) : *strand_) {}

Worker::~Worker() {
  const ThreadPool::Blocking blocking;
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return !has_turn_ && runners_ == 0; });
}

void Worker::watch(std::shared_ptr<Logger> logger, std::string name, std::function<bool()> is_in_use) {
  watchdog_.emplace(Watchdog::Subject{executor_, strand_ ? pool_ : nullptr, std::move(logger), std::move(name),
                                      std::move(is_in_use)});
}

bool Worker::is_in_turn() const {
  return in_turn == this;
}

bool Worker::is_on_strand() const {
  if (is_in_turn()) return true;
  if (strand_) return strand_->running_in_this_thread();
  return executor_.target<asio::strand<asio::any_io_executor>>()->running_in_this_thread();
}

// Calls.

void Worker::post(const Call& call) {
  if (is_on_strand()) {
    append(call);
    if (call.actor != visited_) make_ready(*call.actor);
    return;
  }
  const std::lock_guard lock(mutex_);
  arrivals_.push_back(call);
  has_posted_arrivals_.store(true, std::memory_order_relaxed);
  schedule_turn();
}

void Worker::post_in_order(const Call& call) {
  if (has_posted_arrivals_.load(std::memory_order_relaxed) && is_on_strand()) {
    {
      const std::lock_guard lock(mutex_);
      taken_.swap(arrivals_);
      has_posted_arrivals_.store(false, std::memory_order_relaxed);
    }
    append_taken();
  }
  post(call);
}

void Worker::append(const Call& call) {
  Actor& actor = *call.actor;
  if (actor.has_ended_) return;
  if (unused_ == kNone) {
    links_.emplace_back();
    unused_ = static_cast<std::uint32_t>(links_.size() - 1);
  }
  const std::uint32_t link = std::exchange(unused_, links_[unused_].next);
  links_[link] = {call};
  (actor.first_ == kNone ? actor.first_ : links_[actor.last_].next) = link;
  actor.last_ = link;
}

void Worker::make_ready(Actor& actor) {
  if (actor.first_ == kNone || std::exchange(actor.is_ready_, true)) return;
  if (!std::exchange(knows_of_turn_, true)) {
    now_ = Clock::now();
    const std::lock_guard lock(mutex_);
    schedule_turn();
  }
  ready_.push_back({&actor, now_});
}

void Worker::schedule_turn() {
  if (is_closed_ || std::exchange(has_turn_, true)) return;
  const auto next = [this] { turn(); };
  strand_ ? pool_->schedule(*strand_, next) : void(asio::post(executor_, next));
}

// Turns.

void Worker::turn() {
  in_turn = this;
  knows_of_turn_ = true;
  now_ = Clock::now();
  track_wait();
  take_arrivals();
  for (const Call& call : resumed_) visit(*call.actor);
  resumed_.clear();
  const bool has_backlog = ready_.size() > kBacklogActors;
  if (has_backlog && backlog_) backlog_->note(ready_.front().since, now_);
  // If this turn has jobs, they come before the actors that become ready in it.
  const std::size_t waiting = ready_.size();
  for (std::size_t visits = 0; visits < kVisitsOfTurn && !ready_.empty(); ++visits) {
    if (visits >= waiting && (!new_jobs_.empty() || visits >= waiting + kFollowUps)) break;
    const auto [actor, since] = ready_.front();
    ready_.pop_front();
    if (!ready_.empty()) platform::prefetch_whole(*ready_.front().actor);
    actor->is_ready_ = false;
    if (actor->first_ != kNone) actor->prefetch();
    if (has_backlog && actor->first_ != kNone) actor->on_backlog(now_ - since);
    visit(*actor);
  }
  in_turn = nullptr;
  end_turn();
}

/// A moving average over time. One long sample, as after a suspension of the process, counts little.
void Worker::track_wait() {
  using std::chrono::milliseconds;
  constexpr Clock::duration kMemory = milliseconds(100);
  constexpr Clock::duration kSampleMax = milliseconds(10);
  const bool has_backlog = ready_.size() > kBacklogActors;
  const Clock::duration wait = has_backlog ? std::min(now_ - ready_.front().since, kSampleMax) : Clock::duration();
  const Clock::duration passed = std::min(now_ - std::exchange(last_turn_, now_), kMemory);
  mean_wait_ += (wait * std::min(passed, wait).count() - mean_wait_ * passed.count()) / kMemory.count();
}

void Worker::take_arrivals() {
  {
    const std::lock_guard lock(mutex_);
    taken_.swap(arrivals_);
    has_posted_arrivals_.store(false, std::memory_order_relaxed);
    resumed_.swap(finished_);
  }
  append_taken();
  for (const Call& call : resumed_) append(call);
}

void Worker::append_taken() {
  for (const Call& call : taken_) platform::prefetch(call.actor);
  for (const Call& call : taken_) {
    append(call);
    if (call.actor != visited_) make_ready(*call.actor);
  }
  taken_.clear();
}

void Worker::visit(Actor& actor) {
  visited_ = &actor;
  for (int batches = 0; batches < kBatchesOfVisit && actor.first_ != kNone; ++batches) {
    for (std::uint32_t link = std::exchange(actor.first_, kNone); link != kNone;) {
      const Call call = links_[link].call;
      unused_ = std::exchange(link, std::exchange(links_[link].next, unused_));
      if (actor.has_ended_) continue;
      now_ = Clock::now();
      try {
        call.function(actor, call.argument);
      } catch (...) {  // of a handler of the user
        report_exception();
      }
    }
  }
  visited_ = nullptr;
  make_ready(actor);
}

/// An executor of the user gets the exception, as from any other function that it runs.
void Worker::report_exception() {
  if (strand_) return pool_->report_exception();
  asio::post(executor_, [thrown = std::current_exception()] { std::rethrow_exception(thrown); });
}

/// The next turn is queued behind the jobs. If one of them blocks, that turn has the rest of them run.
void Worker::end_turn() {
  const std::lock_guard lock(mutex_);
  short_jobs_.insert(short_jobs_.end(), new_jobs_.begin(), new_jobs_.end());
  new_jobs_.clear();
  if (!short_jobs_.empty()) {
    ++runners_;
    pool_->schedule(pool_->executor(), [this] { run_short_jobs(); });
  }
  has_turn_ = false;
  knows_of_turn_ = !short_jobs_.empty() || !ready_.empty() || !arrivals_.empty() || !finished_.empty();
  if (knows_of_turn_) schedule_turn();
  if (!has_turn_) changed_.notify_all();
}

// Jobs.

void Worker::run_short(const Job& job) {
  ++job.run.actor->jobs_;
  new_jobs_.push_back(job);
  if (std::exchange(knows_of_turn_, true)) return;
  const std::lock_guard lock(mutex_);
  schedule_turn();
}

void Worker::run_short_jobs() {
  const ThreadPool::Blocking blocking(Relief::after_delay);
  std::unique_lock lock(mutex_);
  while (!short_jobs_.empty()) {
    const Job job = short_jobs_.front();
    short_jobs_.pop_front();
    lock.unlock();
    job.run.function(*job.run.actor, job.run.argument);
    lock.lock();
    finish(job, finished_);
  }
  --runners_;
  changed_.notify_all();
}

void Worker::run_long(const Job& job) {
  ++job.run.actor->jobs_;
  schedule_long(job, kYieldsMax);
}

/// The job yields to the functions that wait, such as the sending of its entries, so that no thread must wake for them.
/// Afterwards, its thread goes on with the result.
void Worker::schedule_long(const Job& job, int yields_left) {
  pool_->schedule(pool_->executor(), [this, job, yields_left] {
    if (yields_left > 0 && pool_->has_unwatched_work()) return schedule_long(job, yields_left - 1);
    {
      const ThreadPool::Blocking blocking(Relief::on_input);
      job.run.function(*job.run.actor, job.run.argument);
    }
    std::unique_lock lock(mutex_);
    const bool begins_turn = strand_ && !is_closed_ && !std::exchange(has_turn_, true);
    finish(job, arrivals_);
    lock.unlock();
    if (begins_turn) asio::dispatch(*strand_, [this] { turn(); });
  });
}

std::function<void()> Worker::prepare(const Job& job) {
  ++job.run.actor->jobs_;
  return [this, job] {
    job.run.function(*job.run.actor, job.run.argument);
    const std::lock_guard lock(mutex_);
    finish(job, arrivals_);
  };
}

void Worker::finish(const Job& job, std::vector<Call>& into) {
  into.push_back(job.done);
  schedule_turn();
  if (--job.run.actor->jobs_ == 0) changed_.notify_all();
}

// The end of an actor.

void Worker::wait_for_jobs(const Actor& actor) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&actor] { return actor.jobs_ == 0; });
}

bool Worker::wait_for_calls(Actor& actor) {
  if (std::unique_lock lock(mutex_); !strand_ || is_closed_) {
    changed_.wait(lock, [this] { return !has_turn_; });
    return actor.jobs_ == 0;
  }
  std::promise<bool> is_idle;
  std::function<void()> check;
  check = [&] {
    std::unique_lock lock(mutex_);
    const auto is_own = [&actor](const Call& call) { return call.actor == &actor; };
    const bool has_calls = actor.is_ready_ || std::any_of(arrivals_.begin(), arrivals_.end(), is_own) ||
                           std::any_of(finished_.begin(), finished_.end(), is_own);
    const bool has_jobs = actor.jobs_ != 0;
    lock.unlock();
    has_calls ? pool_->schedule(*strand_, [&check] { check(); })
              : std::promise(std::move(is_idle)).set_value(!has_jobs);
  };
  std::future<bool> result = is_idle.get_future();
  pool_->schedule(*strand_, [&check] { check(); });
  return result.get();
}

bool Worker::wait_idle(const Actor* actor, Duration limit) {
  std::unique_lock lock(mutex_);
  return changed_.timed_wait(lock, limit, [&] { return !has_turn_ && (actor == nullptr || actor->jobs_ == 0); });
}

void Worker::close() {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
}

}  // namespace libraft::threads
