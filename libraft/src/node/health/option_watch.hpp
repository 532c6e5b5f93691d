// OptionWatch: keeps and logs the options in which followers differ from their leader.
#pragma once

#include "node/reporter.hpp"

#include <libraft/status.hpp>

#include <vector>

namespace libraft::node {

/// Invariant: each difference is logged once, and only if it outlasts a change that reaches one member after the other.
class OptionWatch {
 public:
  explicit OptionWatch(Reporter& reporter) : reporter_(reporter) {}

  /// Call it from time to time, with the present differences.
  void update(TimePoint now, std::vector<OptionDifference> present);
  [[nodiscard]] const std::vector<OptionDifference>& differences() const { return differences_; }

 private:
  Reporter& reporter_;
  std::vector<OptionDifference> differences_;
  std::vector<TimePoint> log_at_;  // for each of them; kNever once it is logged
};

}  // namespace libraft::node
