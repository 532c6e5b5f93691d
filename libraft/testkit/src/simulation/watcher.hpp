// Watcher: receives everything that happens in a simulation, in order.
//
// The checks, the trace and the timeline are watchers. A watcher never calls the simulation, so a run is the same with
// and without it.
#pragma once

#include "base/limits.hpp"

#include <libraft/components.hpp>
#include <libraft/core.hpp>
#include <libraft/message.hpp>
#include <libraft/options.hpp>
#include <libraft/salvage.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <variant>
#include <vector>

namespace libraft::node {
struct CoreStep;
struct Gauges;
}  // namespace libraft::node

namespace libraft::testkit {

/// Returns true for an AppendEntries of a leader. With term zero, a follower asks for the versions of its leader.
[[nodiscard]] inline bool is_append_of_leader(const MessageBody& body) {
  const auto* const append = std::get_if<AppendEntries>(&body);
  return append != nullptr && append->term != Term{};
}

class Simulation;

/// A request of a simulated client.
struct Operation {
  enum class Kind { write, read, read_index };
  std::uint64_t id = 0;      ///< unique in the run, counting up
  std::uint64_t client = 0;  ///< a client has one operation at a time, unless it is ordered
  NodeId at;                 ///< the node that receives it
  Kind kind = Kind::write;
  Bytes command;                 ///< for a write
  std::string query;             ///< for a read
  bool is_linearizable = false;  ///< for a read; always true for read_index
  bool is_submitted = false;     ///< for a write: it uses submit()
  std::string session = {};      ///< SubmitOptions::client
  std::uint64_t sequence = 0;    ///< SubmitOptions::sequence
  LogIndex since = {};           ///< SubmitOptions::since
  bool is_repeat = false;        ///< an earlier operation had the same session and sequence number
};

/// The result that the node reported. If the node crashed, `error` is errc::interrupted.
struct Outcome {
  std::error_code error;  ///< none, or it matches condition::retry_safe or condition::outcome_unknown
  Applied applied;        ///< only valid without an error; after read_index, only the index is set
};

/// An injected fault.
struct FaultNote {
  std::string_view kind;  ///< such as "network.loss" or "disk.torn_write"
  NodeId node;            ///< the affected node; zero: none in particular
  NodeId other;           ///< the other end of a link; zero: none
  std::string detail;     ///< for the reader of a report; may be empty
};

/// The contents that a node has passed to Salvage::rebuild.
struct Rebuilt {
  std::optional<SnapshotMeta> snapshot;  ///< nullopt: no new one
  LogId start;
  std::vector<Entry> entries;  ///< as far as the storage has asked for them
  LogLoss loss;
};

/// See the head of this file. All functions do nothing by default.
struct Watcher {
  virtual ~Watcher() = default;

  virtual void on_time(TimePoint) {}  ///< before all events of that time

  // The life of a node, from start to stop or crash.
  virtual void on_started(NodeId, [[maybe_unused]] std::uint64_t life) {}
  /// Storage::open succeeded. nullopt: the storage was not formatted yet.
  virtual void on_recovered(NodeId, const std::optional<RecoveredState>&) {}
  virtual void on_opened_lazily(NodeId) {}  ///< after on_recovered(); the storage may still have damage
  virtual void on_verified(NodeId) {}       ///< the first pass of the scrub after that has found none
  /// The node created its core. After on_core_ended, it does so again in the same life.
  virtual void on_core_started(NodeId, const CoreOptions&, const CoreStart&, const CoreStatus&) {}
  /// The node ended its core, to open or salvage its storage. The state machine stays.
  virtual void on_core_ended(NodeId) {}
  /// Called before the effects of the step are carried out.
  virtual void on_core_step(NodeId, const node::CoreStep&) {}
  /// The protocol lane ran a job, and the effects of its steps were handed to the other lanes.
  virtual void on_stepped(NodeId, const Core&) {}
  /// After each on_stepped, and for failed nodes too: the sizes of the node's queues.
  virtual void on_gauges(NodeId, const base::NodeSettings&, const node::Gauges&) {}
  /// The node lets the work of RaftNode::while_leading run in this term. Zero: it tells the work to stop.
  virtual void on_settled_leadership(NodeId, Term) {}
  virtual void on_failed(NodeId, const Failure&) {}
  virtual void on_stopped(NodeId) {}
  virtual void on_crashed(NodeId) {}

