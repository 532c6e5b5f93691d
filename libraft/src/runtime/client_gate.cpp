#include "runtime/client_gate.hpp"

#include "base/exception_text.hpp"
#include "base/printable.hpp"

#include <thread>
#include <utility>

namespace libraft::detail {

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
