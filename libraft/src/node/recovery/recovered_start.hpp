// The first start of a recovered cluster, which takes it above the indexes of the old one; see base/index_bump.hpp.
//
// Commands may refer to the indexes of earlier ones, so the old entries keep theirs. Only a snapshot can span the gap
// behind them, and it needs the state machine, which recover_cluster() does not have.
#pragma once

#include "node/state/session_machine.hpp"

#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>
#include <libraft/storage.hpp>

#include <optional>

namespace libraft::node {

/// Applies the entries after `applied`, and replaces the log by a snapshot at `start`. Updates `state`. Apply lane
/// only.
///
/// The log stays until the snapshot is published, so the next start repeats this after a crash. A durable state machine
/// may then be at `start` already, which equals the end of the log. After errc::no_space, call it again with `start` as
/// `applied`. If the state machine has no snapshots, it returns errc::no_snapshot and changes no stored data.
[[nodiscard]] std::optional<Failure> bump_log(LogId start, LogIndex applied, RecoveredState& state, Storage& storage,
                                              SessionMachine& machine, const StopFlag& stop);

}  // namespace libraft::node
