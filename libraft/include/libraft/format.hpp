// Lets std::format and fmt print ids, states, errors and bytes. libraft.hpp includes this header.
//
//     std::format("node {} is {} in term {:>4}", id, status.role, status.term)
//
// | type                                                      | text                 | specifiers |
// |-----------------------------------------------------------|----------------------|------------|
// | NodeId, GroupId, ClusterId, Term, LogIndex and other ids  | 7                    | a number's |
// | LogId                                                     | 7 of term 2          | a string's |
// | Role, NodeState and all other types with a to_string()    | leader               | a string's |
// | errc and condition                                        | the message          | a string's |
// | Failure                                                   | the message: reason  | a string's |
// | Bytes                                                     | the bytes            | a string's |
//
// Only the standard library may give std::error_code a formatter, and it has none. So print `result.failure()` or
// `error.message()`.
//
// libraft needs no fmt for this. But fmt before version 10 cannot find a formatter unless it is included first, so this
// header includes it if it is installed. If your program brings another copy of fmt, such as that of spdlog, include
// that copy first, or define LIBRAFT_NO_FMT.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/detail/one_of.hpp>
#include <libraft/divergence.hpp>
#include <libraft/error.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <format>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>

#if !defined(FMT_VERSION) && !defined(LIBRAFT_NO_FMT) && __has_include(<fmt/format.h>) && !__has_include(<fmt/base.h>)
#include <fmt/format.h>
#endif

/// @cond
namespace libraft {

// Each format_as() returns the number or the text that stands for its argument. From version 10 on, fmt finds them.

namespace detail {

/// If the format_as() of an id returned an integer, fmt would ignore a formatter that a program has for that id.
enum class FormattedNumber : std::uint64_t {};

[[nodiscard]] constexpr std::uint64_t format_as(FormattedNumber number) {
  return std::to_underlying(number);
}

}  // namespace detail

template <class Tag>
[[nodiscard]] constexpr detail::FormattedNumber format_as(Strong<Tag> number) {
  return detail::FormattedNumber{number.value};
}

[[nodiscard]] inline std::string format_as(const LogId& id) {
  return std::to_string(id.index.value) + " of term " + std::to_string(id.term.value);
}

template <detail::OneOf<Role, NodeState, ProgressState, Impairment, Availability, Divergence, OptionDifference> T>
[[nodiscard]] auto format_as(const T& value) {
  return to_string(value);
}

[[nodiscard]] inline std::string format_as(errc error) {
  return make_error_code(error).message();
}

[[nodiscard]] inline std::string format_as(condition meaning) {
  return make_error_condition(meaning).message();
}

[[nodiscard]] inline std::string format_as(const Failure& failure) {
  return failure.reason.empty() ? failure.error.message() : failure.error.message() + ": " + failure.reason;
}

namespace detail {

template <class T>
inline constexpr bool kHasFormat = OneOf<T, LogId, Role, NodeState, ProgressState, Impairment, Availability, Divergence,
                                         OptionDifference, errc, condition, Failure>;
template <class Tag>
inline constexpr bool kHasFormat<Strong<Tag>> = true;

template <class T>
[[nodiscard]] auto formatted(const T& value) {
  return libraft::format_as(value);
}
template <class Tag>
[[nodiscard]] std::uint64_t formatted(const Strong<Tag>& number) {
  return number.value;
}

template <class T>
using FormattedAs = decltype(detail::formatted(std::declval<const T&>()));

}  // namespace detail
}  // namespace libraft

// Partial specializations let a program keep a formatter of its own for one of these types.
// NOLINTBEGIN(bugprone-std-namespace-modification): the constraints admit only types of libraft
template <class T>
requires libraft::detail::kHasFormat<T>
struct std::formatter<T, char> : std::formatter<libraft::detail::FormattedAs<T>, char> {
  template <class Context>
  auto format(const T& value, Context& context) const {
    return std::formatter<libraft::detail::FormattedAs<T>, char>::format(libraft::detail::formatted(value), context);
  }
};

// Otherwise it would be a list of characters.
template <>
inline constexpr std::range_format std::format_kind<libraft::Bytes> = std::range_format::disabled;
template <std::same_as<libraft::Bytes> T>
struct std::formatter<T, char> : std::formatter<std::string_view, char> {
  template <class Context>
  auto format(const T& bytes, Context& context) const {
    return std::formatter<std::string_view, char>::format(bytes.view(), context);
  }
};
// NOLINTEND(bugprone-std-namespace-modification)

#if defined(FMT_VERSION) && FMT_VERSION < 100000 && !defined(LIBRAFT_NO_FMT)
template <class T>
struct fmt::formatter<T, char, std::enable_if_t<libraft::detail::kHasFormat<T>>>
    : fmt::formatter<libraft::detail::FormattedAs<T>, char> {
  template <class Context>
  auto format(const T& value, Context& context) const {
    return fmt::formatter<libraft::detail::FormattedAs<T>, char>::format(libraft::detail::formatted(value), context);
  }
};

template <>
struct fmt::formatter<libraft::Bytes, char> : fmt::formatter<fmt::string_view, char> {
  template <class Context>
  auto format(const libraft::Bytes& bytes, Context& context) const {
    return fmt::formatter<fmt::string_view, char>::format(bytes.view(), context);
  }
};
#endif
/// @endcond
