// Outcome: how the calls within a host end.
#pragma once

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace libraft::hosting {

/// The first failure of a call, or nullopt.
using Outcome = std::optional<Failure>;

inline void keep_first(Outcome& first, Outcome later) {
  if (!first) first = std::move(later);
}

[[nodiscard]] inline Failure failure_of(std::error_code error, std::string_view what, const std::string& detail = {}) {
  return {error, fmt::format("{}: {}", what, detail.empty() ? error.message() : detail)};
}

[[nodiscard]] inline Failure stop_failure() {
  return {errc::stopped, "the host has stopped"};
}

[[nodiscard]] inline Duration time_left(TimePoint deadline, TimePoint now) {
  return deadline == kNever ? Duration::max() : deadline - now;
}

[[nodiscard]] inline Failure deadlock_failure() {
  return {errc::would_deadlock, "this call blocks, so an observer or a handler must not make it"};
}

/// Returns the error for a public function, and fills in its `reason`.
[[nodiscard]] inline std::error_code hand_out(const Outcome& outcome, std::string* reason) {
  if (reason != nullptr) *reason = outcome ? outcome->reason : std::string();
  return outcome ? outcome->error : std::error_code{};
}

}  // namespace libraft::hosting
