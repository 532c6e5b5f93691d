// RecordedMachine: lets the checks tell which writes a state, a snapshot or a log has, whatever the service is.
//
// Each command begins with a tag that has the number of its write, and each snapshot with one that names its state. The
// state machine of the service sees neither.
#pragma once

#include "checks/model.hpp"
#include "simulation/simulated_disk.hpp"

#include <libraft/durable_state.hpp>
#include <libraft/state_machine.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace libraft::testkit::placed {

/// Names a sequence of writes. Zero is the empty one.
using StateId = std::uint64_t;
using StatesByIndex = std::map<LogIndex, StateId>;

/// The disk of a durable state machine.
struct StateDisk {
  StateDisk(std::uint64_t seed, NodeId host) : disk(seed, host) {}

  SimulatedDisk disk;
  StatesByIndex states;  ///< that it has had
};

[[nodiscard]] StateId state_at(const StatesByIndex& states, LogIndex index);
[[nodiscard]] Bytes tagged_command(std::uint64_t write, const Bytes& command);
/// These find the tag anywhere in the bytes of an entry, or of a snapshot or backup.
[[nodiscard]] std::optional<std::uint64_t> write_in(std::string_view entry);
[[nodiscard]] std::optional<StateId> state_in(std::string_view snapshot);
/// Returns a model that takes tagged commands.
[[nodiscard]] std::unique_ptr<Model> for_tagged_commands(std::unique_ptr<Model> model);

class RecordedMachine final : public StateMachine, private DurableState {
 public:
  /// Returns the state after a write.
  using Advance = std::function<StateId(StateId before, std::uint64_t write, LogId at)>;

  /// `disk` is null unless `machine` is durable.
  RecordedMachine(std::unique_ptr<StateMachine> machine, StateDisk* disk, Advance advance);

  [[nodiscard]] StateMachine& inner() const { return *machine_; }
  /// Returns null unless the state is durable.
  [[nodiscard]] SimulatedDisk* disk() const { return disk_ != nullptr ? &disk_->disk : nullptr; }
  /// From now on, with injected_restore_error().
  void fail_restores() { fails_restores_ = true; }

  void apply(ApplyBatch& batch) override;
  std::unique_ptr<SnapshotTask> begin_snapshot() override;
  std::error_code restore(SnapshotReader& snapshot) override;
  Result<Bytes> query(std::string_view request) override { return machine_->query(request); }
  [[nodiscard]] std::optional<LogIndex> durable_index() const override { return machine_->durable_index(); }
  std::optional<std::uint64_t> replica_digest() override { return machine_->replica_digest(); }
  DurableState* durable_state() override { return machine_->durable_state() != nullptr ? this : nullptr; }

 private:
  TransferFolder transfer_folder() override { return machine_->durable_state()->transfer_folder(); }
  std::error_code sync() override { return machine_->durable_state()->sync(); }
  std::error_code capture_files(const std::string& folder) override;
  std::error_code restore_files(const std::string& folder, const SnapshotMeta& snapshot) override;
  void enter(StateId state, LogIndex at);

  const std::unique_ptr<StateMachine> machine_;
  StateDisk* const disk_;
  const Advance advance_;
  StateId state_ = 0;
  bool fails_restores_ = false;
};

}  // namespace libraft::testkit::placed
