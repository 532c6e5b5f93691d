#include "runtime/client_gate.hpp"

#include "base/exception_text.hpp"
#include "base/printable.hpp"

#include <asio/execution.hpp>
#include <asio/post.hpp>

#include <system_error>
#include <thread>
#include <utility>

namespace libraft::detail {

/// Its timers run on the TimerThread. A token has no lock, so its functions run where its handler does: on the lane of
/// the call, or in the gate.
class ClientGate::Executor {
 public:
  Executor(ClientGate& gate, HandlerQueue& lane)
      : route_(std::make_shared<const Route>(gate.timers_->context(), gate.weak_from_this(), &lane)) {}

  [[nodiscard]] asio::execution_context& query(asio::execution::context_t) const noexcept { return *route_->context; }
  [[nodiscard]] static constexpr asio::execution::blocking_t query(asio::execution::blocking_t) noexcept {
    return asio::execution::blocking.never;
  }
  template <class Function>
  void execute(Function function) const {
    struct Call final : ReadyHandler {
      explicit Call(Function given) : function(std::move(given)) {}
      void invoke() override { std::unique_ptr<Call>(this)->function(); }
      void destroy() noexcept override { delete this; }
      Function function;
    };
    if (const auto gate = route_->gate.lock()) return gate->pass(*new Call(std::move(function)), *route_->lane);
    // No handler is left to wait for. The TimerThread runs until it has passed on all waits that have ended.
    asio::post(*route_->context, std::move(function));
  }
  bool operator==(const Executor& other) const noexcept { return route_->lane == other.route_->lane; }

 private:
  struct Route {
    std::shared_ptr<asio::io_context> context;
    std::weak_ptr<ClientGate> gate;  ///< weak, or a timer that waits would keep its own thread
    HandlerQueue* lane;
  };
  std::shared_ptr<const Route> route_;
};

asio::any_io_executor ClientGate::executor_on(HandlerQueue& lane) try {
  const std::lock_guard lock(mutex_);
  if (!timers_) timers_ = runtime::TimerThread::shared();
  has_timers_ = true;
  if (&lane != this) has_new_timer_ = true;
  return Executor(*this, lane);
} catch (const std::system_error&) {
  return {};
}

void ClientGate::pass(ReadyHandler& handler, HandlerQueue& lane) {
  std::unique_lock lock(mutex_);
  if (has_lanes_ && &lane != this) return lane.push(handler);
  lock.unlock();
  push(handler);
}

// A token cancels its timer when it gets the result, and calls its handler when that wait has ended. The handler may
// begin another call.
bool ClientGate::settle(const std::function<bool()>& rest) {
  std::unique_lock lock(mutex_);
  while (std::exchange(has_new_timer_, false)) {
    lock.unlock();
    bool is_idle = rest();
    if (is_idle) timers_->flush();
    is_idle = is_idle && rest();
    lock.lock();
    if (is_idle) continue;
    has_new_timer_ = true;
    return false;
  }
  has_lanes_ = false;
  return true;
}

bool ClientGate::enter() {
  if ((visitors_.fetch_add(1, std::memory_order_acquire) & kClosed) == 0) return true;
  leave();
  return false;
}

void ClientGate::close() {
  visitors_.fetch_or(kClosed, std::memory_order_relaxed);
  while (visitors_.load(std::memory_order_acquire) != kClosed) std::this_thread::yield();
}

void ClientGate::deliver() {
  std::unique_lock lock(mutex_);
  if (std::exchange(has_delivered_, true)) return;
  lock.unlock();
  call_handlers();
}

void ClientGate::push(ReadyHandler& handler) {
  const std::lock_guard lock(mutex_);
  waiting_.push_back(&handler);
  if (has_caller_) return;
  std::thread([self = shared_from_this()] { self->call_handlers(); }).detach();
  has_caller_ = true;
}

void ClientGate::call_handlers() {
  std::unique_lock lock(mutex_);
  while (!waiting_.empty()) {
    const auto handlers = std::exchange(waiting_, {});
    lock.unlock();
    for (ReadyHandler* const handler : handlers) {
      try {
        handler->invoke();
      } catch (...) {
        const std::shared_ptr<Logger> logger = logger_.lock();
        if (!logger || !logger->is_enabled(LogLevel::error)) continue;
        logger->log(LogLevel::error, base::printable(base::exception_text("an exception was not caught: ")));
      }
    }
    lock.lock();
  }
  has_caller_ = false;
}

}  // namespace libraft::detail
