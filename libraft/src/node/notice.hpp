// Notice: what one subsystem tells another one, through the driver.
#pragma once

#include "node/state/transfer_area.hpp"
#include "protocol/envelope.hpp"
#include "protocol/input.hpp"

#include <libraft/core.hpp>
#include <libraft/result.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>

#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <variant>
#include <vector>

namespace libraft::node {

// From the driver.

struct TransportStarted {};
/// The host has granted or preempted a permit of this node, or the room on its volume has changed.
struct PermitsChanged {};
/// Some of the LiveOptions in Services::options have new values.
struct OptionsChanged {};
/// The node has begun to stop. It hands over and completes its requests first.
struct StopBegun {};

// Between client and apply.

struct RunQuery {
  RequestId id;
  std::string request;
};
struct QueryAnswered {
  RequestId id;
  Result<Bytes> answer;
  LogId seen;
};
/// The state machine has come as far as `last`.
struct StateAdvanced {
  LogIndex last;
  std::vector<Entries> runs = {};        ///< contiguous; empty if a snapshot has replaced the entries
  std::vector<ApplyBatch> batches = {};  ///< the commands among them, and their replies
};
struct CommandsSettled {
  std::vector<protocol::Settled> results;
  std::size_t replies_bytes_max = 0;  ///< that the replica may keep now
  std::size_t sessions_max = 0;       ///< likewise
};
/// A snapshot has replaced entries, so their commands will not be settled.
struct StateRestored {};

// Between snapshot and apply.

/// The state machine has begun the snapshot that the core wants.
struct SnapshotBegun {
  TakeSnapshot what;
  std::unique_ptr<SnapshotTask> task;  ///< null if the state machine has no snapshots
};
/// See Node::probe_snapshots().
struct ProbeSnapshots {};
/// Captures a DurableState, after the entries that wait.
struct BeginCapture {};
struct CaptureBegun {
  Result<BegunCapture> capture = errc::cancelled;
  LogId last;
  ConfigurationAt members;
};

// From snapshot to log.

/// Reads a chunk of a capture instead of the stored snapshot, and sends it.
struct SendCapture {
  SendSnapshotChunk chunk;
  std::weak_ptr<SnapshotReader> capture;
};
struct CloseCapture {
  SnapshotMeta meta;
};

// Between client and snapshot.

/// A request waits for a snapshot that covers the entry `index`.
struct SnapshotAwaited {
  LogIndex index;
  TimePoint deadline;
};
struct OpenBackup {
  RequestId id;
};
struct BackupOpened {
  RequestId id;
  Result<std::shared_ptr<SnapshotReader>> snapshot;
};

/// Enough callers have gone that it is worth looking for their calls; see Cancellations.
struct CallsCancelled {};

// Between feed and client.

/// Asks for a read index of bounded age, and waits until it is applied.
struct ConfirmState {
  Duration max_age;
  TimePoint deadline;
};
struct StateConfirmed {
  std::error_code error;
  LogIndex index;
};

/// An input goes to the protocol, and each other kind to all subsystems.
using Notice = std::variant<protocol::Input, TransportStarted, PermitsChanged, OptionsChanged, StopBegun,
                            CallsCancelled, RunQuery, QueryAnswered, StateAdvanced, CommandsSettled, StateRestored,
                            SnapshotBegun, BeginCapture, CaptureBegun, SendCapture, CloseCapture, SnapshotAwaited,
                            OpenBackup, BackupOpened, ConfirmState, StateConfirmed, ProbeSnapshots>;

}  // namespace libraft::node
