// Which errors are worth another attempt. Ordered clients and routers share these rules.
#pragma once

#include <libraft/error.hpp>

#include <system_error>

namespace libraft::node {

/// Returns true if the attempt had no effect, and the same replica may do better after a pause.
[[nodiscard]] inline bool is_transient(std::error_code error) {
  return error == errc::overloaded || error == condition::redirect || error == errc::not_caught_up;
}

/// Returns true if another replica may do better. That would only add to an overload. And a query that has failed one
/// replica, with errc::state_machine_failed, would fail the next one too.
[[nodiscard]] inline bool is_about_replica(std::error_code error) {
  return (is_transient(error) && error != errc::overloaded) || error == errc::stopped || error == errc::node_failed ||
         error == errc::timeout || error == errc::interrupted;
}

/// Returns true if each copy of a command gets this error.
[[nodiscard]] inline bool is_about_command(std::error_code error) {
  return error == errc::sequence_reused || error == errc::command_too_large || error == errc::invalid_argument;
}

}  // namespace libraft::node
