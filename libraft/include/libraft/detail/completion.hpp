// A handler whose type is erased: how completion handlers of any kind cross the compiled boundary.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <system_error>
#include <utility>

namespace libraft::detail {

/// Tells the holder of a request that nobody waits for its result.
struct CancelState {
  struct Listener {
    /// Any thread. The request does not end during this call.
    virtual void on_cancelled() = 0;

   protected:
    ~Listener() = default;
  };

  std::atomic<bool> is_cancelled = false;
  std::atomic<Listener*> listener = nullptr;
};

/// The erased handler. Exactly one of complete() and destroy() is called, once.
template <class... Args>
struct CompletionOperation {
  /// Hands the result to the handler, never inside this call (it is posted to the handler's executor).
  virtual void complete(Args... args) = 0;
  /// Frees the handler without calling it.
  virtual void destroy() noexcept = 0;
  /// Null if the call cannot be cancelled.
  [[nodiscard]] virtual CancelState* cancel_state() const { return nullptr; }

 protected:
  ~CompletionOperation() = default;
};

struct CompletionDestroyer {
  template <class Operation>
  void operator()(Operation* operation) const noexcept {
    operation->destroy();
  }
};

/// Owns a handler that waits for `Args...`. Call it once; destroyed uncalled, the handler is freed.
template <class... Args>
class Completion {
 public:
  Completion() = default;
  explicit Completion(CompletionOperation<Args...>* operation) : operation_(operation) {}

  [[nodiscard]] explicit operator bool() const noexcept { return operation_ != nullptr; }
  void operator()(Args... args) { operation_.release()->complete(std::move(args)...); }

  [[nodiscard]] CancelState* cancel_state() const { return operation_ ? operation_->cancel_state() : nullptr; }
  /// If true, the handler has its result. The holder should still call this object, with any error.
  [[nodiscard]] bool is_cancelled() const { return cancel_state() != nullptr && cancel_state()->is_cancelled; }
  /// `listener` must exist until this object is called.
  void tell_cancellation_to(CancelState::Listener& listener) const {
    if (CancelState* const state = cancel_state()) state->listener = &listener;
  }

 private:
  std::unique_ptr<CompletionOperation<Args...>, CompletionDestroyer> operation_;
};

/// A Completion that calls a plain function object inside complete(): for code that is not Asio. If the function owns
/// another Completion, pass its `state`.
template <class... Args, class Function>
[[nodiscard]] Completion<Args...> make_completion(Function function, CancelState* state = nullptr) {
  struct Operation final : CompletionOperation<Args...> {
    Operation(Function f, CancelState* of_call) : function(std::move(f)), cancellation(of_call) {}
    [[nodiscard]] CancelState* cancel_state() const override { return cancellation; }
    void complete(Args... args) override {
      const std::unique_ptr<Operation> self(this);
      self->function(std::move(args)...);
    }
    void destroy() noexcept override { delete this; }
    Function function;
    CancelState* cancellation;
  };
  return Completion<Args...>(new Operation(std::move(function), state));
}

/// Gives a handler the result of its request or a cancellation, whichever comes first. Thread-safe.
template <class... Results>
class Cancellable : public CancelState {
 public:
  using Done = Completion<std::error_code, Results...>;

  /// Replaces `done` by a completion for the request. The result expires when the request has ended.
  [[nodiscard]] static std::weak_ptr<Cancellable> wrap(Done& done) {
    const auto shared = std::make_shared<Cancellable>();
    shared->waiting_ = std::move(done);
    const auto end = [shared](std::error_code error, Results... results) {
      const std::lock_guard lock(shared->mutex_);
      if (shared->waiting_) shared->waiting_(error, std::move(results)...);
    };
    done = make_completion<std::error_code, Results...>(end, shared.get());
    return shared;
  }

  /// The lock keeps the request from ending meanwhile, and so its node exists.
  void cancel(std::error_code error) {
    const std::lock_guard lock(mutex_);
    if (!waiting_) return;
    is_cancelled = true;
    waiting_(error, Results{}...);
    if (Listener* const holder = listener) holder->on_cancelled();
  }

 private:
  std::mutex mutex_;
  Done waiting_;
};

}  // namespace libraft::detail
