// Result<T>: a value, or the error that prevented it.
#pragma once

#include <libraft/detail/one_of.hpp>
#include <libraft/detail/throw_exception.hpp>
#include <libraft/error.hpp>

#include <concepts>
#include <expected>
#include <functional>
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
struct ReasonOf {};
template <class T>
struct ReasonOf<std::unique_ptr<T>> {
  std::string text;
};

template <class T>
concept HasReason = !std::is_empty_v<ReasonOf<T>>;

template <class Error>
concept ErrorOrFailure = std::convertible_to<Error, std::error_code> || std::same_as<Error, Failure>;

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
///
/// It has the functions of `std::expected<T, std::error_code>`, and converts from and to that type. It differs in three
/// points: error() is also defined after a success, value() throws std::system_error, and an error code converts to a
/// result without `std::unexpected`.
///
/// The result of a factory, whose `T` is a std::unique_ptr, also has a reason(). The reason passes on to each result
/// that has room for it: that of another factory, and `std::expected<T, Failure>`.
template <class T>
class [[nodiscard]] Result {
 public:
  using value_type = T;                ///< the type of the value
  using error_type = std::error_code;  ///< the type of the error

  /// Holds `value`.
  Result(T value) : state_(std::in_place_index<0>, std::move(value)) {}  // NOLINT(google-explicit-constructor)
  /// Holds a value that is made from `arguments`.
  template <class... Arguments>
  explicit Result(std::in_place_t, Arguments&&... arguments)
      : state_(std::in_place_index<0>, std::forward<Arguments>(arguments)...) {}
  /// Holds `error`, which must not be zero.
  Result(std::error_code error) : state_(std::in_place_index<1>, error) {}  // NOLINT(google-explicit-constructor)
  /// Holds `error`.
  Result(errc error) : Result(make_error_code(error)) {}  // NOLINT(google-explicit-constructor)
  /// Holds `error`, and a sentence about it for reason(). `T` must be a std::unique_ptr.
  Result(std::error_code error, std::string reason) requires detail::HasReason<T>
      : reason_{std::move(reason)}, state_(std::in_place_index<1>, error) {}
  /// Holds a value that is converted from `value`, such as a string literal or a pointer to a derived class.
  template <class U>
  requires(std::convertible_to<U&&, T> && !std::same_as<std::remove_cvref_t<U>, Result> &&
           !std::same_as<std::remove_cvref_t<U>, T> && !std::same_as<std::remove_cvref_t<U>, std::error_code> &&
           !std::same_as<std::remove_cvref_t<U>, errc>) Result(U&& value)
      : state_(std::in_place_index<0>, std::forward<U>(value)) {}  // NOLINT(google-explicit-constructor)
  /// Holds the error of `failed`, which is an error code, an `errc` or a Failure.
  template <detail::ErrorOrFailure Error>
  Result(std::unexpected<Error> failed)  // NOLINT(google-explicit-constructor)
      : Result(from_error(std::move(failed).error())) {}
  /// Holds the value or the error of `other`.
  template <std::convertible_to<T> U, detail::ErrorOrFailure Error>
  Result(std::expected<U, Error> other)  // NOLINT(google-explicit-constructor)
      : Result(other ? Result(T(*std::move(other))) : from_error(std::move(other).error())) {}

  /// Converts to `std::expected<T, std::error_code>` or `std::expected<T, Failure>`. If `T` is `bool`, convert with
  /// `=`, because a constructor of `std::expected` would take has_value() for the value.
  template <detail::OneOf<std::error_code, Failure> Error>
  requires std::copy_constructible<T>
  operator std::expected<T, Error>() const& {  // NOLINT(google-explicit-constructor)
    return has_value() ? std::expected<T, Error>(std::in_place, **this) : pass_error<std::expected<T, Error>>();
  }
  /// Converts in the same way, and moves the value.
  template <detail::OneOf<std::error_code, Failure> Error>
  operator std::expected<T, Error>() && {  // NOLINT(google-explicit-constructor)
    return has_value() ? std::expected<T, Error>(std::in_place, *std::move(*this))
                       : pass_error<std::expected<T, Error>>();
  }

  /// Returns true if there is a value.
  [[nodiscard]] bool has_value() const noexcept { return state_.index() == 0; }
  /// Returns true if there is a value.
  [[nodiscard]] explicit operator bool() const noexcept { return has_value(); }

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
  /// Returns the error, or `fallback` if there is a value.
  [[nodiscard]] std::error_code error_or(std::error_code fallback) const noexcept {
    return has_value() ? fallback : error();
  }
  /// Returns a sentence that says what is wrong and what to do. It is empty if there is a value, or only an error code.
  [[nodiscard]] const std::string& reason() const noexcept requires detail::HasReason<T> { return reason_.text; }
  /// Returns the error with its reason, if it has one. Unlike an error code, `std::format` can print it.
  [[nodiscard]] Failure failure() const {
    if constexpr (detail::HasReason<T>) {
      return {error(), reason_.text};
    } else {
      return {error()};
    }
  }

