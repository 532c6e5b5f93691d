// NodeParts: what lasts for the whole life of a node, through all its cores.
#pragma once

#include "base/limits.hpp"
#include "node/lanes/storage_lane.hpp"
#include "node/own_versions.hpp"
#include "node/reporter.hpp"
#include "node/setup.hpp"
#include "node/state/session_machine.hpp"
#include "node/status_board.hpp"

#include <libraft/components.hpp>

#include <cstdint>
#include <mutex>

namespace libraft::node {

/// Only the protocol lane changes it. Other threads may use `board`, the clock and the constants, and read `options`
/// under their mutex.
struct NodeParts {
  NodeParts(NodeOptions node_options, Components node_components, Runtime& lanes, Setup node_setup);

  /// Returns a number other than zero that no other start of this node has drawn.
  [[nodiscard]] std::uint64_t draw();

  Setup setup;  ///< first, because the others use its budget to their end
  mutable std::mutex options_mutex;
  base::NodeSettings options;  ///< within the limits of the transport
  Components components;
  SessionMachine machine;
  StorageLane runtime;
  Identity identity;
  const OwnVersions versions;
  Reporter reporter;
  StatusBoard board{setup.on_change};
  std::uint64_t draws = 0;
  const std::uint64_t start = draw();  ///< see protocol::Owner
};

}  // namespace libraft::node
