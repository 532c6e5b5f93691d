// RequestShare: charges the commands and queries of one group to the budget of its host, until they complete.
#pragma once

#include "node/budget/shared_budget.hpp"
#include "node/request.hpp"

#include <atomic>
#include <cstdint>

namespace libraft::node {

/// A group uses its own bytes first, which no other group can take, and then borrows from the pool.
///
/// Invariant: while no call runs, the pool has lent this group exactly what it uses beyond its own bytes. Thread-safe.
class RequestShare {
 public:
  explicit RequestShare(SharedBudget& budget) : budget_(budget) {}

  /// Returns false if the request does not fit. Otherwise, its end returns the bytes, and so it must not outlive
  /// this object.
  [[nodiscard]] bool charge(Request& request);

 private:
  friend GiveBack;

  [[nodiscard]] bool take(std::int64_t bytes);
  void give_back(std::int64_t bytes);
  [[nodiscard]] std::int64_t beyond_own(std::int64_t used) const;

  SharedBudget& budget_;
  std::atomic<std::int64_t> used_bytes_ = 0;
};

}  // namespace libraft::node
