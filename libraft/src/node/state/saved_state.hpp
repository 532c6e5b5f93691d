// Writes a captured state of the state machine as a snapshot.
#pragma once

#include <libraft/message.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <system_error>
#include <vector>

namespace libraft::node {

struct SaveErrors {
  std::error_code storage;
  std::error_code machine;  ///< zero after an error of the storage
};

/// Runs `task` into `writer` and finishes it. Fills in the size and the digest of `meta`. `after_write` gets the size
/// so far, now and then.
[[nodiscard]] SaveErrors save_state(SnapshotTask& task, const StopFlag& stop, SnapshotWriter& writer,
                                    SnapshotMeta& meta, const std::function<void(std::uint64_t)>& after_write = {});

/// Writes a placeholder with these sessions and finishes it. Fills in the size and the digest of `meta`.
[[nodiscard]] std::error_code save_placeholder(std::string_view sessions, SnapshotWriter& writer, SnapshotMeta& meta);

class SessionMachine;

/// Restores `machine` from its own state, as a snapshot that covers no entry. This takes its durable index back to
/// zero. The machine must have applied no command. Its state passes through memory.
[[nodiscard]] std::error_code rewind_to_start(SessionMachine& machine, const StopFlag& stop);

/// The entries that a node has applied before its own disk had them.
struct AppliedTail {
  LogId after;                 ///< the last applied entry that was durable
  std::vector<Entry> entries;  ///< contiguous; mostly none
};

/// What the state machine holds while its node has no core. The state may be the only intact copy on this node.
struct HeldState {
  SnapshotMeta meta;                     ///< only `last` and `configuration`
  std::unique_ptr<SnapshotTask> task;    ///< null if the state cannot be saved, or was saved already
  std::optional<AppliedTail> tail = {};  ///< in place of the task, if the state machine has no snapshots
};

}  // namespace libraft::node