  // Its storage, after the call returned. Whether the data is durable depends on the storage.
  virtual void on_written(NodeId, const WriteBatch&, std::error_code) {}
  virtual void on_published(NodeId, const SnapshotMeta&, const WriteBatch&, std::error_code) {}
  virtual void on_memo_written(NodeId, [[maybe_unused]] std::string_view memo) {}
  virtual void on_measured(NodeId) {}  ///< the storage has reported its free space
  /// On a host, this precedes on_stepped(). `mean_bytes` is the size of the log and the snapshot of an average group.
  virtual void on_host_usage(NodeId, [[maybe_unused]] std::uint64_t mean_bytes) {}
  /// The storage was idle or was closed without a fault, so it has had the time to record where its log ends.
  virtual void on_sealed(NodeId) {}
  /// Storage::salvage succeeded.
  virtual void on_salvaged(NodeId, const Damage&) {}
  virtual void on_rebuilt(NodeId, const Rebuilt&, std::error_code) {}
  /// Bytes of a file were changed, or a file was removed.
  virtual void on_damaged(NodeId) {}
  /// A power failure has garbled a sector that was being written, in a storage that must survive that.
  virtual void on_garbled(NodeId) {}
  /// Simulation::lose_entries removed all entries from `first` on.
  virtual void on_entries_lost(NodeId, [[maybe_unused]] LogIndex first) {}
  /// The next life of the node has an empty disk.
  virtual void on_disk_lost(NodeId) {}
  virtual void on_disk_swapped(NodeId) {}   ///< see Simulation::swap_disk
  virtual void on_disk_restored(NodeId) {}  ///< see Simulation::restore_disk
  /// See Simulation::delete_folder. on_disk_lost follows when this life has ended.
  virtual void on_folder_deleted(NodeId) {}

  // Its state machine.
  /// The durable index of a state machine that has just been opened.
  virtual void on_state_found(NodeId, LogIndex) {}
  virtual void on_batch(NodeId, const ApplyBatch&) {}  ///< before the batch is applied
  virtual void on_applied(NodeId, LogId, [[maybe_unused]] const Bytes& command, [[maybe_unused]] const Bytes& reply) {}
  /// Instead of on_applied: the power failed during the batch. A durable state machine may have kept it.
  virtual void on_batch_interrupted(NodeId, const ApplyBatch&) {}
  virtual void on_capture(NodeId) {}  ///< before the state is captured
  virtual void on_restored(NodeId, const SnapshotMeta&) {}

  // The network: on_sent comes before all faults, and on_delivered after them.
  virtual void on_sent(const Message&) {}
  virtual void on_delivered(const Message&) {}

  // Clients.
  virtual void on_invoked(const Operation&) {}
  /// The client stopped waiting and starts its next operation. on_ended still follows.
  virtual void on_given_up(const Operation&) {}
  virtual void on_ended(const Operation&, const Outcome&) {}

  virtual void on_fault(const FaultNote&) {}

  /// Returns the watcher of a further group on the same hosts, or null. It lives as long as this one.
  [[nodiscard]] virtual Watcher* of_group(GroupId) { return nullptr; }
};

/// Reports everything from now on to `watcher`, which must outlive the simulation. Call it before the first start.
void watch(Simulation& simulation, Watcher& watcher);
/// Reports nothing more to `watcher`. Do not call it from a watcher.
void unwatch(Simulation& simulation, Watcher& watcher);

}  // namespace libraft::testkit
