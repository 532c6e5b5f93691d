// Moves values between LiveOptions and the options that they stand for.
#pragma once

#include <libraft/options.hpp>

namespace libraft::base {

/// Calls `visit` with each field of `live` and the same field of `other`, which is a CoreOptions or a LiveOptions.
void each_core_option(auto& live, auto& other, const auto& visit) {
  visit(live.election_timeout, other.election_timeout);
  visit(live.heartbeat_interval, other.heartbeat_interval);
  visit(live.snapshot_after_entries, other.snapshot_after_entries);
  visit(live.snapshot_after_bytes, other.snapshot_after_bytes);
  visit(live.snapshot_growth_factor, other.snapshot_growth_factor);
  visit(live.trailing_entries, other.trailing_entries);
  visit(live.trailing_bytes_max, other.trailing_bytes_max);
  visit(live.snapshot_bytes_per_second_max, other.snapshot_bytes_per_second_max);
}

/// Does the same with all fields. `other` is a NodeOptions or a LiveOptions.
void each_live_option(auto& live, auto& other, const auto& visit) {
  if constexpr (requires { other.core; }) {
    each_core_option(live, other.core, visit);
  } else {
    each_core_option(live, other, visit);
  }
  visit(live.scrub_bytes_per_second, other.scrub_bytes_per_second);
}

inline constexpr auto kAssignIfSet = [](const auto& changed, auto& value) {
  if (changed) value = *changed;  // NOLINT(bugprone-optional-value-conversion): only some values are optional
};

/// Writes the values that `change` has into `options`, which is a NodeOptions or a LiveOptions.
void overlay(const LiveOptions& change, auto& options) {
  each_live_option(change, options, kAssignIfSet);
}

[[nodiscard]] inline LiveOptions live_options_of(const NodeOptions& options) {
  LiveOptions live;
  each_live_option(live, options, [](auto& field, const auto& value) { field = value; });
  return live;
}

}  // namespace libraft::base
