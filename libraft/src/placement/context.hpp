// Context: what the owners within a Placer share.
#pragma once

#include "base/runtime.hpp"
#include "placement/host.hpp"
#include "placement/map/map_machine.hpp"
#include "routing/channel.hpp"
#include "task/future.hpp"

#include <memory>
#include <optional>

namespace libraft::placement {

struct PlacerSetup {
  /// Of the node of the placement group. `bootstrap` lists the first hosts as voters.
  NodeOptions options;
  JoinHost self;
  Life::Start start;
  bool has_groups = false;                     ///< its log is not empty
  std::optional<Duration> replace_after = {};  ///< see HostSetup
};

/// Thread-safe.
struct Context {
  [[nodiscard]] std::optional<Status> status_of(GroupId group = routing::kPlacementGroup) const {
    std::optional<Status> status;
    host.visit(group, [&status](node::Node& node) { status = node.status(); });
    return status;
  }
  /// Begins to hand the leadership of the placement group over.
  void hand_over() const {
    host.visit(routing::kPlacementGroup,
               [this](node::Node& node) { node.transfer_leadership({}, timeout, task::completion_of({})); });
  }

  const PlacerSetup setup;
  Runtime& runtime;
  Host& host;
  routing::Channel& channel;
  const NodeId self = setup.self.host;
  const Duration timeout = setup.options.core.election_timeout;  ///< all other times follow from it
  /// Begins the next round.
  const std::shared_ptr<task::Signal> changed = std::make_shared<task::Signal>();
  const std::shared_ptr<SharedMap> map = std::make_shared<SharedMap>([signal = changed] { signal->notify(); });
};

}  // namespace libraft::placement