  /// Returns the value, or throws std::system_error if there is none. Its text has the reason().
  T& value() & {
    throw_if_failed();
    return **this;
  }
  /// Returns the value, or throws std::system_error if there is none.
  const T& value() const& {  // NOLINT(modernize-use-nodiscard): the call alone is a check
    throw_if_failed();
    return **this;
  }
  /// Moves the value out, or throws std::system_error if there is none.
  [[nodiscard]] T value() && {
    throw_if_failed();
    return *std::move(*this);
  }
  /// Returns the value, or `fallback` if there is none.
  template <class Self, std::convertible_to<T> U = T>
  [[nodiscard]] T value_or(this Self&& self, U&& fallback) {
    if (self.has_value()) return *std::forward<Self>(self);
    return static_cast<T>(std::forward<U>(fallback));
  }

  /// Returns `function(value)` as a Result, or else the error. For a function that returns nothing, the type is
  /// `std::expected<void, std::error_code>`.
  template <class Self, class Function>
  [[nodiscard]] auto transform(this Self&& self, Function&& function) {
    const auto call = [&]() -> decltype(auto) {
      return std::invoke(std::forward<Function>(function), *std::forward<Self>(self));
    };
    using U = std::remove_cvref_t<decltype(call())>;
    if constexpr (std::is_void_v<U>) {
      using Nothing = std::expected<void, std::error_code>;
      if (!self.has_value()) return Nothing(std::unexpect, self.error());
      call();
      return Nothing();
    } else {
      return self.has_value() ? Result<U>(std::in_place, call()) : self.template pass_error<Result<U>>();
    }
  }
  /// Returns `function(value)`, which is a Result or a `std::expected`, or else the error.
  template <class Self, class Function>
  [[nodiscard]] auto and_then(this Self&& self, Function&& function) {
    using Next = std::remove_cvref_t<std::invoke_result_t<Function, decltype(*std::forward<Self>(self))>>;
    if (!self.has_value()) return self.template pass_error<Next>();
    return Next(std::invoke(std::forward<Function>(function), *std::forward<Self>(self)));
  }
  /// Returns the value, or else `function(error)`, which is a Result or a `std::expected` of `T`.
  template <class Self, class Function>
  [[nodiscard]] auto or_else(this Self&& self, Function&& function) {
    using Next = std::remove_cvref_t<std::invoke_result_t<Function, std::error_code>>;
    static_assert(std::same_as<typename Next::value_type, T>, "the function must return a result of the same type");
    if (self.has_value()) return Next(std::in_place, *std::forward<Self>(self));
    return Next(std::invoke(std::forward<Function>(function), self.error()));
  }
  /// Returns the value, or else `function(error)` as the error. If that is an error code, the type is Result, and the
  /// reason() stays. Otherwise it is `std::expected`.
  template <class Self, class Function>
  [[nodiscard]] auto transform_error(this Self&& self, Function&& function) {
    using Error = std::remove_cvref_t<std::invoke_result_t<Function, std::error_code>>;
    if constexpr (std::convertible_to<Error, std::error_code>) {
      if (self.has_value()) return Result(std::in_place, *std::forward<Self>(self));
      return from_error(Failure{std::invoke(std::forward<Function>(function), self.error()), self.failure().reason});
    } else {
      if (self.has_value()) return std::expected<T, Error>(std::in_place, *std::forward<Self>(self));
      return std::expected<T, Error>(std::unexpect, std::invoke(std::forward<Function>(function), self.error()));
    }
  }

 private:
  [[nodiscard]] static Result from_error(std::error_code error) { return Result(error); }
  [[nodiscard]] static Result from_error(Failure failure) {
    if constexpr (detail::HasReason<T>) {
      return Result(failure.error, std::move(failure.reason));
    } else {
      return Result(failure.error);
    }
  }

  /// Returns the error as a Result or a `std::expected`, with the reason if that type has room for it.
  template <class Next>
  [[nodiscard]] Next pass_error() const {
    if constexpr (std::constructible_from<Next, std::unexpected<Failure>>) {
      return Next(std::unexpected(failure()));
    } else {
      return Next(std::unexpected(error()));
    }
  }

  void throw_if_failed() const {
    if (has_value()) return;
    const Failure why = failure();
    detail::throw_exception(why.reason.empty() ? std::system_error(why.error)
                                               : std::system_error(why.error, why.reason));
  }

  [[no_unique_address]] detail::ReasonOf<T> reason_;
  std::variant<T, std::error_code> state_;
};

/// @}

}  // namespace libraft
