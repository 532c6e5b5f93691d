// Timed: a completion token that is asio::cancel_after, or uses its timer in the same way if Asio lacks that.
#pragma once

#include <libraft/detail/asio_config.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/bind_executor.hpp>
#include <asio/execution_context.hpp>
#include <asio/steady_timer.hpp>
#include <asio/version.hpp>
#if ASIO_VERSION >= 103100
#include <asio/cancel_after.hpp>
#endif

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <system_error>
#include <utility>

namespace libraft::test::calls {

struct Timed {
  std::function<void(std::error_code)> handler;
  asio::any_io_executor home = {};  ///< of the handler; may be empty
  /// Is set when the context of the timer shuts down.
  std::shared_ptr<std::atomic<bool>> is_context_gone = std::make_shared<std::atomic<bool>>(false);
};

struct ContextWitness final : asio::execution_context::service {
  explicit ContextWitness(asio::execution_context& context) : service(context) {}
  void shutdown() override { *is_gone = true; }

  static inline asio::execution_context::id id;
  std::shared_ptr<std::atomic<bool>> is_gone;
};

}  // namespace libraft::test::calls

template <class Value>
struct asio::async_result<libraft::test::calls::Timed, void(std::error_code, Value)> {
  using return_type = void;

  template <class Initiation, class... Begin>
  static void initiate(Initiation initiation, const libraft::test::calls::Timed& token, Begin... begin) {
    const asio::any_io_executor executor = initiation.get_executor();
    asio::use_service<libraft::test::calls::ContextWitness>(asio::query(executor, asio::execution::context)).is_gone =
        token.is_context_gone;
    const auto at_home = [&token](auto function) { return asio::bind_executor(token.home, std::move(function)); };
    const auto anywhere = [](auto function) { return function; };
    token.home ? start(std::move(initiation), token.handler, std::move(begin)..., at_home)
               : start(std::move(initiation), token.handler, std::move(begin)..., anywhere);
  }

 private:
  template <class Initiation, class Begin, class Bind>
  static void start(Initiation initiation, const std::function<void(std::error_code)>& handler, Begin begin,
                    const Bind& bind) {
    constexpr std::chrono::hours kLimit{1};
#if ASIO_VERSION >= 103100
    auto limited = asio::cancel_after(kLimit, bind([handler](std::error_code error, const Value&) { handler(error); }));
    asio::async_initiate<decltype(limited), void(std::error_code, Value)>(std::move(initiation), limited,
                                                                          std::move(begin));
#else
    // The result cancels the timer, and the end of that wait calls the handler.
    const auto timer = std::make_shared<asio::steady_timer>(initiation.get_executor(), kLimit);
    const auto result = std::make_shared<std::error_code>();
    timer->async_wait(bind([timer, result, handler](std::error_code) { handler(*result); }));
    auto on_result = [timer, result](std::error_code error, const Value&) {
      *result = error;
      timer->cancel();
    };
    std::move(initiation)(bind(std::move(on_result)), std::move(begin));
#endif
  }
};
