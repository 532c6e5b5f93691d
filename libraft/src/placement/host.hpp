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

/// Thread-safe. Only the tasks may block, and they run one at a time.
struct Host : routing::Replicas {
  /// Returns the groups of users, in ascending order.
  [[nodiscard]] virtual std::vector<GroupId> groups() = 0;
  /// Returns groups whose replicas have changed since the last call. It may leave some to the next sweep.
  [[nodiscard]] virtual std::vector<GroupId> take_changes() = 0;
  /// Returns a number that grows with each replica that starts, or nullopt if none waits for its start.
  [[nodiscard]] virtual std::optional<std::size_t> loaded() = 0;
  /// See Agent::Seen.
  [[nodiscard]] virtual bool is_foreign(GroupId group) = 0;
  /// See Agent::Local.
  [[nodiscard]] virtual bool is_declined(GroupId group) = 0;
  /// Returns the groups of which the host keeps records besides their ids.
  [[nodiscard]] virtual std::vector<GroupId> recorded() = 0;
  /// The result is about one election timeout old.
  [[nodiscard]] virtual Measurement measure() = 0;
  /// Carries out the steps that concern only this host, and queues those that may block. Adds the commands that report
  /// the end of earlier ones. Each round must repeat the steps that are still wanted.
  virtual void change_replicas(Steps& steps) = 0;
  /// Says why such a step has failed, or that the host is stuck. Mostly empty.
  [[nodiscard]] virtual std::string problem() = 0;
  /// Returns true if a callback of the user or the disk holds all queued steps up.
  [[nodiscard]] virtual bool is_stuck() = 0;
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
