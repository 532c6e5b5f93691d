// SessionMachine: stands between the node and the user's state machine, and lets each submitted command through once.
#pragma once

#include "node/budget/session_share.hpp"
#include "node/state/apply_history.hpp"
#include "node/state/command_clock.hpp"
#include "node/state/replay_rules.hpp"
#include "node/state/reply_cache.hpp"
#include "node/state/session_table.hpp"
#include "node/state/transfer_area.hpp"
#include "protocol/input.hpp"
#include "protocol/reply_history.hpp"

#include <libraft/components.hpp>
#include <libraft/entry.hpp>
#include <libraft/state_machine.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::node {

/// Apply lane only, or while that lane is idle. It lives as long as the user's state machine.
///
/// Invariant: the sessions and the state machine reflect the same entries.
class SessionMachine final : public StateMachine {
 public:
  struct Fill {
    std::uint64_t sessions = 0;
    std::uint64_t filter_ppm = 0;  ///< see Metrics::session_filter_fill_ppm
    std::size_t replies_bytes_max = 0;
    std::size_t sessions_max = 0;  ///< for which the budget of the host has room
  };

  SessionMachine(StateMachine& machine, std::size_t replies_bytes_max, bool hashes_replies = true)
      : machine_(machine), share_(replies_bytes_max), replies_(replies_bytes_max) {
    if (hashes_replies) history_.emplace();
  }

  void apply(ApplyBatch& batch) override;
  /// For a DurableState, the task syncs the state and writes a placeholder.
  [[nodiscard]] std::unique_ptr<SnapshotTask> begin_snapshot() override;
  [[nodiscard]] std::error_code restore(SnapshotReader& snapshot) override;
  [[nodiscard]] Result<Bytes> query(std::string_view request) override { return machine_.query(request); }
  [[nodiscard]] std::optional<LogIndex> durable_index() const override { return machine_.durable_index(); }
  [[nodiscard]] std::optional<std::uint64_t> replica_digest() override { return machine_.replica_digest(); }

  /// Call it for each configuration entry, before the batch that covers the entry is applied.
  void on_members(const ConfigurationAt& members);
  /// From now on, collects the results of this origin.
  void settle_for(std::uint64_t origin) { origin_ = origin; }
  [[nodiscard]] std::vector<protocol::Settled> take_settled() { return std::exchange(settled_, {}); }

  /// Tells the state machine that the log goes on after `last`, and has no entries up to there.
  void skip_to(LogId last, std::uint32_t state_machine_version);
  [[nodiscard]] Fill fill() const {
    return {table_.size(), table_.filter_fill_ppm(), replies_.limit(),
            table_.sessions_within(share_.room_for_sessions(table_.filter_bytes()))};
  }
  /// Call it first. `budget` outlives this object.
  void borrow_from(SharedBudget& budget) { share_.borrow_from(budget); }
  /// Call it first. `listener` gets an index on the apply lane, if the callers of the replies up to there seem dead.
  void on_silent_callers(std::function<void(LogIndex)> listener) { on_silent_callers_ = std::move(listener); }
  /// Call it after each batch. Time drops nothing here, because all replicas would do that at different entries.
  void look_for_silent_callers(TimePoint now, LogIndex applied);

  /// The next batch follows `applied`. The history of the replies goes on only if it ends there.
  void continue_after(LogIndex applied);
  /// See ReplyHistory::sums(). It covers only executions, because the replies to repeats may differ between nodes.
  [[nodiscard]] std::vector<std::uint64_t> reply_sums() const;

  /// Any lane. Returns the time of the last command.
  [[nodiscard]] WallTime time() const { return clock_.time(); }
  /// See NodeOptions::stamps_commands. Call it first.
  void expect_stamps() { expects_stamps_ = true; }
  /// Any lane may use it, as far as the class allows.
  [[nodiscard]] ApplyHistory& apply_history() { return apply_history_; }
  /// Puts that history into the snapshots, so that the feed reaches behind them after a restart. Call it first.
  void store_apply_history() { stores_apply_history_ = true; }

