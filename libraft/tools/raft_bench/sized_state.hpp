// A state machine with snapshots of any size. It ignores commands, so that only the cost of libraft is measured.
#pragma once

#include <libraft/state_machine.hpp>

#include <cstdint>
#include <memory>

namespace libraft::bench {

/// Returns a state machine whose snapshots have this size. It streams them, and keeps no state in memory.
[[nodiscard]] std::unique_ptr<StateMachine> sized_state(std::uint64_t mebibytes);
/// Returns a state machine that never returns from its first command.
[[nodiscard]] std::unique_ptr<StateMachine> stuck_state();

}  // namespace libraft::bench
