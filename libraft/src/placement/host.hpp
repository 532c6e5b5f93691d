// Host: what the placer needs from the host that it runs in.
#pragma once

#include "base/expected.hpp"
#include "placement/agent.hpp"
#include "placement/life.hpp"
#include "placement/reports.hpp"
#include "routing/replicas.hpp"
#include "task/task.hpp"

#include <libraft/logger.hpp>
#include <libraft/options.hpp>
#include <libraft/state_machine.hpp>

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::placement {

/// Thread-safe. The tasks run one at a time.
struct Host : routing::Replicas {
  /// Returns the groups of users, in ascending order.
  [[nodiscard]] virtual std::vector<GroupId> groups() = 0;
  /// Returns groups whose replicas have come or gone since the last call. It may leave some to the next sweep.
  [[nodiscard]] virtual std::vector<GroupId> take_changes() = 0;
  /// Returns how many of the groups that the host had at its start have started, or nullopt if all have.
  [[nodiscard]] virtual std::optional<std::size_t> loaded() = 0;
  /// See Agent::Seen.
  [[nodiscard]] virtual bool is_foreign(GroupId group) = 0;
  /// See Agent::Local. It may block.
  [[nodiscard]] virtual Result<bool> is_declined(GroupId group) = 0;
  /// Returns the groups of which the host keeps records besides their ids. It may block.
  [[nodiscard]] virtual std::vector<GroupId> recorded() = 0;
  /// It may block.
  [[nodiscard]] virtual Measurement measure() = 0;
  /// Carries out the removals, recoveries, admissions, histories, creations, preferences, holds and addresses, and
  /// forgets groups. Keeps the removals that are complete, and drops the creations if any has failed.
  [[nodiscard]] virtual task::Task<Expected<>> change_replicas(Steps& steps) = 0;
  /// Ends the node of the placement group, if there is one, and starts another. Unless `step` only opens it, the groups
  /// that stop_groups() has stopped start again.
  [[nodiscard]] virtual task::Task<Expected<>> open_placement(LifeStep step, NodeOptions options,
                                                              std::unique_ptr<StateMachine> machine) = 0;
  // See LifeStep::Kind.
  [[nodiscard]] virtual task::Task<Expected<>> stop_groups() = 0;
  [[nodiscard]] virtual task::Task<Expected<>> retire() = 0;
  virtual void log(LogLevel level, const std::string& line) = 0;

 protected:
  ~Host() = default;
};

}  // namespace libraft::placement
