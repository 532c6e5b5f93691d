// Named bounds for the explorer. Each has one or more starting points.
#pragma once

#include "explorer/search.hpp"
#include "explorer/world.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit::explore {

/// A move of a script. Messages are delivered in the order in which they were sent. With `settle_late`, a long time
/// passes at `node` before it gets the first one. `settle_votes` is the same, but appends wait. With
/// `settle_in_memory`, the writes of `other` do not complete. With `settle_handshakes`, requests for votes wait.
struct ScriptLine {
  enum class Action { happen, settle, settle_late, settle_votes, settle_in_memory, settle_handshakes, lose_all };
  Action action = Action::happen;
  Happening what = Happening::election_timeout;
  std::uint8_t node = 0;
  std::uint8_t other =
      0;  ///< of `settle`: messages between the two arrive and their writes complete, until none is left
  std::uint8_t argument = 0;  ///< of `happen`
};

/// A cluster, the script that leads to the start of the search, and the limits of the search.
struct Start {
  std::string_view name;
  Shape shape;
  std::vector<ScriptLine> script;
  Limits limits;
  Coverage must_reach = 0;  ///< in the script or in the search
};

struct Bound {
  std::string name;
  std::string about;
  std::vector<Start> starts;
};

[[nodiscard]] const std::vector<Bound>& bounds();
/// Returns null if there is no bound of this name.
[[nodiscard]] const Bound* find_bound(std::string_view name);

/// The state after the script, or the rule that the script breaks. The limits do not apply to the script.
struct Scripted {
  World world;
  std::optional<Violation> violation;
  Coverage coverage = 0;
};
[[nodiscard]] Scripted scripted(Catalogue& catalogue, const Start& start);

/// Runs the script and starts the search from there. A complete search that misses Start::must_reach is a violation.
[[nodiscard]] SearchResult explore(Catalogue& catalogue, const Start& start, const SearchLimits& limits);

}  // namespace libraft::testkit::explore
