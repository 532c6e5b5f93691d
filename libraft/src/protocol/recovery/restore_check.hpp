// RestoreCheck: keeps one backup that is restored on several nodes from giving several clusters.
#pragma once

#include "protocol/context.hpp"

#include <vector>

namespace libraft::protocol {

/// A restore or a recovery makes one node the only voter of a new cluster. If the operator does that on each node, each
/// would serve alone. So at its first start, such a node asks the other voters in NodeOptions::bootstrap, as one that
/// bootstraps does. A node that has a cluster without this one vetoes it.
///
/// While a node asks, it does not answer lower ids. So of nodes that start together, the lowest one goes on.
class RestoreCheck {
 public:
  RestoreCheck(const NodeOptions& options, const CoreStart& start, bool is_first_start);

  /// Returns false if the RPC must count as lost, and after a Revelation.
  [[nodiscard]] bool on_rpc(const Context& context, const rpc::Rpc& rpc) const;
  void on_time(const Context& context);
  [[nodiscard]] TimePoint next_deadline() const { return asked_.empty() ? kNever : next_at_; }
  /// The transport must reach these nodes.
  [[nodiscard]] const std::vector<Peer>& asked() const { return asked_; }

 private:
  std::vector<Peer> asked_;
  TimePoint next_at_;
  TimePoint end_at_;
};

}  // namespace libraft::protocol
