#include "support/catch.hpp"

#include <libraft/result.hpp>
#include <libraft/start_node.hpp>

#include <expected>
#include <memory>
#include <string>
#include <system_error>
#include <type_traits>
#include <utility>
#include <variant>

namespace libraft::test::results {
namespace {

using Made = Result<std::unique_ptr<int>>;
template <class T>
using Standard = std::expected<T, std::error_code>;

Made refused() {
  return {errc::locked, "Stop the other process."};
}

Result<int> half_of(int number) {
  if (number % 2 != 0) return std::unexpected(errc::invalid_argument);
  return number / 2;
}

}  // namespace

TEST_CASE("value() of a variable returns a reference, and that of a temporary moves") {
  Result<std::string> text = "a";
  text.value() += "b";
  CHECK(std::as_const(text).value() == "ab");
  CHECK(&text.value() == &*text);
  static_assert(std::is_same_v<decltype(std::move(text).value()), std::string>);
  CHECK(*Made(std::make_unique<int>(3)).value() == 3);
}

TEST_CASE("each value() of a failed result throws its error, with the reason") {
  Made made = refused();
  CHECK_THROWS_WITH(made.value(), contains_text("Stop the other process."));
  CHECK_THROWS_WITH(std::as_const(made).value(), contains_text("Stop the other process."));
  CHECK_THROWS_WITH(refused().value(), contains_text("Stop the other process."));
  CHECK_THROWS_AS(half_of(1).value(), std::system_error);
}

TEST_CASE("a result with a value has an empty error and an empty reason") {
  const Made made = std::make_unique<int>(1);
  CHECK(made.has_value());
  CHECK(made.error() == std::error_code());
  CHECK(made.reason().empty());
  CHECK(made.failure().error == std::error_code());
  CHECK_FALSE(refused().has_value());
}

TEST_CASE("value_or and error_or fall back only for what a result lacks") {
  CHECK(half_of(4).value_or(9) == 2);
  CHECK(half_of(3).value_or(9) == 9);
  CHECK(refused().value_or({}) == nullptr);
  CHECK(half_of(4).error_or(errc::stopped) == errc::stopped);
  CHECK(half_of(3).error_or(errc::stopped) == errc::invalid_argument);
  Result<std::string> text = "kept";
  CHECK(text.value_or("other") == "kept");
  CHECK(*text == "kept");
}

TEST_CASE("transform and and_then run only on a value, and pass an error on") {
  const auto text_of = [](int number) { return std::to_string(number); };
  CHECK(half_of(8).and_then(half_of).transform(text_of).value() == "2");
  CHECK(half_of(6).and_then(half_of).transform(text_of).error() == errc::invalid_argument);
  CHECK(Result<Applied>(Applied{{7}, {1}, {}}).transform(&Applied::index).value() == LogIndex{7});
  CHECK(Made(std::make_unique<int>(5)).transform([](std::unique_ptr<int> owned) { return *owned; }).value() == 5);

  const auto standard = [](int number) { return Standard<long>(number); };
  CHECK(half_of(2).and_then(standard).value() == 1);
  CHECK(half_of(1).and_then(standard).error() == errc::invalid_argument);

  int calls = 0;
  const auto count = [&calls](int) { ++calls; };
  CHECK(half_of(2).transform(count).has_value());
  CHECK(half_of(1).transform(count).error() == errc::invalid_argument);
  CHECK(calls == 1);
}

TEST_CASE("or_else and transform_error run only on an error, and pass a value on") {
  const auto repair = [](std::error_code error) { return Result<int>(error.value()); };
  CHECK(half_of(2).or_else(repair).value() == 1);
  CHECK(half_of(1).or_else(repair).value() == static_cast<int>(errc::invalid_argument));
  const auto rename = [](std::error_code) { return errc::bad_query; };
  CHECK(half_of(2).transform_error(rename).value() == 1);
  CHECK(half_of(1).transform_error(rename).error() == errc::bad_query);
  const auto describe = [](std::error_code error) { return error.message(); };
  CHECK(half_of(2).transform_error(describe).value() == 1);
  CHECK(half_of(1).transform_error(describe).error() == "invalid argument");
}

TEST_CASE("a result converts to and from std::expected") {
  const Result<int> two = half_of(4);
  Standard<int> standard = two;
  CHECK(standard.value() == 2);
  CHECK(Result<int>(standard).value() == 2);
  standard = half_of(1);
  CHECK(standard.error() == errc::invalid_argument);
  CHECK(Result<long>(standard).error() == errc::invalid_argument);
  CHECK(Standard<int>(half_of(4)).value() == 2);

  Standard<std::unique_ptr<int>> owned = Made(std::make_unique<int>(3));
  const Made back = std::move(owned);
  CHECK(**back == 3);
  static_assert(!std::is_convertible_v<const Made&, Standard<std::unique_ptr<int>>>);

  const Standard<bool> is_false = Result<bool>(false);
  CHECK_FALSE(is_false.value());
  CHECK_FALSE(Result<bool>(is_false).value());
  const Standard<bool> has_failed = Result<bool>(errc::stopped);
  CHECK(Result<bool>(has_failed).error() == errc::stopped);
  CHECK(Result<int>(std::unexpected(std::make_error_code(std::errc::io_error))).error() == std::errc::io_error);
}

TEST_CASE("the reason of a factory reaches each result that has room for it") {
  const std::string reason = refused().reason();
  const auto other = [](std::unique_ptr<int>) { return std::make_unique<long>(); };
  CHECK(refused().transform(other).reason() == reason);
  CHECK(refused().and_then([](std::unique_ptr<int> owned) { return Made(std::move(owned)); }).reason() == reason);
  CHECK(refused().transform_error([](std::error_code) { return errc::stopped; }).reason() == reason);
  std::expected<std::unique_ptr<int>, Failure> standard = refused();
  CHECK(standard.error().reason == reason);
  const Made back = std::move(standard);
  CHECK(back.error() == errc::locked);
  CHECK(back.failure().reason == reason);
  static_assert(sizeof(Result<int>) == sizeof(std::variant<int, std::error_code>));
}

TEST_CASE("the result of start_node has the functions of a Result") {
  const auto start = [] { return StartedNode(Failure{errc::locked, "Stop the other process."}); };
  const StartedNode started = start();
  CHECK_FALSE(started.has_value());
  CHECK(started.reason() == "Stop the other process.");
  CHECK_THROWS_WITH(started.value(), contains_text(started.reason()));
  CHECK(started.transform([](const auto& node) { return node->status(); }).error() == errc::locked);
  const std::expected<std::unique_ptr<RaftNode>, Failure> standard = start();
  CHECK(standard.error().reason == started.reason());
}

}  // namespace libraft::test::results
