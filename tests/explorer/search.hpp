// Searches all states of a cluster breadth first, so that the first violation has a shortest path.
#pragma once

#include "explorer/world.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace libraft::testkit::explore {

/// One step of a path, with its result.
struct PathStep {
  Move move;
  World after;
};

/// A broken rule and the shortest path to it.
struct Violation {
  std::string rule;
  World start;
  std::vector<PathStep> path;
};

struct SearchLimits {
  std::size_t memory_bytes = std::size_t{2} << 30;
  std::size_t depth_max = ~std::size_t{0};
  std::function<bool()> is_time_up;  ///< called from time to time; empty: no limit
};

struct SearchResult {
  std::size_t states = 0;  ///< distinct
  std::size_t depth = 0;   ///< all states within so many moves of the start were visited
  std::size_t transitions = 0;
  bool is_complete = false;  ///< nothing is left to visit
  Coverage coverage = 0;
  std::optional<Violation> violation;
};

/// Visits all states that can be reached from `start` within the limits of the cluster. Stops at the first violation,
/// and when time or memory runs out.
[[nodiscard]] SearchResult search(const Cluster& cluster, const World& start, const SearchLimits& limits);

}  // namespace libraft::testkit::explore