  /// Any thread. Returns true if all snapshots that begin_snapshot() has returned have a state and no sessions.
  [[nodiscard]] bool are_snapshots_plain() const { return are_snapshots_plain_; }

  // A durable state machine is ahead of its snapshot after a restart. These bring the sessions to the same entry.

  void clear();
  /// Reads only the sessions. Returns the size of the state before them.
  [[nodiscard]] Result<std::uint64_t> load(SnapshotReader& snapshot);
  /// Takes note of an entry that the state machine has applied in an earlier life. Its reply is lost.
  void replay(const Entry& entry);

  // It can also be behind its snapshot. After load(), these bring it to the sessions.

  /// Returns true if the replies show whether the entry was executed, and its time is known.
  [[nodiscard]] bool can_redo(const Entry& entry) const;
  /// Applies entries that the sessions cover already.
  void redo(std::span<const Entry> entries, std::uint32_t state_machine_version);

  // A DurableState.

  /// Asks the state machine for its DurableState, unless it has done so before.
  [[nodiscard]] std::error_code open_area();
  /// Null without a DurableState. It does not change after open_area(), so all lanes may call this function.
  [[nodiscard]] TransferArea* area() const { return area_.get(); }
  /// Captures the state and the sessions.
  [[nodiscard]] Result<BegunCapture> begin_capture();
  /// Restores the file set that the area has received.
  [[nodiscard]] std::error_code restore_files(SnapshotReader& received);

 private:
  [[nodiscard]] bool is_enveloped(LogIndex index, std::string_view entry) const {
    return protocol::has_envelope(entry) && rules_.have_envelopes(index);
  }
  [[nodiscard]] Verdict admit(const protocol::Envelope& envelope, LogIndex at) {
    return table_.admit(envelope, at, rules_.have_owners(at));
  }
  void drop_replies(const std::vector<std::string>& prefixes);
  void drop_acknowledged(const protocol::Envelope& envelope);
  void charge_memory() { share_.charge(table_.bytes(), replies_.bytes()); }
  void clear_sessions();
  [[nodiscard]] bool has_trailer() const {
    return !table_.empty() || clock_.has_begun() || (stores_apply_history_ && rules_.have_digests());
  }
  [[nodiscard]] std::string encoded_sessions() const;
  [[nodiscard]] std::unique_ptr<SnapshotTask> with_sessions(std::unique_ptr<SnapshotTask> state) const;
  void pass_time(LogIndex at, WallTime stamp);
  /// Without the option, the time may stand still for good, so only a command with a stamp of its own has one.
  [[nodiscard]] std::optional<WallTime> offered(WallTime time, const protocol::Envelope& envelope) const {
    return expects_stamps_ || envelope.time != WallTime{} ? std::optional(time) : std::nullopt;
  }
  void execute(ApplyBatch& batch);
  void settle(const protocol::Envelope& envelope, Verdict verdict);

  StateMachine& machine_;
  SessionShare share_;
  std::function<void(LogIndex)> on_silent_callers_;
  TimePoint looked_at_ = TimePoint::min();
  LogIndex applied_at_look_;
  ReplayRules rules_;
  SessionTable table_;
  ReplyCache replies_;
  CommandClock clock_;
  std::optional<protocol::ReplyHistory> history_;
  ApplyHistory apply_history_;
  bool stores_apply_history_ = false;
  bool expects_stamps_ = false;
  std::uint64_t origin_ = 0;
  std::vector<protocol::Settled> settled_;
  std::atomic<bool> are_snapshots_plain_ = true;
  bool has_opened_area_ = false;
  bool has_loaded_placeholder_ = false;
  std::unique_ptr<TransferArea> area_;
};

}  // namespace libraft::node
