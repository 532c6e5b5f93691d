// ClientGate: lets an OrderedClient, and the timer of a completion token, outlive their node or host.
#pragma once

#include "platform/fork.hpp"
#include "runtime/timer_thread.hpp"

#include <libraft/detail/handler_operation.hpp>
#include <libraft/logger.hpp>
#include <libraft/ordered_client.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/system_executor.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

namespace libraft::node {
class ClientHandle;
}

namespace libraft::detail {

/// The owner and its clients share it. A call of a client reaches the owner only while the gate is open. Later calls
/// end here, after all earlier ones. Thread-safe.
class ClientGate final : public HandlerQueue, public std::enable_shared_from_this<ClientGate> {
 public:
  explicit ClientGate(const std::shared_ptr<Logger>& logger) : logger_(logger) {}
  ~ClientGate() = default;
  ClientGate(const ClientGate&) = delete;
  ClientGate& operator=(const ClientGate&) = delete;

  /// `lane` and the target of `handle` belong to the owner.
  [[nodiscard]] OrderedClient client(std::shared_ptr<node::ClientHandle> handle, HandlerQueue& lane);

  /// See HandlerQueue::executor_for_token(). `lane` belongs to the owner. If the system refuses a thread, the executor
  /// is empty, and Asio throws when the token makes its timer.
  [[nodiscard]] asio::any_io_executor executor_on(HandlerQueue& lane);

  // The owner calls these when it ends: close() and settle() before its lanes end, and deliver() afterwards.

  /// Waits for the calls that have entered.
  void close();
  /// Lets the handlers that wait for their timers run on their lanes. `rest` waits until those are idle. Returns false
  /// as soon as `rest` does.
  [[nodiscard]] bool settle(const std::function<bool()>& rest);
  /// Calls the handlers of the calls since close(). Those of later calls run on a thread of their own.
  void deliver();

  /// Returns false if the gate is closed. Otherwise, call leave() soon.
  [[nodiscard]] bool enter();
  void leave() { visitors_.fetch_sub(1, std::memory_order_release); }
  [[nodiscard]] bool is_closed() const { return (visitors_.load(std::memory_order_relaxed) & kClosed) != 0; }
  [[nodiscard]] bool is_inherited() const { return fork_.is_inherited(); }

  // HandlerQueue, for the calls that find the gate closed.
  void push(ReadyHandler& handler) override;
  [[nodiscard]] const asio::any_io_executor& executor() const override { return executor_; }
  [[nodiscard]] asio::any_io_executor executor_for_token() override { return executor_on(*this); }
  [[nodiscard]] std::shared_ptr<void> keep_timers() override { return has_timers_ ? timers_ : nullptr; }
  [[nodiscard]] bool needs_work() const override { return false; }
  [[nodiscard]] bool refuses_requests() const override { return true; }

 private:
  static constexpr std::uint32_t kClosed = 1u << 31;

  class Executor;

  /// Passes `handler` to `lane`, or to this gate if the lanes have ended.
  void pass(ReadyHandler& handler, HandlerQueue& lane);
  void call_handlers();

  std::atomic<std::uint32_t> visitors_ = 0;  // with kClosed
  const std::weak_ptr<Logger> logger_;
  const asio::any_io_executor executor_ = asio::system_executor();
  platform::ForkGuard fork_;
  std::atomic<bool> has_timers_ = false;
  std::shared_ptr<runtime::TimerThread> timers_;  // set once, under the lock and before `has_timers_`

  std::mutex mutex_;
  // By mutex_:
  std::vector<ReadyHandler*> waiting_;
  bool has_caller_ = true;  // a thread calls the handlers, or the owner has yet to
  bool has_delivered_ = false;
  bool has_new_timer_ = false;  // on a lane, since settle() has looked
  bool has_lanes_ = true;
};

}  // namespace libraft::detail
