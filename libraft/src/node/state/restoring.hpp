// The ways in which a state machine reaches the end of the stored snapshot. They run on the apply lane.
#pragma once

#include "node/state/session_machine.hpp"

#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>

#include <system_error>

namespace libraft::node {

struct Restored {
  std::error_code error;
  bool is_damaged = false;  ///< the snapshot does not match its digest; the state is unknown
};

/// Restores `machine` from the stored snapshot, or from the received one if the stored one is its placeholder.
[[nodiscard]] Restored restore_from(SnapshotReader& stored, SessionMachine& machine, const StopFlag& stop);

/// Applies the entries after `applied` that the snapshot covers, instead of restoring it. The log must have them.
///
/// Returns false if that is not possible. Then only the sessions have changed. After an error, the state is unknown.
[[nodiscard]] Result<bool> replay_up_to(SnapshotReader& snapshot, LogIndex applied, Storage& storage,
                                        SessionMachine& machine, const StopFlag& stop);

}  // namespace libraft::node
