// The failures with which the calls within a host end.
#pragma once

#include "base/expected.hpp"

#include <libraft/error.hpp>
#include <libraft/types.hpp>

#include <fmt/format.h>

#include <expected>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace libraft::hosting {

/// Keeps the first failure of several steps that all must run.
inline void keep_first(Expected<>& first, Expected<> later) {
  if (first) first = std::move(later);
}

[[nodiscard]] inline std::unexpected<Failure> failure_of(std::error_code error, std::string_view what,
                                                         const std::string& detail = {}) {
  return failed(error, fmt::format("{}: {}", what, detail.empty() ? error.message() : detail));
}

[[nodiscard]] inline std::unexpected<Failure> failure_of(const Failure& cause, std::string_view what) {
  return failure_of(cause.error, what, cause.reason);
}

[[nodiscard]] inline std::unexpected<Failure> stop_failure() {
  return failed(errc::stopped, "the host has stopped");
}

[[nodiscard]] inline Duration time_left(TimePoint deadline, TimePoint now) {
  return deadline == kNever ? Duration::max() : deadline - now;
}

[[nodiscard]] inline std::unexpected<Failure> deadlock_failure() {
  return failed(errc::would_deadlock, "this call blocks, so an observer or a handler must not make it");
}

/// Returns the error for a public function, and fills in its `reason`.
[[nodiscard]] inline std::error_code hand_out(const Expected<>& outcome, std::string* reason) {
  if (reason != nullptr) *reason = outcome ? std::string() : outcome.error().reason;
  return outcome ? std::error_code() : outcome.error().error;
}

}  // namespace libraft::hosting
