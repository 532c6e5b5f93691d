// Result<T>: a value, or the error that prevented it.
#pragma once

#include <libraft/detail/throw_exception.hpp>
#include <libraft/error.hpp>

#include <concepts>
#include <memory>
#include <string>
#include <system_error>
#include <type_traits>
#include <utility>
#include <variant>

namespace libraft {

/// @cond
namespace detail {

/// Only the result of a factory has room for a sentence, so that the others stay as small as their values.
template <class T>
struct ReasonOf {
  [[nodiscard]] std::system_error exception(std::error_code error) const { return std::system_error(error); }
};
template <class T>
struct ReasonOf<std::unique_ptr<T>> {
  [[nodiscard]] std::system_error exception(std::error_code error) const {
    return text.empty() ? std::system_error(error) : std::system_error(error, text);
  }
  std::string text;
};

}  // namespace detail
/// @endcond

/// @addtogroup run_a_node
/// @{

/// The result of a function that can fail: a value or an error code.
///
/// ```cpp
/// libraft::Result<libraft::Applied> done = node.submit(command);
/// if (!done) return done.error();
/// use(done->index);
/// ```
template <class T>
class [[nodiscard]] Result {
 public:
  /// Holds `value`.
  Result(T value) : state_(std::in_place_index<0>, std::move(value)) {}  // NOLINT(google-explicit-constructor)
  /// Holds `error`, which must not be zero.
  Result(std::error_code error) : state_(std::in_place_index<1>, error) {}  // NOLINT(google-explicit-constructor)
  /// Holds `error`.
  Result(errc error) : Result(make_error_code(error)) {}  // NOLINT(google-explicit-constructor)
  /// Holds `error`, and a sentence about it for value(). `T` must be a std::unique_ptr.
  Result(std::error_code error, std::string reason) requires(!std::is_empty_v<detail::ReasonOf<T>>)
      : reason_{std::move(reason)}, state_(std::in_place_index<1>, error) {}
  /// Holds a value that is converted from `value`, such as a string literal or a pointer to a derived class.
  template <class U>
  requires(std::convertible_to<U&&, T> && !std::same_as<std::remove_cvref_t<U>, Result> &&
           !std::same_as<std::remove_cvref_t<U>, T> && !std::same_as<std::remove_cvref_t<U>, std::error_code> &&
           !std::same_as<std::remove_cvref_t<U>, errc>) Result(U&& value)
      : state_(std::in_place_index<0>, std::forward<U>(value)) {}  // NOLINT(google-explicit-constructor)

  /// Returns true if there is a value.
  [[nodiscard]] explicit operator bool() const noexcept { return state_.index() == 0; }

  /// Returns the value. There must be a value.
  [[nodiscard]] T& operator*() & { return std::get<0>(state_); }
  /// Returns the value. There must be a value.
  [[nodiscard]] const T& operator*() const& { return std::get<0>(state_); }
  /// Returns the value so that it can be moved. There must be a value.
  [[nodiscard]] T&& operator*() && { return std::get<0>(std::move(state_)); }
  /// Accesses a member of the value. There must be a value.
  [[nodiscard]] T* operator->() { return &std::get<0>(state_); }
  /// Accesses a member of the value. There must be a value.
  [[nodiscard]] const T* operator->() const { return &std::get<0>(state_); }

  /// Returns the error, or an empty error code if there is a value.
  [[nodiscard]] std::error_code error() const noexcept {
    return state_.index() == 1 ? *std::get_if<1>(&state_) : std::error_code{};
  }

  /// Returns the value, or throws std::system_error if there is none. After start_host() and RaftNode::create, its
  /// text has the reason.
  [[nodiscard]] T value() && {
    if (!*this) detail::throw_exception(reason_.exception(error()));
    return std::get<0>(std::move(state_));
  }

 private:
  [[no_unique_address]] detail::ReasonOf<T> reason_;
  std::variant<T, std::error_code> state_;
};

/// @}

}  // namespace libraft
