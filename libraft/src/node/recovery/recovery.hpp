// Recovery: reads the storage and prepares the state from which a Core starts.
//
//     apply lane     if the storage may be opened lazily, ask the state machine whether it is durable
//     storage lane   open; if the storage is empty, format it and open it again; check its identity; find the
//                    snapshot; note this start in the memo. If the storage is damaged, salvage it for a Repair instead
//     apply lane     ask the state machine what it holds; if the snapshot covers more, apply the log up to it, or
//                    verify and restore it; otherwise bring the sessions up to the state machine
//
// A step that finds no space is repeated after a pause. The storage is then opened anew, as after a restart.
#pragma once

#include "base/runtime.hpp"
#include "core/tombstone.hpp"
#include "node/budget/shared_budget.hpp"
#include "node/inspection.hpp"
#include "node/lanes/storage_lane.hpp"
#include "node/own_versions.hpp"
#include "node/space/space_retry.hpp"
#include "node/state/saved_state.hpp"
#include "node/state/session_machine.hpp"
#include "protocol/metadata.hpp"
#include "protocol/recovery/actions.hpp"

#include <libraft/configuration.hpp>
#include <libraft/salvage.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>
#include <libraft/storage.hpp>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace libraft::node {

struct Recovered {
  RecoveredState state;  ///< with the incarnation in use
  protocol::Metadata metadata;
  LogId applied;  ///< the last entry that the state machine holds
  bool apply_durable_only = false;
  std::string repair;  ///< what the storage removed when it was opened; mostly empty
  std::optional<std::uint64_t> free_bytes;
  bool is_state_stored = false;      ///< the state machine is durable, and there is a snapshot that is no placeholder
  bool is_unverified = false;        ///< the storage was opened lazily
  std::uint64_t verified_plain = 0;  ///< a new value for Metadata::plain_snapshot, or zero
};

/// Runs once.
class Recovery final : private WriteJob {
 public:
  /// Exactly one of the first three calls comes, on the protocol lane.
  struct Listener {
    /// May destroy the Recovery.
    virtual void on_recovered(Recovered recovered) = 0;
    /// Of `recovered`, only the identity and the metadata are set.
    virtual void on_salvaged(Salvage& salvage, const Recovered& recovered) = 0;
    virtual void on_not_recovered(Failure failure) = 0;
    /// May come before them: the SpaceRetry has changed.
    virtual void on_space_wait_changed() = 0;

   protected:
    ~Listener() = default;
  };
  struct Plan {
    Identity identity;      ///< expected in the storage; written to an empty one
    Configuration genesis;  ///< the first members of the cluster; written to an empty storage
    OwnVersions versions = {};
    std::uint64_t random = 0;  ///< not zero; for the nonce of this start, or a new incarnation
    core::Tombstone tombstone = {};
    std::uint64_t address = 0;  ///< the Metadata::address of a node without a log
    // If the node has had a core before:
    HeldState* held = nullptr;  ///< null if the state machine has no command
    bool is_damaged = false;    ///< the storage has reported damage
    bool follows_repair = false;
    std::optional<protocol::Revelation> revelation = {};
    bool may_salvage = true;
    bool has_scrub = false;             ///< a scrub finds the damage that a lazy start leaves unnoticed
    bool is_suspicion_refuted = false;  ///< see RepairDriver::is_suspicion_refuted()
    /// If set, the memo is a write of its own, for which no thread waits. Many nodes then share its sync.
    StorageLane* lane = nullptr;
    BudgetLink* budget = nullptr;  ///< if set, a restore waits for a permit
    bool is_admitted = false;      ///< the host limits the starts itself, so only a repeated restore needs a permit
    // See OnDivergence::stop. With another choice, a person has decided that an outvoted replica may serve.
    bool stops_for_replies = true;
    bool stops_for_state = true;
  };

