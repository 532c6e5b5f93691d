// Stops the tokens that users have taken from a StopFlag or a Leadership.
#pragma once

#include <stop_token>

namespace libraft::runtime {

/// Stops `source`, and returns as soon as its tokens show that. Their callbacks run on a new thread, because they are
/// code of the user and the caller may be the protocol lane. Only if the system refuses that thread do they run here.
void request_stop_aside(const std::stop_source& source) noexcept;

}  // namespace libraft::runtime
