#include <libraft/leader_job.hpp>

#include "base/exception_text.hpp"
#include "platform/fork.hpp"
#include "runtime/leadership_board.hpp"
#include "runtime/stop_tokens.hpp"

#include <chrono>
#include <thread>
#include <utility>

namespace libraft {

void runtime::LeadershipBoard::show(Term term) {
  std::unique_lock lock(mutex_);
  if (std::exchange(term_, term) == term) return;
  changed_.notify_all();
  const std::vector<std::stop_source> stops = std::exchange(stops_, {});
  lock.unlock();
  for (const std::stop_source& stop : stops) request_stop_aside(stop);
}

void runtime::LeadershipBoard::attach(Node node) {
  const std::lock_guard lock(mutex_);
  std::swap(node_, node);
}

void runtime::LeadershipBoard::wait_for_orphans(Duration limit) {
  std::unique_lock lock(mutex_);
  changed_.timed_wait(lock, limit, [this] { return orphans_ == 0; });
}

class LeaderJob::Worker final : private Leadership {
 public:
  Worker(std::shared_ptr<runtime::LeadershipBoard> board, std::function<void(const Leadership&)> work)
      : board_(std::move(board)), work_(std::move(work)), thread_([this] { run(); }) {}
  ~Worker() = default;

  /// Ends the work and the worker, which may be null.
  static void end(std::unique_ptr<Worker> worker) {
    constexpr std::chrono::milliseconds kLanePatience{500};  // half of the default election timeout
    if (!worker || worker->fork_.is_inherited()) return static_cast<void>(worker.release());
    const std::shared_ptr<runtime::LeadershipBoard> board = worker->board_;
    std::unique_lock lock(board->mutex_);
    worker->is_ending_ = true;
    board->changed_.notify_all();
    worker->stop_tokens(lock);
    lock.lock();
    const bool is_own_thread = worker->thread_.get_id() == std::this_thread::get_id();
    const bool is_lane = board->node_.is_needed_here && board->node_.is_needed_here();
    const auto has_returned = [&worker] { return worker->has_returned_; };
    if (!is_own_thread && (!is_lane || board->changed_.timed_wait(lock, kLanePatience, has_returned))) {
      lock.unlock();
      return worker->thread_.join();
    }
    Worker& left = *worker;
    left.thread_.detach();
    left.self_ = std::move(worker);
    if (is_own_thread) return;
    left.is_orphan_ = true;
    ++board->orphans_;
    const std::shared_ptr<Logger> logger = board->node_.logger;
    lock.unlock();
    if (!logger || !logger->is_enabled(LogLevel::error)) return;
    logger->log(LogLevel::error,
                "a LeaderJob was destroyed on a thread of its node, for which its work may be waiting. The work ends "
                "later. Destroy the job on a thread of your own");
  }

 private:
  [[nodiscard]] Term term() const override { return term_; }
  [[nodiscard]] bool wait(Duration duration) const override {
    std::unique_lock lock(board_->mutex_);
    if (!board_->changed_.timed_wait(lock, duration, [this] { return must_stop(); })) return true;
    stop_tokens(lock);  // the thread that has woken this one may not have come so far
    return false;
  }
  [[nodiscard]] std::stop_token stop_token() const override {
    std::unique_lock lock(board_->mutex_);
    if (!stop_.stop_possible()) {
      stop_ = std::stop_source();
      std::erase_if(board_->stops_, [](const std::stop_source& each) { return each.stop_requested(); });
      board_->stops_.push_back(stop_);
    }
    std::stop_token token = stop_.get_token();
    if (must_stop()) stop_tokens(lock);
    return token;
  }

  /// Call it with the lock.
  [[nodiscard]] bool must_stop() const { return is_ending_ || board_->term_ != term_; }
  /// Releases `lock` first.
  void stop_tokens(std::unique_lock<std::mutex>& lock) const {
    const std::stop_source stop = stop_;
    lock.unlock();
    if (stop.stop_possible()) runtime::request_stop_aside(stop);
  }

  void run() {
    while (await_term()) {
      try {
        work_(*this);
      } catch (...) {
        fail(base::exception_text());
      }
    }
    const std::shared_ptr<runtime::LeadershipBoard> board = board_;
    std::unique_ptr<Worker> self;  // ends after the lock
    const std::lock_guard lock(board->mutex_);
    self = std::move(self_);
    has_returned_ = true;
    if (is_orphan_) --board->orphans_;
    board->changed_.notify_all();
  }
  [[nodiscard]] bool await_term() {
    std::unique_lock lock(board_->mutex_);
    board_->changed_.wait(lock, [this] { return is_ending_ || board_->term_ > term_; });
    if (is_ending_) return false;
    term_ = board_->term_;
    stop_ = std::stop_source(std::nostopstate);
    return true;
  }
  void fail(const std::string& what) {
    const std::lock_guard lock(board_->mutex_);
    if (board_->node_.fail) board_->node_.fail("the work of the leader threw an exception: " + what);
  }

  const std::shared_ptr<runtime::LeadershipBoard> board_;
  const std::function<void(const Leadership&)> work_;
  Term term_;  // of the last call; changes only between calls
  platform::ForkGuard fork_;
  // By the mutex of the board:
  mutable std::stop_source stop_{std::nostopstate};  // without a state until the work of this term takes a token
  bool is_ending_ = false;
  bool has_returned_ = false;
  bool is_orphan_ = false;
  std::unique_ptr<Worker> self_;  // once the job is gone

  std::thread thread_;  // last, because it uses the others
};

LeaderJob::LeaderJob(std::shared_ptr<runtime::LeadershipBoard> board, std::function<void(const Leadership&)> work)
    : worker_(std::make_unique<Worker>(std::move(board), std::move(work))) {}
LeaderJob::LeaderJob(LeaderJob&&) noexcept = default;

LeaderJob& LeaderJob::operator=(LeaderJob&& other) noexcept {
  if (this != &other) Worker::end(std::exchange(worker_, std::move(other.worker_)));
  return *this;
}

LeaderJob::~LeaderJob() {
  Worker::end(std::move(worker_));
}

}  // namespace libraft
