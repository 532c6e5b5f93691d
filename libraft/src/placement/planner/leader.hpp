// Leader: observes the hosts on the leader of the placement group, and asks the planner.
#pragma once

#include "placement/backoff.hpp"
#include "placement/discovery.hpp"
#include "placement/planner/outage_watch.hpp"

#include <vector>

namespace libraft::placement {

/// The map of a copy has the addresses of the original until the placement group and then the map have replaced them.
[[nodiscard]] bool may_be_copy(const ClusterMap& map, const Status& own);

class Leader {
 public:
  explicit Leader(const Context& context);

  /// Does nothing unless this host leads. Returns the pause after which it must look again.
  [[nodiscard]] Duration run(const ClusterMap& map, const Status& own, const Discovery& discovery,
                             std::vector<Command>& commands);

 private:
  void replace_old_addresses(const ClusterMap& map, const Status& own, const routing::Hosts& callable,
                             std::vector<Command>& commands) const;

  const Context& context_;
  OutageWatch hosts_;
  Backoff retries_;    // of the moves of a rebalance
  Backoff handovers_;  // while this host is stuck
};

}  // namespace libraft::placement
