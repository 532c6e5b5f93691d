// Applier: everything that touches the state machine, in order, on the apply lane.
#pragma once

#include "base/limits.hpp"
#include "base/memory/queue.hpp"
#include "base/runtime.hpp"
#include "node/budget/shared_budget.hpp"
#include "node/event_sink.hpp"
#include "node/inspection.hpp"
#include "node/own_versions.hpp"
#include "node/reporter.hpp"
#include "node/space/space_retry.hpp"
#include "node/state/saved_state.hpp"
#include "node/state/session_machine.hpp"
#include "protocol/output.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <variant>
#include <vector>

namespace libraft::node {

/// Invariant: the apply lane has at most one job. The state machine restores, applies, captures and answers queries in
/// the order of the calls below, so a query sees every entry that was handed in before it. While a
/// restore waits for space, the state machine gets no other call, and queries end with errc::not_caught_up.
class Applier final : private Job {
 public:
  struct Parts {
    EventSink& events;
    Reporter& reporter;
    OwnVersions versions = {};
    BudgetLink* budget = nullptr;  ///< null outside a host
  };

  /// `applied` is the last entry that the state machine holds, and `members` are in force there.
  Applier(const base::NodeSettings& options, SessionMachine& machine, Storage& storage, Runtime& runtime, LogId applied,
          Parts parts, const ConfigurationAt& members = {})
      : limits_(options),
        sessions_wanted_(options.sessions_max),
        machine_(machine),
        storage_(storage),
        runtime_(runtime),
        parts_(std::move(parts)),
        restore_permit_(permit_for(parts_.budget, &SharedBudget::restores)),
        retry_(options, parts_.reporter),
        handed_in_(applied.index),
        lane_applied_(applied),
        lane_members_(members),
        lane_version_(members.value.versions.state_machine) {
    machine_.continue_after(applied.index);
    machine_.apply_history().continue_after(applied.index, members);
    report_sessions(machine_.fill());
  }

  void restore(const SnapshotMeta& meta);
  /// The runs are contiguous. The vector keeps its memory.
  void apply(std::vector<Entries>&& runs);
  void capture(const TakeSnapshot& what);
  /// Captures a DurableState after the entries that were handed in.
  void capture_state();
  /// Does nothing after the first call.
  void probe_snapshots();
  [[nodiscard]] bool lacks_snapshots() const { return lacks_snapshots_; }
  void query(RequestId id, std::string request);
  void checkpoint(const protocol::TakeCheckpoint& order);

  /// Begins a restore that has got its permit. Call it when the BudgetLink reports a change.
  void resume() {
    if (restore_permit_.is_waiting()) start();
  }
  void hurry_restore() { restore_permit_.set_urgent(true); }
  /// Repeats a restore that has found no space.
  void on_time(TimePoint now) {
    if (retry_.take_due(now)) start();
  }
  [[nodiscard]] const SpaceRetry& restore_retry() const { return retry_; }
  [[nodiscard]] const Permit& restore_permit() const { return restore_permit_; }

  /// When the current job was submitted, or a restore began to wait; kNever if there is neither. The wait counts, so
  /// that the node gets no leadership while it cannot apply.
  [[nodiscard]] TimePoint busy_since() const { return busy_since_; }
  /// Entries at the state machine, and those that wait for it.
  void read(Gauges& gauges) const;
  /// Starts nothing more. The current job ends without an event.
  void close();
  /// Asks a restore to end early. The state machine is then of no use any more.
  void cancel_restore() { stop_.request(); }
  /// Captures the state machine for the next core. Returns nullopt if it has failed. Call it on the apply lane, after
  /// close().
  [[nodiscard]] std::optional<HeldState> hold_state() const;

 private:
  struct Restore {
    SnapshotMeta meta;
    SessionMachine::Fill sessions = {};
  };
  struct Apply {
    std::vector<Entries> runs;        // contiguous
    std::vector<ApplyBatch> batches;  // the commands among them, and their replies; several if the version changes
    Duration took{};
    std::vector<protocol::Settled> settled;
    SessionMachine::Fill sessions = {};

    [[nodiscard]] LogId last() const { return runs.back().back().id; }
  };
  struct Query {
    RequestId id;
    std::string request;
    Result<Bytes> answer = errc::cancelled;
    LogId seen;
  };
  struct Examine {
    protocol::TakeCheckpoint order;
    std::optional<rpc::Checkpoint> checkpoint;
    Duration took{};
  };
  struct Probe {
    bool has_snapshots = true;
  };
  using Task = std::variant<Restore, Apply, SnapshotBegun, CaptureBegun, Query, Examine, Probe>;

  void hand_in(Entries run);
  /// In the queue, each task has one run.
  [[nodiscard]] static Apply task_of(Entries run);
  /// Queues the order if the entries have reached it.
  void place_order();
  void add(Task task);
  void start();
  void gather();
  void run() noexcept override;
  void done() noexcept override;
  /// Makes the tasks from `first` on the next job.
  void continue_with(std::vector<Task>& tasks, std::size_t first);

  // On the apply lane.
  void carry_out(Restore& task);
  void carry_out(Apply& task);
  void carry_out(SnapshotBegun& task);
  void carry_out(CaptureBegun& task);
  void carry_out(Query& task);
  void carry_out(Examine& task);
  void carry_out(Probe& task) { task.has_snapshots = machine_.begin_snapshot() != nullptr; }
  void apply_batch(Apply& task, std::vector<AppliedCommand> commands, LogId last);
  /// Returns false and sets the error if the state machine is too old for `versions`.
  [[nodiscard]] bool use_versions(const Versions& versions);

  // On the protocol lane.
  /// Puts the tasks from `first` on back into the queue. The first one is the restore.
  void wait_for_space(std::vector<Task>& tasks, std::size_t first, TimePoint begun);
  void report(Restore& task);
  void report(Apply& task);
  void report_sessions(const SessionMachine::Fill& fill);
  void report(SnapshotBegun& task);
  void report(CaptureBegun& task);
  void report(Query& task);
  void report(Examine& task);
  void report(Probe& task) { lacks_snapshots_ = !task.has_snapshots; }

  const base::Limits& limits_;
  const std::size_t sessions_wanted_;
  SessionMachine& machine_;
  Storage& storage_;
  Runtime& runtime_;
  const Parts parts_;

  Permit restore_permit_;
  SpaceRetry retry_;
  base::Queue<Task> queue_;
  LogIndex handed_in_;                             // the last entry that a task covers
  std::optional<protocol::TakeCheckpoint> order_;  // for a later entry
  std::uint64_t restores_ = 0;
  std::size_t sessions_max_ = sessions_wanted_;  // in the last CommandsSettled
  bool is_running_ = false;
  bool is_closed_ = false;
  bool has_probed_ = false;
  bool lacks_snapshots_ = false;
  TimePoint busy_since_ = kNever;
  StopFlag stop_;
  Fill at_lane_;  // entries

  // Used by the apply lane while is_running_.
  std::vector<Task> tasks_;
  std::size_t carried_out_ = 0;
  std::size_t answer_bytes_ = 0;  // of the queries that were carried out
  bool is_cut_short_ = false;     // they were too many bytes, so the other tasks wait for the next job
  LogId lane_applied_;
  ConfigurationAt lane_members_;
  std::uint32_t lane_version_;   // of the state machine, in force at lane_applied_
  bool is_state_known_ = false;  // the error has left the state machine untouched
  bool lacks_space_ = false;     // the last restore has found no space, so the state is unknown
  std::error_code error_;        // fails the node
  std::string detail_;
};

}  // namespace libraft::node
