// Host: what the placement needs from the process that it runs in. The simulator has hosts of its own.
#pragma once

#include "placement/agent.hpp"
#include "routing/replicas.hpp"

#include <libraft/logger.hpp>
#include <libraft/options.hpp>
#include <libraft/state_machine.hpp>

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace libraft::placement {

/// What happens to the data of the placement group before its node starts.
enum class Opening { keep, discard, recover };

/// All functions but log() and visit() may block. They run on the apply lane, one at a time.
struct Host : routing::Replicas {
  /// Returns the groups of users, in ascending order.
  [[nodiscard]] virtual std::vector<GroupId> groups() = 0;
  [[nodiscard]] virtual std::optional<Failure> create(std::span<const NewReplica> replicas) = 0;
  /// Deletes the logs of `groups`, and then the data of their state machines. Keeps in `groups` those that are gone.
  [[nodiscard]] virtual std::optional<Failure> remove(std::vector<GroupId>& groups) = 0;
  /// See Agent::Local.
  [[nodiscard]] virtual bool is_declined(GroupId group) = 0;
  /// See Node::follow_placement(). `leader` may be zero.
  virtual void prefer(GroupId group, NodeId leader) = 0;
  /// Ends the node of the placement group, if there is one, and starts another.
  [[nodiscard]] virtual std::optional<Failure> open_placement(Opening opening, const NodeOptions& options,
                                                              std::unique_ptr<StateMachine> machine) = 0;
  /// Stops all nodes, and keeps their data.
  virtual void retire() = 0;
  virtual void log(LogLevel level, const std::string& line) = 0;

 protected:
  ~Host() = default;
};

}  // namespace libraft::placement
