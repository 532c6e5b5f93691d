// TimerWatch: logs which followers have another election timeout or heartbeat interval than their leader.
#pragma once

#include "node/reporter.hpp"

#include <libraft/options.hpp>
#include <libraft/status.hpp>

#include <span>
#include <string>
#include <vector>

namespace libraft::node {

/// Invariant: each difference is logged once, and only if it outlasts a change that reaches one member after the other.
class TimerWatch {
 public:
  explicit TimerWatch(Reporter& reporter) : reporter_(reporter) {}

  /// Call it from time to time. `followers` is empty unless this node leads.
  void on_time(TimePoint now, const CoreOptions& own, std::span<const PeerProgress> followers);

 private:
  struct Difference {
    NodeId follower;
    std::string words;
    TimePoint log_at;  ///< kNever once it is logged
  };

  Reporter& reporter_;
  std::vector<Difference> differences_;
};

}  // namespace libraft::node