  /// If `retry` waits, the recovery begins after its pause.
  Recovery(Storage& storage, SessionMachine& machine, Runtime& runtime, Plan plan, SpaceRetry& retry,
           Listener& listener)
      : storage_(storage),
        machine_(machine),
        runtime_(runtime),
        plan_(std::move(plan)),
        listener_(listener),
        retry_(retry),
        restore_permit_(permit_for(plan_.budget, &SharedBudget::restores)) {}

  void start();
  /// Asks a long step to end early. The listener is still called.
  void cancel();
  /// Call it when the BudgetLink reports a change.
  void on_permits_changed();
  /// Repeats a step that has found no space.
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const { return retry_.next_deadline(); }
  [[nodiscard]] PermitsHeld permits_held() const { return {.restores = restore_permit_.is_held() ? 1U : 0U}; }

 private:
  using Kind = protocol::Revelation::Kind;
  enum class Step { preparation, storage, memo, state_machine, late_salvage, cancelled };

  void run() noexcept override;
  [[nodiscard]] bool begin(WriteListener& listener) noexcept override;
  void end(std::error_code error) noexcept override;
  void done() noexcept override;
  void end_step();
  void wait_for_space();
  void note_space();
  void turn_to_storage();
  void turn_to_state_machine();
  void prepare();
  [[nodiscard]] bool is_revealed(Kind kind) const { return plan_.revelation && plan_.revelation->kind == kind; }
  /// A node that has a revelation reads or replaces its whole log.
  [[nodiscard]] bool may_be_lazy() const {
    return plan_.has_scrub && can_salvage() && !plan_.is_damaged && !plan_.revelation;
  }
  [[nodiscard]] bool can_salvage() const { return plan_.may_salvage && storage_.can_salvage(); }
  void fail(std::error_code error, std::string_view what);
  void fail_by_exception(std::string_view what);

  // recovery_storage.cpp
  void open_storage();
  void salvage_storage();
  void check_identity();
  void check_versions();
  void find_snapshot();
  void save_held_state();
  void save_applied_tail(const AppliedTail& tail);
  void leave_second_cluster(const protocol::Revelation& revelation);
  [[nodiscard]] Result<bool> has_commands();
  void refuse_second_cluster();
  void take_term_of_tombstone();
  void note_start();

  // recovery_state_machine.cpp
  void restore_state_machine();
  void finish_state_machine(LogIndex applied);
  void bump(LogIndex applied);
  void restore_snapshot();
  void restore_again();
  void examine_snapshot();
  [[nodiscard]] bool has_damaged_ends();
  void reach_snapshot(std::optional<LogIndex> durable);
  [[nodiscard]] bool has_received_snapshot();
  void discard_restored_snapshot(LogIndex applied);
  [[nodiscard]] std::error_code recover_sessions(LogIndex upto);

  Storage& storage_;
  SessionMachine& machine_;
  Runtime& runtime_;
  const Plan plan_;
  Listener& listener_;
  SpaceRetry& retry_;       // protocol lane only
  TimePoint submitted_at_;  // likewise; of the step of the state machine
  Permit restore_permit_;   // protocol lane only

  // Used by the lane that runs the current step.
  Step step_ = Step::storage;
  Recovered recovered_;
  std::optional<protocol::Metadata> next_metadata_;  // until it is written
  std::string next_metadata_bytes_;
  std::shared_ptr<SnapshotReader> snapshot_;
  Salvage* salvage_ = nullptr;
  bool is_snapshot_damaged_ = false;  // since the storage was opened
  bool is_placeholder_ = false;
  bool is_repeated_ = false;       // a lack of space has ended an earlier attempt
  bool has_found_data_ = false;    // in any attempt
  bool is_half_restored_ = false;  // the last restore has found no space, so the state is unknown
  bool is_bumping_ = false;        // only the snapshot of bump_log() is missing
  std::string lost_state_;         // says why the placeholder counts as damaged
  std::unique_ptr<Salvage> without_snapshot_;
  StopFlag stop_;
  std::optional<Failure> failure_;
};

}  // namespace libraft::node
