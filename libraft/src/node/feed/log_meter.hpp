// LogMeter: tells the core the sizes of the entries that were in the log before it started.
#pragma once

#include "node/lanes/errands.hpp"
#include "node/subsystem.hpp"

#include <vector>

namespace libraft::node {

/// A storage only estimates the size of its log, and an estimate must not break a hold. So the core counts recovered
/// entries as empty. If it stayed so, each restart would let a reader that is gone hold another `held_bytes_max`.
///
/// It reads only entries that the snapshot covers, since only those count, and only if the log may exceed the bound.
///
/// Protocol lane only.
class LogMeter {
 public:
  explicit LogMeter(const Services& node)
      : node_(node), reads_(node.runtime, Lane::reads, node.events), last_recovered_(node.status.log_last.index) {}

  /// Call it when the node has a newer snapshot.
  void on_snapshot() { is_due_ = true; }
  /// Call it in each round.
  void go_on();
  void close() { reads_.close(); }

 private:
  void on_read(const Result<std::vector<Entry>>& entries);

  const Services& node_;
  Errands reads_;
  const LogIndex last_recovered_;
  LogIndex measured_;  // the entries up to this one need no more reads
  bool is_due_ = true;
  bool is_reading_ = false;
};

}  // namespace libraft::node
