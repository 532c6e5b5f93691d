#include "runtime/timer_thread.hpp"

#include "platform/process.hpp"
#include "platform/signals.hpp"

#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>

#include <future>
#include <mutex>
#include <optional>
#include <utility>

namespace libraft::runtime {

class TimerThread::Context : public asio::io_context {
 public:
  /// Returns the context of an earlier thread, or a new one. It has work until release().
  [[nodiscard]] static std::shared_ptr<Context> acquire() {
    std::shared_ptr<Context> context = exchange_spare(nullptr);
    if (!context) context = std::make_shared<Context>();
    context->restart();
    context->work_.emplace(context->get_executor());
    return context;
  }
  void release() {
    asio::post(get_executor(), [this] { work_.reset(); });
  }

  static void serve(std::shared_ptr<Context> context) {
    platform::name_this_thread("raft-timers");
    while (context->run_next()) {
    }
    // A context stops by itself when it has no waits left.
    context->stopped() ? static_cast<void>(exchange_spare(std::move(context))) : context->shutdown();
  }

 private:
  /// Returns false once the context is released and no wait has ended.
  [[nodiscard]] bool run_next() {
    try {
      return (work_ ? run_one() : poll_one()) != 0;
    } catch (...) {  // of a handler that its executor has run inline
      return true;
    }
  }

  /// The spare is never destroyed, because a token may use its timer while the program exits.
  [[nodiscard]] static std::shared_ptr<Context> exchange_spare(std::shared_ptr<Context> context) {
    struct Spare {
      std::mutex mutex;
      std::shared_ptr<Context> context;
    };
    static auto* const spare = new Spare;
    const std::lock_guard lock(spare->mutex);
    spare->context.swap(context);
    if (!context || !context->fork_.is_inherited()) return context;
    static_cast<void>(new std::shared_ptr(std::move(context)));  // its descriptors are those of the parent
    return nullptr;
  }

  platform::ForkGuard fork_;
  std::optional<asio::executor_work_guard<executor_type>> work_;  // by the thread, once that runs
};

std::shared_ptr<TimerThread> TimerThread::shared() {
  static std::mutex mutex;
  static std::weak_ptr<TimerThread> known;
  const std::lock_guard lock(mutex);
  std::shared_ptr<TimerThread> thread = known.lock();
  if (!thread || thread->fork_.is_inherited()) known = thread = std::make_shared<TimerThread>();
  return thread;
}

TimerThread::TimerThread()
    : context_(Context::acquire()),
      thread_(platform::thread_without_signals([context = context_] { Context::serve(context); })) {}

TimerThread::~TimerThread() {
  if (fork_.is_inherited()) {
    // NOLINTNEXTLINE(bugprone-unhandled-exception-at-new): a child of fork() has no such thread to join
    static_cast<void>(new std::pair(context_, std::move(thread_)));
    return;
  }
  context_->release();
  thread_.get_id() == std::this_thread::get_id() ? thread_.detach() : thread_.join();
}

std::shared_ptr<asio::io_context> TimerThread::context() const {
  return context_;
}

void TimerThread::flush() const {
  if (thread_.get_id() == std::this_thread::get_id()) return;
  std::promise<void> reached;
  const std::future<void> done = reached.get_future();
  asio::post(context_->get_executor(), [reached = std::move(reached)]() mutable { reached.set_value(); });
  done.wait();
}

}  // namespace libraft::runtime
