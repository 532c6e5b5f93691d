// What start_node() needs to know of the StopSignals of the process.
#pragma once

namespace libraft::setup {

enum class SignalState { unwatched, awaited, taken };

/// Thread-safe.
[[nodiscard]] SignalState stop_signal_state();

}  // namespace libraft::setup
