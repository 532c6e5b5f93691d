// Recovery: reads the storage and prepares the state from which a Core starts.
//
//     storage lane   open; if the storage is empty, format it and open it again; check its identity; find the snapshot
//     apply lane     ask the state machine what it holds; if the snapshot covers more, restore it
#pragma once

#include "node/version_watch.hpp"

#include <libraft/configuration.hpp>
#include <libraft/runtime.hpp>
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
  RecoveredState state;
  LogId applied;  ///< the last entry that the state machine holds
  bool apply_durable_only = false;
  std::string repair;  ///< what the storage removed when it was opened; mostly empty
};

/// Runs once.
class Recovery final : private Job {
 public:
  /// Exactly one of these calls comes, on the protocol lane.
  struct Listener {
    virtual void on_recovered(Recovered recovered) = 0;
    virtual void on_not_recovered(Failure failure) = 0;

   protected:
    ~Listener() = default;
  };
  struct Plan {
    Identity identity;      ///< expected in the storage; written to an empty one
    Configuration genesis;  ///< the first members of the cluster; written to an empty storage
    OwnVersions versions = {};
  };

  Recovery(Storage& storage, StateMachine& machine, Runtime& runtime, Plan plan, Listener& listener)
      : storage_(storage), machine_(machine), runtime_(runtime), plan_(std::move(plan)), listener_(listener) {}

  void start();

 private:
  enum class Step { storage, state_machine };

  void run() noexcept override;
  void done() noexcept override;
  void open_storage();
  void check_identity();
  void check_versions();
  void find_snapshot();
  void replace_log_by_snapshot();
  /// The term of an entry in the log or of its start; nullopt for any other index.
  [[nodiscard]] std::optional<Term> term_of(LogIndex index) const;
  void restore_state_machine();
  void fail(std::error_code error, std::string_view what);
  void fail_by_exception(std::string_view what);

  Storage& storage_;
  StateMachine& machine_;
  Runtime& runtime_;
  const Plan plan_;
  Listener& listener_;

  // Used by the lane that runs the current step.
  Step step_ = Step::storage;
  Recovered recovered_;
  std::shared_ptr<SnapshotReader> snapshot_;
  std::optional<Failure> failure_;
};

}  // namespace libraft::node
