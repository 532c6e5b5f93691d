// Quirk: lets the state machine of one node give other replies or another digest than it should, or fail to restore.
#pragma once

#include <libraft/state_machine.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <memory>
#include <optional>

namespace libraft::testkit {

/// The state itself stays right, so the quirk ends with a restart or a snapshot of the leader.
struct Quirk {
  enum class Kind : std::uint8_t { none, replies, digest };
  Kind kind = Kind::none;         ///< takes effect with the next command
  std::optional<LogIndex> since;  ///< that command
  bool fails_restore = false;     ///< with injected_restore_error()
};

/// Wraps the state machine of the node `id`. Quirks of different nodes have different effects. `quirk` outlives it.
/// With `seems_durable`, a state in memory has the durable index 0, so that its node opens the storage lazily.
[[nodiscard]] std::unique_ptr<StateMachine> with_quirk(std::unique_ptr<StateMachine> machine, NodeId id, Quirk& quirk,
                                                       bool seems_durable);

}  // namespace libraft::testkit
