// How each asynchronous call begins. It follows Asio's "Requirements on asynchronous operations".
#pragma once

#include <libraft/detail/asio_config.hpp>
#include <libraft/detail/completion.hpp>
#include <libraft/detail/handler_operation.hpp>
#include <libraft/detail/handler_signature.hpp>
#include <libraft/error.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/associated_cancellation_slot.hpp>
#include <asio/async_result.hpp>
#include <asio/cancellation_type.hpp>
#include <asio/error.hpp>

#include <memory>
#include <system_error>
#include <type_traits>
#include <utility>

namespace libraft::detail {

/// The token of a call that names none: `asio::deferred` from Asio 1.31 on. Older versions have none.
using DefaultToken = typename asio::default_completion_token<asio::any_io_executor>::type;

/// Keeps a call with options and without a token from matching the overload without options.
template <class Token, class Options>
concept TokenInPlaceOf = !std::is_same_v<std::remove_cvref_t<Token>, Options>;

/// A call must ignore cancellations if its request uses an object of the caller until it ends.
enum class Cancellation { ends_wait, is_ignored };

/// Lets a terminal cancellation in `slot` end the call. `done` becomes the completion for the request.
template <class Slot, class... Results>
void connect_to_slot(Slot& slot, Completion<std::error_code, Results...>& done) {
  // It stays in the slot, which only the thread of the caller may change.
  slot.assign([open = Cancellable<Results...>::wrap(done)](asio::cancellation_type type) {
    if ((type & asio::cancellation_type::terminal) == asio::cancellation_type::none) return;
    if (const auto running = open.lock()) running->cancel(asio::error::operation_aborted);
  });
}

/// `Source` is a function that returns a pointer to the HandlerQueue, or something like a pointer.
template <class Source, class... Results>
class Initiation {
 public:
  using executor_type = asio::any_io_executor;

  Initiation(Source source, Cancellation cancellation) : source_(std::move(source)), cancellation_(cancellation) {}

  /// For tokens that need a timer, such as `asio::cancel_after`.
  [[nodiscard]] executor_type get_executor() const noexcept { return source_()->executor_for_token(); }

  /// `begin` takes the completion.
  template <class Handler, class Begin>
  void operator()(Handler&& handler, Begin begin) && {
    // This object may belong to a coroutine, which another thread can resume and end during `begin`.
    const Source source(std::move(source_));
    const auto queue = source();
    auto slot = asio::get_associated_cancellation_slot(handler);
    using Operation = HandlerOperation<std::decay_t<Handler>, std::error_code, Results...>;
    auto done = Operation::create(std::forward<Handler>(handler), *queue);
    if (queue->refuses_requests()) return done(errc::stopped, Results{}...);
    if (slot.is_connected() && cancellation_ == Cancellation::ends_wait) detail::connect_to_slot(slot, done);
    begin(std::move(done));
  }
  template <class Handler, class Begin>
  void operator()(Handler&& handler, Begin begin) const& {
    Initiation copy(*this);
    std::move(copy)(std::forward<Handler>(handler), std::move(begin));
  }

 private:
  Source source_;
  Cancellation cancellation_;
};

/// Copies a token that is a variable. One that cannot be copied is moved.
template <class... Results, class Source, class Begin, class Token>
auto initiate(Source source, Begin begin, Token&& token, Cancellation cancellation = Cancellation::ends_wait) {
  using Plain = std::decay_t<Token>;
  if constexpr (std::is_lvalue_reference_v<Token> && std::is_copy_constructible_v<Plain>) {
    // Asio 1.22 would demand that the variable itself can be called.
    return detail::initiate<Results...>(std::move(source), std::move(begin), Plain(token), cancellation);
  } else if constexpr (check_handler<Plain, Results...>()) {
    return asio::async_initiate<std::remove_reference_t<Token>, void(std::error_code, Results...)>(
        Initiation<Source, Results...>(std::move(source), cancellation), token, std::move(begin));
  }
}

}  // namespace libraft::detail
