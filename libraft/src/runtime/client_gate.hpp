// ClientGate: lets an OrderedClient outlive its node or host.
#pragma once

#include "base/memory/retry.hpp"
#include "platform/fork.hpp"

#include <libraft/detail/handler_operation.hpp>
#include <libraft/logger.hpp>
#include <libraft/ordered_client.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/system_executor.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

namespace libraft::node {
class Sequencer;
}

namespace libraft::detail {

/// The owner and its clients share it. A call of a client reaches the owner only while the gate is open. Later calls
/// end here, after all earlier ones. Thread-safe.
class ClientGate final : public HandlerQueue, public std::enable_shared_from_this<ClientGate> {
 public:
  explicit ClientGate(const std::shared_ptr<Logger>& logger) : logger_(logger) {}
  virtual ~ClientGate() = default;
  ClientGate(const ClientGate&) = delete;
  ClientGate& operator=(const ClientGate&) = delete;

  /// `lane` and the target of `sequencer` belong to the owner.
  [[nodiscard]] OrderedClient client(std::shared_ptr<node::Sequencer> sequencer, HandlerQueue& lane);

  // The owner calls these two when it ends: close() before its lanes run dry, and deliver() afterwards.

  /// Waits for the calls that have entered.
  void close();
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
  [[nodiscard]] bool needs_work() const override { return false; }
  [[nodiscard]] bool refuses_requests() const override { return true; }

 private:
  static constexpr std::uint32_t kClosed = 1u << 31;

  void call_handlers();

  std::atomic<std::uint32_t> visitors_ = 0;  // with kClosed
  const std::weak_ptr<Logger> logger_;
  const asio::any_io_executor executor_ = asio::system_executor();
  platform::ForkGuard fork_;

  std::mutex mutex_;
  // By mutex_:
  base::Retrying<std::vector, ReadyHandler*> waiting_;
  bool has_caller_ = true;  // a thread calls the handlers, or the owner has yet to
  bool has_delivered_ = false;
};

}  // namespace libraft::detail
