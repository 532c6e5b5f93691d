// How a completion handler of any kind waits for a result: its type is erased, its executors are kept busy, and it is
// called from the queue of the protocol lane.
#pragma once

#include <libraft/detail/asio_config.hpp>
#include <libraft/detail/completion.hpp>
#include <libraft/error.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/associated_allocator.hpp>
#include <asio/associated_executor.hpp>
#include <asio/dispatch.hpp>
#include <asio/executor_work_guard.hpp>

#include <exception>
#include <memory>
#include <new>
#include <optional>
#include <tuple>
#include <type_traits>
#include <utility>

namespace libraft::detail {

/// A handler that has its result. Exactly one of the two is called, once.
struct ReadyHandler {
  /// On the executor of the handler, frees the operation and then calls the handler. Lets through what the handler
  /// throws.
  virtual void invoke() = 0;
  virtual void destroy() noexcept = 0;

 protected:
  ~ReadyHandler() = default;
};

/// Where handlers wait for their turn: the protocol lane, which calls a batch of them for each wake-up.
struct HandlerQueue {
  /// `handler.invoke()` on the lane, never inside this call.
  virtual void push(ReadyHandler& handler) = 0;
  /// The lane, for handlers without an executor of their own.
  [[nodiscard]] virtual const asio::any_io_executor& executor() const = 0;
  /// Returns the executor on which a token may make a timer. It runs functions in turn with the handlers of this queue,
  /// and its context outlives the node or host.
  [[nodiscard]] virtual asio::any_io_executor executor_for_token() = 0;
  /// Those timers run while the result exists. It is null if no token has asked for the executor.
  [[nodiscard]] virtual std::shared_ptr<void> keep_timers() = 0;
  /// True if the lane may stop when it has no work: it runs on an executor of the user.
  [[nodiscard]] virtual bool needs_work() const = 0;
  /// True if this queue stands in for that of a node or host that is gone.
  [[nodiscard]] virtual bool refuses_requests() const { return false; }

 protected:
  ~HandlerQueue() = default;
};

/// Lives in memory of the handler's allocator, and is gone before the handler is called, so that a handler that starts
/// the next operation finds its memory free. While it waits, neither the lane's executor nor the handler's runs out of
/// work. Only the initiating thread and the executor of the handler call that allocator, so it needs no lock.
template <class Handler, class... Args>
class HandlerOperation final : public CompletionOperation<Args...>, public ReadyHandler {
  using Executor = asio::associated_executor_t<Handler, asio::any_io_executor>;
  /// False if the handler has no executor. Its associated executor is then the default, whatever that is.
  static constexpr bool kHasExecutor = std::is_same_v<Executor, asio::associated_executor_t<Handler>>;
  using Allocator =
      typename std::allocator_traits<asio::associated_allocator_t<Handler>>::template rebind_alloc<HandlerOperation>;
  using Traits = std::allocator_traits<Allocator>;

 public:
  HandlerOperation(Handler handler, HandlerQueue& queue) : handler_(std::move(handler)), queue_(queue) {
    if (queue.needs_work()) lane_work_.emplace(queue.executor());
    if constexpr (kHasExecutor) {
      const Executor executor = asio::get_associated_executor(handler_, queue.executor());
      if (!is_lane(executor, queue.executor())) handler_work_.emplace(executor);
    }
  }

  [[nodiscard]] static Completion<Args...> create(Handler handler, HandlerQueue& queue) {
    Allocator allocator(asio::get_associated_allocator(handler));
    const auto release = [&allocator](HandlerOperation* unused) {
      Traits::deallocate(allocator, std::pointer_traits<typename Traits::pointer>::pointer_to(*unused), 1);
    };
    std::unique_ptr<HandlerOperation, decltype(release)> memory(std::to_address(Traits::allocate(allocator, 1)),
                                                                release);
    auto* const operation = ::new (memory.get()) HandlerOperation(std::move(handler), queue);
    static_cast<void>(memory.release());
    return Completion<Args...>(operation);
  }

  void complete(Args... args) override {
    arguments_.emplace(std::move(args)...);
    queue_.push(*this);
  }

  void invoke() override {
    const auto lane_work = std::move(lane_work_);
    const auto handler_work = std::move(handler_work_);
    if (!handler_work) return call();
    timers_ = queue_.keep_timers();  // the node may end before that executor runs
    asio::dispatch(
        handler_work->get_executor(),
        [self = std::unique_ptr<HandlerOperation, CompletionDestroyer>(this)]() mutable { self.release()->call(); });
  }

  /// If an exception destroys the request, its handler still gets a result.
  void destroy() noexcept override {
    if (arguments_ || std::uncaught_exceptions() == 0) {
      return free_self(Allocator(asio::get_associated_allocator(handler_)));
    }
    std::get<std::error_code>(arguments_.emplace(Args{}...)) = errc::interrupted;
    queue_.push(*this);
  }

 private:
  [[nodiscard]] static bool is_lane([[maybe_unused]] const Executor& executor,
                                    [[maybe_unused]] const asio::any_io_executor& lane) {
    if constexpr (std::is_same_v<Executor, asio::any_io_executor>) return executor == lane;
    return false;
  }
  void call() {
    const std::shared_ptr<void> timers = std::move(timers_);
    Handler handler(std::move(handler_));
    std::tuple<Args...> arguments(std::move(*arguments_));
    free_self(Allocator(asio::get_associated_allocator(handler)));
    std::apply([&handler](Args&... values) { std::move(handler)(std::move(values)...); }, arguments);
  }
  void free_self(Allocator allocator) noexcept {
    this->~HandlerOperation();
    Traits::deallocate(allocator, std::pointer_traits<typename Traits::pointer>::pointer_to(*this), 1);
  }

  std::shared_ptr<void> timers_;  // first, because the handler may own a timer
  Handler handler_;
  std::optional<std::tuple<Args...>> arguments_;
  HandlerQueue& queue_;
  std::optional<asio::executor_work_guard<asio::any_io_executor>> lane_work_;
  std::optional<asio::executor_work_guard<Executor>> handler_work_;  // if the handler does not run on the lane
};

}  // namespace libraft::detail
